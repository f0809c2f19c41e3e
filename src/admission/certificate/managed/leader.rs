//! Issues and renews the certificate on the leader, the replica that holds the Lease. `plan.rs` decides each step.

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::issue::{build_change_replacing_ca_bundle, generate_certificate_authority, issue_certificate};
use super::objects::{CertificateWatch, RequestError};
use super::plan::{CA_BUNDLE_PROPAGATION_DELAY, LeaderTask, RenewalInputs, decide_next_renewal_step};
use super::state::Webhook;
use crate::cluster::{ApiError, Lease, format_replica_id_from_hostname_and_pid};

/// The interval between checks while no object changes. Polling is needed because a renewal also becomes necessary as
/// time passes.
const CHECK_INTERVAL: Duration = Duration::from_mins(1);
/// The pause before a failed step is retried.
const RETRY_PAUSE: Duration = Duration::from_secs(2);
/// The maximum number of writes within [`CHECK_INTERVAL`]. A renewal takes four writes, so many more indicate that
/// another controller keeps reverting them.
const MAX_WRITES_PER_INTERVAL: u32 = 30;

/// Takes part in leader election through a Lease, and issues and renews the certificate while this replica is the
/// leader.
pub(crate) struct CertificateLeader {
    watch: CertificateWatch,
    lease: Lease,
}

impl CertificateLeader {
    pub(crate) fn new(watch: CertificateWatch) -> Self {
        let names = &watch.api.names;
        let lease = Lease::new(
            watch.api.client.clone(),
            &names.namespace,
            &names.secret,
            &format_replica_id_from_hostname_and_pid(),
        );
        Self { watch, lease }
    }

    /// Runs leader election and certificate renewal forever. The Lease is acquired only while the Secret exists, and an
    /// owner reference deletes the Lease together with the Secret.
    pub(crate) async fn run(&mut self) {
        loop {
            let Some(uid) = self.watch.secret().map(|secret| secret.uid) else {
                self.watch.wait_for_change().await;
                continue;
            };
            self.lease.set_owner_reference(OwnerReference {
                api_version: "v1".to_owned(),
                kind: "Secret".to_owned(),
                name: self.watch.api.names.secret.clone(),
                uid: uid.clone(),
                ..OwnerReference::default()
            });
            let term = LeaderTerm::new(self.watch.clone());
            tokio::select! {
                () = acquire_lease_and_maintain_certificate(&mut self.lease, term) => {}
                () = wait_until_secret_deleted(&mut self.watch, &uid) => {}
            }
        }
    }

    /// Releases the Lease, so that another replica takes over at once.
    pub(crate) async fn release_lease(&mut self) {
        self.lease.release().await;
    }
}

/// Acquires the Lease, and then maintains the certificate until the Lease is lost.
async fn acquire_lease_and_maintain_certificate(lease: &mut Lease, term: LeaderTerm) {
    lease.wait_until_acquired().await;
    tokio::select! {
        () = term.run() => {}
        () = lease.renew_until_lost() => {}
    }
}

async fn wait_until_secret_deleted(watch: &mut CertificateWatch, uid: &str) {
    while watch.secret().is_some_and(|secret| secret.uid == uid) {
        watch.wait_for_change().await;
    }
}

/// The reason why a step of issuing or renewing the certificate failed.
#[derive(Debug, thiserror::Error)]
enum StepError {
    #[error(transparent)]
    Request(#[from] RequestError),
    #[error("no certificate could be made: {0}")]
    Generate(#[from] rcgen::Error),
}

/// The result of one step of issuing or renewing the certificate.
enum StepOutcome {
    Written,
    /// No work is needed for this duration, unless the Secret or a webhook configuration changes.
    Idle(Duration),
}

/// The state that a replica keeps during one term as the leader.
struct LeaderTerm {
    watch: CertificateWatch,
    /// The webhooks from the last read, and the time at which this replica first saw them in that state. Only this
    /// replica's clock is used.
    webhooks: Option<(Vec<Webhook>, Instant)>,
    /// The start of the current rate-limit interval, and the number of writes in that interval.
    writes: (Instant, u32),
}

impl LeaderTerm {
    fn new(watch: CertificateWatch) -> Self {
        Self { watch, webhooks: None, writes: (Instant::now(), 0) }
    }

    async fn run(mut self) {
        let mut last_logged_error = String::new();
        loop {
            match self.run_next_renewal_step().await {
                Ok(StepOutcome::Written) => self.rate_limit_writes().await,
                // A 409 conflict means that the object changed after it was read, so the step is retried.
                Err(StepError::Request(failed)) if failed.error == ApiError::Answered(409) => {
                    self.rate_limit_writes().await;
                }
                Ok(StepOutcome::Idle(pause)) => {
                    last_logged_error.clear();
                    let _ = timeout(pause, self.watch.wait_for_change()).await;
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
    async fn run_next_renewal_step(&mut self) -> Result<StepOutcome, StepError> {
        let configurations = self.watch.api.read_webhook_configurations().await?;
        let secret = self.watch.api.read_secret().await?;
        let webhooks: Vec<Webhook> =
            configurations.iter().flat_map(|configuration| configuration.webhooks.clone()).collect();
        let unchanged_for = self.time_since_webhooks_changed(&webhooks);
        let objects = &self.watch.api;
        let (dns_name, now) = (objects.names.dns_name(), Timestamp::now().as_second());
        let inputs = RenewalInputs { secret: &secret, webhooks: &webhooks, unchanged_for, dns_name: &dns_name, now };
        match decide_next_renewal_step(&inputs) {
            LeaderTask::Idle => {
                objects.disown_paths(&configurations).await?;
                return Ok(StepOutcome::Idle(CHECK_INTERVAL));
            }
            LeaderTask::WaitForPropagation => {
                objects.disown_paths(&configurations).await?;
                return Ok(StepOutcome::Idle(CA_BUNDLE_PROPAGATION_DELAY.saturating_sub(unchanged_for)));
            }
            LeaderTask::AddAuthority { kept, reason } => {
                objects.patch_secret(&secret, generate_certificate_authority(&secret, &kept, now)?).await?;
                tracing::info!(reason, "added a new certificate authority");
            }
            LeaderTask::PublishCaBundle(bundle) => {
                objects.publish_ca_bundle(&configurations, &bundle.to_pem()).await?;
                self.webhooks = None;
                tracing::info!(authorities = bundle.0.len(), "updated caBundle");
            }
            LeaderTask::PublishPaths(changed) => {
                objects.publish_paths(&configurations, &changed).await?;
                tracing::info!(webhooks = changed.len(), "updated the paths");
            }
            LeaderTask::IssueCertificate(signer) => {
                objects.patch_secret(&secret, issue_certificate(&secret, *signer, &dns_name, now)?).await?;
                tracing::info!(name = dns_name, "issued a new certificate");
            }
            LeaderTask::DropOldAuthorities(bundle) => {
                objects.patch_secret(&secret, build_change_replacing_ca_bundle(&bundle)).await?;
                tracing::info!("dropped the replaced certificate authorities");
            }
        }
        Ok(StepOutcome::Written)
    }

    fn time_since_webhooks_changed(&mut self, webhooks: &[Webhook]) -> Duration {
        match &self.webhooks {
            Some((previous_webhooks, since)) if previous_webhooks == webhooks => since.elapsed(),
            _ => {
                self.webhooks = Some((webhooks.to_vec(), Instant::now()));
                Duration::ZERO
            }
        }
    }

    /// Counts a write. Once `MAX_WRITES_PER_INTERVAL` is reached, sleeps until the current interval ends.
    async fn rate_limit_writes(&mut self) {
        let (interval_start, count) = &mut self.writes;
        if interval_start.elapsed() >= CHECK_INTERVAL {
            (*interval_start, *count) = (Instant::now(), 0);
        }
        *count += 1;
        if *count >= MAX_WRITES_PER_INTERVAL {
            tracing::warn!(
                "another controller keeps changing the Secret's data, caBundle or the webhooks' paths; remove them from what it applies"
            );
            sleep_until(*interval_start + CHECK_INTERVAL).await;
        }
    }
}
