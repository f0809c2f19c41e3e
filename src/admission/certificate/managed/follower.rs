//! Loads the certificate from the Secret on every replica. A replica switches to a new certificate once the webhooks
//! trust it, and otherwise keeps serving the last good certificate.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use rustls::sign::CertifiedKey;
use tokio::time::{Instant, timeout};

use super::objects::CertificateWatch;
use super::state::{Trust, Webhook};
use crate::admission::certificate::tls::CurrentCertificate;
use crate::admission::certificate::validity::{Validity, Worth};
use crate::admission::http::router::AppState;

/// The interval between checks while no object changes. Polling is needed because a certificate can expire without any
/// watch event.
const CHECK_INTERVAL: Duration = Duration::from_secs(20);
/// The time for which a problem must last before it is logged. A first start or a repair passes through several
/// harmless problem states within a second.
const LOG_DELAY: Duration = Duration::from_secs(2);

/// The certificate that a replica serves, and whether the replica is ready.
#[derive(Default)]
pub(super) struct Serving {
    /// The served certificate with its key; `None` until the Secret has contained a usable certificate.
    pub(super) pair: Option<CertifiedKey>,
    pub(super) is_ready: bool,
}

impl Serving {
    /// Switches to the Secret's certificate if all webhooks trust it, or if no webhook trusts the served certificate,
    /// so that the switch breaks no requests. Also updates `is_ready`. Returns true if the certificate was replaced.
    pub(super) fn update(&mut self, stored_pair: Option<CertifiedKey>, webhooks: &[Webhook], now: i64) -> bool {
        let mut trust = self.trust(webhooks, now);
        let mut is_replaced = false;
        if let Some(stored_pair) =
            stored_pair.filter(|stored_pair| self.pair.as_ref().is_none_or(|pair| pair.cert != stored_pair.cert))
        {
            let stored_trust = Trust::of(&stored_pair, webhooks, now);
            if stored_trust == Trust::All || trust == Trust::None {
                (self.pair, trust, is_replaced) = (Some(stored_pair), stored_trust, true);
            }
        }
        // A replica that is already ready stays ready while some webhooks trust its certificate, so that one wrong
        // `caBundle` does not break the other webhooks.
        self.is_ready = trust == Trust::All || (self.is_ready && trust == Trust::Some);
        is_replaced
    }

    fn trust(&self, webhooks: &[Webhook], now: i64) -> Trust {
        let valid_pair = self.pair.as_ref().filter(|pair| Validity::of(pair).worth(now) > Worth::Invalid);
        valid_pair.map_or(Trust::None, |pair| Trust::of(pair, webhooks, now))
    }
}

/// The background task that keeps a server's certificate, readiness and metrics in sync with the Secret.
pub(crate) struct CertificateFollower {
    watch: CertificateWatch,
    current: Arc<CurrentCertificate>,
    state: Arc<AppState>,
    serving: Serving,
}

impl CertificateFollower {
    /// Creates the task, and marks the server as not ready until it has a certificate that the webhooks trust.
    pub(crate) fn new(watch: CertificateWatch, current: Arc<CurrentCertificate>, state: Arc<AppState>) -> Self {
        state.readiness().set_certificate_trusted(false);
        Self { watch, current, state, serving: Serving::default() }
    }

    /// Syncs the served certificate with the Secret forever, and logs problems that persist.
    pub(crate) async fn run(mut self) {
        let (mut latest_problem, mut changed_at, mut logged_problem) = (None, Instant::now(), None);
        loop {
            let problem = self.update();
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
            let _ = timeout(pause, self.watch.changed()).await;
        }
    }

    /// Updates the served certificate and the readiness from the watched objects. Returns a description of the current
    /// problem; `None` if there is no problem.
    fn update(&mut self) -> Option<String> {
        let watch_error = self.watch.failure().map(|watch_error| watch_error.to_string());
        let Some(webhooks) = self.watch.webhooks() else {
            return watch_error.or_else(|| Some("the API server has not answered yet".to_owned()));
        };
        let (names, now) = (&self.watch.objects.names, Timestamp::now().as_second());
        let secret = self.watch.secret();
        let stored_pair = secret.as_ref().and_then(|secret| secret.pair(&names.dns_name(), now));
        let is_usable = stored_pair.is_some();
        if self.serving.update(stored_pair, &webhooks, now)
            && let Some(pair) = &self.serving.pair
        {
            let not_after = Validity::of(pair).not_after;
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
        } else if self.serving.trust(&webhooks, now) == Trust::All {
            None
        } else {
            Some(format!("a caBundle in the webhook configurations {} does not trust it", names.configuration))
        }
    }
}
