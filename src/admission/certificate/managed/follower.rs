//! Every replica serves the Secret's certificate once the webhooks trust it, and keeps the last good one otherwise.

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

/// Between two checks while nothing changes: a certificate expires by the clock.
const CHECK_INTERVAL: Duration = Duration::from_secs(20);
/// A problem is logged once it has lasted this long. A first start and a repair pass through several within a second.
const LOG_DELAY: Duration = Duration::from_secs(2);

/// The certificate that a replica serves, and whether it is ready.
#[derive(Default)]
pub(super) struct Serving {
    /// `None` until the Secret has held a usable one.
    pub(super) pair: Option<CertifiedKey>,
    pub(super) is_ready: bool,
}

impl Serving {
    /// Takes the Secret's certificate unless that would lose requests. Returns true if it did.
    pub(super) fn update(&mut self, stored: Option<CertifiedKey>, webhooks: &[Webhook], now: i64) -> bool {
        let mut trust = self.trust(webhooks, now);
        let mut is_replaced = false;
        if let Some(stored) = stored.filter(|stored| self.pair.as_ref().is_none_or(|pair| pair.cert != stored.cert)) {
            let stored_trust = Trust::of(&stored, webhooks, now);
            if stored_trust == Trust::All || trust == Trust::None {
                (self.pair, trust, is_replaced) = (Some(stored), stored_trust, true);
            }
        }
        // One webhook without trust must not take a working replica away from all the others.
        self.is_ready = trust == Trust::All || (self.is_ready && trust == Trust::Some);
        is_replaced
    }

    fn trust(&self, webhooks: &[Webhook], now: i64) -> Trust {
        let valid = self.pair.as_ref().filter(|pair| Validity::of(pair).worth(now) > Worth::Invalid);
        valid.map_or(Trust::None, |pair| Trust::of(pair, webhooks, now))
    }
}

/// Keeps a server's certificate, readiness and metrics in step with the Secret.
pub(crate) struct CertificateFollower {
    watch: CertificateWatch,
    current: Arc<CurrentCertificate>,
    state: Arc<AppState>,
    serving: Serving,
}

impl CertificateFollower {
    /// The server is not ready until it has a trusted certificate.
    pub(crate) fn new(watch: CertificateWatch, current: Arc<CurrentCertificate>, state: Arc<AppState>) -> Self {
        state.readiness().set_certificate_trusted(false);
        Self { watch, current, state, serving: Serving::default() }
    }

    /// Runs for ever.
    pub(crate) async fn run(mut self) {
        let (mut latest, mut since, mut logged) = (None, Instant::now(), None);
        loop {
            let problem = self.update();
            self.state.metrics().set_certificate_problem(problem.is_some());
            if problem != latest {
                (latest, since) = (problem, Instant::now());
            }
            if latest != logged && since.elapsed() >= LOG_DELAY {
                if let Some(problem) = &latest {
                    tracing::warn!(problem, ready = self.serving.is_ready, "the certificate needs attention");
                } else {
                    tracing::info!("the certificate is in order");
                }
                logged.clone_from(&latest);
            }
            let pause = if latest == logged { CHECK_INTERVAL } else { LOG_DELAY };
            let _ = timeout(pause, self.watch.changed()).await;
        }
    }

    /// Serves the best certificate, and returns what is wrong, if anything.
    fn update(&mut self) -> Option<String> {
        let failure = self.watch.failure().map(|failure| failure.to_string());
        let Some(webhooks) = self.watch.webhooks() else {
            return failure.or_else(|| Some("the API server has not answered yet".to_owned()));
        };
        let (names, now) = (&self.watch.objects.names, Timestamp::now().as_second());
        let secret = self.watch.secret();
        let stored = secret.as_ref().and_then(|secret| secret.pair(&names.dns_name(), now));
        let is_usable = stored.is_some();
        if self.serving.update(stored, &webhooks, now)
            && let Some(pair) = &self.serving.pair
        {
            let not_after = Validity::of(pair).not_after;
            self.current.replace(pair.clone());
            self.state.metrics().set_certificate_expiry(not_after);
            let expires = Timestamp::from_second(not_after).unwrap_or(Timestamp::MAX);
            tracing::info!(%expires, "serving a new certificate");
        }
        self.state.readiness().set_certificate_trusted(self.serving.is_ready);
        if failure.is_some() {
            failure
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
