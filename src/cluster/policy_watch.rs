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

use super::active_policies::{ActivePolicies, PolicyCounts, PolicyWatchSnapshot};
use super::observed::{KindWatchState, create_watch_state_channel, watch_kind_forever};
use super::quota_watch::QuotaWatch;
use super::resources::{
    SMALL_PAGE_SIZE, api_resource_for_policy_or_exception, to_json_without_unbounded_metadata_fields,
};
use super::status_writer::StatusWriter;
use super::watched_object::WatchedObject;
use crate::policy::{Labels, Policies};

/// The time that the webhook waits at startup for the first lists of policies, exceptions and namespaces. After that it
/// starts with the built-in profile.
const START_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval between checks for expired exceptions, whose status must be updated.
const EXPIRY_INTERVAL: Duration = Duration::from_mins(1);

type ObjectsReceiver = Receiver<KindWatchState<Arc<Value>>>;

/// A watch of the policies, exceptions and namespace labels of a cluster.
pub struct PolicyWatch {
    client: Client,
    base_policies: Policies,
    /// The watches of the policies and of the exceptions; `None` if the policies come from files.
    policies_and_exceptions: Option<(ObjectsReceiver, ObjectsReceiver)>,
    namespaces: Receiver<KindWatchState<Labels>>,
    /// The watch of ResourceQuotas, kept here only to report its errors, because a quota is not a policy; `None` if no
    /// such watch was attached.
    quotas: Option<Arc<QuotaWatch>>,
    /// The background tasks, which are aborted when this struct is dropped.
    tasks: JoinSet<()>,
}

impl PolicyWatch {
    /// Starts to watch all policies and exceptions of the cluster, which apply on top of `profile`.
    pub async fn start_for_cluster(client: Client, profile: Policies) -> Self {
        let mut tasks = JoinSet::new();
        let policies = spawn_policy_or_exception_watch(&mut tasks, &client, "RedisPolicy");
        let exceptions = spawn_policy_or_exception_watch(&mut tasks, &client, "RedisPolicyException");
        Self::start_namespace_watch_and_await_first_lists(client, profile, Some((policies, exceptions)), tasks).await
    }

    /// Watches only the labels of namespaces, for policies that come from files.
    pub(crate) async fn start_for_namespaces(client: Client, policies: Policies) -> Self {
        Self::start_namespace_watch_and_await_first_lists(client, policies, None, JoinSet::new()).await
    }

    async fn start_namespace_watch_and_await_first_lists(
        client: Client,
        base_policies: Policies,
        policies_and_exceptions: Option<(ObjectsReceiver, ObjectsReceiver)>,
        mut tasks: JoinSet<()>,
    ) -> Self {
        let api: Api<PartialObjectMeta<Namespace>> = Api::all(client.clone());
        let (sender, namespaces) = create_watch_state_channel();
        tasks.spawn(watch_kind_forever(api, watcher::Config::default(), sender, |namespace| {
            Some(namespace.labels().clone())
        }));
        let mut watch = Self { client, base_policies, policies_and_exceptions, namespaces, quotas: None, tasks };
        // Startup waits at most `START_TIMEOUT` for the first lists. Kinds that are not listed by then are still
        // watched in the background.
        let _ = timeout(START_TIMEOUT, watch.wait_until_first_lists_complete_or_fail()).await;
        watch
    }

    /// Makes this watch also report the errors of the quota watch `quotas`.
    #[must_use]
    pub(crate) fn beside(mut self, quotas: Arc<QuotaWatch>) -> Self {
        self.quotas = Some(quotas);
        self
    }

    /// Waits until the first list of each watched kind has succeeded or failed.
    async fn wait_until_first_lists_complete_or_fail(&mut self) {
        if let Some((policies, exceptions)) = &mut self.policies_and_exceptions {
            let _ = policies.wait_for(KindWatchState::has_first_list_completed_or_failed).await;
            let _ = exceptions.wait_for(KindWatchState::has_first_list_completed_or_failed).await;
        }
        let _ = self.namespaces.wait_for(KindWatchState::has_first_list_completed_or_failed).await;
    }

    /// Returns the policies that result from the current state of the cluster.
    #[must_use]
    pub fn policies(&mut self) -> Policies {
        let state = self.take_snapshot_of_watches();
        match &state.policies_and_exceptions {
            Some([policies, exceptions]) => {
                state.build_policy_set_and_list_invalid_objects(&self.base_policies, policies, exceptions).0
            }
            None => self.base_policies.clone().with_namespaces(state.namespaces),
        }
    }

    fn take_snapshot_of_watches(&mut self) -> PolicyWatchSnapshot {
        let mut troubles = Vec::new();
        let own = self.policies_and_exceptions.as_mut().map(|(policies, exceptions)| {
            [policies, exceptions].map(|kind| {
                let observed = kind.borrow_and_update();
                troubles.extend(observed.explain_staleness("policies and exceptions"));
                observed.objects.iter().flat_map(|objects| objects.values()).map(Arc::clone).collect()
            })
        });
        troubles.extend(self.quotas.as_ref().and_then(|quotas| quotas.watch_error()));
        let observed = self.namespaces.borrow_and_update();
        troubles.extend(observed.explain_staleness("namespaces"));
        let labels = observed.objects.iter().flat_map(|objects| objects.iter());
        let namespaces = labels.map(|((_, name), labels)| (name.clone(), labels.clone())).collect();
        PolicyWatchSnapshot { policies_and_exceptions: own, namespaces, watch_errors: troubles }
    }

    /// Stores each new set of policies in `in_force`, and passes the policy counts to `report`. Never returns.
    pub(crate) async fn run(mut self, in_force: Arc<ArcSwap<Policies>>, report: impl Fn(PolicyCounts)) {
        let mut active = ActivePolicies::new(self.base_policies.clone(), in_force);
        let (statuses, states) = watch::channel(None);
        self.tasks.spawn(StatusWriter::new(self.client.clone()).write_statuses_until_closed(states));
        loop {
            if let Some(state) =
                active.publish_last_valid_policies_and_return_status_data(self.take_snapshot_of_watches())
            {
                statuses.send_replace(Some(Arc::new(state)));
            }
            report(active.counts);
            self.wait_for_change_or_expiry_check_interval().await;
        }
    }

    async fn wait_for_change_or_expiry_check_interval(&mut self) {
        let own_changed = async {
            match &mut self.policies_and_exceptions {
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

fn spawn_policy_or_exception_watch(tasks: &mut JoinSet<()>, client: &Client, kind: &str) -> ObjectsReceiver {
    let resource = api_resource_for_policy_or_exception(kind);
    let api: Api<WatchedObject> = Api::all_with(client.clone(), &resource);
    let (sender, receiver) = create_watch_state_channel();
    let config = watcher::Config::default().page_size(SMALL_PAGE_SIZE);
    tasks.spawn(watch_kind_forever(api, config, sender, move |WatchedObject(object, ())| {
        Some(Arc::new(to_json_without_unbounded_metadata_fields(object, &resource)))
    }));
    receiver
}
