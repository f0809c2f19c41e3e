//! The role of a container in a Redis workload.

/// The role of a container in a Redis workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// Runs redis-server, valkey-server or keydb-server.
    Server,
    /// Runs a Sentinel.
    Sentinel,
    /// Runs `redis_exporter`.
    Exporter,
    /// Has a Redis image or command but runs no server.
    Client,
    /// A proxy in front of Redis.
    Proxy,
    /// Is unrelated to Redis.
    Other,
    /// Appears to run Redis, without proof. Such a container is reported but never patched.
    Unknown,
}

impl Role {
    /// Returns the role's name in the model's JSON.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Server => "server",
            Self::Sentinel => "sentinel",
            Self::Exporter => "exporter",
            Self::Client => "client",
            Self::Proxy => "proxy",
            Self::Other => "other",
            Self::Unknown => "unknown",
        }
    }

    /// Returns true for a server or a Sentinel.
    #[must_use]
    pub fn is_redis(self) -> bool {
        matches!(self, Self::Server | Self::Sentinel)
    }
}
