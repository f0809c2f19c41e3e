//! The error type for starting the webhook server.

use std::net::SocketAddr;

use super::certificate::tls_error::TlsError;

/// An error that prevents the server from starting.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The server can't listen on an address.
    #[error("can't listen on {address}: {error}")]
    Listen {
        /// The address that could not be bound.
        address: SocketAddr,
        /// The error from the operating system.
        error: std::io::Error,
    },
    /// TLS can't be set up, for example because the certificate can't be loaded.
    #[error(transparent)]
    Tls(#[from] TlsError),
}
