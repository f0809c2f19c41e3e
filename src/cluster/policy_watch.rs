//! Watches the policies, exceptions and namespaces of a cluster, so that every replica applies a change within a
//! second.
//!
//! If the policies have an error or the API server is unreachable, the last valid set stays in force. Until Plimsoll's
//! CRDs are installed, only the built-in profile applies.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use k8s_openapi::api::core::v1::Namespace;
use kube::api::PartialObjectMeta;
use kube::runtime::watcher;
use kube::{Api, Client, ResourceExt as _};
use serde_json::Value;
use tokio::sync::watch::{self, Receiver};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::active_policies::{ActivePolicies, ClusterState, PolicyCounts};
use super::observed::{Observed, observed_channel, watch_kind};
use super::quota_watch::QuotaWatch;
use super::resources::{SMALL_PAGE, resource_of, to_lean_json};
use super::status_writer::StatusWriter;
use super::watched_object::WatchedObject;
use crate::policy::{Labels, Policies};

/// The time that the webhook waits at startup for the first lists. After that it starts with the built-in profile.
const START_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval between checks for expired exceptions, whose status must be updated.
const EXPIRY_INTERVAL: Duration = Duration::from_mins(1);

type Objects = Receiver<Observed<Arc<Value>>>;

/// A watch of the policies, exceptions and namespace labels of a cluster.
pub struct PolicyWatch {
    client: Client,
    base: Policies,
    /// The watches of the policies and of the exceptions; `None` if the policies come from files.
    own: Option<(Objects, Objects)>,
    namespaces: Receiver<Observed<Labels>>,
    /// The watch of resource quotas. It is kept here only to report its errors, because a quota is not a policy.
    quotas: Option<Arc<QuotaWatch>>,
    /// The background tasks, which are aborted when this struct is dropped.
    tasks: JoinSet<()>,
}

impl PolicyWatch {
    /// Starts to watch all policies and exceptions of the cluster, which apply on top of `profile`.
    pub async fn start_for_cluster(client: Client, profile: Policies) -> Self {
        let mut tasks = JoinSet::new();
        let policies = watch_own_kind(&mut tasks, &client, "RedisPolicy");
        let exceptions = watch_own_kind(&mut tasks, &client, "RedisPolicyException");
        Self::start(client, profile, Some((policies, exceptions)), tasks).await
    }

    /// Watches only the labels of namespaces, for policies that come from files.
    pub async fn start_for_namespaces(client: Client, policies: Policies) -> Self {
        Self::start(client, policies, None, JoinSet::new()).await
    }

    async fn start(
        client: Client,
        base_policies: Policies,
        policies_and_exceptions: Option<(Objects, Objects)>,
        mut tasks: JoinSet<()>,
    ) -> Self {
        let api: Api<PartialObjectMeta<Namespace>> = Api::all(client.clone());
        let (sender, namespaces) = observed_channel();
        tasks.spawn(watch_kind(api, watcher::Config::default(), sender, |namespace| Some(namespace.labels().clone())));
        let mut watch = Self { client, base_policies, policies_and_exceptions, namespaces, quotas: None, tasks };
        // After the timeout, the kinds that are not listed yet are still watched in the background.
        let _ = timeout(START_TIMEOUT, watch.wait_until_listed()).await;
        watch
    }

    /// Makes this watch also report the errors of the quota watch `quotas`.
    #[must_use]
    pub fn beside(mut self, quotas: Arc<QuotaWatch>) -> Self {
        self.quotas = Some(quotas);
        self
    }

    /// Waits until the first list of each watched kind has succeeded or failed.
    async fn wait_until_listed(&mut self) {
        if let Some((policies, exceptions)) = &mut self.own {
            let _ = policies.wait_for(Observed::is_decided).await;
            let _ = exceptions.wait_for(Observed::is_decided).await;
        }
        let _ = self.namespaces.wait_for(Observed::is_decided).await;
    }

    /// Returns the policies that result from the current state of the cluster.
    #[must_use]
    pub fn policies(&mut self) -> Policies {
        let state = self.current_state();
        match &state.own {
            Some([policies, exceptions]) => state.build(&self.base, policies, exceptions).0,
            None => self.base.clone().with_namespaces(state.namespaces),
        }
    }

    fn current_state(&mut self) -> ClusterState {
        let mut troubles = Vec::new();
        let own = self.own.as_mut().map(|(policies, exceptions)| {
            [policies, exceptions].map(|kind| {
                let observed = kind.borrow_and_update();
                troubles.extend(observed.why_stale("policies and exceptions"));
                observed.objects.iter().flat_map(|objects| objects.values()).map(Arc::clone).collect()
            })
        });
        troubles.extend(self.quotas.as_ref().and_then(|quotas| quotas.trouble()));
        let observed = self.namespaces.borrow_and_update();
        troubles.extend(observed.why_stale("namespaces"));
        let labels = observed.objects.iter().flat_map(|objects| objects.iter());
        let namespaces = labels.map(|((_, name), labels)| (name.clone(), labels.clone())).collect();
        ClusterState { policies_and_exceptions: own, namespaces, troubles }
    }

    /// Stores each new set of policies in `in_force`, and passes the policy counts to `report`. Never returns.
    pub async fn run(mut self, in_force: Arc<ArcSwap<Policies>>, report: impl Fn(PolicyCounts)) {
        let mut active = ActivePolicies::new(self.base.clone(), in_force);
        let (statuses, states) = watch::channel(None);
        self.tasks.spawn(StatusWriter::new(self.client.clone()).run(states));
        loop {
            if let Some(state) = active.update(self.current_state()) {
                statuses.send_replace(Some(Arc::new(state)));
            }
            report(active.counts);
            self.wait_for_change().await;
        }
    }

    async fn wait_for_change(&mut self) {
        let own_changed = async {
            match &mut self.own {
                None => std::future::pending().await,
                Some((policies, exceptions)) => tokio::select! {
                    changed = policies.changed() => changed,
                    changed = exceptions.changed() => changed,
                },
            }
        };
        tokio::select! {
            _ = own_changed => {}
            _ = self.namespaces.changed() => {}
            () = sleep(EXPIRY_INTERVAL) => {}
        }
    }
}

fn watch_own_kind(tasks: &mut JoinSet<()>, client: &Client, kind: &str) -> Objects {
    let resource = resource_of(kind);
    let api: Api<WatchedObject> = Api::all_with(client.clone(), &resource);
    let (sender, receiver) = observed_channel();
    let config = watcher::Config::default().page_size(SMALL_PAGE);
    tasks.spawn(watch_kind(api, config, sender, move |WatchedObject(object, ())| {
        Some(Arc::new(to_lean_json(object, &resource)))
    }));
    receiver
}
