//! TLS to a server: its certificate is always held against the user's own authority.

use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

use super::access::TlsAccess;

/// Why TLS can't be spoken with what was given.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TlsSetupError {
    #[error("the authority holds no certificate in PEM")]
    Authority,
    #[error("the client certificate and its key are not in PEM: {0}")]
    Pem(rustls::pki_types::pem::Error),
    #[error("{0}")]
    Refused(Error),
    #[error("the authority can't be used: {0}")]
    Verifier(rustls::client::VerifierBuilderError),
}

impl TlsAccess {
    /// TLS with servers of an authority. `client` is the certificate that they may want, and its key. All in PEM.
    ///
    /// # Errors
    /// When a part is not valid PEM, or the parts do not match.
    pub(crate) fn new(authority: &[u8], client: Option<(&[u8], &[u8])>) -> Result<Self, TlsSetupError> {
        let mut roots = RootCertStore::empty();
        let certificates = CertificateDer::pem_slice_iter(authority).filter_map(Result::ok);
        if roots.add_parsable_certificates(certificates).0 == 0 {
            return Err(TlsSetupError::Authority);
        }
        let provider = Arc::new(aws_lc_rs::default_provider());
        let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider));
        let named = verifier.build().map_err(TlsSetupError::Verifier)?;
        let forwarded = Arc::new(AnyName(Arc::clone(&named)));
        Ok(Self {
            named: client_config(&provider, named, client)?,
            forwarded: client_config(&provider, forwarded, client)?,
        })
    }
}

fn client_config(
    provider: &Arc<CryptoProvider>,
    verifier: Arc<dyn ServerCertVerifier>,
    client: Option<(&[u8], &[u8])>,
) -> Result<Arc<ClientConfig>, TlsSetupError> {
    let builder = ClientConfig::builder_with_provider(Arc::clone(provider));
    let builder = builder.with_safe_default_protocol_versions().map_err(TlsSetupError::Refused)?;
    let builder = builder.dangerous().with_custom_certificate_verifier(verifier);
    let Some((certificate, key)) = client else { return Ok(Arc::new(builder.with_no_client_auth())) };
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(certificate).collect();
    let key = PrivateKeyDer::from_pem_slice(key).map_err(TlsSetupError::Pem)?;
    let config = builder.with_client_auth_cert(chain.map_err(TlsSetupError::Pem)?, key);
    config.map(Arc::new).map_err(TlsSetupError::Refused)
}

/// Takes any certificate of the authority, whatever host it is for.
#[derive(Debug)]
struct AnyName(Arc<WebPkiServerVerifier>);

impl ServerCertVerifier for AnyName {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        // The chain is checked before the name.
        match self.0.verify_server_cert(end_entity, intermediates, name, ocsp, now) {
            Err(Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) => Ok(ServerCertVerified::assertion()),
            checked => checked,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}
