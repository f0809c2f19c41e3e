//! The Secret and the `caBundle` of each webhook, as data. Types that hold keys have no `Debug`, so none can be logged.

use std::collections::BTreeMap;

use rcgen::{KeyPair, PublicKeyData as _};
use rustls::sign::CertifiedKey;

use super::x509::{Authority, Bundle, is_trusted, parse_pair};
use crate::admission::certificate::validity::Worth;

/// The authorities that every `caBundle` has to hold.
pub(super) const CA_CRT: &str = "ca.crt";
/// The key of the newest authority.
pub(super) const CA_KEY: &str = "ca.key";
pub(super) const TLS_CRT: &str = "tls.crt";
pub(super) const TLS_KEY: &str = "tls.key";

/// A user asks for a renewal by giving this annotation a new value.
pub(super) const RENEW: &str = "plimsoll.dev/renew";
/// The value of [`RENEW`] when the newest authority was made; present until that has issued the certificate.
pub(super) const RENEWING: &str = "plimsoll.dev/renewing";
/// The value of [`RENEW`] for which the last renewal was completed.
pub(super) const RENEWED: &str = "plimsoll.dev/renewed";

/// The contents of the Secret.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct StoredSecret {
    pub(super) uid: String,
    pub(super) version: String,
    pub(super) data: BTreeMap<String, Vec<u8>>,
    pub(super) annotations: BTreeMap<String, String>,
}

/// An authority with its key.
pub(super) struct Signer {
    pub(super) authority: Authority,
    pub(super) key: KeyPair,
}

impl StoredSecret {
    /// The authorities in `ca.crt`.
    pub(super) fn bundle(&self, now: i64) -> Bundle {
        Bundle::parse(self.value(CA_CRT), now)
    }

    /// The authority that `ca.key` belongs to, if Plimsoll issued it and it is valid now.
    pub(super) fn signer(&self, now: i64) -> Option<Signer> {
        let key = KeyPair::from_pem(str::from_utf8(self.value(CA_KEY)).ok()?).ok()?;
        let public_key = key.subject_public_key_info();
        let authority = self.bundle(now).0.into_iter().find(|authority| authority.public_key == public_key)?;
        (authority.is_ours && authority.validity.worth(now) > Worth::Invalid).then_some(Signer { authority, key })
    }

    /// The serving certificate, if it is valid now for this DNS name.
    pub(super) fn pair(&self, name: &str, now: i64) -> Option<CertifiedKey> {
        parse_pair(self.value(TLS_CRT), self.value(TLS_KEY), name, now)
    }

    pub(super) fn is_renewal_requested(&self) -> bool {
        self.annotations.get(RENEW).is_some_and(|asked| Some(asked) != self.annotations.get(RENEWED))
    }

    fn value(&self, key: &str) -> &[u8] {
        self.data.get(key).map(Vec::as_slice).unwrap_or_default()
    }
}

/// One webhook of a configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Webhook {
    pub(super) name: String,
    /// PEM; empty if it is not set.
    pub(super) ca_bundle: Vec<u8>,
}

/// How many of the webhooks accept a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Trust {
    None,
    Some,
    /// Also if there are no webhooks.
    All,
}

impl Trust {
    pub(super) fn of(pair: &CertifiedKey, webhooks: &[Webhook], now: i64) -> Self {
        let mut bundles: Vec<&[u8]> = webhooks.iter().map(|webhook| webhook.ca_bundle.as_slice()).collect();
        bundles.dedup();
        let trusting = bundles.iter().filter(|pem| is_trusted(pair, &Bundle::parse(pem, now).0, now)).count();
        if trusting == bundles.len() {
            Self::All
        } else if trusting == 0 {
            Self::None
        } else {
            Self::Some
        }
    }
}
