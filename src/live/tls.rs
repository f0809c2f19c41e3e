//! Sets up TLS to a server. The server's certificate is always verified.

use std::sync::Arc;

use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{AlertDescription, CertificateError, ClientConfig, Error};

use super::access::TlsClientConfigs;
use crate::trust::{self, CaCertificateVerifier, IdentityError};

/// An error in the CA, certificate or key file that the user gave for TLS.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TlsSetupError {
    #[error("--live-ca: the file holds no valid certificate in PEM")]
    Authority,
    #[error("--live-cert: the file holds no certificate in PEM")]
    Certificate,
    #[error("--live-key: the file holds no unencrypted RSA, ECDSA or Ed25519 key in PEM")]
    Key,
    #[error("--live-key: the key does not belong to the certificate of --live-cert")]
    Mismatch,
    #[error("TLS can't be set up: {0}")]
    Refused(Error),
}

impl TlsClientConfigs {
    /// Builds the TLS configurations from a CA and an optional client certificate and key, all in PEM.
    ///
    /// # Errors
    /// Fails if an input is not valid PEM, or if the key does not match the certificate.
    pub(crate) fn from_pem(ca_pem: &[u8], client_cert_and_key: Option<(&[u8], &[u8])>) -> Result<Self, TlsSetupError> {
        let identity = client_cert_and_key.map(|(certificate, key)| parse_client_certificate_and_key(certificate, key));
        Self::new(ca_pem.to_vec(), identity.transpose()?)
    }

    pub(super) fn new(authorities: Vec<u8>, identity: Option<Arc<CertifiedKey>>) -> Result<Self, TlsSetupError> {
        let parsed = CertificateDer::pem_slice_iter(&authorities).filter_map(Result::ok).collect();
        let named = CaCertificateVerifier::new(parsed).map_err(|_| TlsSetupError::Authority)?;
        let provider = Arc::new(aws_lc_rs::default_provider());
        let forwarded = named.without_host_name_check();
        Ok(Self {
            for_addresses: build_client_config(&provider, named, identity.clone())?,
            for_port_forwards: build_client_config(&provider, forwarded, identity.clone())?,
            authorities,
            identity,
        })
    }
}

/// Describes why a TLS handshake failed, with advice for the common causes.
pub(super) fn describe_tls_handshake_error(error: &Error) -> String {
    let advice = match error {
        Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature) => {
            "the server's certificate was not issued by a trusted CA; pass its own with --live-ca FILE"
        }
        Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        ) => "the server's certificate has no subjectAltName for this host; use a name that it has, or --live",
        Error::AlertReceived(AlertDescription::CertificateRequired) => {
            "the server requires a client certificate; pass --live-cert and --live-key"
        }
        Error::AlertReceived(AlertDescription::UnsupportedCertificate | AlertDescription::UnknownCA) => {
            "the server refuses the client certificate; pass another with --live-ca, --live-cert and --live-key"
        }
        _ => {
            return trust::explain_certificate_error(error)
                .map_or_else(|| format!("TLS failed: {error}"), str::to_owned);
        }
    };
    advice.to_owned()
}

fn parse_client_certificate_and_key(
    certificate_pem: &[u8],
    key_pem: &[u8],
) -> Result<Arc<CertifiedKey>, TlsSetupError> {
    // Reject damaged PEM blocks here. They are tolerated only in a kubeconfig, where kubectl skips them too.
    if CertificateDer::pem_slice_iter(certificate_pem).any(|block| block.is_err()) {
        return Err(TlsSetupError::Certificate);
    }
    trust::load_client_identity(certificate_pem, key_pem).map_err(|error| match error {
        IdentityError::Certificate => TlsSetupError::Certificate,
        IdentityError::Key => TlsSetupError::Key,
        IdentityError::Mismatch => TlsSetupError::Mismatch,
    })
}

fn build_client_config(
    provider: &Arc<CryptoProvider>,
    verifier: CaCertificateVerifier,
    client_identity: Option<Arc<CertifiedKey>>,
) -> Result<Arc<ClientConfig>, TlsSetupError> {
    let builder = ClientConfig::builder_with_provider(Arc::clone(provider));
    let builder = builder.with_safe_default_protocol_versions().map_err(TlsSetupError::Refused)?;
    let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
    Ok(Arc::new(match client_identity {
        Some(identity) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity))),
        None => builder.with_no_client_auth(),
    }))
}
