//! Client-side TLS for API servers and Redis servers: the user's CA certificates, and the client certificate.

use std::error::Error as StdError;
use std::io;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, DigitallySignedStruct, Error, InconsistentKeys, RootCertStore, SignatureScheme};

/// The reason why a TLS client certificate and its private key can't be used.
#[derive(Debug)]
pub(crate) enum IdentityError {
    Certificate,
    Key,
    Mismatch,
}

/// Pairs a TLS client certificate with its private key. A certificate that rustls can't parse, such as X.509 v1, is
/// still accepted, and is sent to the server unchanged.
pub(crate) fn load_client_identity(certificate_pem: &[u8], key: &[u8]) -> Result<Arc<CertifiedKey>, IdentityError> {
    let chain: Vec<CertificateDer<'static>> = CertificateDer::pem_slice_iter(certificate_pem).flatten().collect();
    if chain.is_empty() {
        return Err(IdentityError::Certificate);
    }
    let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| IdentityError::Key)?;
    let key = aws_lc_rs::sign::any_supported_type(&key).map_err(|_| IdentityError::Key)?;
    let identity = CertifiedKey::new(chain, key);
    match identity.keys_match() {
        Err(Error::InconsistentKeys(InconsistentKeys::KeyMismatch)) => Err(IdentityError::Mismatch),
        _ => Ok(Arc::new(identity)),
    }
}

/// Returns advice for a server certificate that other TLS clients accept and rustls refuses; `None` for other errors.
pub(crate) fn explain_certificate_error(error: &Error) -> Option<&'static str> {
    let Error::InvalidCertificate(CertificateError::Other(cause)) = error else { return None };
    // rustls does not export webpki's error type.
    match cause.to_string().as_str() {
        "UnsupportedCertVersion" => Some(
            "the server's certificate is X.509 version 1, which is not supported; issue it again with a subjectAltName \
             (`openssl x509 -req -extfile FILE`), which makes it version 3",
        ),
        "CaUsedAsEndEntity" => Some(
            "the server's certificate is marked as an authority (CA:TRUE); give that very certificate as the authority, \
             or issue one with CA:FALSE",
        ),
        _ => None,
    }
}

/// Finds the TLS error among the causes of an error.
pub(crate) fn find_tls_error<'a>(error: &'a (dyn StdError + 'static)) -> Option<&'a Error> {
    if let Some(tls_error) = error.downcast_ref() {
        return Some(tls_error);
    }
    // `io::Error::source` skips the wrapped error, so `get_ref` is needed to reach it.
    match error.downcast_ref::<io::Error>() {
        Some(wrapper) => find_tls_error(wrapper.get_ref()?),
        None => find_tls_error(error.source()?),
    }
}

/// A verifier that accepts server certificates issued by one of the trusted CAs, and the CA certificates themselves.
///
/// `openssl req -x509` marks a self-signed certificate as a CA. Go and OpenSSL accept such a certificate from a server,
/// but webpki does not.
#[derive(Debug, Clone)]
pub(crate) struct CaCertificateVerifier {
    chain_verifier: Arc<WebPkiServerVerifier>,
    authorities: Vec<CertificateDer<'static>>,
    checks_name: bool,
}

impl CaCertificateVerifier {
    pub(crate) fn new(authorities: Vec<CertificateDer<'static>>) -> Result<Self, Error> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(authorities.iter().cloned());
        let provider = Arc::new(aws_lc_rs::default_provider());
        let issued = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider).build();
        let issued = issued.map_err(|_| Error::General("no certificate of an authority can be read".to_owned()))?;
        Ok(Self { chain_verifier: issued, authorities, checks_name: true })
    }

    /// Returns a copy of this verifier that does not check the certificate's host name.
    pub(crate) fn without_host_name_check(&self) -> Self {
        Self { checks_name: false, ..self.clone() }
    }
}

impl ServerCertVerifier for CaCertificateVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let checked = if self.authorities.iter().any(|authority| authority.as_ref() == end_entity.as_ref()) {
            let parsed = ParsedCertificate::try_from(end_entity)?;
            verify_validity_period(end_entity, now)?;
            verify_server_name(&parsed, name).map(|()| ServerCertVerified::assertion())
        } else {
            self.chain_verifier.verify_server_cert(end_entity, intermediates, name, ocsp, now)
        };
        // The chain is checked before the host name, so ignoring a name error can't hide a bad chain.
        match checked {
            Err(Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) if !self.checks_name => Ok(ServerCertVerified::assertion()),
            checked => checked,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chain_verifier.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chain_verifier.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chain_verifier.supported_verify_schemes()
    }
}

fn verify_validity_period(certificate: &CertificateDer<'_>, now: UnixTime) -> Result<(), CertificateError> {
    let (_, parsed) = x509_parser::parse_x509_certificate(certificate).map_err(|_| CertificateError::BadEncoding)?;
    let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    if now < parsed.validity().not_before.timestamp() {
        return Err(CertificateError::NotValidYet);
    }
    if now > parsed.validity().not_after.timestamp() {
        return Err(CertificateError::Expired);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, date_time_ymd};

    use super::*;

    fn generate_ca_certificate(last_year: i32) -> CertificateDer<'static> {
        let mut params = CertificateParams::new(vec!["api.example".to_owned()]).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.not_after = date_time_ymd(last_year, 1, 1);
        params.self_signed(&KeyPair::generate().unwrap()).unwrap().der().clone()
    }

    fn verify(trusted: &CertificateDer<'static>, shown: &CertificateDer<'_>, name: &str) -> Result<(), Error> {
        let name = ServerName::try_from(name).map_err(|error| Error::General(error.to_string()))?;
        CaCertificateVerifier::new(vec![trusted.clone()])?
            .verify_server_cert(shown, &[], &name, &[], UnixTime::now())
            .map(drop)
    }

    #[test]
    fn accepts_an_unexpired_ca_certificate_for_its_own_host_name() {
        let (valid, expired) = (generate_ca_certificate(2999), generate_ca_certificate(2001));
        assert_eq!(verify(&valid, &valid, "api.example"), Ok(()));
        assert!(verify(&valid, &valid, "other.example").is_err());
        assert_eq!(verify(&expired, &expired, "api.example"), Err(CertificateError::Expired.into()));
    }

    #[test]
    fn rejects_an_untrusted_ca_certificate_with_advice() {
        let error = verify(&generate_ca_certificate(2999), &generate_ca_certificate(2999), "api.example").unwrap_err();
        let wrapped = io::Error::other(io::Error::new(io::ErrorKind::InvalidData, error));
        assert!(find_tls_error(&wrapped).and_then(explain_certificate_error).unwrap().contains("CA:FALSE"));
    }
}
