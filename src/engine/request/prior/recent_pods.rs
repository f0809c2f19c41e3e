//! Reads a workload's most recent Pods. After a deletion they show the configuration that the servers ran with. Before
//! an update they show whether a Pod is still unscheduled.

use std::sync::Arc;

use serde_json::Value;

use super::pods::{
    adoptable_pods_lookup, first_pod_ordinal, rebuild_workload_from_revision, uses_replica_sets_as_revisions,
};
use crate::engine::verdict::Request;
use crate::kubernetes::capacity::count_updated_pods;
use crate::kubernetes::{
    Inventory, Kind, Lookup, ObjectRef, Seen, find_controller_owner, json, selector_matches_labels, string_in_map,
    text_at,
};

/// Lists the look-ups that [`find_last_pod_or_revision`] needs, as far as the results so far determine them.
pub(crate) fn last_pod_or_revision_lookups(request: &Request, inventory: &dyn Inventory) -> Vec<Lookup> {
    match find_newest_pod(request, inventory) {
        Seen::Found(pod) => vec![Lookup::Object(pod)],
        Seen::Absent => Vec::from_iter(revisions_lookup(request)),
        Seen::Unknown(_) => Vec::new(),
    }
}

/// Returns the newest Pod of the deleted workload, even if it is terminating, or else the workload as rebuilt from its
/// newest revision.
pub(crate) fn find_last_pod_or_revision(request: &Request, inventory: &dyn Inventory) -> Option<Arc<Value>> {
    if let Seen::Found(pod) = find_newest_pod(request, inventory) {
        return inventory.look(&Lookup::Object(pod)).found()?.first().cloned();
    }
    let selector = json::at(&request.object, "/spec/selector");
    let revisions = inventory.look(&revisions_lookup(request)?).found()?.iter().filter(|revision| {
        let labels = json::at(revision, "/metadata/labels").and_then(Value::as_object);
        has_workload_name_as_prefix(request, text_at(revision, "/metadata/name"))
            && selector_matches_labels(selector, labels)
    });
    let newest = revisions.max_by_key(|revision| read_revision_number(revision))?;
    Some(rebuild_workload_from_revision(request, newest))
}

/// Lists the look-ups that [`may_have_unscheduled_pod`] needs, as far as the results so far determine them.
pub(crate) fn unscheduled_pod_lookups(request: &Request, inventory: &dyn Inventory) -> Vec<Lookup> {
    let mut lookups = Vec::from_iter(adoptable_pods_lookup(request));
    lookups.extend(find_newest_pod(request, inventory).found().map(Lookup::Object));
    if request.target.kind == "StatefulSet" {
        // A StatefulSet's rollout starts at the highest ordinal, and gets stuck at the most recently replaced Pod.
        let replicas = json::at(&request.object, "/spec/replicas").and_then(Value::as_u64).unwrap_or(1);
        let updated = request.old.as_deref().map_or(0, count_updated_pods);
        for from_end in [1, updated.max(1)] {
            let ordinal = first_pod_ordinal(&request.object).saturating_add(replicas.saturating_sub(from_end));
            let name = format!("{}-{ordinal}", request.target.name);
            let pod = Lookup::Object(ObjectRef::new("v1", "Pod", &request.target.namespace, &name));
            if !lookups.contains(&pod) {
                lookups.push(pod);
            }
        }
    }
    lookups
}

/// Returns true if a Pod of the workload has no node yet, or if the Pods can't be read.
pub(crate) fn may_have_unscheduled_pod(request: &Request, inventory: &dyn Inventory) -> bool {
    unscheduled_pod_lookups(request, inventory).iter().any(|lookup| match (lookup, inventory.look(lookup)) {
        (Lookup::Object(_), Seen::Found(pods)) => pods.iter().any(|pod| text_at(pod, "/spec/nodeName").is_empty()),
        (_, seen) => matches!(seen, Seen::Unknown(_)),
    })
}

fn find_newest_pod(request: &Request, inventory: &dyn Inventory) -> Seen<ObjectRef> {
    let Some(lookup) = adoptable_pods_lookup(request) else { return Seen::Absent };
    let pods = match inventory.look(&lookup) {
        Seen::Found(pods) => pods,
        Seen::Absent => return Seen::Absent,
        Seen::Unknown(needs) => return Seen::Unknown(needs),
    };
    let own_pods = pods.iter().filter(|pod| {
        let is_own = find_controller_owner(pod)
            .is_none_or(|owner| owner.name == request.target.name || owner.kind == "ReplicaSet");
        is_own && has_workload_name_as_prefix(request, text_at(pod, "/metadata/name"))
    });
    let newest = own_pods.max_by_key(|pod| text_at(pod, "/metadata/creationTimestamp"));
    newest.map_or(Seen::Absent, |pod| Seen::Found(ObjectRef::of(pod)))
}

fn has_workload_name_as_prefix(request: &Request, pod_or_revision_name: &str) -> bool {
    pod_or_revision_name.strip_prefix(request.target.name.as_str()).is_some_and(|rest| rest.starts_with('-'))
}

fn revisions_lookup(request: &Request) -> Option<Lookup> {
    adoptable_pods_lookup(request)?;
    let kind = if uses_replica_sets_as_revisions(&request.target) { "ReplicaSet" } else { "ControllerRevision" };
    Some(Lookup::All(Kind::find("apps", kind)?, request.target.namespace.clone()))
}

/// Returns the number of a revision. A rollback gives the old revision the highest number.
fn read_revision_number(revision: &Value) -> Option<u64> {
    let keys = ["deployment.kubernetes.io/revision", "rollout.argoproj.io/revision"];
    let annotated = keys.iter().find_map(|key| string_in_map(revision, "/metadata/annotations", key)?.parse().ok());
    annotated.or_else(|| revision.get("revision")?.as_u64())
}
