//! Collects the Pods, claims, nodes and Events that explain why workloads lack ready Pods, from a cluster or a dump.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use futures_util::{StreamExt as _, stream};
use jiff::Timestamp;
use serde_json::{Value, json};

use super::event::Event;
use super::readiness::{container_statuses, creation_time, is_within_grace_period, unready_since};
use super::subject::MonitoredWorkload;
use crate::audit::pods::{PodState, read_time};
use crate::cluster::{ClusterReader, ListScope, ReadError, item_of_list};
use crate::kubernetes::{
    Kind, ObjectRef, array_at, find_controller_owner, is_dns_subdomain, list_possible_owning_workloads, text_at,
};
use crate::manifests::ManifestSet;

/// The maximum number of concurrent API requests.
const MAX_CONCURRENT_REQUESTS: usize = 8;
/// The maximum number of list requests for Events. The remaining objects are explained by their statuses alone.
const MAX_EVENT_LISTS: usize = 300;

/// The most objects in one namespace whose Events are listed separately. Above this, a single list serves all, because
/// the API server scans all Events of the namespace for each request anyway.
const MAX_LISTS_IN_NAMESPACE: usize = 10;
const CLAIM: &str = "PersistentVolumeClaim";

/// The Pods, claims, nodes and Events from which outages are explained, at one point in time.
#[derive(Default)]
pub(crate) struct OutageEvidence {
    /// The current time; for a cluster dump, the latest timestamp in the dump.
    pub(in crate::audit) now: Timestamp,
    /// The latest timestamp of a dump's Pods, nodes and Events.
    pub(in crate::audit) dump_time: Option<Timestamp>,
    /// The Pods of each workload, keyed by Pod name. A bare Pod counts as its own workload.
    pods: HashMap<ObjectRef, BTreeMap<String, Value>>,
    /// The names of all Pods, for each namespace whose Pods were read.
    pod_names_by_namespace: HashMap<String, Vec<String>>,
    unbound_claims: HashMap<ObjectRef, Value>,
    /// The conditions of each node; empty if nodes were not read.
    pub(super) nodes: HashMap<String, Value>,
    /// The Events that were read, keyed by namespace.
    events: HashMap<String, NamespaceEvents>,
    /// The objects whose Events were already requested.
    objects_with_requested_events: BTreeSet<ObjectRef>,
    /// The error that a list request for Events returned, if any.
    pub(crate) events_error: Option<ReadError>,
    /// The namespaces whose Pods could not be listed.
    pub(in crate::audit) unreadable_namespaces: BTreeSet<String>,
}

#[derive(Default)]
struct NamespaceEvents {
    all: Vec<Event>,
    /// The name of each Event's object, with the Event's position in `all`.
    by_object_name: BTreeSet<(String, usize)>,
}

/// The Pods and unbound claims that were listed in one namespace.
struct NamespaceListing<'a> {
    namespace: &'a str,
    pods: Result<Vec<Value>, ReadError>,
    claims: Vec<Value>,
}

impl OutageEvidence {
    /// If an earlier batch has found the `dump_time`, only the namespaces of `workloads` are read.
    pub(crate) fn from_cluster_dump(
        dump: &ManifestSet,
        workloads: &[MonitoredWorkload],
        dump_time: Option<Timestamp>,
    ) -> Self {
        let mut evidence = Self { now: dump_time.unwrap_or_default(), ..Self::default() };
        let namespaces: BTreeSet<&str> = workloads.iter().map(|workload| workload.name.namespace.as_str()).collect();
        let is_wanted =
            |object: &&Value| dump_time.is_none() || namespaces.contains(text_at(object, "/metadata/namespace"));
        // An empty list leaves no trace in a dump, so a dump with Events is assumed to include all Pods too.
        let has_pods = dump.objects_of_kind("Pod").chain(dump.objects_of_kind("Event")).next().is_some();
        for workload in workloads {
            evidence.pods.entry(workload.name.clone()).or_default();
            if has_pods {
                evidence.pod_names_by_namespace.entry(workload.name.namespace.clone()).or_default();
            }
        }
        for pod in dump.objects_of_kind("Pod").filter(is_wanted) {
            evidence.advance_now_to_latest_timestamp(pod);
            evidence.add_pod(pod);
        }
        for node in dump.objects_of_kind("Node") {
            evidence.advance_now_to_latest_timestamp(node);
            evidence.nodes.extend([extract_node_name_and_conditions(node)]);
        }
        for claim in dump.objects_of_kind(CLAIM).filter(is_wanted).filter(|claim| is_claim_unbound(claim)) {
            evidence.unbound_claims.insert(ObjectRef::of(claim), claim.clone());
        }
        for event in dump.objects_of_kind("Event").filter(is_wanted).filter_map(Event::from_json) {
            evidence.now = evidence.now.max(event.last_seen);
            evidence.add_event(event);
        }
        evidence.dump_time = Some(evidence.now);
        for workload in workloads {
            evidence.advance_now_to_latest_timestamp(workload.stored.as_ref().unwrap_or(&workload.resource));
        }
        evidence
    }

    /// Reads the Pods and claims in the namespaces of `suspects`, and the Events of the Pods that stay unready and of
    /// the workloads that lack Pods.
    pub(crate) async fn read_from_cluster(reader: &ClusterReader, suspects: &[MonitoredWorkload]) -> Self {
        let mut evidence = Self { now: Timestamp::now(), ..Self::default() };
        evidence.pods = suspects.iter().map(|suspect| (suspect.name.clone(), BTreeMap::new())).collect();
        let namespaces: BTreeSet<&str> = suspects.iter().map(|suspect| suspect.name.namespace.as_str()).collect();
        let requests: Vec<_> =
            namespaces.into_iter().map(|namespace| list_pods_and_unbound_claims(reader, namespace)).collect();
        let mut lists = stream::iter(requests).buffer_unordered(MAX_CONCURRENT_REQUESTS);
        while let Some(NamespaceListing { namespace, pods, claims }) = lists.next().await {
            let Ok(pods) = pods else {
                evidence.unreadable_namespaces.insert(namespace.to_owned());
                continue;
            };
            evidence.pod_names_by_namespace.entry(namespace.to_owned()).or_default();
            for pod in &pods {
                evidence.add_pod(pod);
            }
            evidence.unbound_claims.extend(claims.into_iter().map(|claim| (ObjectRef::of(&claim), claim)));
        }
        evidence.read_events_of_unready_workloads(reader, suspects).await;
        evidence
    }

    /// Reads the nodes if a scheduled Pod has been unready past the grace period. If listing is forbidden, only the
    /// Pod's own status is used.
    pub(crate) async fn read_nodes_if_pods_stay_unready(&mut self, reader: &ClusterReader) {
        let mut pods = self.pods.values().flat_map(BTreeMap::values);
        if pods.any(|pod| self.is_unready_past_grace_period(pod) && !text_at(pod, "/spec/nodeName").is_empty()) {
            let keep = |item: &str| item_of_list(&Kind::NODE, item).as_ref().map(extract_node_name_and_conditions);
            self.nodes.extend(reader.list(&Kind::NODE, &ListScope::default(), keep).await.unwrap_or_default());
        }
    }

    async fn read_events_of_unready_workloads(&mut self, reader: &ClusterReader, suspects: &[MonitoredWorkload]) {
        let mut suspects: Vec<&MonitoredWorkload> = suspects.iter().collect();
        suspects.sort_by_key(|suspect| suspect.count_ready_pods_in_status());
        let mut objects = Vec::new();
        for suspect in suspects {
            if suspect.name.kind != "Pod" && suspect.count_pods_in_status() < suspect.desired_pods {
                objects.push(suspect.name.clone());
            }
            for pod in self.pods_of_workload(suspect).filter(|pod| self.is_unready_past_grace_period(pod)) {
                objects.push(ObjectRef::of(pod));
                objects.extend(self.find_unbound_claim_of_pod(pod).map(ObjectRef::of));
            }
        }
        self.read_events_of_objects(reader, objects).await;
    }

    /// Reads the Events of `objects`, and skips each object whose Events were already requested.
    pub(in crate::audit) async fn read_events_of_objects(
        &mut self,
        reader: &ClusterReader,
        mut objects: Vec<ObjectRef>,
    ) {
        objects.retain(|object| {
            is_dns_subdomain(&object.name) && self.objects_with_requested_events.insert(object.clone())
        });
        let groups = group_objects_for_event_requests(&objects);
        let requests: Vec<_> =
            groups.iter().take(MAX_EVENT_LISTS).map(|group| list_events_of_objects(reader, group)).collect();
        let mut lists = stream::iter(requests).buffer_unordered(MAX_CONCURRENT_REQUESTS);
        while let Some(events) = lists.next().await {
            match events {
                Ok(events) => {
                    for event in events {
                        self.add_event(event);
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

    fn is_unready_past_grace_period(&self, pod: &Value) -> bool {
        unready_since(pod, None).is_some_and(|since| !is_within_grace_period(since, self.now))
    }

    fn add_event(&mut self, event: Event) {
        let events = self.events.entry(event.regarding.namespace.clone()).or_default();
        events.by_object_name.insert((event.regarding.name.clone(), events.all.len()));
        events.all.push(event);
    }

    fn add_pod(&mut self, pod: &Value) {
        let name = ObjectRef::of(pod);
        let owners = find_controller_owner(pod).as_ref().map(list_possible_owning_workloads).unwrap_or_default();
        for workload in owners.iter().chain([&name]) {
            if let Some(pods) = self.pods.get_mut(workload) {
                pods.insert(name.name.clone(), copy_pod_identity_and_status(pod));
            }
        }
        self.pod_names_by_namespace.entry(name.namespace).or_default().push(name.name);
    }

    /// Advances `now` to the latest timestamp in `object`. This estimates when a cluster dump was saved.
    fn advance_now_to_latest_timestamp(&mut self, object: &Value) {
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

    pub(super) fn pods_of_workload(&self, workload: &MonitoredWorkload) -> impl Iterator<Item = &Value> + use<'_> {
        self.pods.get(&workload.name).into_iter().flat_map(BTreeMap::values)
    }

    /// Returns the names of all Pods of a namespace; `None` if they were not read.
    pub(super) fn pod_names_in_namespace(&self, namespace: &str) -> Option<&[String]> {
        self.pod_names_by_namespace.get(namespace).map(Vec::as_slice)
    }

    pub(super) fn find_node_of_pod(&self, pod: &Value) -> Option<&Value> {
        self.nodes.get(text_at(pod, "/spec/nodeName"))
    }

    pub(super) fn find_unbound_claim_of_pod(&self, pod: &Value) -> Option<&Value> {
        array_at(pod, "/spec/volumes").iter().find_map(|volume| {
            let name = text_at(volume, "/persistentVolumeClaim/claimName");
            self.unbound_claims.get(&ObjectRef::new("v1", CLAIM, text_at(pod, "/metadata/namespace"), name))
        })
    }

    /// Lists the Events of the objects whose names begin with `prefix`, in the order in which they were read.
    pub(super) fn list_events_by_name_prefix(&self, namespace: &str, prefix: &str) -> Vec<&Event> {
        let Some(events) = self.events.get(namespace) else { return Vec::new() };
        let later = events.by_object_name.range((prefix.to_owned(), 0)..);
        let positions: BTreeSet<usize> =
            later.take_while(|(name, _)| name.starts_with(prefix)).map(|(_, position)| *position).collect();
        positions.into_iter().filter_map(|position| events.all.get(position)).collect()
    }

    /// Lists the raw messages of a Pod's Events since a Unix time, the latest first.
    pub(in crate::audit) fn list_event_messages(&self, pod: &PodState, since_unix_seconds: i64) -> Vec<&str> {
        self.list_events_of_pod(pod, since_unix_seconds).into_iter().map(|event| event.message.as_str()).collect()
    }

    /// Lists a Pod's Events since a Unix time, the latest first.
    pub(super) fn list_events_of_pod(&self, pod: &PodState, since_unix_seconds: i64) -> Vec<&Event> {
        let object = json!({"kind": "Pod", "metadata": {"name": pod.name.name, "uid": pod.uid}});
        let all = self.list_events_by_name_prefix(&pod.name.namespace, &pod.name.name).into_iter();
        let mut events: Vec<&Event> = all
            .filter(|event| event.is_about_object(&object) && event.last_seen.as_second() >= since_unix_seconds)
            .collect();
        events.sort_by_key(|event| std::cmp::Reverse(event.last_seen));
        events
    }

    /// Lists an object's Events that have one of these reasons, the latest first.
    pub(super) fn list_events_with_reasons(&self, object: &Value, reasons: &[&str]) -> Vec<&Event> {
        let name = ObjectRef::of(object);
        let all = self.list_events_by_name_prefix(&name.namespace, &name.name).into_iter();
        let mut events: Vec<&Event> =
            all.filter(|event| reasons.contains(&event.reason.as_str()) && event.is_about_object(object)).collect();
        events.sort_by_key(|event| std::cmp::Reverse(event.last_seen));
        events
    }
}

async fn list_pods_and_unbound_claims<'a>(reader: &ClusterReader, namespace: &'a str) -> NamespaceListing<'a> {
    let scope = ListScope { namespace: namespace.to_owned(), selector: String::new() };
    let kind = &Kind::PODS_OF_NAMESPACE;
    let pods =
        reader.list(kind, &scope, |item| item_of_list(kind, item).as_ref().map(copy_pod_identity_and_status)).await;
    let mut claims = Vec::new();
    if let Some(kind) = Kind::find("", CLAIM)
        && pods.iter().flatten().any(|pod| text_at(pod, "/status/phase") == "Pending")
    {
        // An error is ignored here, because the audit has already reported the missing permission.
        claims = reader
            .list(kind, &scope, |item| item_of_list(kind, item).filter(is_claim_unbound))
            .await
            .unwrap_or_default();
    }
    NamespaceListing { namespace, pods, claims }
}

/// Groups objects so that each group needs one list request for Events. The most urgent objects stay first.
fn group_objects_for_event_requests(objects: &[ObjectRef]) -> Vec<Vec<&ObjectRef>> {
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
async fn list_events_of_objects(reader: &ClusterReader, objects: &[&ObjectRef]) -> Result<Vec<Event>, ReadError> {
    let [first, others @ ..] = objects else { return Ok(Vec::new()) };
    let scope = ListScope { namespace: first.namespace.clone(), selector: String::new() };
    let fields =
        others.is_empty().then(|| format!("involvedObject.kind={},involvedObject.name={}", first.kind, first.name));
    let wanted: BTreeSet<_> = objects.iter().map(|object| (&object.kind, &object.name)).collect();
    let keep = |item: &str| {
        let event = Event::from_json(&item_of_list(&Kind::EVENT, item)?)?;
        wanted.contains(&(&event.regarding.kind, &event.regarding.name)).then_some(event)
    };
    reader.list_with_field_selector(&Kind::EVENT, &scope, fields.as_deref(), keep).await
}

fn is_claim_unbound(claim: &Value) -> bool {
    matches!(text_at(claim, "/status/phase"), "Pending" | "Lost")
}

/// Returns a copy of a Pod with only the fields that show its owner and its state.
fn copy_pod_identity_and_status(pod: &Value) -> Value {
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

fn extract_node_name_and_conditions(node: &Value) -> (String, Value) {
    (text_at(node, "/metadata/name").to_owned(), json!({"status": copy_fields(&node["status"], &["conditions"])}))
}

fn copy_fields(object: &Value, names: &[&str]) -> Value {
    names.iter().filter_map(|name| Some((*name, object.get(*name)?.clone()))).collect()
}
