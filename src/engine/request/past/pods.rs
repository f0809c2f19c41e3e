//! Pods that run without their workload (`kubectl delete --cascade=orphan`, a restore), and what they were made from.
//!
//! A workload of the same name adopts them. What it was tells its revision: the `ControllerRevision` that a Pod of a StatefulSet
//! or DaemonSet names in a label, the ReplicaSet of a Deployment. Both have the workload's annotations, and so its mark. Who
//! edits a namespace may write ReplicaSets, but no `ControllerRevisions` (both tried in tests/it/cluster/orphans.rs).
//!
//! A StatefulSet's first Pod is looked up by name, `<set>-<ordinal>` (kubernetes.io, "StatefulSets", "Pod Identity"): a
//! list by selector costs much more, see docs/performance.md. If that Pod is gone, other running Pods are not seen.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::engine::verdict::Request;
use crate::kubernetes::{
    Inventory, Lookup, ObjectRef, Seen, controller, field, is_subdomain, json as tree, selects, text,
};
use crate::patch::{ownership, plan};

/// The label by which a Pod names its revision, and a ReplicaSet its template.
const REVISION_LABEL: &str = "controller-revision-hash";
const TEMPLATE_LABELS: [&str; 2] = ["pod-template-hash", "rollouts-pod-template-hash"];

/// Revisions that are asked for. Pods of more run only in the middle of several rollouts.
const MAX_REVISIONS: usize = 4;

/// What runs of a workload that is created.
pub(super) enum Pods {
    /// Nothing that stays.
    None,
    /// A Pod, and the workload that it was made for, as far as its revision tells.
    Running { name: String, workload: Option<Arc<Value>> },
    /// It could not be seen.
    Unseen,
}

/// The look-ups that tell what runs: of Pods, then of the revisions that they name.
pub(super) fn pod_lookups(request: &Request, inventory: &dyn Inventory) -> Vec<Lookup> {
    let Some(first) = pod_lookup(request) else { return Vec::new() };
    let revisions = match inventory.look(&first) {
        Seen::Found(pods) => list_revisions(request, &find_remaining_pods(request, pods)),
        Seen::Absent | Seen::Unknown(_) => Vec::new(),
    };
    std::iter::once(first).chain(revisions.into_iter().map(Lookup::Object)).collect()
}

pub(super) fn read_pods(request: &Request, inventory: &dyn Inventory) -> Pods {
    let Some(lookup) = pod_lookup(request) else { return Pods::None };
    let pods = match inventory.look(&lookup) {
        Seen::Found(pods) => find_remaining_pods(request, pods),
        Seen::Absent => return Pods::None,
        Seen::Unknown(_) => return Pods::Unseen,
    };
    let Some(newest) = pods.first() else { return Pods::None };
    let name = ObjectRef::of(newest).name;
    for revision in list_revisions(request, &pods) {
        match inventory.object(&revision) {
            Seen::Found(revision) if is_adopted(request, revision) => {
                return Pods::Running { name, workload: Some(workload_of(request, revision)) };
            }
            Seen::Found(_) | Seen::Absent => {}
            Seen::Unknown(_) => return Pods::Unseen,
        }
    }
    // A Pod of a Deployment belongs to a ReplicaSet of its own, or to nobody whom this one adopts.
    if has_replica_sets(&request.target) { Pods::None } else { Pods::Running { name, workload: None } }
}

/// Returns true if the revisions of a workload are ReplicaSets.
pub(super) fn has_replica_sets(workload: &ObjectRef) -> bool {
    matches!(workload.kind.as_str(), "Deployment" | "Rollout")
}

/// The look-up of Pods that a workload may adopt; nothing for one that adopts none.
pub(super) fn pod_lookup(request: &Request) -> Option<Lookup> {
    let (target, object) = (&request.target, &request.object);
    if target.kind == "Pod" || text(object, "/metadata/name").is_empty() {
        return None; // A name that is yet to be made belongs to nobody.
    }
    if target.kind == "StatefulSet" {
        let name = format!("{}-{}", target.name, first_ordinal(object));
        return Some(Lookup::Object(ObjectRef::new("v1", "Pod", &target.namespace, &name)));
    }
    let mut labels = Vec::new();
    let selected = tree::at(object, "/spec/selector/matchLabels").and_then(Value::as_object);
    for (key, value) in selected.into_iter().flatten() {
        labels.extend(value.as_str().map(|value| (key.clone(), value.to_owned())));
    }
    labels.sort();
    (!labels.is_empty()).then(|| Lookup::Pods(target.namespace.clone(), labels))
}

/// The ordinal of a set's first Pod.
pub(super) fn first_ordinal(object: &Value) -> u64 {
    tree::at(object, "/spec/ordinals/start").and_then(Value::as_u64).unwrap_or(0)
}

/// The Pods that stay, the newest first: not those that are being deleted, or will be with the workload that they belong to.
fn find_remaining_pods<'a>(request: &Request, pods: &'a [Arc<Value>]) -> Vec<&'a Value> {
    let mut staying: Vec<&Value> = pods.iter().map(|pod| &**pod).collect();
    staying.retain(|pod| {
        let owner = controller(pod);
        let is_orphan = match owner {
            Some(owner) => has_replica_sets(&request.target) && owner.kind == "ReplicaSet",
            None => !has_replica_sets(&request.target),
        };
        is_orphan && text(pod, "/metadata/deletionTimestamp").is_empty()
    });
    staying.sort_by_key(|pod| std::cmp::Reverse(text(pod, "/metadata/creationTimestamp")));
    staying
}

/// The revisions that these Pods were made from, each once.
fn list_revisions(request: &Request, pods: &[&Value]) -> Vec<ObjectRef> {
    let target = &request.target;
    let mut revisions = Vec::new();
    for pod in pods {
        let label = field(pod, "/metadata/labels", REVISION_LABEL);
        let (kind, name) = match target.kind.as_str() {
            _ if has_replica_sets(target) => ("ReplicaSet", controller(pod).map(|owner| owner.name)),
            // The label is the revision's name for a StatefulSet, and its suffix for a DaemonSet.
            "StatefulSet" => ("ControllerRevision", label.map(str::to_owned)),
            "CloneSet" if label.is_some_and(|label| label.contains('-')) => {
                ("ControllerRevision", label.map(str::to_owned))
            }
            _ => ("ControllerRevision", label.map(|hash| format!("{}-{hash}", target.name))),
        };
        // A label can hold anything: an invalid name means no revision, not an unseen one.
        let Some(name) = name.filter(|name| is_subdomain(name)) else { continue };
        let revision = ObjectRef::new("apps/v1", kind, &target.namespace, &name);
        if !revisions.contains(&revision) && revisions.len() < MAX_REVISIONS {
            revisions.push(revision);
        }
    }
    revisions
}

/// Whether a workload that is created takes a revision over: it selects it, and nobody else has it.
fn is_adopted(request: &Request, revision: &Value) -> bool {
    let selector = tree::at(&request.object, "/spec/selector");
    let labels = tree::at(revision, "/metadata/labels").and_then(Value::as_object);
    controller(revision).is_none() && selects(selector, labels)
}

/// The workload as it was when this revision of it was made.
pub(super) fn workload_of(request: &Request, revision: &Value) -> Arc<Value> {
    let template = tree::at(revision, "/data/spec/template").or_else(|| tree::at(revision, "/spec/template"));
    let mut template = template.cloned().unwrap_or_default();
    if let Some(fields) = template.as_object_mut() {
        fields.shift_remove("$patch"); // A ControllerRevision is stored as a patch.
    }
    if let Some(labels) = template.pointer_mut("/metadata/labels").and_then(Value::as_object_mut) {
        labels.retain(|key, _| !TEMPLATE_LABELS.contains(&key.as_str()));
    }
    let ObjectRef { api_version, kind, namespace, name } = &request.target;
    let annotations = tree::at(revision, "/metadata/annotations").cloned().unwrap_or_default();
    let mut workload = (*request.object).clone();
    workload["apiVersion"] = json!(api_version);
    workload["kind"] = json!(kind);
    workload["metadata"] = json!({"name": name, "namespace": namespace, "annotations": annotations});
    workload["spec"]["template"] = template;
    if has_replica_sets(&request.target) {
        ownership::forget_record(&mut workload); // It would excuse the next update.
    }
    plan::unfolded(&Arc::new(workload))
}
