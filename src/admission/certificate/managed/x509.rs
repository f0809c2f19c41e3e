//! Parses and verifies X.509 certificates. A malformed certificate or key is treated as absent.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::RootCertStore;
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::CertifiedKey;
use x509_parser::parse_x509_certificate;

use crate::admission::certificate::tls::crypto_provider;
use crate::admission::certificate::validity::{Validity, ValidityStatus};

/// The organization in the subject of every CA that Plimsoll issues.
pub(super) const ORGANIZATION: &str = "plimsoll.dev";

/// The certificate of a certificate authority (CA).
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Authority {
    pub(super) der: CertificateDer<'static>,
    pub(super) validity: Validity,
    /// The subject public key info, as DER.
    pub(super) public_key: Vec<u8>,
    /// True if Plimsoll issued this CA, judging by the organization in its subject.
    pub(super) is_issued_by_plimsoll: bool,
}

impl Authority {
    fn parse(der: &CertificateDer<'static>) -> Option<Self> {
        let (_, parsed) = parse_x509_certificate(der).ok()?;
        let is_ours = parsed.subject().iter_organization().any(|name| name.as_str().ok() == Some(ORGANIZATION));
        let public_key = parsed.public_key().raw.to_vec();
        Some(Self { der: der.clone(), validity: Validity::from_der(der), public_key, is_issued_by_plimsoll: is_ours })
    }

    pub(super) fn to_pem(&self) -> String {
        let mut pem = "-----BEGIN CERTIFICATE-----\n".to_owned();
        for line in self.der.chunks(48) {
            STANDARD.encode_string(line, &mut pem);
            pem.push('\n');
        }
        pem + "-----END CERTIFICATE-----\n"
    }
}

/// A list of unexpired CA certificates without duplicates.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct CaBundle(pub(super) Vec<Authority>);

impl CaBundle {
    /// Parses the CA certificates in `pem`, and skips any that have expired at `now`, a Unix timestamp in seconds.
    pub(super) fn parse(pem: &[u8], now: i64) -> Self {
        let mut bundle = Self::default();
        bundle.add_from_pem(pem, now);
        bundle
    }

    /// Appends the CA certificates in `pem`, except for duplicates and expired certificates.
    pub(super) fn add_from_pem(&mut self, pem: &[u8], now: i64) {
        for der in CertificateDer::pem_slice_iter(pem).flatten() {
            if let Some(authority) = Authority::parse(&der)
                && now <= authority.validity.not_after
                && !self.0.contains(&authority)
            {
                self.0.push(authority);
            }
        }
    }

    pub(super) fn to_pem(&self) -> String {
        self.0.iter().map(Authority::to_pem).collect()
    }
}

/// Parses a PEM certificate chain and its key. Returns `None` unless the key matches and the certificate is valid for
/// `dns_name` at `now`.
pub(super) fn parse_valid_certificate_and_key(
    certificate: &[u8],
    key: &[u8],
    dns_name: &str,
    now: i64,
) -> Option<CertifiedKey> {
    let chain: Vec<CertificateDer<'static>> =
        CertificateDer::pem_slice_iter(certificate).collect::<Result<_, _>>().ok()?;
    let leaf = ParsedCertificate::try_from(chain.first()?).ok()?;
    verify_server_name(&leaf, &ServerName::try_from(dns_name).ok()?).ok()?;
    let key = PrivateKeyDer::from_pem_slice(key).ok()?;
    let pair = CertifiedKey::from_der(chain, key, &crypto_provider()).ok()?;
    (Validity::from_leaf_certificate(&pair).status_at(now) > ValidityStatus::Invalid).then_some(pair)
}

/// Returns true if a client that trusts `authorities` accepts the certificate chain at `now`. The DNS name is not
/// checked.
pub(super) fn is_trusted_by(pair: &CertifiedKey, authorities: &[Authority], now: i64) -> bool {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(authorities.iter().map(|authority| authority.der.clone()));
    let Some((leaf, intermediates)) = pair.cert.split_first() else { return false };
    let Ok(leaf) = ParsedCertificate::try_from(leaf) else { return false };
    let now = UnixTime::since_unix_epoch(std::time::Duration::from_secs(u64::try_from(now).unwrap_or_default()));
    let algorithms = crypto_provider().signature_verification_algorithms.all;
    verify_server_cert_signed_by_trust_anchor(&leaf, &roots, intermediates, now, algorithms).is_ok()
}
