//! The replica that holds the Lease takes the steps of the plan.

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::issue::{add_authority, issue_certificate, trust_only};
use super::objects::{CertificateWatch, RequestError};
use super::plan::{LeaderTask, PROPAGATION, Situation, next_step};
use super::state::Webhook;
use crate::cluster::{ApiError, Lease, replica_identity};

/// Between two checks while nothing changes: renewals come due by the clock.
const CHECK_INTERVAL: Duration = Duration::from_mins(1);
/// The pause after a step that failed.
const RETRY_PAUSE: Duration = Duration::from_secs(2);
/// Writes within [`CHECK_INTERVAL`]. A renewal takes three; more mean a fight with another controller.
const MAX_WRITES: u32 = 30;

/// Competes for the Lease, and looks after the certificate while it holds it.
pub(crate) struct CertificateLeader {
    watch: CertificateWatch,
    lease: Lease,
}

impl CertificateLeader {
    pub(crate) fn new(watch: CertificateWatch) -> Self {
        let names = &watch.objects.names;
        let lease = Lease::new(watch.objects.client.clone(), &names.namespace, &names.secret, &replica_identity());
        Self { watch, lease }
    }

    /// Runs for ever. The Lease is held only while the Secret exists, and is deleted with it.
    pub(crate) async fn run(&mut self) {
        loop {
            let Some(uid) = self.watch.secret().map(|secret| secret.uid) else {
                self.watch.changed().await;
                continue;
            };
            self.lease.set_owner(OwnerReference {
                api_version: "v1".to_owned(),
                kind: "Secret".to_owned(),
                name: self.watch.objects.names.secret.clone(),
                uid: uid.clone(),
                ..OwnerReference::default()
            });
            let term = Term::new(self.watch.clone());
            tokio::select! {
                () = lead(&mut self.lease, term) => {}
                () = wait_until_deleted(&mut self.watch, &uid) => {}
            }
        }
    }

    /// Gives up the Lease, so that another replica takes over at once.
    pub(crate) async fn resign(&mut self) {
        self.lease.release().await;
    }
}

/// Takes the Lease, and works until it is lost.
async fn lead(lease: &mut Lease, term: Term) {
    lease.acquire().await;
    tokio::select! {
        () = term.run() => {}
        () = lease.hold() => {}
    }
}

async fn wait_until_deleted(watch: &mut CertificateWatch, uid: &str) {
    while watch.secret().is_some_and(|secret| secret.uid == uid) {
        watch.changed().await;
    }
}

/// Why a step could not be taken.
#[derive(Debug, thiserror::Error)]
enum StepError {
    #[error(transparent)]
    Request(#[from] RequestError),
    #[error("no certificate could be made: {0}")]
    Make(#[from] rcgen::Error),
}

/// The result of one step.
enum Progress {
    Written,
    /// Nothing is to be done for this long, unless an object changes.
    Idle(Duration),
}

/// One replica's time as the leader.
struct Term {
    watch: CertificateWatch,
    /// The webhooks as last read, and since when they are so. Only this replica's clock is used.
    webhooks: Option<(Vec<Webhook>, Instant)>,
    /// The start of the current interval, and the writes in it.
    writes: (Instant, u32),
}

impl Term {
    fn new(watch: CertificateWatch) -> Self {
        Self { watch, webhooks: None, writes: (Instant::now(), 0) }
    }

    async fn run(mut self) {
        let mut logged = String::new();
        loop {
            match self.take_step().await {
                Ok(Progress::Written) => self.limit_writes().await,
                // The object has changed since it was read.
                Err(StepError::Request(failed)) if failed.error == ApiError::Answered(409) => self.limit_writes().await,
                Ok(Progress::Idle(pause)) => {
                    logged.clear();
                    let _ = timeout(pause, self.watch.changed()).await;
                }
                Err(error) => {
                    let error = error.to_string();
                    if error != logged {
                        tracing::warn!(error, "the certificate can't be maintained now; retrying");
                        logged = error;
                    }
                    sleep(RETRY_PAUSE).await;
                }
            }
        }
    }

    /// Reads the objects afresh, since a watch that lags could undo another leader's step.
    async fn take_step(&mut self) -> Result<Progress, StepError> {
        let configurations = self.watch.objects.read_configurations().await?;
        let secret = self.watch.objects.read_secret().await?;
        let webhooks: Vec<Webhook> = configurations.iter().flat_map(|read| read.webhooks.clone()).collect();
        let unchanged_for = self.unchanged_for(&webhooks);
        let objects = &self.watch.objects;
        let (dns_name, now) = (objects.names.dns_name(), Timestamp::now().as_second());
        let situation = Situation { secret: &secret, webhooks: &webhooks, unchanged_for, dns_name: &dns_name, now };
        match next_step(&situation) {
            LeaderTask::Rest => return Ok(Progress::Idle(CHECK_INTERVAL)),
            LeaderTask::Wait => return Ok(Progress::Idle(PROPAGATION.saturating_sub(unchanged_for))),
            LeaderTask::AddAuthority { kept, reason } => {
                objects.change_secret(&secret, add_authority(&secret, &kept, now)?).await?;
                tracing::info!(reason, "added a new certificate authority");
            }
            LeaderTask::Publish(bundle) => {
                objects.publish(&configurations, &bundle.to_pem()).await?;
                self.webhooks = None;
                tracing::info!(authorities = bundle.0.len(), "updated caBundle");
            }
            LeaderTask::Issue(signer) => {
                objects.change_secret(&secret, issue_certificate(&secret, *signer, &dns_name, now)?).await?;
                tracing::info!(name = dns_name, "issued a new certificate");
            }
            LeaderTask::DropOld(bundle) => {
                objects.change_secret(&secret, trust_only(&bundle)).await?;
                tracing::info!("dropped the replaced certificate authorities");
            }
        }
        Ok(Progress::Written)
    }

    fn unchanged_for(&mut self, webhooks: &[Webhook]) -> Duration {
        match &self.webhooks {
            Some((known, since)) if known == webhooks => since.elapsed(),
            _ => {
                self.webhooks = Some((webhooks.to_vec(), Instant::now()));
                Duration::ZERO
            }
        }
    }

    /// Counts a write, and waits for the next interval after too many.
    async fn limit_writes(&mut self) {
        let (began, count) = &mut self.writes;
        if began.elapsed() >= CHECK_INTERVAL {
            (*began, *count) = (Instant::now(), 0);
        }
        *count += 1;
        if *count >= MAX_WRITES {
            tracing::warn!(
                "another controller keeps changing the Secret or caBundle; remove caBundle and the Secret's data from what it applies"
            );
            sleep_until(*began + CHECK_INTERVAL).await;
        }
    }
}
