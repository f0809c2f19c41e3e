//! Who made an object, and would make it again.

use serde_json::Value;

use super::fields::{list, text};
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
