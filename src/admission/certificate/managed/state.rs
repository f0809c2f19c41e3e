//! The data types for the certificate Secret and for each webhook's `caBundle` and path. Types that contain private keys
//! or tokens do not implement `Debug`, so that neither can be logged.

use std::collections::BTreeMap;

use rcgen::{KeyPair, PublicKeyData as _};
use rustls::sign::CertifiedKey;

use super::x509::{Authority, CaBundle, is_trusted_by, parse_valid_certificate_and_key};
use crate::admission::certificate::validity::ValidityStatus;
use crate::engine::Hook;

/// The Secret's entry with the CA certificates that every webhook's `caBundle` must contain.
pub(super) const CA_CRT: &str = "ca.crt";
/// The Secret's entry with the private key of the newest CA.
pub(super) const CA_KEY: &str = "ca.key";
pub(super) const TLS_CRT: &str = "tls.crt";
pub(super) const TLS_KEY: &str = "tls.key";

/// The annotation on the Secret that a user sets to a new value to request a certificate renewal.
pub(super) const RENEW_ANNOTATION: &str = "plimsoll.dev/renew";
/// The annotation for a requested renewal in progress. It copies [`RENEW_ANNOTATION`] when a new CA is generated, and
/// is removed once that CA has issued the serving certificate.
pub(super) const RENEWING_ANNOTATION: &str = "plimsoll.dev/renewing";
/// The annotation that records the value of [`RENEW_ANNOTATION`] for which the last renewal was completed.
pub(super) const RENEWED_ANNOTATION: &str = "plimsoll.dev/renewed";

/// The contents of the Secret that stores the CAs and the serving certificate.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct StoredSecret {
    pub(super) uid: String,
    pub(super) resource_version: String,
    pub(super) data: BTreeMap<String, Vec<u8>>,
    pub(super) annotations: BTreeMap<String, String>,
}

/// A CA certificate with its private key, which can sign serving certificates.
pub(super) struct Signer {
    pub(super) authority: Authority,
    pub(super) key: KeyPair,
}

impl StoredSecret {
    /// Returns the CA certificates in `ca.crt` that have not expired.
    pub(super) fn ca_bundle(&self, now: i64) -> CaBundle {
        CaBundle::parse(self.data_value(CA_CRT), now)
    }

    /// Returns the CA that `ca.key` belongs to; `None` unless Plimsoll issued that CA and it is valid at `now`.
    pub(super) fn find_signing_authority(&self, now: i64) -> Option<Signer> {
        let key = KeyPair::from_pem(str::from_utf8(self.data_value(CA_KEY)).ok()?).ok()?;
        let public_key = key.subject_public_key_info();
        let authority = self.ca_bundle(now).0.into_iter().find(|authority| authority.public_key == public_key)?;
        (authority.is_issued_by_plimsoll && authority.validity.status_at(now) > ValidityStatus::Invalid)
            .then_some(Signer { authority, key })
    }

    /// Returns the serving certificate with its key; `None` unless the certificate is valid for `dns_name` at `now`.
    pub(super) fn valid_serving_certificate(&self, dns_name: &str, now: i64) -> Option<CertifiedKey> {
        parse_valid_certificate_and_key(self.data_value(TLS_CRT), self.data_value(TLS_KEY), dns_name, now)
    }

    pub(super) fn is_renewal_requested(&self) -> bool {
        self.annotations
            .get(RENEW_ANNOTATION)
            .is_some_and(|requested| Some(requested) != self.annotations.get(RENEWED_ANNOTATION))
    }

    fn data_value(&self, key: &str) -> &[u8] {
        self.data.get(key).map(Vec::as_slice).unwrap_or_default()
    }
}

/// One webhook of a mutating or validating webhook configuration.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Webhook {
    pub(super) name: String,
    pub(super) hook: Hook,
    /// The webhook's `clientConfig.caBundle` as PEM; empty if the field is not set.
    pub(super) ca_bundle: Vec<u8>,
    /// The path at which the API server calls the webhook; empty if it is not set.
    pub(super) path: String,
    /// False if the webhook names a URL instead, which Plimsoll never changes.
    pub(super) has_service: bool,
}

/// The share of webhooks whose `caBundle` trusts a serving certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WebhookTrust {
    None,
    Some,
    /// Every webhook trusts the certificate, or there are no webhooks.
    All,
}

impl WebhookTrust {
    pub(super) fn for_certificate(pair: &CertifiedKey, webhooks: &[Webhook], now: i64) -> Self {
        let mut bundles: Vec<&[u8]> = webhooks.iter().map(|webhook| webhook.ca_bundle.as_slice()).collect();
        bundles.dedup();
        let trusting_count =
            bundles.iter().filter(|pem| is_trusted_by(pair, &CaBundle::parse(pem, now).0, now)).count();
        if trusting_count == bundles.len() {
            Self::All
        } else if trusting_count == 0 {
            Self::None
        } else {
            Self::Some
        }
    }
}
