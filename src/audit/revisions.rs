//! Finds the previous revision (ReplicaSet or ControllerRevision) of a crashing workload.

use jiff::Timestamp;
use serde_json::Value;

use super::pods::read_time;
use crate::cluster::{ClusterReader, ListScope, item_of_list};
use crate::diagnosis::PreviousRevision;
use crate::kubernetes::{Kind, ObjectRef, find_controller_owner, string_in_map};

/// A failure that begins within this many seconds of a rollout is attributed to the rollout.
const ROLLOUT_SECONDS: i64 = 10 * 60;

pub(super) fn revision_kind_for_workload(workload: &ObjectRef) -> &'static str {
    if workload.kind == "Deployment" { "ReplicaSet" } else { "ControllerRevision" }
}

/// Lists a workload's revisions; empty on an error, because the RBAC roles of earlier Plimsoll releases don't allow
/// this.
pub(super) async fn list_revisions(reader: &ClusterReader, workload: &ObjectRef) -> Vec<Value> {
    let Some(kind) = Kind::find("apps", revision_kind_for_workload(workload)) else { return Vec::new() };
    let scope = ListScope { namespace: workload.namespace.clone(), selector: String::new() };
    let keep = |item: &str| {
        item_of_list(kind, item).filter(|revision| find_controller_owner(revision).as_ref() == Some(workload))
    };
    reader.list(kind, &scope, keep).await.unwrap_or_default()
}

/// Finds the revision before a workload's newest; `None` if there is none, or if the newest is a rollback.
pub(super) fn find_previous_revision<'a>(
    revisions: impl Iterator<Item = &'a Value>,
    workload: &ObjectRef,
    failing_since: Option<Timestamp>,
) -> Option<PreviousRevision> {
    let mut own: Vec<&Value> =
        revisions.filter(|revision| find_controller_owner(revision).as_ref() == Some(workload)).collect();
    own.sort_by_key(|revision| read_revision_number(revision));
    let [.., previous, current] = own.as_slice() else { return None };
    let [earlier, changed] = [previous, current].map(|revision| read_time(revision, "/metadata/creationTimestamp"));
    // A rollback gives an old revision the highest number. Going back again would undo it.
    if earlier > changed {
        return None;
    }
    let delay = changed.zip(failing_since).map(|(changed, since)| since.as_second() - changed.as_second());
    Some(PreviousRevision {
        number: read_revision_number(previous)?,
        template: previous.get("data").unwrap_or(previous).pointer("/spec/template")?.clone(),
        ended_at_failure: delay.is_some_and(|delay| (0..ROLLOUT_SECONDS).contains(&delay)),
    })
}

fn read_revision_number(revision: &Value) -> Option<u64> {
    let annotation = string_in_map(revision, "/metadata/annotations", "deployment.kubernetes.io/revision");
    revision["revision"].as_u64().or_else(|| annotation?.parse().ok())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn find_previous_of_two(created: [&str; 2], failing_since: &str) -> Option<PreviousRevision> {
        let time = |clock: &str| format!("2026-03-10T{clock}:00Z");
        let owner = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "cart", "controller": true});
        let revisions = [("9", created[0]), ("10", created[1])].map(|(number, clock)| {
            let annotations = json!({"deployment.kubernetes.io/revision": number});
            let metadata =
                json!({"ownerReferences": [owner], "creationTimestamp": time(clock), "annotations": annotations});
            json!({"metadata": metadata, "spec": {"template": {}}})
        });
        find_previous_revision(
            revisions.iter(),
            &ObjectRef::new("apps/v1", "Deployment", "", "cart"),
            time(failing_since).parse().ok(),
        )
    }

    #[test]
    fn blames_only_a_change_just_before_the_failure() {
        for (since, is_blamed) in [("11:50", false), ("12:01", true), ("15:00", false)] {
            let revision = find_previous_of_two(["09:00", "12:00"], since).unwrap();
            assert_eq!((revision.number, revision.ended_at_failure), (9, is_blamed), "{since}");
        }
    }

    #[test]
    fn offers_no_previous_revision_after_a_rollback() {
        assert!(find_previous_of_two(["12:00", "09:00"], "12:01").is_none());
    }
}
