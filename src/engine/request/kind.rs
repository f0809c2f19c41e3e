//! Classifies a request by its object, subresource and user.

use super::maker::Maker;
use crate::engine::verdict::Request;
use crate::kubernetes::{Kind, KindRole, ObjectRef, is_controlled_by_deployment_or_custom_resource};

/// The category of a request, which determines how the request is reviewed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequestKind {
    /// A workload that a user or a deployment tool applies.
    Workload,
    /// A workload that a controller or an operator creates from another object.
    Child,
    /// A Pod whose resources change in place.
    Resize,
    /// The `scale` subresource of a workload.
    Scale,
    /// A ConfigMap.
    ConfigMap,
    /// A Service.
    Service,
    /// A `PersistentVolumeClaim`.
    Claim,
    /// Any other request, which Plimsoll doesn't judge.
    Other,
}

impl RequestKind {
    pub(crate) fn from_request(request: &Request) -> Self {
        let Some(kind) = Kind::of(&request.target) else { return Self::Other };
        match (kind.role, kind.name, request.subresource.as_deref()) {
            (KindRole::Workload, "Pod", Some("resize")) => Self::Resize,
            (KindRole::Workload, "Pod", Some(_)) => Self::Other,
            (KindRole::Workload, _, None) if Maker::from_owner_and_user(&request.object, &request.user).is_some() => {
                Self::Child
            }
            (KindRole::Workload, _, None) => Self::Workload,
            (KindRole::Workload, _, Some("scale")) => Self::Scale,
            (KindRole::Controller, _, None) if is_orphaning_update(request) => Self::Other,
            (KindRole::Controller, _, None) if !is_controlled_by_deployment_or_custom_resource(&request.object) => {
                Self::Workload
            }
            (_, "ConfigMap", None) => Self::ConfigMap,
            (_, "Service", None) => Self::Service,
            (_, "PersistentVolumeClaim", None) => Self::Claim,
            _ => Self::Other,
        }
    }

    /// Returns true if the request is for a workload or for one of its subresources.
    pub(crate) fn is_workload(self) -> bool {
        matches!(self, Self::Workload | Self::Child | Self::Resize | Self::Scale)
    }

    /// Returns true if the object is judged by its effect on related workloads. Findings that the workloads had before
    /// the request don't count against it.
    pub(crate) fn is_judged_by_effect_on_workloads(self) -> bool {
        matches!(self, Self::ConfigMap | Self::Service | Self::Claim)
    }
}

/// Returns true if an update removes the object's owner reference, as the garbage collector does, and leaves `spec`
/// unchanged.
fn is_orphaning_update(request: &Request) -> bool {
    let spec = request.object.get("spec");
    request
        .old
        .as_deref()
        .is_some_and(|old| is_controlled_by_deployment_or_custom_resource(old) && old.get("spec") == spec)
}

/// Returns true if a Redis operator sends an object that it generates from a custom resource. The custom resource is
/// judged instead.
pub(crate) fn is_sent_by_redis_operator(request: &Request) -> bool {
    Maker::from_owner_and_user(&request.object, &request.user) == Some(Maker::Operator)
}

/// Returns a message if no mutating webhook is registered for this kind of workload; otherwise `None`. A Deployment
/// identifies its ReplicaSet by the Pod template, and would not recognise a patched ReplicaSet.
pub(crate) fn reason_kind_is_never_patched(workload: &ObjectRef) -> Option<String> {
    let kind = Kind::of(workload).filter(|kind| kind.role == KindRole::Controller)?;
    Some(format!("admission does not patch a {}", kind.name))
}
