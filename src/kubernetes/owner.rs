//! Who made an object, and would make it again.

use serde_json::Value;

use super::fields::{list, text};
use super::kinds::Kind;
use super::object::ObjectRef;

/// Whether a ReplicaSet or `ReplicationController` is made from another object, which says all: a Deployment or a custom
/// resource. Any other owner excuses nothing: who writes one may name a ConfigMap of his own as its controller.
pub(crate) fn is_made_from_another(object: &Value) -> bool {
    controller(object).is_some_and(|owner| owner.kind == "Deployment" || is_custom(&owner.api_version))
}

/// Whether a version is of a custom resource: its group holds a dot, and `k8s.io` is kept for Kubernetes.
pub(crate) fn is_custom(api_version: &str) -> bool {
    let group = api_version.split_once('/').map_or("", |(group, _)| group);
    group.contains('.') && !group.ends_with(".k8s.io")
}

/// The controller that an object belongs to, in the object's own namespace.
pub(crate) fn controller(object: &Value) -> Option<ObjectRef> {
    let owners = list(object, "/metadata/ownerReferences");
    let owner = owners.iter().find(|owner| owner.get("controller") == Some(&Value::Bool(true)))?;
    let namespace = text(object, "/metadata/namespace");
    Some(ObjectRef::new(text(owner, "/apiVersion"), text(owner, "/kind"), namespace, text(owner, "/name")))
}

/// Lists the workloads that an owner may stand for: itself and, by their names, those that make such a ReplicaSet or
/// `ReplicationController`. Each is named in the version of the table too, which may not be that of the reference.
pub(crate) fn owning_workloads(owner: &ObjectRef) -> Vec<ObjectRef> {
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

/// Whether an object has a name that a workload's controller gives to its Pods or ReplicaSets: `cart-0`, `cart-59f8d7c9b`,
/// `cart-59f8d7c9b-x7k2p`. Unlike an owner reference, the name survives a restore.
pub(crate) fn is_named_after(child: &ObjectRef, workload: &ObjectRef) -> bool {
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
            .is_some_and(|(version, suffix)| version.parse::<u32>().is_ok() && suffix.len() == SUFFIX),
        ("DaemonSet" | "ReplicaSet" | "CloneSet", "Pod") => rest.len() == SUFFIX && is_generated(rest),
        ("Deployment" | "Rollout", "ReplicaSet") => is_generated(rest),
        ("Deployment" | "Rollout", "Pod") => match rest.split_once('-') {
            Some((hash, suffix)) => is_generated(hash) && suffix.len() == SUFFIX,
            None => child.name.len() == MAX_GENERATED && is_generated(rest),
        },
        _ => false,
    }
}

/// The random letters at the end of a generated name.
const SUFFIX: usize = 5;
/// The length of a generated name whose beginning was cut.
const MAX_GENERATED: usize = 63;

/// Whether a part of a name looks like a hash: Kubernetes writes those with digits and without vowels.
fn is_generated(part: &str) -> bool {
    let is_word = part.contains(['a', 'e', 'i', 'o', 'u']) && !part.contains(|letter: char| letter.is_ascii_digit());
    part.len() >= SUFFIX && part.bytes().all(|byte| byte.is_ascii_alphanumeric()) && !is_word
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn children_are_known_by_their_names() {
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
            assert_eq!(is_named_after(&child, &ObjectRef::new(version, kind, "shop", "cart")), expected, "{name}");
            assert!(!is_named_after(&child, &ObjectRef::new(version, kind, "other", "cart")), "{name}");
        }
    }
}
