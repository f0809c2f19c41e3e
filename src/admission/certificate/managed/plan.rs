//! Decides the next step from the Secret, the webhooks and the time.
//!
//! A renewal adds an authority, publishes the old and the new one, waits, issues the certificate, and later drops the old
//! authority. Every step is derived from what is stored, so another replica can take over at any point. A repair is the same
//! sequence, entered at the first step whose result is missing.

use std::slice;
use std::time::Duration;

use super::state::{Signer, StoredSecret, Webhook};
use super::x509::{Bundle, is_trusted};
use crate::admission::certificate::validity::Validity;

/// The time for a `caBundle` to reach every API server. They watch it, which usually takes milliseconds.
pub(super) const PROPAGATION: Duration = Duration::from_secs(15);
/// Seconds for which a replaced authority stays trusted, for a replica that can't reach the API server.
pub(super) const OVERLAP: i64 = 60 * 60;
/// Seconds by which certificates start in the past, for API servers whose clocks are behind.
pub(super) const BACKDATING: i64 = 60 * 60;

/// Everything that a step depends on.
pub(super) struct Situation<'a> {
    pub(super) secret: &'a StoredSecret,
    /// The webhooks of both configurations.
    pub(super) webhooks: &'a [Webhook],
    /// How long the webhooks have been as they are now.
    pub(super) unchanged_for: Duration,
    /// The name that API servers verify.
    pub(super) dns_name: &'a str,
    /// Seconds since 1970.
    pub(super) now: i64,
}

/// The next thing to do.
pub(super) enum LeaderTask {
    /// Store a new authority and its key, beside the authorities in `kept`.
    AddAuthority { kept: Bundle, reason: &'static str },
    /// Write this into every `caBundle`.
    Publish(Bundle),
    /// Give the `caBundle` time to reach the API servers.
    Wait,
    /// Store a new serving certificate.
    Issue(Box<Signer>),
    /// Reduce `ca.crt` to this.
    DropOld(Bundle),
    /// Nothing is to be done.
    Rest,
}

pub(super) fn next_step(situation: &Situation<'_>) -> LeaderTask {
    let Situation { secret, webhooks, unchanged_for, dns_name, now } = *situation;
    let mut bundle = secret.bundle(now);
    let Some(signer) = secret.signer(now) else {
        // Running replicas may serve a certificate that only the webhooks still know the authority of.
        for webhook in webhooks {
            bundle.add(&webhook.ca_bundle, now);
        }
        return LeaderTask::AddAuthority { kept: bundle, reason: "the Secret holds no usable authority" };
    };
    let pem = bundle.to_pem();
    if webhooks.iter().any(|webhook| webhook.ca_bundle != pem.as_bytes()) {
        return LeaderTask::Publish(bundle);
    }
    let pair = secret.pair(dns_name, now).filter(|pair| is_trusted(pair, slice::from_ref(&signer.authority), now));
    let Some(pair) = pair else {
        // With a single authority no other certificate works, so waiting would protect no request.
        let is_early = bundle.0.len() > 1 && !webhooks.is_empty() && unchanged_for < PROPAGATION;
        return if is_early { LeaderTask::Wait } else { LeaderTask::Issue(Box::new(signer)) };
    };
    let validity = Validity::of(&pair);
    if secret.is_renewal_requested() {
        return LeaderTask::AddAuthority { kept: bundle, reason: "a renewal was requested" };
    }
    if validity.is_due(now) || signer.authority.validity.is_due(now) {
        return LeaderTask::AddAuthority { kept: bundle, reason: "two thirds of the lifetime are over" };
    }
    // Authorities that were there before Plimsoll took over stay until a renewal: their replicas may run for long.
    let has_predecessor = bundle.0.iter().any(|authority| authority.is_ours && *authority != signer.authority);
    if has_predecessor && now >= validity.not_before.saturating_add(BACKDATING + OVERLAP) {
        return LeaderTask::DropOld(Bundle(vec![signer.authority]));
    }
    LeaderTask::Rest
}
