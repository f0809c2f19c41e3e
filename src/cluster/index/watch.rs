//! Watches one kind for the workload index. Objects that are neither Deployments, Redis workloads nor external Services
//! are skipped by a text search.

use std::sync::Arc;
use std::time::Duration;

use hyper::StatusCode;
use kube::api::{DynamicObject, ObjectMeta, WatchParams};
use kube::client::Body;
use kube::runtime::watcher;
use kube::{Api, Client};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use serde_json::value::RawValue;
use tokio::sync::Notify;
use tokio::sync::watch::Sender;
use tokio::time::{sleep, timeout};

use super::deployments::DeploymentPods;
use super::keys::IndexKeys;
use crate::cluster::lists::{has_redis_keyword_or_workload_ref, item_of_list};
use crate::cluster::observed::{KindWatchState, watch_until_failure_returning_true_if_listed};
use crate::cluster::paths::create_request_builder_if_names_are_valid;
use crate::cluster::resources::{SMALL_PAGE_SIZE, api_resource_for_kind};
use crate::cluster::watched_object::WatchedObject;
use crate::kubernetes::{Kind, estimate_parsed_json_bytes, may_be_exposed_outside_cluster};

/// The delay before a failed watch restarts. It is long, because each restart lists the kind in the whole cluster.
const RESTART_DELAY: Duration = Duration::from_secs(5);
/// The delay before checking again whether a kind is installed and RBAC allows watching it.
const RECHECK_DELAY: Duration = Duration::from_mins(1);
/// The maximum size of the JSON tree that is parsed to read an object's index keys, in bytes.
const MAX_TREE_BYTES: usize = 2 << 20;

/// What the index stores of one object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct IndexEntry {
    /// `None` for a Deployment that does not mention Redis.
    pub(super) keys: Option<IndexKeys>,
    /// `None` for other kinds than Deployments, and for a Deployment that is too large to index.
    pub(super) pods: Option<DeploymentPods>,
}

/// Watches `kind` forever, and publishes the index entries of its objects through `state_sender`. `object_admitted` is
/// notified when an object of the kind is admitted, which shows that the kind is installed.
pub(super) async fn watch_kind_and_update_index(
    client: Client,
    kind: &'static Kind,
    state_sender: Sender<KindWatchState<IndexEntry>>,
    object_admitted: Arc<Notify>,
) {
    let api: Api<RawObject> = Api::all_with(client.clone(), &api_resource_for_kind(kind));
    let config = watcher::Config::default().page_size(SMALL_PAGE_SIZE);
    loop {
        if !is_kind_served_or_discovery_failing(&client, kind).await {
            state_sender.send_replace(KindWatchState {
                objects: Some(Arc::default()),
                watch_error: None,
                refusal_status: Some(404),
            });
            // Check again after the timeout, or as soon as an object of this kind is admitted.
            let _ = timeout(RECHECK_DELAY, object_admitted.notified()).await;
            continue;
        }
        let previous =
            state_sender.send_replace(KindWatchState { objects: None, watch_error: None, refusal_status: None });
        if is_watch_forbidden(&client, kind).await {
            if !previous.is_forbidden() {
                tracing::warn!(kind = kind.plural, "reviews list these objects, for want of the right to watch them");
            }
            state_sender.send_replace(KindWatchState { objects: None, watch_error: None, refusal_status: Some(403) });
            sleep(RECHECK_DELAY).await;
            continue;
        }
        drop(previous);
        watch_until_failure_returning_true_if_listed(&api, &config, &state_sender, &|WatchedObject(_, text)| {
            read_index_entry(kind, text.get())
        })
        .await;
        sleep(RESTART_DELAY).await;
    }
}

fn read_index_entry(kind: &Kind, object_json: &str) -> Option<IndexEntry> {
    let (is_service, is_deployment) = (*kind == Kind::SERVICE, kind.name == "Deployment");
    let may_have_keys = if is_service {
        may_be_exposed_outside_cluster(object_json) || object_json.contains("16379")
    } else {
        has_redis_keyword_or_workload_ref(object_json)
    };
    if !may_have_keys && !is_deployment {
        return None;
    }
    let is_small = estimate_parsed_json_bytes(object_json) <= MAX_TREE_BYTES;
    let object = if is_small { item_of_list(kind, object_json) } else { None };
    let keys = match &object {
        _ if !may_have_keys => None,
        Some(service) if is_service => Some(IndexKeys::from_service(service)?),
        Some(workload) => Some(IndexKeys::from_stored_workload(workload)),
        None => Some(IndexKeys::All),
    };
    let pods = if is_deployment { object.and_then(DeploymentPods::read) } else { None };
    Some(IndexEntry { keys, pods })
}

/// Returns false if `kind` is a custom resource that API discovery does not list. Returns true if discovery fails.
async fn is_kind_served_or_discovery_failing(client: &Client, kind: &Kind) -> bool {
    if !kind.is_defined_by_crd() {
        return true;
    }
    let Ok(served) = client.list_api_groups().await else { return true };
    if !served.groups.iter().flat_map(|group| &group.versions).any(|served| served.group_version == kind.api_version) {
        return false;
    }
    // The API group alone does not show that the kind is installed: Argo CD and Argo Rollouts share a group. So the
    // group's resources are checked too.
    let Ok(served) = client.list_api_group_resources(kind.api_version).await else { return true };
    served.resources.iter().any(|resource| resource.name == kind.plural)
}

/// Returns true if RBAC forbids watching the kind. The probe is a watch that matches no object, because a real watcher
/// would list the whole cluster before it is refused.
async fn is_watch_forbidden(client: &Client, kind: &Kind) -> bool {
    let params = WatchParams::default().fields("metadata.name=-").timeout(1);
    let Some(Ok(request)) =
        create_request_builder_if_names_are_valid(kind, kind.api_version, "").map(|all| all.watch(&params, "0"))
    else {
        return false;
    };
    client.send(request.map(Body::from)).await.is_ok_and(|response| response.status() == StatusCode::FORBIDDEN)
}

/// A watched object as unparsed JSON, with the metadata that a watch needs.
type RawObject = WatchedObject<Box<RawValue>>;

#[derive(Deserialize)]
struct Head {
    metadata: Identity,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Identity {
    name: Option<String>,
    namespace: Option<String>,
    resource_version: Option<String>,
}

impl<'de> Deserialize<'de> for RawObject {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = Box::<RawValue>::deserialize(deserializer)?;
        let head: Head = serde_json::from_str(text.get()).map_err(D::Error::custom)?;
        let Identity { name, namespace, resource_version } = head.metadata;
        let metadata = ObjectMeta { name, namespace, resource_version, ..ObjectMeta::default() };
        Ok(Self(DynamicObject { types: None, metadata, data: Value::Null }, text))
    }
}
