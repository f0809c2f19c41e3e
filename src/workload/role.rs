//! The kind of program that a container runs, such as a Redis server, a Sentinel or an exporter.

/// The kind of program that a container runs, such as a Redis server, a Sentinel or an exporter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// The container runs redis-server, valkey-server or keydb-server.
    Server,
    /// The container runs Dragonfly, in a Pod without a Redis server. Users see it as a server, but it has no `Config`.
    Dragonfly,
    /// The container runs a Redis Sentinel.
    Sentinel,
    /// The container runs `redis_exporter`, which exports a server's metrics.
    Exporter,
    /// The container has a Redis image or command but runs no server.
    Client,
    /// The container runs a proxy in front of Redis.
    Proxy,
    /// The container is unrelated to Redis.
    Other,
    /// The container appears to run Redis, without proof. Such a container is reported but never patched.
    Unknown,
}

impl Role {
    /// Returns the name of this kind of container, such as `server` or `exporter`, as the model's JSON shows it.
    #[must_use]
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Server | Self::Dragonfly => "server",
            Self::Sentinel => "sentinel",
            Self::Exporter => "exporter",
            Self::Client => "client",
            Self::Proxy => "proxy",
            Self::Other => "other",
            Self::Unknown => "unknown",
        }
    }

    /// Returns true for a Redis server or a Sentinel.
    #[must_use]
    pub(crate) fn is_redis(self) -> bool {
        matches!(self, Self::Server | Self::Sentinel)
    }
}
