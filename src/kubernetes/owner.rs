//! Finds the controller that created an object and would create it again.

use serde_json::Value;

use super::fields::{array_at, text_at};
use super::kinds::Kind;
use super::object::ObjectRef;

/// Returns true if the controller of a ReplicaSet or `ReplicationController` is a Deployment or a custom resource. No
/// other owner exempts the object from review, because its author could name any ConfigMap as the controller.
pub(crate) fn is_controlled_by_deployment_or_custom_resource(object: &Value) -> bool {
    find_controller_owner(object)
        .is_some_and(|owner| owner.kind == "Deployment" || is_api_version_of_custom_resource(&owner.api_version))
}

/// Returns true if `api_version` belongs to a custom resource: its group has a dot and doesn't end in `.k8s.io`, which
/// is reserved for Kubernetes.
pub(crate) fn is_api_version_of_custom_resource(api_version: &str) -> bool {
    let group = api_version.split_once('/').map_or("", |(group, _)| group);
    group.contains('.') && !group.ends_with(".k8s.io")
}

/// Returns the owner that an object's `ownerReferences` mark as its controller, in the object's own namespace; `None`
/// if it has no controller.
pub(crate) fn find_controller_owner(object: &Value) -> Option<ObjectRef> {
    let owners = array_at(object, "/metadata/ownerReferences");
    let owner = owners.iter().find(|owner| owner.get("controller") == Some(&Value::Bool(true)))?;
    let namespace = text_at(object, "/metadata/namespace");
    Some(ObjectRef::new(text_at(owner, "/apiVersion"), text_at(owner, "/kind"), namespace, text_at(owner, "/name")))
}

/// Lists the workloads that a Pod's or another object's owner reference may stand for: the owner itself and, for a
/// ReplicaSet or `ReplicationController`, its possible parents by name, such as Deployment `cart` for `cart-59f8d7c9b`.
/// The owner is also listed under the API version that Plimsoll reads, which may differ from the reference's.
pub(crate) fn list_possible_owning_workloads(owner: &ObjectRef) -> Vec<ObjectRef> {
    let named = |kind: &Kind, name: &str| ObjectRef::new(kind.api_version, kind.name, &owner.namespace, name);
    let mut workloads = vec![owner.clone()];
    workloads.extend(Kind::of(owner).map(|kind| named(kind, &owner.name)).filter(|known| known != owner));
    let Some((name, _)) = owner.name.rsplit_once('-') else { return workloads };
    match owner.kind.as_str() {
        "ReplicaSet" => {
            workloads.push(ObjectRef::new("apps/v1", "Deployment", &owner.namespace, name));
            workloads.push(named(&Kind::ROLLOUT, name));
        }
        "ReplicationController" => workloads.push(named(&Kind::DEPLOYMENT_CONFIG, name)),
        _ => {}
    }
    workloads
}

/// Returns true if `child` has a name that the workload's controller gives to its Pods or ReplicaSets, such as
/// `cart-0`, `cart-59f8d7c9b` or `cart-59f8d7c9b-x7k2p`. Unlike an owner reference, the name survives a restore.
pub(crate) fn has_name_generated_by_workload(child: &ObjectRef, workload: &ObjectRef) -> bool {
    if child.namespace != workload.namespace || Kind::of(workload).is_none() {
        return false;
    }
    let Some(rest) = child.name.strip_prefix(&workload.name).and_then(|rest| rest.strip_prefix('-')) else {
        return false;
    };
    match (workload.kind.as_str(), child.kind.as_str()) {
        ("StatefulSet", "Pod") | ("DeploymentConfig", "ReplicationController") => rest.parse::<u32>().is_ok(),
        ("DeploymentConfig", "Pod") => rest
            .split_once('-')
            .is_some_and(|(version, suffix)| version.parse::<u32>().is_ok() && suffix.len() == RANDOM_SUFFIX_LENGTH),
        ("DaemonSet" | "ReplicaSet" | "CloneSet", "Pod") => {
            rest.len() == RANDOM_SUFFIX_LENGTH && looks_like_generated_hash(rest)
        }
        ("Deployment" | "Rollout", "ReplicaSet") => looks_like_generated_hash(rest),
        ("Deployment" | "Rollout", "Pod") => match rest.split_once('-') {
            Some((hash, suffix)) => looks_like_generated_hash(hash) && suffix.len() == RANDOM_SUFFIX_LENGTH,
            None => child.name.len() == MAX_GENERATED_NAME_LENGTH && looks_like_generated_hash(rest),
        },
        _ => false,
    }
}

/// The number of random characters at the end of a name that Kubernetes generates.
const RANDOM_SUFFIX_LENGTH: usize = 5;
/// The length of a generated name whose prefix Kubernetes had to truncate.
const MAX_GENERATED_NAME_LENGTH: usize = 63;

/// Returns true if a part of a name looks like a hash, which Kubernetes writes with digits and without vowels.
fn looks_like_generated_hash(name_part: &str) -> bool {
    let is_word =
        name_part.contains(['a', 'e', 'i', 'o', 'u']) && !name_part.contains(|letter: char| letter.is_ascii_digit());
    name_part.len() >= RANDOM_SUFFIX_LENGTH && name_part.bytes().all(|byte| byte.is_ascii_alphanumeric()) && !is_word
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognises_pods_and_replica_sets_by_their_names() {
        for (kind, child_kind, name, expected) in [
            ("StatefulSet", "Pod", "cart-12", true),
            ("StatefulSet", "Pod", "cart-replica-0", false),
            ("StatefulSet", "StatefulSet", "cart-1", false),
            ("Deployment", "ReplicaSet", "cart-59f8d7c9b", true),
            ("Deployment", "Pod", "cart-59f8d7c9b-x7k2p", true),
            ("Deployment", "Pod", "cart-session-x7k2p", false),
            ("Deployment", "Pod", "cart-old-59f8d7c9b-x7k2p", false),
            ("Deployment", "Pod", "cart-0", false),
            ("DaemonSet", "Pod", "cart-x7k2p", true),
            ("DaemonSet", "Pod", "cart-debug", false),
            ("Rollout", "Pod", "cart-59f8d7c9b-x7k2p", true),
            ("CloneSet", "Pod", "cart-x7k2p", true),
            ("DeploymentConfig", "Pod", "cart-3-x7k2p", true),
            ("DeploymentConfig", "Pod", "cart-3-deploy", false),
        ] {
            let version = Kind::named(kind).unwrap().api_version;
            let child = ObjectRef::new("v1", child_kind, "shop", name);
            assert_eq!(
                has_name_generated_by_workload(&child, &ObjectRef::new(version, kind, "shop", "cart")),
                expected,
                "{name}"
            );
            assert!(!has_name_generated_by_workload(&child, &ObjectRef::new(version, kind, "other", "cart")), "{name}");
        }
    }
}
