//! The login, TLS settings and deadline of a connection to a server.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use rustls::ClientConfig;

/// A password. It has no way to be printed.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Password(String);

impl Password {
    /// Takes the first line of a file: editors end it, and no password does.
    pub(crate) fn of_file(text: &str) -> Self {
        Self(text.trim_start_matches('\u{feff}').lines().next().unwrap_or_default().to_owned())
    }

    pub(super) fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }
}

impl From<String> for Password {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("(redacted)")
    }
}

/// A user and its password.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Login {
    /// The ACL user; `None` for the default one.
    pub(crate) user: Option<String>,
    pub(crate) password: Option<Password>,
}

/// The settings that all connections of a run share.
#[derive(Debug, Clone)]
pub(crate) struct Access {
    /// `None` for plain connections.
    pub(crate) tls: Option<TlsAccess>,
    /// The time for one server's connection and answers; `None` for no limit.
    pub(crate) timeout: Option<Duration>,
}

/// TLS for connections to an address, and for port-forwards.
#[derive(Debug, Clone)]
pub(crate) struct TlsAccess {
    /// Verifies the authority and the host name.
    pub(super) named: Arc<ClientConfig>,
    /// Verifies the authority only: the API server identifies the Pod.
    pub(super) forwarded: Arc<ClientConfig>,
}
