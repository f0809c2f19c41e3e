//! The configuration of the webhook server: addresses, certificate, policies, look-ups and limits.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use super::certificate::serving::Certificate;
use crate::kubernetes::Lookups;
use crate::policy::Policies;

/// The configuration of the webhook server.
pub struct Config {
    /// The address on which the webhook serves admission requests, over TLS.
    pub listen: SocketAddr,
    /// The address for `/healthz`, `/readyz` and `/metrics`, over plain HTTP. If `None`, these paths are not served.
    pub metrics_listen: Option<SocketAddr>,
    /// The source of the server's TLS certificate.
    pub certificate: Certificate,
    /// A PEM file with the certificate authorities (CAs) that authenticate clients. If `None`, no client needs a
    /// certificate.
    pub client_ca: Option<PathBuf>,
    /// The policies that the server applies.
    pub policies: Policies,
    /// The source of the other objects that a workload's review needs, such as its ConfigMaps.
    pub lookups: Arc<dyn Lookups>,
    /// The timeouts, and the limits on requests and connections.
    pub limits: Limits,
}

/// The timeouts, and the limits on the resources that clients may use, each alone or all together.
#[derive(Debug, Clone)]
pub struct Limits {
    /// The maximum number of open connections. Further connections wait to be accepted.
    pub max_connections: usize,
    /// The maximum number of concurrent reviews. One client IP address may use at most three quarters of them. Further
    /// requests get HTTP 503 with `Retry-After: 1`.
    pub max_reviews: usize,
    /// The maximum size of a request body; a larger body gets HTTP 413. An UPDATE of a 1 MiB `ConfigMap` can be 12.5
    /// MB.
    pub max_body_bytes: usize,
    /// The memory, in bytes, that all concurrent reviews together may use for parsed JSON objects. One namespace may
    /// use at most three quarters of it. If a single review needs more, the policy's `onBudget` setting decides the
    /// response.
    pub memory_budget: usize,
    /// The timeout for a TLS handshake.
    pub handshake_timeout: Duration,
    /// The timeout for the headers of the next HTTP/1.1 request, idle time included. The API server keeps an idle
    /// connection for 90 s (Go's `http.DefaultTransport`). This timeout must be longer, so that the client closes
    /// first.
    pub header_timeout: Duration,
    /// The timeout for reading a request body.
    pub body_timeout: Duration,
    /// The age at which a connection is closed gracefully, with a random jitter of ±10%.
    pub max_connection_age: Duration,
    /// The time for which the server still accepts connections after `/readyz` starts to fail at shutdown. Kubernetes
    /// may still route clients to this Pod during that time.
    pub shutdown_delay: Duration,
    /// The time that requests in flight get to finish when the server stops.
    pub drain_timeout: Duration,
    /// The interval at which the certificate files are read again.
    pub certificate_poll_interval: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            max_connections: 1024,
            max_reviews: 256,
            max_body_bytes: 16 * 1024 * 1024,
            memory_budget: 64 * 1024 * 1024,
            handshake_timeout: Duration::from_secs(10),
            header_timeout: Duration::from_mins(2),
            body_timeout: Duration::from_secs(10),
            max_connection_age: Duration::from_mins(5),
            shutdown_delay: Duration::ZERO,
            drain_timeout: Duration::from_secs(20),
            certificate_poll_interval: Duration::from_secs(20),
        }
    }
}
