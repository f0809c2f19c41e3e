//! Decides the next step of certificate management from the Secret, the webhooks and the current time.
//!
//! A renewal adds a new CA, publishes the old and the new CA in each `caBundle`, waits, issues the serving certificate,
//! publishes the new CA's paths, and later drops the old CA. Every step is derived from the stored objects, so another
//! replica can take over at any point. A repair follows the same sequence, starting at the first step whose result is
//! missing.

use std::slice;
use std::time::Duration;

use rustls::sign::CertifiedKey;

use super::path::{hook_of_token_path, token_path};
use super::state::{Signer, StoredSecret, Webhook};
use super::x509::{Authority, CaBundle, is_trusted_by};
use crate::admission::certificate::validity::Validity;

/// The time allowed for a new `caBundle` or path to reach every API server. API servers watch the webhook
/// configurations, so an update usually takes milliseconds.
pub(super) const CA_BUNDLE_PROPAGATION_DELAY: Duration = Duration::from_secs(15);
/// The time for which a replaced CA stays trusted, because a replica that can't reach the API server still serves the
/// old certificate.
pub(super) const CA_OVERLAP_SECONDS: i64 = 60 * 60;
/// The time by which a certificate's `notBefore` is backdated, for API servers whose clocks are behind.
pub(super) const BACKDATING_SECONDS: i64 = 60 * 60;

/// The inputs from which the next step of certificate management is decided.
pub(super) struct RenewalInputs<'a> {
    pub(super) secret: &'a StoredSecret,
    /// The webhooks of the mutating and the validating configuration.
    pub(super) webhooks: &'a [Webhook],
    /// The time since the leader last saw a change to `webhooks`.
    pub(super) unchanged_for: Duration,
    /// The DNS name of the webhook's Service, which API servers verify against the certificate.
    pub(super) dns_name: &'a str,
    /// The current time, as a Unix timestamp in seconds.
    pub(super) now: i64,
}

/// The next step that the leader replica takes to issue or renew the certificate.
pub(super) enum LeaderTask {
    /// Generate a new CA and store it in the Secret, together with the existing CAs in `kept`.
    AddAuthority { kept: CaBundle, reason: &'static str },
    /// Write these CAs into the `caBundle` of every webhook.
    PublishCaBundle(CaBundle),
    /// Write the paths of these webhooks.
    PublishPaths(Vec<Webhook>),
    /// Wait for the new `caBundle` or path to reach every API server.
    WaitForPropagation,
    /// Issue a new serving certificate with this CA, and store the certificate in the Secret.
    IssueCertificate(Box<Signer>),
    /// Remove the replaced CAs from `ca.crt`, and keep only this bundle.
    DropOldAuthorities(CaBundle),
    /// The certificate and every `caBundle` and path are up to date.
    Idle,
}

pub(super) fn decide_next_renewal_step(inputs: &RenewalInputs<'_>) -> LeaderTask {
    let RenewalInputs { secret, webhooks, unchanged_for, dns_name, now } = *inputs;
    let mut bundle = secret.ca_bundle(now);
    let Some(signer) = secret.find_signing_authority(now) else {
        // The CAs in each `caBundle` are kept too: running replicas may serve a certificate whose CA is missing from
        // the Secret.
        for webhook in webhooks {
            bundle.add_from_pem(&webhook.ca_bundle, now);
        }
        return LeaderTask::AddAuthority { kept: bundle, reason: "the Secret holds no usable authority" };
    };
    let pair = secret.valid_serving_certificate(dns_name, now);
    // Paths come before `caBundle`, which makes replicas ready.
    let issuer = pair.as_ref().and_then(|pair| find_own_issuer(pair, &bundle, now));
    let changed = list_webhooks_with_new_paths(webhooks, issuer, &signer.authority);
    if !changed.is_empty() {
        return LeaderTask::PublishPaths(changed);
    }
    let pem = bundle.to_pem();
    if webhooks.iter().any(|webhook| webhook.ca_bundle != pem.as_bytes()) {
        return LeaderTask::PublishCaBundle(bundle);
    }
    let Some(pair) = pair.filter(|pair| is_trusted_by(pair, slice::from_ref(&signer.authority), now)) else {
        // If the bundle has only one CA, no older certificate is trusted, so waiting would protect no request.
        let should_wait = bundle.0.len() > 1 && !webhooks.is_empty() && unchanged_for < CA_BUNDLE_PROPAGATION_DELAY;
        return if should_wait {
            LeaderTask::WaitForPropagation
        } else {
            LeaderTask::IssueCertificate(Box::new(signer))
        };
    };
    let validity = Validity::from_leaf_certificate(&pair);
    if secret.is_renewal_requested() {
        return LeaderTask::AddAuthority { kept: bundle, reason: "a renewal was requested" };
    }
    if validity.should_renew(now) || signer.authority.validity.should_renew(now) {
        return LeaderTask::AddAuthority { kept: bundle, reason: "two thirds of the lifetime are over" };
    }
    // CAs that Plimsoll did not issue stay until the next renewal, because replicas with their certificates may still
    // run for a long time.
    let has_predecessor =
        bundle.0.iter().any(|authority| authority.is_issued_by_plimsoll && *authority != signer.authority);
    if has_predecessor && now >= validity.not_before.saturating_add(BACKDATING_SECONDS + CA_OVERLAP_SECONDS) {
        // A token goes with its CA, and an API server may still call the path that was just replaced.
        if unchanged_for < CA_BUNDLE_PROPAGATION_DELAY {
            return LeaderTask::WaitForPropagation;
        }
        return LeaderTask::DropOldAuthorities(CaBundle(vec![signer.authority]));
    }
    LeaderTask::Idle
}

/// Returns the CA of Plimsoll's that signed the serving certificate.
fn find_own_issuer<'a>(pair: &CertifiedKey, bundle: &'a CaBundle, now: i64) -> Option<&'a Authority> {
    let mut own = bundle.0.iter().filter(|authority| authority.is_issued_by_plimsoll);
    own.find(|authority| is_trusted_by(pair, slice::from_ref(*authority), now))
}

/// Returns the webhooks whose path is absent or holds another token than that of `issuer`, with their new paths. While
/// there is no issuer, a token stays, and an absent path gets that of the `signer` which is about to issue.
///
/// A plain path always stays, because replicas that know no tokens may serve it.
fn list_webhooks_with_new_paths(webhooks: &[Webhook], issuer: Option<&Authority>, signer: &Authority) -> Vec<Webhook> {
    let mut changed = Vec::new();
    for webhook in webhooks {
        let path = token_path(webhook.hook, issuer.unwrap_or(signer));
        let is_outdated = issuer.is_some() && hook_of_token_path(&webhook.path).is_some() && webhook.path != path;
        if webhook.has_service && (webhook.path.is_empty() || is_outdated) {
            changed.push(Webhook { path, ..webhook.clone() });
        }
    }
    changed
}
