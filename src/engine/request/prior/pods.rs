//! Finds orphaned Pods, which run without their workload (after `kubectl delete --cascade=orphan` or a restore), and
//! the template that they were created from.
//!
//! A new workload with the same name adopts these Pods. The deleted workload is rebuilt from its revision: the
//! `ControllerRevision` in the label of a StatefulSet's or DaemonSet's Pod, or a Deployment's ReplicaSet. Both have the
//! workload's annotations, including the mark. The role `edit` can write ReplicaSets but not `ControllerRevisions`
//! (both are tested in tests/it/cluster/orphans.rs).
//!
//! A StatefulSet's first Pod is looked up by name, `<set>-<ordinal>` (kubernetes.io, "StatefulSets", "Pod Identity"): a
//! list by selector costs much more, see docs/development/performance.md. If that Pod is gone, other running Pods are not seen.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::engine::verdict::Request;
use crate::kubernetes::{
    Inventory, Lookup, ObjectRef, Seen, find_controller_owner, is_dns_subdomain, json as tree, selector_matches_labels,
    string_in_map, text_at,
};
use crate::patch::{ownership, plan};

/// The label that identifies a Pod's `ControllerRevision`.
const REVISION_LABEL: &str = "controller-revision-hash";
const TEMPLATE_LABELS: [&str; 2] = ["pod-template-hash", "rollouts-pod-template-hash"];

/// The maximum number of revisions to look up. Pods of more revisions run only while several rollouts overlap.
const MAX_REVISIONS: usize = 4;

/// The orphaned Pods that a newly created workload would adopt.
pub(super) enum OrphanedPods {
    /// No Pod remains.
    None,
    /// The name of a remaining Pod, and the deleted workload if it can be rebuilt from a revision.
    Running { name: String, workload: Option<Arc<Value>> },
    /// The Pods or their revisions could not be read.
    Unseen,
}

/// Lists the look-ups for orphaned Pods: first the Pods, then the revisions that the Pods refer to.
pub(super) fn orphaned_pod_and_revision_lookups(request: &Request, inventory: &dyn Inventory) -> Vec<Lookup> {
    let Some(first) = adoptable_pods_lookup(request) else { return Vec::new() };
    let pods = inventory.look(&first).found().unwrap_or_default();
    let revisions = list_revisions_of_pods(request, &find_pods_that_outlive_deleted_workload(request, pods));
    std::iter::once(first).chain(revisions.into_iter().map(Lookup::Object)).collect()
}

pub(super) fn read_orphaned_pods(request: &Request, inventory: &dyn Inventory) -> OrphanedPods {
    let Some(lookup) = adoptable_pods_lookup(request) else { return OrphanedPods::None };
    let Some(pods) = inventory.look(&lookup).listed() else { return OrphanedPods::Unseen };
    let pods = find_pods_that_outlive_deleted_workload(request, pods);
    let Some(newest) = pods.first() else { return OrphanedPods::None };
    let name = ObjectRef::of(newest).name;
    for revision in list_revisions_of_pods(request, &pods) {
        match inventory.object(&revision) {
            Seen::Found(revision) if would_adopt_revision(request, revision) => {
                return OrphanedPods::Running {
                    name,
                    workload: Some(rebuild_workload_from_revision(request, revision)),
                };
            }
            Seen::Found(_) | Seen::Absent => {}
            Seen::Unknown(_) => return OrphanedPods::Unseen,
        }
    }
    // A Deployment adopts Pods only through their ReplicaSet, and no adoptable ReplicaSet was found.
    if uses_replica_sets_as_revisions(&request.target) {
        OrphanedPods::None
    } else {
        OrphanedPods::Running { name, workload: None }
    }
}

/// Returns true if the revisions of a workload are ReplicaSets.
pub(super) fn uses_replica_sets_as_revisions(workload: &ObjectRef) -> bool {
    matches!(workload.kind.as_str(), "Deployment" | "Rollout")
}

/// Returns the look-up of the Pods that a workload may adopt; `None` if the workload can't adopt any.
pub(super) fn adoptable_pods_lookup(request: &Request) -> Option<Lookup> {
    let (target, object) = (&request.target, &request.object);
    if target.kind == "Pod" || text_at(object, "/metadata/name").is_empty() {
        return None; // A bare Pod adopts nothing, and a name from `generateName` has no old Pods.
    }
    if target.kind == "StatefulSet" {
        let name = format!("{}-{}", target.name, first_pod_ordinal(object));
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

/// Returns the ordinal of a StatefulSet's first Pod.
pub(super) fn first_pod_ordinal(object: &Value) -> u64 {
    tree::at(object, "/spec/ordinals/start").and_then(Value::as_u64).unwrap_or(0)
}

/// Returns the Pods that will keep running, newest first. Pods that are being deleted, or that will be deleted with
/// their owner, are omitted.
fn find_pods_that_outlive_deleted_workload<'a>(request: &Request, pods: &'a [Arc<Value>]) -> Vec<&'a Value> {
    let mut staying: Vec<&Value> = pods.iter().map(|pod| &**pod).collect();
    staying.retain(|pod| {
        let owner = find_controller_owner(pod);
        let is_orphan = match owner {
            Some(owner) => uses_replica_sets_as_revisions(&request.target) && owner.kind == "ReplicaSet",
            None => !uses_replica_sets_as_revisions(&request.target),
        };
        is_orphan && text_at(pod, "/metadata/deletionTimestamp").is_empty()
    });
    staying.sort_by_key(|pod| std::cmp::Reverse(text_at(pod, "/metadata/creationTimestamp")));
    staying
}

/// Lists the distinct revisions that `pods` were created from.
fn list_revisions_of_pods(request: &Request, pods: &[&Value]) -> Vec<ObjectRef> {
    let target = &request.target;
    let mut revisions = Vec::new();
    for pod in pods {
        let label = string_in_map(pod, "/metadata/labels", REVISION_LABEL);
        let (kind, name) = match target.kind.as_str() {
            _ if uses_replica_sets_as_revisions(target) => {
                ("ReplicaSet", find_controller_owner(pod).map(|owner| owner.name))
            }
            // The label is the revision's name for a StatefulSet, and its suffix for a DaemonSet.
            "StatefulSet" => ("ControllerRevision", label.map(str::to_owned)),
            "CloneSet" if label.is_some_and(|label| label.contains('-')) => {
                ("ControllerRevision", label.map(str::to_owned))
            }
            _ => ("ControllerRevision", label.map(|hash| format!("{}-{hash}", target.name))),
        };
        // A label can have any value. An invalid name means that there is no revision, not that the revision is
        // unreadable.
        let Some(name) = name.filter(|name| is_dns_subdomain(name)) else { continue };
        let revision = ObjectRef::new("apps/v1", kind, &target.namespace, &name);
        if !revisions.contains(&revision) && revisions.len() < MAX_REVISIONS {
            revisions.push(revision);
        }
    }
    revisions
}

/// Returns true if the new workload would adopt `revision`: its selector matches, and the revision has no controller.
fn would_adopt_revision(request: &Request, revision: &Value) -> bool {
    let selector = tree::at(&request.object, "/spec/selector");
    let labels = tree::at(revision, "/metadata/labels").and_then(Value::as_object);
    find_controller_owner(revision).is_none() && selector_matches_labels(selector, labels)
}

/// Rebuilds the workload as it was when `revision` was created.
pub(super) fn rebuild_workload_from_revision(request: &Request, revision: &Value) -> Arc<Value> {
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
    if uses_replica_sets_as_revisions(&request.target) {
        ownership::forget_record(&mut workload); // A forged record could exempt the next update from a denial.
    }
    plan::expand_plan_if_present(&Arc::new(workload))
}
