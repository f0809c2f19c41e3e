//! Detects that a workload moves to another cluster or namespace through the `destination` of its Argo CD Application.

use serde_json::Value;

use super::deployed::DeployedWorkload;
use super::deployers::DeployerChain;
use crate::kubernetes::{may_be_same_namespace, text_at};
use crate::rules::Relocation;

/// The name and the address of the cluster in which Argo CD runs.
const ARGO_LOCAL_CLUSTER: [&str; 2] = ["in-cluster", "https://kubernetes.default.svc"];

pub(super) fn find_move_to_other_cluster_or_namespace(
    old: &DeployedWorkload,
    new: &DeployedWorkload,
) -> Option<Relocation> {
    let from = find_argo_destination(&old.deployers)?;
    let to = find_argo_destination(&new.deployers)?;
    if is_other_cluster(from, to) {
        return Some(Relocation::Cluster);
    }
    let (old_namespace, new_namespace) =
        (old.workload.name().namespace.as_str(), new.workload.name().namespace.as_str());
    let [from, to] = [(old_namespace, from), (new_namespace, to)]
        .map(|(written, destination)| if written.is_empty() { text_at(destination, "/namespace") } else { written });
    (may_be_same_namespace(old_namespace, new_namespace) && are_known_and_different(from, to))
        .then_some(Relocation::Namespace)
}

pub(super) fn find_argo_destination<'a>(deployers: &'a DeployerChain) -> Option<&'a Value> {
    let application = deployers.release.as_ref().and_then(|release| release.application.as_deref());
    let mut objects = application.into_iter().chain(deployers.chain.iter().map(|owner| owner.object()));
    objects.find_map(|object| object.pointer("/spec/destination"))
}

/// Returns true if two Argo CD destinations are different clusters. A name is never compared with an address, because
/// only Argo CD can map one to the other.
fn is_other_cluster(old_destination: &Value, new_destination: &Value) -> bool {
    let [old_destination, new_destination] = [old_destination, new_destination].map(|destination| {
        let written = [
            text_at(destination, "/name"),
            text_at(destination, "/server").trim_end_matches('/').trim_end_matches(":443"),
        ];
        if written[0] == ARGO_LOCAL_CLUSTER[0] || written[1].starts_with(ARGO_LOCAL_CLUSTER[1]) {
            ARGO_LOCAL_CLUSTER
        } else {
            written
        }
    });
    are_known_and_different(old_destination[0], new_destination[0])
        || are_known_and_different(old_destination[1], new_destination[1])
}

/// Returns true if the values differ, and neither is empty or contains a template placeholder.
fn are_known_and_different(first: &str, second: &str) -> bool {
    first != second && [first, second].iter().all(|value| !value.is_empty() && !value.contains('{'))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::is_other_cluster;

    #[test]
    fn matches_a_name_with_an_address_only_for_the_local_cluster() {
        let remote = json!({"server": "https://east.example.com"});
        assert!(is_other_cluster(&json!({"name": "in-cluster"}), &remote));
        assert!(!is_other_cluster(&json!({"name": "east"}), &remote));
        assert!(!is_other_cluster(&json!({"server": "{{url}}"}), &remote));
    }
}
