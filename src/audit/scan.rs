//! Reads the objects of a cluster once for an audit, and records the kinds that could not be read.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use serde_json::Value;

use super::choice::{list_config_map_names_in_spec, parse_and_trim_if_relevant, remove_unused_fields};
use super::config_maps::read_config_maps;
use super::installation::{read_webhook_configurations, read_webhook_settings};
use super::pods::{PodState, RedisPodIndex};
use super::rights::list_audited_kinds;
use crate::cluster::{ClusterReader, ListScope, ReadError};
use crate::kubernetes::capacity::{NodeMemory, PodMemoryRequest, SchedulableNode};
use crate::kubernetes::{ClientFacts, Kind, KindRole, NamedClient, ObjectRef, json};
use crate::manifests::{ManifestDocument, ManifestSet, UnseenClusterObjects};
use crate::policy::InstalledWebhookSettings;
use crate::rules::Measurement;

/// Substrings of a workload's spec which suggest that it uses Sentinel or Redis Cluster.
const FAILOVER_KEYWORDS: [&str; 4] = ["sentinel", "cluster-enabled", "_CLUSTER_", "redis-cluster"];

/// The maximum number of namespaces whose Pods are listed concurrently.
const MAX_CONCURRENT_REQUESTS: usize = 8;

/// The namespaces and workloads that an audit covers.
#[derive(Debug, Clone, Default)]
pub(crate) struct AuditScope {
    /// The namespaces to audit; empty for all namespaces.
    pub(crate) namespaces: Vec<String>,
    /// The label selector for workloads, in the syntax of `kubectl -l`; empty for all workloads.
    pub(crate) selector: String,
}

/// Everything that one audit has read from a cluster.
pub(crate) struct ClusterScan {
    pub(crate) objects: ManifestSet,
    /// The kinds that could not be read, and why.
    pub(crate) unread: Vec<(&'static Kind, ReadError)>,
    /// The memory of the nodes; `None` unless all Pods of the cluster were listed.
    pub(crate) nodes: Option<NodeMemory>,
    pub(crate) pods: RedisPodIndex,
    pub(crate) installed: Option<InstalledWebhookSettings>,
}

/// The result of listing one kind.
struct KindListing {
    kind: &'static Kind,
    /// The number of objects that were listed, including the objects that were not kept.
    objects: usize,
    kept: Result<Vec<ManifestDocument>, ReadError>,
    /// The resource requests of all listed Pods, including the Pods that were not kept; empty for other kinds.
    requests: Vec<PodMemoryRequest>,
    /// The states of the listed Pods that may run Redis; empty for other kinds.
    states: Vec<PodState>,
}

/// The data extracted from one item of a list. Totals are computed only afterwards, because a list that restarts would
/// count items twice.
struct ExtractedListItem {
    kept: Option<Box<ManifestDocument>>,
    request: Option<PodMemoryRequest>,
    state: Option<Box<PodState>>,
}

/// Reads the objects that an audit needs from a cluster.
///
/// # Errors
/// Fails with the first error if no kind of workload could be listed.
pub(crate) async fn scan_cluster(reader: &ClusterReader, scope: &AuditScope) -> Result<ClusterScan, ReadError> {
    let config_map = Kind::find("", "ConfigMap");
    let kinds = list_audited_kinds().filter(|kind| Some(*kind) != config_map);
    let listed = join_all(kinds.map(|kind| list_objects_of_kind(reader, kind, scope))).await;
    let (mut objects, mut kept, mut unread, mut requests) = (0, Vec::new(), Vec::new(), Vec::new());
    let mut states = Vec::new();
    for kind in listed {
        states.extend(kind.states);
        objects += kind.objects;
        requests.extend(kind.requests);
        match kind.kept {
            Ok(documents) => kept.extend(documents),
            Err(ReadError::NotFound) if kind.kind.is_defined_by_crd() => {}
            Err(ReadError::Forbidden) if reader.is_custom_kind_missing_from_api_discovery(kind.kind).await => {}
            Err(error) => unread.push((kind.kind, error)),
        }
    }
    if Kind::with_template()
        .filter(|kind| !kind.is_defined_by_crd())
        .all(|kind| unread.iter().any(|(unread, _)| *unread == kind))
    {
        return Err(unread.swap_remove(0).1);
    }
    let pods = relist_pods_where_incomplete(reader, scope, &kept, RedisPodIndex::new(states)).await;
    if let Some(kind) = config_map {
        let names = list_referenced_config_maps(kind, kept.iter().map(ManifestDocument::load_object_without_caching));
        for list_scope in scope.list_scopes_per_namespace() {
            let mut names = names.clone();
            names.retain(|name| list_scope.namespace.is_empty() || name.namespace == list_scope.namespace);
            let (config_maps, failure) = read_config_maps(reader, kind, &list_scope, &names).await;
            objects += config_maps.len();
            kept.extend(config_maps.into_iter().map(ManifestDocument::from_cluster_object_stored_as_json));
            unread.extend(failure.map(|error| (kind, error)));
        }
        unread.dedup_by_key(|(kind, _)| *kind);
    }
    let webhooks = read_webhook_configurations(reader).await;
    let installed = read_webhook_settings(reader, &webhooks).await;
    kept.extend(webhooks.into_iter().map(ManifestDocument::from_cluster_object_stored_as_json));
    let unseen = scope.describe_unseen_objects(&unread);
    let nodes = if scope.is_whole_cluster() { read_node_memory(reader, &requests, &mut unread).await } else { None };
    Ok(ClusterScan {
        objects: ManifestSet::from_cluster_documents(kept, objects, unseen),
        unread,
        nodes,
        pods,
        installed,
    })
}

/// Lists the Pods of a namespace again if the first list is not enough: the label selector for workloads may not match
/// their Pods, and a Pod of an older revision or of an adopted workload is needed as a whole object.
async fn relist_pods_where_incomplete(
    reader: &ClusterReader,
    scope: &AuditScope,
    kept: &[ManifestDocument],
    pods: RedisPodIndex,
) -> RedisPodIndex {
    let mut namespaces = BTreeSet::new();
    for document in kept.iter().filter(|document| Kind::of(&document.name).is_some_and(Kind::can_have_findings)) {
        let object = document.load_object_without_caching();
        if !ClientFacts::is_stub_object_with_client_facts(&object)
            && (!scope.selector.is_empty()
                || pods.count_pods_with_old_template(&object) > 0
                || Measurement::read_if_adopted(&object).is_some())
        {
            namespaces.insert(document.name.namespace.clone());
        }
    }
    if namespaces.is_empty() {
        return pods;
    }
    let Some(kind) = Kind::find("", "Pod") else { return pods };
    let mut states = pods.into_states();
    let mut lists = stream::iter(namespaces)
        .map(|namespace| list_pod_states_with_objects(reader, kind, namespace))
        .buffer_unordered(MAX_CONCURRENT_REQUESTS);
    let (mut relisted_pods, mut relisted_namespaces) = (Vec::new(), BTreeSet::new());
    while let Some((namespace, result)) = lists.next().await {
        // An error is ignored here, because the first list of Pods has already reported the missing permission.
        if let Ok(namespace_pods) = result {
            relisted_pods.extend(namespace_pods);
            relisted_namespaces.insert(namespace);
        }
    }
    states.retain(|state| !relisted_namespaces.contains(&state.name.namespace));
    states.extend(relisted_pods);
    RedisPodIndex::new(states)
}

async fn list_pod_states_with_objects(
    reader: &ClusterReader,
    kind: &Kind,
    namespace: String,
) -> (String, Result<Vec<PodState>, ReadError>) {
    let scope = ListScope { namespace, selector: String::new() };
    let pods = reader.list(kind, &scope, |item| parse_pod_state_with_object(kind, item)).await;
    (scope.namespace, pods)
}

fn parse_pod_state_with_object(kind: &Kind, item_json: &str) -> Option<PodState> {
    let mut pod = PodState::parse_pod_if_possibly_redis(kind, item_json)?;
    let mut state = PodState::from_pod(&pod)?;
    let starts = list_container_starts(&pod);
    remove_unused_fields(&mut pod);
    json_patch::merge(&mut pod, &serde_json::json!({"status": starts}));
    state.object = Some(Arc::new(json::compact(pod)));
    Some(state)
}

/// Returns the part of a Pod's status that shows whether a measurement still holds.
fn list_container_starts(pod: &Value) -> Value {
    let mut starts = serde_json::Map::new();
    for list in ["containerStatuses", "initContainerStatuses"] {
        let Some(statuses) = pod["status"][list].as_array() else { continue };
        let statuses = statuses.iter().map(
            |status| serde_json::json!({"name": status["name"], "state": {"running": status["state"]["running"]}}),
        );
        starts.insert(list.to_owned(), statuses.collect());
    }
    Value::Object(starts)
}

/// Lists the nodes and measures their memory against the Pods' `requests`; `None` if nodes or Pods can't be read.
async fn read_node_memory(
    reader: &ClusterReader,
    requests: &[PodMemoryRequest],
    unread: &mut Vec<(&'static Kind, ReadError)>,
) -> Option<NodeMemory> {
    const NODE: &Kind = &Kind::NODE;
    match reader.list(NODE, &ListScope::default(), SchedulableNode::parse_node_json_if_schedulable).await {
        Ok(_) if unread.iter().any(|(kind, _)| kind.name == "Pod") => None,
        Ok(nodes) => NodeMemory::sum_over_cluster(&nodes, requests),
        Err(error) => {
            unread.push((NODE, error));
            None
        }
    }
}

/// Measures the memory of the nodes in a cluster dump; `None` if the dump has no nodes or no Pods.
pub(crate) fn measure_node_memory_in_dump(dump: &ManifestSet) -> Option<NodeMemory> {
    let nodes: Vec<SchedulableNode> =
        dump.objects_of_kind("Node").filter_map(SchedulableNode::from_node_if_schedulable).collect();
    if nodes.is_empty() {
        return None;
    }
    let requests: Vec<PodMemoryRequest> =
        dump.objects_of_kind("Pod").filter_map(PodMemoryRequest::from_pod_unless_terminated).collect();
    if requests.is_empty() {
        return None;
    }
    NodeMemory::sum_over_cluster(&nodes, &requests)
}

async fn list_objects_of_kind(reader: &ClusterReader, kind: &'static Kind, scope: &AuditScope) -> KindListing {
    let reads_pod_requests = kind.name == "Pod" && scope.is_whole_cluster();
    let (mut objects, mut kept, mut requests, mut states) = (0, Vec::new(), Vec::new(), Vec::new());
    for list_scope in scope.list_scopes_for_kind(kind) {
        let items = match reader
            .list(kind, &list_scope, |item| Some(extract_from_list_item(kind, item, reads_pod_requests)))
            .await
        {
            Ok(items) => items,
            Err(error) => {
                return KindListing { kind, objects: 0, kept: Err(error), requests: Vec::new(), states: Vec::new() };
            }
        };
        objects += items.len();
        for item in items {
            kept.extend(item.kept.map(|document| *document));
            requests.extend(item.request);
            states.extend(item.state.map(|state| *state));
        }
    }
    KindListing { kind, objects, kept: Ok(kept), requests, states }
}

fn extract_from_list_item(kind: &Kind, item_json: &str, reads_pod_requests: bool) -> ExtractedListItem {
    let request = if reads_pod_requests { PodMemoryRequest::parse_pod_json_unless_terminated(item_json) } else { None };
    let pod = if kind.name == "Pod" { PodState::parse_pod_if_possibly_redis(kind, item_json) } else { None };
    let kept = parse_and_trim_if_relevant(kind, item_json)
        .map(|object| Box::new(ManifestDocument::from_cluster_object_stored_as_json(Arc::new(object))));
    ExtractedListItem { kept, request, state: pod.as_ref().and_then(PodState::from_pod).map(Box::new) }
}

/// Lists the ConfigMaps that Redis workloads, and some of their clients, refer to.
pub(super) fn list_referenced_config_maps(
    config_map_kind: &Kind,
    objects: impl Iterator<Item = Arc<Value>>,
) -> BTreeSet<ObjectRef> {
    let mut names = BTreeSet::new();
    let mut clients = Vec::new();
    let mut with_server = BTreeSet::new();
    let mut with_failover = BTreeSet::new();
    for object in objects {
        if ClientFacts::is_stub_object_with_client_facts(&object) {
            clients.push(NamedClient::from_workload_or_stub_object(&object));
            continue;
        }
        let workload = ObjectRef::of(&object);
        if Kind::of(&workload).is_some_and(Kind::can_have_findings) {
            let named = list_config_map_names_in_spec(&object).into_iter();
            names.extend(named.map(|name| {
                ObjectRef::new(config_map_kind.api_version, config_map_kind.name, &workload.namespace, name)
            }));
        }
        if Kind::of(&workload).is_some_and(|kind| kind.role == KindRole::Workload) {
            with_server.insert(workload.namespace.clone());
        }
        if json::any_string_value_contains_any(&object["spec"], &FAILOVER_KEYWORDS) {
            with_failover.insert(workload.namespace);
        }
    }
    // To avoid reading most ConfigMaps of a cluster, only these clients count: known applications, proxies, and any
    // client in a namespace with Sentinel or Redis Cluster.
    for NamedClient { name, client } in clients {
        let namespace = &name.namespace;
        if !with_failover.contains(namespace) && !with_server.contains(namespace) {
            continue;
        }
        if !with_failover.contains(namespace) && client.signs.is_empty() && client.proxy.is_none() {
            continue;
        }
        names.extend(
            client
                .config_maps
                .iter()
                .map(|named| ObjectRef::new(config_map_kind.api_version, config_map_kind.name, &name.namespace, named)),
        );
    }
    names
}

impl AuditScope {
    /// Returns the list requests for a kind. Policies, exceptions and Namespaces are always listed cluster-wide,
    /// because they apply to the audited namespaces from outside.
    fn list_scopes_for_kind(&self, kind: &Kind) -> Vec<ListScope> {
        if !kind.namespaced || kind.role == KindRole::Policy {
            return vec![ListScope::default()];
        }
        let mut lists = self.list_scopes_per_namespace();
        if matches!(kind.role, KindRole::Workload | KindRole::Controller) {
            for list in &mut lists {
                list.selector.clone_from(&self.selector);
            }
        }
        lists
    }

    fn is_whole_cluster(&self) -> bool {
        self.namespaces.is_empty() && self.selector.is_empty()
    }

    /// Returns one list scope for each audited namespace, without a selector. The lists are separate because a team may
    /// have permissions only in its own namespaces.
    fn list_scopes_per_namespace(&self) -> Vec<ListScope> {
        if self.namespaces.is_empty() {
            return vec![ListScope::default()];
        }
        self.namespaces.iter().map(|name| ListScope { namespace: name.clone(), selector: String::new() }).collect()
    }

    /// Returns the kinds and namespaces for which an object that was not found is unknown rather than absent.
    pub(super) fn describe_unseen_objects(&self, unread: &[(&'static Kind, ReadError)]) -> UnseenClusterObjects {
        let mut unseen =
            UnseenClusterObjects { namespaces: self.namespaces.clone(), ..UnseenClusterObjects::default() };
        // Argo Rollouts are looked up only to find the Rollout that refers to a Deployment, and all such Rollouts are
        // kept.
        for kind in Kind::all().iter().filter(|kind| **kind != Kind::ROLLOUT) {
            if matches!(kind.role, KindRole::Workload | KindRole::Controller) {
                unseen.kinds.insert(kind, "only what runs Redis is kept".to_owned());
            } else if !list_audited_kinds().any(|read| read == kind) {
                unseen.kinds.insert(kind, "an audit does not read them".to_owned());
            }
        }
        for (kind, error) in unread {
            unseen.kinds.insert(*kind, error.to_string());
        }
        unseen
    }
}
