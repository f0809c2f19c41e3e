//! Collects the Pods, claims, nodes and Events that explain why workloads lack ready Pods, from a cluster or a dump.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use futures_util::{StreamExt as _, stream};
use jiff::Timestamp;
use serde_json::{Value, json};

use super::event::Event;
use super::readiness::{container_statuses, creation_time, is_recent, unready_since};
use super::subject::Subject;
use crate::audit::pods::{PodState, read_time};
use crate::cluster::{ClusterReader, ListScope, ReadError, item_of_list};
use crate::kubernetes::{
    Kind, ObjectRef, array_at, find_controller_owner, is_dns_subdomain, list_possible_owning_workloads, text_at,
};
use crate::manifests::ManifestSet;

/// The maximum number of concurrent API requests.
const AT_ONCE: usize = 8;
/// The maximum number of list requests for Events. The remaining objects are explained by their statuses alone.
const MAX_EVENT_LISTS: usize = 300;

/// The most objects in one namespace whose Events are listed separately. Above this, a single list serves all, because
/// the API server scans all Events of the namespace for each request anyway.
const MAX_LISTS_IN_NAMESPACE: usize = 10;
const CLAIM: &str = "PersistentVolumeClaim";

/// The Pods, claims, nodes and Events from which outages are explained, at one point in time.
#[derive(Default)]
pub(crate) struct Evidence {
    /// The current time; for a cluster dump, the latest timestamp in the dump.
    pub(in crate::audit) now: Timestamp,
    /// The Pods of each workload, keyed by Pod name. A bare Pod counts as its own workload.
    pods: HashMap<ObjectRef, BTreeMap<String, Value>>,
    /// The names of all Pods, for each namespace whose Pods were read.
    pod_names_by_namespace: HashMap<String, Vec<String>>,
    unbound_claims: HashMap<ObjectRef, Value>,
    /// The conditions of each node; empty if nodes were not read.
    pub(super) nodes: HashMap<String, Value>,
    /// The Events that were read, keyed by namespace.
    events: HashMap<String, Vec<Event>>,
    /// The objects whose Events were already requested.
    listed: BTreeSet<ObjectRef>,
    /// The error that a list request for Events returned, if any.
    pub(crate) events_error: Option<ReadError>,
    /// The namespaces whose Pods could not be listed.
    pub(in crate::audit) unread: BTreeSet<String>,
}

/// The Pods and unbound claims that were listed in one namespace.
struct Listed<'a> {
    namespace: &'a str,
    pods: Result<Vec<Value>, ReadError>,
    claims: Vec<Value>,
}

impl Evidence {
    pub(crate) fn of_dump(dump: &ManifestSet, workloads: &[Subject]) -> Self {
        let mut evidence = Self::default();
        // An empty list leaves no trace in a dump, so a dump with Events is assumed to include all Pods too.
        let has_pods = dump.of_kind("Pod").chain(dump.of_kind("Event")).next().is_some();
        for workload in workloads {
            evidence.advance_clock(workload.stored.as_ref().unwrap_or(&workload.resource));
            evidence.pods.entry(workload.name.clone()).or_default();
            if has_pods {
                evidence.pod_names_by_namespace.entry(workload.name.namespace.clone()).or_default();
            }
        }
        for pod in dump.of_kind("Pod") {
            evidence.advance_clock(pod);
            evidence.add_pod(pod);
        }
        for node in dump.of_kind("Node") {
            evidence.advance_clock(node);
            evidence.nodes.extend([reduce_node(node)]);
        }
        for claim in dump.of_kind(CLAIM).filter(|claim| is_unbound(claim)) {
            evidence.unbound_claims.insert(ObjectRef::of(claim), claim.clone());
        }
        for event in dump.of_kind("Event").filter_map(Event::read) {
            evidence.now = evidence.now.max(event.last);
            evidence.events.entry(event.regarding.namespace.clone()).or_default().push(event);
        }
        evidence
    }

    /// Reads the Pods and claims in the namespaces of `suspects`, and the Events of the Pods that stay unready and of
    /// the workloads that lack Pods.
    pub(crate) async fn read(reader: &ClusterReader, suspects: &[Subject]) -> Self {
        let mut evidence = Self { now: Timestamp::now(), ..Self::default() };
        evidence.pods = suspects.iter().map(|suspect| (suspect.name.clone(), BTreeMap::new())).collect();
        let namespaces: BTreeSet<&str> = suspects.iter().map(|suspect| suspect.name.namespace.as_str()).collect();
        let requests: Vec<_> = namespaces.into_iter().map(|namespace| list_namespace(reader, namespace)).collect();
        let mut lists = stream::iter(requests).buffer_unordered(AT_ONCE);
        while let Some(Listed { namespace, pods, claims }) = lists.next().await {
            let Ok(pods) = pods else {
                evidence.unread.insert(namespace.to_owned());
                continue;
            };
            evidence.pod_names_by_namespace.entry(namespace.to_owned()).or_default();
            for pod in &pods {
                evidence.add_pod(pod);
            }
            evidence.unbound_claims.extend(claims.into_iter().map(|claim| (ObjectRef::of(&claim), claim)));
        }
        evidence.read_events(reader, suspects).await;
        evidence
    }

    /// Reads the nodes if a scheduled Pod has been unready past the grace period. If listing is forbidden, only the
    /// Pod's own status is used.
    pub(crate) async fn read_nodes(&mut self, reader: &ClusterReader) {
        let mut pods = self.pods.values().flat_map(BTreeMap::values);
        if pods.any(|pod| self.is_overdue(pod) && !text_at(pod, "/spec/nodeName").is_empty()) {
            let keep = |item: &str| item_of_list(&Kind::NODE, item).as_ref().map(reduce_node);
            self.nodes.extend(reader.list(&Kind::NODE, &ListScope::default(), keep).await.unwrap_or_default());
        }
    }

    async fn read_events(&mut self, reader: &ClusterReader, suspects: &[Subject]) {
        let mut suspects: Vec<&Subject> = suspects.iter().collect();
        suspects.sort_by_key(|suspect| suspect.ready_in_status());
        let mut objects = Vec::new();
        for suspect in suspects {
            if suspect.name.kind != "Pod" && suspect.pods_in_status() < suspect.desired {
                objects.push(suspect.name.clone());
            }
            for pod in self.pods_of(suspect).filter(|pod| self.is_overdue(pod)) {
                objects.push(ObjectRef::of(pod));
                objects.extend(self.unbound_claim(pod).map(ObjectRef::of));
            }
        }
        self.read_events_of(reader, objects).await;
    }

    /// Reads the Events of `objects`, and skips each object whose Events were already requested.
    pub(in crate::audit) async fn read_events_of(&mut self, reader: &ClusterReader, mut objects: Vec<ObjectRef>) {
        objects.retain(|object| is_dns_subdomain(&object.name) && self.listed.insert(object.clone()));
        let groups = group_for_lists(&objects);
        let requests: Vec<_> = groups.iter().take(MAX_EVENT_LISTS).map(|group| list_events(reader, group)).collect();
        let mut lists = stream::iter(requests).buffer_unordered(AT_ONCE);
        while let Some(events) = lists.next().await {
            match events {
                Ok(events) => {
                    for event in events {
                        self.events.entry(event.regarding.namespace.clone()).or_default().push(event);
                    }
                }
                // The RBAC permission may be missing in only one namespace, so the other lists continue.
                Err(ReadError::Forbidden) => self.events_error = Some(ReadError::Forbidden),
                Err(error) => {
                    self.events_error = Some(error);
                    return;
                }
            }
        }
    }

    fn is_overdue(&self, pod: &Value) -> bool {
        unready_since(pod, None).is_some_and(|since| !is_recent(since, self.now))
    }

    fn add_pod(&mut self, pod: &Value) {
        let name = ObjectRef::of(pod);
        let owners = find_controller_owner(pod).as_ref().map(list_possible_owning_workloads).unwrap_or_default();
        for workload in owners.iter().chain([&name]) {
            if let Some(pods) = self.pods.get_mut(workload) {
                pods.insert(name.name.clone(), reduce_pod(pod));
            }
        }
        self.pod_names_by_namespace.entry(name.namespace).or_default().push(name.name);
    }

    /// Advances `now` to the latest timestamp in `object`. This estimates when a cluster dump was saved.
    fn advance_clock(&mut self, object: &Value) {
        let mut latest = creation_time(object);
        for condition in array_at(object, "/status/conditions") {
            for pointer in ["/lastTransitionTime", "/lastHeartbeatTime", "/lastUpdateTime"] {
                latest = latest.max(read_time(condition, pointer));
            }
        }
        for status in container_statuses(object) {
            for pointer in ["/state/running/startedAt", "/lastState/terminated/finishedAt"] {
                latest = latest.max(read_time(status, pointer));
            }
        }
        self.now = self.now.max(latest.unwrap_or_default());
    }

    pub(super) fn pods_of(&self, workload: &Subject) -> impl Iterator<Item = &Value> + use<'_> {
        self.pods.get(&workload.name).into_iter().flat_map(BTreeMap::values)
    }

    /// Returns the names of all Pods of a namespace; `None` if they were not read.
    pub(super) fn pod_names(&self, namespace: &str) -> Option<&[String]> {
        self.pod_names_by_namespace.get(namespace).map(Vec::as_slice)
    }

    pub(super) fn node_of(&self, pod: &Value) -> Option<&Value> {
        self.nodes.get(text_at(pod, "/spec/nodeName"))
    }

    pub(super) fn unbound_claim(&self, pod: &Value) -> Option<&Value> {
        array_at(pod, "/spec/volumes").iter().find_map(|volume| {
            let name = text_at(volume, "/persistentVolumeClaim/claimName");
            self.unbound_claims.get(&ObjectRef::new("v1", CLAIM, text_at(pod, "/metadata/namespace"), name))
        })
    }

    pub(super) fn events_in(&self, namespace: &str) -> &[Event] {
        self.events.get(namespace).map_or(&[], Vec::as_slice)
    }

    /// Lists the raw messages of a Pod's Events since a Unix time, the latest first.
    pub(in crate::audit) fn list_notes(&self, pod: &PodState, since_unix_seconds: i64) -> Vec<&str> {
        let object = json!({"kind": "Pod", "metadata": {"name": pod.name.name, "uid": pod.uid}});
        let all = self.events_in(&pod.name.namespace).iter();
        let mut events: Vec<&Event> =
            all.filter(|event| event.is_about(&object) && event.last.as_second() >= since_unix_seconds).collect();
        events.sort_by_key(|event| std::cmp::Reverse(event.last));
        events.into_iter().map(|event| event.note.as_str()).collect()
    }

    /// Lists an object's Events that have one of these reasons, the latest first.
    pub(super) fn events_on(&self, object: &Value, reasons: &[&str]) -> Vec<&Event> {
        let all = self.events_in(text_at(object, "/metadata/namespace")).iter();
        let mut events: Vec<&Event> =
            all.filter(|event| reasons.contains(&event.reason.as_str()) && event.is_about(object)).collect();
        events.sort_by_key(|event| std::cmp::Reverse(event.last));
        events
    }
}

async fn list_namespace<'a>(reader: &ClusterReader, namespace: &'a str) -> Listed<'a> {
    let scope = ListScope { namespace: namespace.to_owned(), selector: String::new() };
    let kind = &Kind::PODS_OF_NAMESPACE;
    let pods = reader.list(kind, &scope, |item| item_of_list(kind, item).as_ref().map(reduce_pod)).await;
    let mut claims = Vec::new();
    if let Some(kind) = Kind::find("", CLAIM)
        && pods.iter().flatten().any(|pod| text_at(pod, "/status/phase") == "Pending")
    {
        // An error is ignored here, because the audit has already reported the missing permission.
        claims =
            reader.list(kind, &scope, |item| item_of_list(kind, item).filter(is_unbound)).await.unwrap_or_default();
    }
    Listed { namespace, pods, claims }
}

/// Groups objects so that each group needs one list request for Events. The most urgent objects stay first.
fn group_for_lists(objects: &[ObjectRef]) -> Vec<Vec<&ObjectRef>> {
    let mut by_namespace: HashMap<&str, Vec<&ObjectRef>> = HashMap::new();
    for object in objects {
        by_namespace.entry(&object.namespace).or_default().push(object);
    }
    let mut groups = Vec::new();
    for object in objects {
        let namespace = object.namespace.as_str();
        match by_namespace.get(namespace) {
            Some(all) if all.len() <= MAX_LISTS_IN_NAMESPACE => groups.push(vec![object]),
            _ => groups.extend(by_namespace.remove(namespace)),
        }
    }
    groups
}

/// Lists the Events of `objects`, which must all be in one namespace.
async fn list_events(reader: &ClusterReader, objects: &[&ObjectRef]) -> Result<Vec<Event>, ReadError> {
    let [first, others @ ..] = objects else { return Ok(Vec::new()) };
    let scope = ListScope { namespace: first.namespace.clone(), selector: String::new() };
    let fields =
        others.is_empty().then(|| format!("involvedObject.kind={},involvedObject.name={}", first.kind, first.name));
    let wanted: BTreeSet<_> = objects.iter().map(|object| (&object.kind, &object.name)).collect();
    let keep = |item: &str| {
        let event = Event::read(&item_of_list(&Kind::EVENT, item)?)?;
        wanted.contains(&(&event.regarding.kind, &event.regarding.name)).then_some(event)
    };
    reader.list_with_field_selector(&Kind::EVENT, &scope, fields.as_deref(), keep).await
}

fn is_unbound(claim: &Value) -> bool {
    matches!(text_at(claim, "/status/phase"), "Pending" | "Lost")
}

/// Returns a copy of a Pod with only the fields that show its owner and its state.
fn reduce_pod(pod: &Value) -> Value {
    let metadata = [
        "name",
        "namespace",
        "uid",
        "labels",
        "ownerReferences",
        "creationTimestamp",
        "deletionTimestamp",
        "deletionGracePeriodSeconds",
    ];
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": copy_fields(&pod["metadata"], &metadata),
        "spec": copy_fields(&pod["spec"], &["nodeName", "volumes"]),
        "status": pod["status"],
    })
}

fn reduce_node(node: &Value) -> (String, Value) {
    (text_at(node, "/metadata/name").to_owned(), json!({"status": copy_fields(&node["status"], &["conditions"])}))
}

fn copy_fields(object: &Value, names: &[&str]) -> Value {
    names.iter().filter_map(|name| Some((*name, object.get(*name)?.clone()))).collect()
}
