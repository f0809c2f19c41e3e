//! Issues and renews the certificate on the leader, the replica that holds the Lease. `plan.rs` decides each step.

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::issue::{add_authority, issue_certificate, trust_only};
use super::objects::{CertificateWatch, RequestError};
use super::plan::{LeaderTask, PROPAGATION, Situation, next_step};
use super::state::Webhook;
use crate::cluster::{ApiError, Lease, replica_identity};

/// The interval between checks while no object changes. Polling is needed because a renewal also becomes necessary as
/// time passes.
const CHECK_INTERVAL: Duration = Duration::from_mins(1);
/// The pause before a failed step is retried.
const RETRY_PAUSE: Duration = Duration::from_secs(2);
/// The maximum number of writes within [`CHECK_INTERVAL`]. A renewal takes three writes, so many more indicate that
/// another controller keeps reverting them.
const MAX_WRITES: u32 = 30;

/// Takes part in leader election through a Lease, and issues and renews the certificate while this replica is the
/// leader.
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

    /// Runs leader election and certificate renewal forever. The Lease is acquired only while the Secret exists, and an
    /// owner reference deletes the Lease together with the Secret.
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

    /// Releases the Lease, so that another replica takes over at once.
    pub(crate) async fn resign(&mut self) {
        self.lease.release().await;
    }
}

/// Acquires the Lease, and then maintains the certificate until the Lease is lost.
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

/// The reason why a step of issuing or renewing the certificate failed.
#[derive(Debug, thiserror::Error)]
enum StepError {
    #[error(transparent)]
    Request(#[from] RequestError),
    #[error("no certificate could be made: {0}")]
    Make(#[from] rcgen::Error),
}

/// The result of one step of issuing or renewing the certificate.
enum Progress {
    Written,
    /// No work is needed for this duration, unless the Secret or a webhook configuration changes.
    Idle(Duration),
}

/// The state that a replica keeps during one term as the leader.
struct Term {
    watch: CertificateWatch,
    /// The webhooks from the last read, and the time at which this replica first saw them in that state. Only this
    /// replica's clock is used.
    webhooks: Option<(Vec<Webhook>, Instant)>,
    /// The start of the current rate-limit interval, and the number of writes in that interval.
    writes: (Instant, u32),
}

impl Term {
    fn new(watch: CertificateWatch) -> Self {
        Self { watch, webhooks: None, writes: (Instant::now(), 0) }
    }

    async fn run(mut self) {
        let mut last_logged_error = String::new();
        loop {
            match self.take_step().await {
                Ok(Progress::Written) => self.limit_writes().await,
                // A 409 conflict means that the object changed after it was read, so the step is retried.
                Err(StepError::Request(failed)) if failed.error == ApiError::Answered(409) => self.limit_writes().await,
                Ok(Progress::Idle(pause)) => {
                    last_logged_error.clear();
                    let _ = timeout(pause, self.watch.changed()).await;
                }
                Err(error) => {
                    let error = error.to_string();
                    if error != last_logged_error {
                        tracing::warn!(error, "the certificate can't be maintained now; retrying");
                        last_logged_error = error;
                    }
                    sleep(RETRY_PAUSE).await;
                }
            }
        }
    }

    /// Decides and performs the next renewal step. The objects are read from the API server, because a decision based
    /// on a lagging watch could undo another leader's step.
    async fn take_step(&mut self) -> Result<Progress, StepError> {
        let configurations = self.watch.objects.read_configurations().await?;
        let secret = self.watch.objects.read_secret().await?;
        let webhooks: Vec<Webhook> =
            configurations.iter().flat_map(|configuration| configuration.webhooks.clone()).collect();
        let unchanged_for = self.unchanged_for(&webhooks);
        let objects = &self.watch.objects;
        let (dns_name, now) = (objects.names.dns_name(), Timestamp::now().as_second());
        let inputs = Situation { secret: &secret, webhooks: &webhooks, unchanged_for, dns_name: &dns_name, now };
        match next_step(&inputs) {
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
            Some((previous_webhooks, since)) if previous_webhooks == webhooks => since.elapsed(),
            _ => {
                self.webhooks = Some((webhooks.to_vec(), Instant::now()));
                Duration::ZERO
            }
        }
    }

    /// Counts a write. Once `MAX_WRITES_PER_INTERVAL` is reached, sleeps until the current interval ends.
    async fn limit_writes(&mut self) {
        let (interval_start, count) = &mut self.writes;
        if interval_start.elapsed() >= CHECK_INTERVAL {
            (*interval_start, *count) = (Instant::now(), 0);
        }
        *count += 1;
        if *count >= MAX_WRITES {
            tracing::warn!(
                "another controller keeps changing the Secret or caBundle; remove caBundle and the Secret's data from what it applies"
            );
            sleep_until(*interval_start + CHECK_INTERVAL).await;
        }
    }
}
