//! Leader election among replicas through a Lease, as in the Kubernetes controllers.
//!
//! Node clocks may differ, so a Lease expires by the local clock, counted from the last renewal that this replica saw.

use std::time::Duration;
use std::{fs, process};

use jiff::Timestamp;
use k8s_openapi::api::authentication::v1::SelfSubjectReview;
use k8s_openapi::api::coordination::v1::{Lease as LeaseObject, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{MicroTime, OwnerReference};
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, Client, ResourceExt as _};
use tokio::time::{Instant, sleep, timeout};

use super::api_error::ApiError;

/// Another replica takes over a Lease that was not renewed for this long.
const LEASE_DURATION: Duration = Duration::from_secs(15);
/// The leader steps down if it can't renew the Lease for this long, which is before another replica takes over.
const RENEW_DEADLINE: Duration = Duration::from_secs(10);
/// The interval between attempts to renew or acquire the Lease.
const RETRY_PERIOD: Duration = Duration::from_secs(2);

/// This replica's handle to the Kubernetes Lease through which the replicas elect a leader.
pub(crate) struct Lease {
    api: Api<LeaseObject>,
    name: String,
    /// This replica's `holderIdentity`.
    identity: String,
    /// The `resourceVersion` of the Lease while another replica leads, and the time when this replica first saw that
    /// version; `None` until it has seen another leader.
    seen: Option<(String, Instant)>,
    owner: Option<OwnerReference>,
}

impl Lease {
    /// Creates a handle for a Lease, which need not exist yet. `identity` must be unique to this replica.
    pub(crate) fn new(client: Client, namespace: &str, name: &str, identity: &str) -> Self {
        let api = Api::namespaced(client, namespace);
        Self { api, name: name.to_owned(), identity: identity.to_owned(), seen: None, owner: None }
    }

    /// Sets the owner reference for a Lease that this replica creates, so that the Lease is deleted with its owner.
    pub(crate) fn set_owner_reference(&mut self, owner: OwnerReference) {
        self.owner = Some(owner);
    }

    /// Makes this process's service account the Lease's owner, if both are in the same namespace. The
    /// `SelfSubjectReview` that finds the account needs no RBAC rule.
    pub(crate) async fn set_own_service_account_as_owner(&mut self) {
        let reviews = Api::<SelfSubjectReview>::all(self.api.clone().into_client());
        let review =
            timeout(RENEW_DEADLINE, reviews.create(&PostParams::default(), &SelfSubjectReview::default())).await;
        let Ok(Ok(review)) = review else { return };
        let user = review.status.and_then(|status| status.user_info).unwrap_or_default();
        let prefix = format!("system:serviceaccount:{}:", self.api.namespace().unwrap_or_default());
        let name = user.username.as_deref().and_then(|name| name.strip_prefix(&prefix));
        if let (Some(name), Some(uid)) = (name, user.uid) {
            self.set_owner_reference(OwnerReference {
                api_version: "v1".to_owned(),
                kind: "ServiceAccount".to_owned(),
                name: name.to_owned(),
                uid,
                ..OwnerReference::default()
            });
        }
    }

    /// Waits until this replica has acquired the Lease.
    pub(crate) async fn wait_until_acquired(&mut self) {
        let mut is_logged = false;
        loop {
            match timeout(RENEW_DEADLINE, self.try_acquire_or_renew()).await {
                Ok(Ok(true)) => return tracing::info!(lease = self.name, "this replica leads"),
                Ok(Ok(false)) if !is_logged => tracing::info!(lease = self.name, "another replica leads"),
                Ok(Err(error)) if !is_logged => {
                    tracing::warn!(lease = self.name, error = error.to_string(), "the Lease can't be taken now");
                }
                _ => {}
            }
            is_logged = true;
            sleep(RETRY_PERIOD).await;
        }
    }

    /// Renews the Lease periodically, and returns when this replica has lost it.
    pub(crate) async fn renew_until_lost(&mut self) {
        let mut renewed = Instant::now();
        loop {
            sleep(RETRY_PERIOD).await;
            let began = Instant::now();
            match timeout(RENEW_DEADLINE.saturating_sub(renewed.elapsed()), self.try_acquire_or_renew()).await {
                Ok(Ok(true)) => renewed = began,
                Ok(Ok(false)) => break,
                _ if renewed.elapsed() >= RENEW_DEADLINE => break,
                _ => {}
            }
        }
        tracing::warn!(lease = self.name, "this replica no longer leads");
    }

    /// Releases the Lease, so that the other replicas need not wait for it to expire.
    pub(crate) async fn release(&mut self) {
        let released = async {
            let lease = self.api.get_opt(&self.name).await.ok().flatten()?;
            if read_holder_identity_or_empty(&lease) == self.identity {
                self.api
                    .replace(&self.name, &PostParams::default(), &self.set_holder_and_renew_time(lease, ""))
                    .await
                    .ok()?;
            }
            Some(())
        };
        let _ = timeout(RETRY_PERIOD, released).await;
    }

    /// Acquires or renews the Lease; returns false if another replica has it. If two replicas race, the API server
    /// rejects one with a conflict.
    async fn try_acquire_or_renew(&mut self) -> Result<bool, LeaseError> {
        let params = PostParams::default();
        let written = match self.api.get_opt(&self.name).await? {
            None => {
                let mut lease = LeaseObject::default();
                lease.metadata.owner_references = self.owner.clone().map(|owner| vec![owner]);
                self.api.create(&params, &self.set_holder_and_renew_time(lease, &self.identity)).await
            }
            Some(lease) if self.track_renewal_and_check_if_lease_can_be_taken(&lease) => {
                self.api.replace(&self.name, &params, &self.set_holder_and_renew_time(lease, &self.identity)).await
            }
            Some(_) => return Ok(false),
        };
        match written {
            Ok(_) => Ok(true),
            Err(kube::Error::Api(status)) if status.code == 409 => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    fn track_renewal_and_check_if_lease_can_be_taken(&mut self, lease: &LeaseObject) -> bool {
        let holder = read_holder_identity_or_empty(lease);
        if holder.is_empty() || holder == self.identity {
            return true;
        }
        let version = lease.resource_version().unwrap_or_default();
        match &self.seen {
            Some((seen, since)) if *seen == version => since.elapsed() >= LEASE_DURATION,
            _ => {
                self.seen = Some((version, Instant::now()));
                false
            }
        }
    }

    fn set_holder_and_renew_time(&self, mut lease: LeaseObject, holder: &str) -> LeaseObject {
        let before = lease.spec.take().unwrap_or_default();
        let is_new = before.holder_identity.as_deref() != Some(holder);
        let now = Some(MicroTime(Timestamp::now()));
        lease.metadata = ObjectMeta { name: Some(self.name.clone()), ..lease.metadata };
        lease.spec = Some(LeaseSpec {
            holder_identity: Some(holder.to_owned()),
            lease_duration_seconds: i32::try_from(LEASE_DURATION.as_secs()).ok(),
            lease_transitions: Some(before.lease_transitions.unwrap_or_default() + i32::from(is_new)),
            acquire_time: if is_new { now.clone() } else { before.acquire_time },
            renew_time: now,
            ..before
        });
        lease
    }
}

/// Returns a name that no other replica has: the host name, which in a Pod is the Pod's, and the process id.
pub(crate) fn format_replica_id_from_hostname_and_pid() -> String {
    let host = fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    format!("{}_{}", host.trim(), process::id())
}

fn read_holder_identity_or_empty(lease: &LeaseObject) -> &str {
    lease.spec.as_ref().and_then(|spec| spec.holder_identity.as_deref()).unwrap_or_default()
}

/// The reason why a Lease can't be acquired.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum LeaseError {
    #[error("forbidden; allow get, create and update on it (for the audit: `plimsoll generate rbac --watch`)")]
    Forbidden,
    #[error("its namespace is missing; create it, or name another with --lease-namespace")]
    NoNamespace,
    #[error(transparent)]
    Api(ApiError),
}

impl From<kube::Error> for LeaseError {
    fn from(error: kube::Error) -> Self {
        match ApiError::from(&error) {
            ApiError::Answered(403) => Self::Forbidden,
            ApiError::Answered(404) => Self::NoNamespace,
            error => Self::Api(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The `renewTime` that the leader writes is ignored; only changes of `resourceVersion` count.
    #[tokio::test(start_paused = true)]
    async fn a_holder_whose_clock_is_wrong_leads_as_long_as_it_renews() {
        let config = kube::Config::new("http://127.0.0.1:1".parse().unwrap());
        let mut candidate = Lease::new(Client::try_from(config).unwrap(), "default", "audit", "us");
        let build_lease = |version: u32, renewed: &str| -> LeaseObject {
            let metadata = json!({"name": "audit", "resourceVersion": version.to_string()});
            serde_json::from_value(
                json!({"metadata": metadata, "spec": {"holderIdentity": "them", "renewTime": renewed}}),
            )
            .unwrap()
        };
        for version in 1..10 {
            assert!(
                !candidate.track_renewal_and_check_if_lease_can_be_taken(&build_lease(
                    version,
                    "2001-01-01T00:00:00.000000Z"
                ))
            );
            tokio::time::advance(RENEW_DEADLINE).await;
        }
        let dead = build_lease(10, "2099-01-01T00:00:00.000000Z");
        assert!(!candidate.track_renewal_and_check_if_lease_can_be_taken(&dead));
        tokio::time::advance(LEASE_DURATION).await;
        assert!(candidate.track_renewal_and_check_if_lease_can_be_taken(&dead));
    }
}
