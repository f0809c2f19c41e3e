//! Reads and verifies certificates. Anything malformed counts as absent.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::RootCertStore;
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::CertifiedKey;
use x509_parser::parse_x509_certificate;

use crate::admission::certificate::tls::provider;
use crate::admission::certificate::validity::{Validity, Worth};

/// The organization in the subject of the authorities that Plimsoll issues.
pub(super) const ORGANIZATION: &str = "plimsoll.dev";

/// The certificate of an authority.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Authority {
    pub(super) der: CertificateDer<'static>,
    pub(super) validity: Validity,
    /// The subject public key info, as DER.
    pub(super) public_key: Vec<u8>,
    /// True if Plimsoll issued it.
    pub(super) is_ours: bool,
}

impl Authority {
    fn parse(der: &CertificateDer<'static>) -> Option<Self> {
        let (_, parsed) = parse_x509_certificate(der).ok()?;
        let is_ours = parsed.subject().iter_organization().any(|name| name.as_str().ok() == Some(ORGANIZATION));
        let public_key = parsed.public_key().raw.to_vec();
        Some(Self { der: der.clone(), validity: Validity::of_certificate(der), public_key, is_ours })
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

/// Authorities that have not expired, each once.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Bundle(pub(super) Vec<Authority>);

impl Bundle {
    /// Reads PEM; `now` is in seconds since 1970.
    pub(super) fn parse(pem: &[u8], now: i64) -> Self {
        let mut bundle = Self::default();
        bundle.add(pem, now);
        bundle
    }

    /// Appends the authorities that are not in it yet.
    pub(super) fn add(&mut self, pem: &[u8], now: i64) {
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

/// Reads a certificate chain and its key; `None` unless they match and are valid now for this DNS name.
pub(super) fn parse_pair(certificate: &[u8], key: &[u8], name: &str, now: i64) -> Option<CertifiedKey> {
    let chain: Vec<CertificateDer<'static>> =
        CertificateDer::pem_slice_iter(certificate).collect::<Result<_, _>>().ok()?;
    let leaf = ParsedCertificate::try_from(chain.first()?).ok()?;
    verify_server_name(&leaf, &ServerName::try_from(name).ok()?).ok()?;
    let key = PrivateKeyDer::from_pem_slice(key).ok()?;
    let pair = CertifiedKey::from_der(chain, key, &provider()).ok()?;
    (Validity::of(&pair).worth(now) > Worth::Invalid).then_some(pair)
}

/// Returns true if a client that trusts these authorities accepts the chain now. The name is not checked.
pub(super) fn is_trusted(pair: &CertifiedKey, authorities: &[Authority], now: i64) -> bool {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(authorities.iter().map(|authority| authority.der.clone()));
    let Some((leaf, intermediates)) = pair.cert.split_first() else { return false };
    let Ok(leaf) = ParsedCertificate::try_from(leaf) else { return false };
    let now = UnixTime::since_unix_epoch(std::time::Duration::from_secs(u64::try_from(now).unwrap_or_default()));
    let algorithms = provider().signature_verification_algorithms.all;
    verify_server_cert_signed_by_trust_anchor(&leaf, &roots, intermediates, now, algorithms).is_ok()
}
