//! The error type for setting up TLS.

use std::path::PathBuf;

use rustls::pki_types::pem;

/// An error in loading or generating the certificates for TLS.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file can't be read.
    #[error("{path}: {error}", path = path.display())]
    Read {
        /// The path of the unreadable file.
        path: PathBuf,
        /// The I/O error.
        error: std::io::Error,
    },
    /// The certificate file contains no readable PEM certificate.
    #[error("{path}: no PEM certificate can be read: {error}", path = path.display())]
    NoCertificate {
        /// The path of the file.
        path: PathBuf,
        /// The error from parsing the file as PEM.
        error: pem::Error,
    },
    /// The key file contains no readable PEM private key.
    #[error("{path}: no PEM private key can be read: {error}", path = path.display())]
    NoKey {
        /// The path of the file.
        path: PathBuf,
        /// The error from parsing the file as PEM.
        error: pem::Error,
    },
    /// The key does not match the certificate, or rustls does not support the key or the certificate.
    #[error("{certificate} and {key} can't serve together: {error}", certificate = certificate.display(), key = key.display())]
    Unusable {
        /// The certificate file.
        certificate: PathBuf,
        /// The key file.
        key: PathBuf,
        /// The reason why rustls rejected the certificate and key.
        error: rustls::Error,
    },
    /// The CA certificates for authenticating clients can't be used.
    #[error("{path}: no client can be authenticated by it: {error}", path = path.display())]
    NoClientAuthority {
        /// The path of the client CA file.
        path: PathBuf,
        /// The error from building the client certificate verifier.
        error: rustls::server::VerifierBuilderError,
    },
    /// Generating a certificate in memory failed.
    #[error("no certificate could be made: {0}")]
    Make(#[from] rcgen::Error),
    /// The rustls library rejected a certificate that was generated in memory, a client CA certificate, or the TLS
    /// settings.
    #[error("the certificate made in memory can't serve: {0}")]
    Made(#[from] rustls::Error),
}
