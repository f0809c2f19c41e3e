//! What a server is started with: addresses, certificate, policies, look-ups and limits.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use super::certificate::serving::Certificate;
use crate::kubernetes::Lookups;
use crate::policy::Policies;

/// How to serve.
pub struct Config {
    /// The address for reviews, over TLS.
    pub listen: SocketAddr,
    /// The address for `/healthz`, `/readyz` and `/metrics`, over plain HTTP; without it they are not served.
    pub metrics_listen: Option<SocketAddr>,
    /// The serving certificate.
    pub certificate: Certificate,
    /// The authorities whose clients may ask for reviews, as a PEM file; without it everybody may who reaches the port.
    pub client_ca: Option<PathBuf>,
    /// The policies in force.
    pub policies: Policies,
    /// How objects around a workload are looked up.
    pub lookups: Arc<dyn Lookups>,
    /// Bounds on requests, connections and waiting.
    pub limits: Limits,
}

/// Bounds on what one client, or all of them together, may take.
#[derive(Debug, Clone)]
pub struct Limits {
    /// Connections at once; more wait to be accepted.
    pub max_connections: usize,
    /// Reviews at once, of which one address has three of four at most; more get 503 with `Retry-After: 1`.
    pub max_reviews: usize,
    /// Bytes of one body; more get 413. An UPDATE of a 1 MiB `ConfigMap` can be 12.5 MB.
    pub max_body_bytes: usize,
    /// Bytes that all reviews together may take for trees of objects; those of one namespace get three quarters. One that
    /// would take more alone is answered by `onBudget`.
    pub memory_budget: usize,
    /// For a TLS handshake.
    pub handshake_timeout: Duration,
    /// For the headers of the next HTTP/1.1 request, idle time included. It has to be above the 90 s for which the API server
    /// keeps an idle connection (Go's `http.DefaultTransport`), so that the client closes first.
    pub header_timeout: Duration,
    /// For the body of a request.
    pub body_timeout: Duration,
    /// After this, give or take a tenth, a connection is ended gracefully.
    pub max_connection_age: Duration,
    /// From the end of readiness to the end of accepting: until then clients may still be sent here.
    pub shutdown_delay: Duration,
    /// For the requests in flight when the server stops.
    pub drain_timeout: Duration,
    /// Between two reads of the certificate files.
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
