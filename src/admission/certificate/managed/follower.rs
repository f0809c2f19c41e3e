//! Loads the certificate from the Secret on every replica. A replica switches to a new certificate once the webhooks
//! trust it, and otherwise keeps serving the last good certificate.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use rustls::sign::CertifiedKey;
use tokio::time::{Instant, timeout};

use super::guard::{AnsweredPaths, PathGuard};
use super::objects::CertificateWatch;
use super::path::hook_of_plain_path;
use super::state::{Webhook, WebhookTrust};
use crate::admission::certificate::tls::CurrentCertificate;
use crate::admission::certificate::validity::{Validity, ValidityStatus};
use crate::admission::http::router::AppState;

/// The interval between checks while no object changes. Polling is needed because a certificate can expire without any
/// watch event.
const CHECK_INTERVAL: Duration = Duration::from_secs(20);
/// The time for which a problem must last before it is logged. A first start or a repair passes through several
/// harmless problem states within a second.
const LOG_DELAY: Duration = Duration::from_secs(2);
/// The time for which a replica stays ready although no `caBundle` trusts it. The leader repairs that with a few writes,
/// and an unready replica would add a round of probes and endpoints to the outage.
pub(super) const REPAIR_SECONDS: i64 = 30;

/// The certificate that a replica serves, and whether the replica is ready.
#[derive(Default)]
pub(super) struct ReplicaCertificateState {
    /// The served certificate with its key; `None` until the Secret has contained a usable certificate.
    pub(super) pair: Option<CertifiedKey>,
    pub(super) is_ready: bool,
    /// The Unix time since which no webhook trusts the served certificate.
    untrusted_since: Option<i64>,
}

impl ReplicaCertificateState {
    /// Switches to the Secret's certificate if all webhooks trust it, or if no webhook trusts the served certificate,
    /// so that the switch breaks no requests. Also updates `is_ready`. Returns true if the certificate was replaced.
    pub(super) fn update_certificate_and_readiness(
        &mut self,
        certificate_in_secret: Option<CertifiedKey>,
        webhooks: &[Webhook],
        now: i64,
    ) -> bool {
        let mut trust = self.webhook_trust_in_served_certificate(webhooks, now);
        let mut is_replaced = false;
        if let Some(stored_pair) = certificate_in_secret
            .filter(|stored_pair| self.pair.as_ref().is_none_or(|pair| pair.cert != stored_pair.cert))
        {
            let stored_trust = WebhookTrust::for_certificate(&stored_pair, webhooks, now);
            if stored_trust == WebhookTrust::All || trust == WebhookTrust::None {
                (self.pair, trust, is_replaced) = (Some(stored_pair), stored_trust, true);
            }
        }
        // A replica that is already ready stays ready while some webhooks trust its certificate, so that one wrong
        // `caBundle` does not break the other webhooks.
        self.untrusted_since = (trust == WebhookTrust::None).then(|| self.untrusted_since.unwrap_or(now));
        let may_stay_ready = self.untrusted_since.is_none_or(|since| now < since + REPAIR_SECONDS);
        self.is_ready = trust == WebhookTrust::All || (self.is_ready && may_stay_ready);
        is_replaced
    }

    fn webhook_trust_in_served_certificate(&self, webhooks: &[Webhook], now: i64) -> WebhookTrust {
        let valid_pair = self
            .pair
            .as_ref()
            .filter(|pair| Validity::from_leaf_certificate(pair).status_at(now) > ValidityStatus::Invalid);
        valid_pair.map_or(WebhookTrust::None, |pair| WebhookTrust::for_certificate(pair, webhooks, now))
    }
}

/// The background task that keeps a server's certificate, paths, readiness and metrics in sync with the Secret.
pub(crate) struct CertificateFollower {
    watch: CertificateWatch,
    current: Arc<CurrentCertificate>,
    state: Arc<AppState>,
    guard: Arc<PathGuard>,
    serving: ReplicaCertificateState,
    has_plain_path: bool,
}

impl CertificateFollower {
    /// Creates the task, and marks the server as not ready until it has a certificate that the webhooks trust.
    pub(crate) fn new(
        watch: CertificateWatch,
        current: Arc<CurrentCertificate>,
        state: Arc<AppState>,
        guard: Arc<PathGuard>,
    ) -> Self {
        state.readiness().set_certificate_trusted(false);
        Self { watch, current, state, guard, serving: ReplicaCertificateState::default(), has_plain_path: false }
    }

    /// Syncs the served certificate with the Secret forever, and logs problems that persist.
    pub(crate) async fn run(mut self) {
        let (mut latest_problem, mut changed_at, mut logged_problem) = (None, Instant::now(), None);
        loop {
            let problem = self.sync_certificate_and_describe_problem();
            self.state.metrics().set_certificate_problem(problem.is_some());
            if problem != latest_problem {
                (latest_problem, changed_at) = (problem, Instant::now());
            }
            if latest_problem != logged_problem && changed_at.elapsed() >= LOG_DELAY {
                if let Some(problem) = &latest_problem {
                    tracing::warn!(problem, ready = self.serving.is_ready, "the certificate needs attention");
                } else {
                    tracing::info!("the certificate is in order");
                }
                logged_problem.clone_from(&latest_problem);
            }
            let pause = if latest_problem == logged_problem { CHECK_INTERVAL } else { LOG_DELAY };
            let _ = timeout(pause, self.watch.wait_for_change()).await;
        }
    }

    /// Updates the served certificate and the readiness from the watched objects. Returns a description of the current
    /// problem; `None` if there is no problem.
    fn sync_certificate_and_describe_problem(&mut self) -> Option<String> {
        let watch_error = self.watch.first_watch_error().map(|watch_error| watch_error.to_string());
        let Some(webhooks) = self.watch.webhooks() else {
            return watch_error.or_else(|| Some("the API server has not answered yet".to_owned()));
        };
        self.warn_once_of_plain_paths(&webhooks);
        let (names, now) = (&self.watch.api.names, Timestamp::now().as_second());
        let secret = self.watch.secret();
        self.guard.set_watched_paths(AnsweredPaths::new(secret.as_ref(), &webhooks, now));
        let stored_pair = secret.as_ref().and_then(|secret| secret.valid_serving_certificate(&names.dns_name(), now));
        let is_usable = stored_pair.is_some();
        if self.serving.update_certificate_and_readiness(stored_pair, &webhooks, now)
            && let Some(pair) = &self.serving.pair
        {
            let not_after = Validity::from_leaf_certificate(pair).not_after;
            self.current.replace(pair.clone());
            self.state.metrics().set_certificate_expiry(not_after);
            let expires = Timestamp::from_second(not_after).unwrap_or(Timestamp::MAX);
            tracing::info!(%expires, "serving a new certificate");
        }
        self.state.readiness().set_certificate_trusted(self.serving.is_ready);
        if watch_error.is_some() {
            watch_error
        } else if secret.is_none() {
            Some(format!(
                "{} does not exist, so no certificate can be issued or renewed; create it empty: kubectl create secret generic {} -n {}",
                names.describe_secret(),
                names.secret,
                names.namespace
            ))
        } else if !is_usable {
            Some(format!("{} holds no valid certificate for {} yet", names.describe_secret(), names.dns_name()))
        } else if self.serving.webhook_trust_in_served_certificate(&webhooks, now) != WebhookTrust::All {
            Some(format!("a caBundle in the webhook configurations {} does not trust it", names.configuration))
        } else if webhooks.iter().any(|webhook| webhook.path.is_empty()) {
            Some(format!("a webhook in the webhook configurations {} has no path yet", names.configuration))
        } else {
            None
        }
    }

    fn warn_once_of_plain_paths(&mut self, webhooks: &[Webhook]) {
        let has_plain_path = webhooks.iter().any(|webhook| hook_of_plain_path(&webhook.path).is_some());
        if has_plain_path && !self.has_plain_path {
            tracing::warn!(
                "a webhook's path has no token, so any Pod that reaches this port gets answers; see docs/reference/certificates.md"
            );
        }
        self.has_plain_path = has_plain_path;
    }
}
