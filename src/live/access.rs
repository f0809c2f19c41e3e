//! The login, TLS settings and deadline of a connection to a server.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rustls::ClientConfig;

use crate::redis::WrittenLogin;

/// A password. The type has no `Display`, and its `Debug` output is redacted.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct RedisPassword(Vec<u8>);

impl RedisPassword {
    /// Takes the first line of a file as the password, since editors add a final line break that is not part of it.
    pub(crate) fn from_first_line_of_file(contents: &str) -> Self {
        Self(contents.trim_start_matches('\u{feff}').lines().next().unwrap_or_default().as_bytes().to_vec())
    }

    pub(super) fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

impl From<String> for RedisPassword {
    fn from(text: String) -> Self {
        Self(text.into_bytes())
    }
}

impl fmt::Debug for RedisPassword {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("(redacted)")
    }
}

/// The credentials for `AUTH` on a Redis server: an optional ACL user and an optional password.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct RedisLogin {
    /// The ACL user; `None` for the user `default`.
    pub(crate) user: Option<String>,
    pub(crate) password: Option<RedisPassword>,
}

impl From<WrittenLogin> for RedisLogin {
    fn from(written: WrittenLogin) -> Self {
        Self { user: written.user, password: Some(RedisPassword(written.password)) }
    }
}

/// The settings that all connections of a run share.
#[derive(Debug, Clone)]
pub(crate) struct ConnectionSettings {
    /// The TLS configurations of `--live-ca`.
    pub(crate) tls: Option<TlsClientConfigs>,
    /// The time limit for connecting to one server and reading its replies; `None` for no limit.
    pub(crate) timeout: Option<Duration>,
    /// The login that a Pod gets after those from its own Secrets.
    pub(crate) last_login: Option<LastLogin>,
}

#[derive(Debug, Clone)]
pub(crate) struct LastLogin {
    login: RedisLogin,
    recipients: Arc<Mutex<BTreeSet<String>>>,
}

impl LastLogin {
    pub(super) fn new(login: RedisLogin) -> Self {
        Self { login, recipients: Arc::default() }
    }

    pub(super) fn take_for_pod(&self, namespace: &str, name: &str) -> &RedisLogin {
        self.recipients.lock().unwrap_or_else(PoisonError::into_inner).insert(format!("{namespace}/{name}"));
        &self.login
    }

    pub(crate) fn list_recipients(&self) -> Vec<String> {
        self.recipients.lock().unwrap_or_else(PoisonError::into_inner).iter().cloned().collect()
    }
}

/// The TLS client configurations for direct connections to an address, and for port-forwards.
#[derive(Debug, Clone)]
pub(crate) struct TlsClientConfigs {
    /// The configuration that verifies both the CA and the host name of the server's certificate.
    pub(super) for_addresses: Arc<ClientConfig>,
    /// The configuration that verifies only the CA, since the API server already identifies the Pod.
    pub(super) for_port_forwards: Arc<ClientConfig>,
    /// The trusted certificates in PEM.
    pub(super) authorities: Vec<u8>,
    pub(super) identity: Option<Arc<rustls::sign::CertifiedKey>>,
}
