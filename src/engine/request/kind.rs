//! What a request is about.

use super::maker::Maker;
use crate::engine::verdict::Request;
use crate::kubernetes::{Kind, KindRole, ObjectRef, is_made_from_another};

/// What a request is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequestKind {
    /// A workload that somebody applies.
    Workload,
    /// One that a controller or an operator makes of another object.
    Child,
    /// A Pod whose resources change in place.
    Resize,
    /// The scale of one.
    Scale,
    /// A ConfigMap.
    ConfigMap,
    /// A Service.
    Service,
    /// A `PersistentVolumeClaim`.
    Claim,
    /// Nothing that we judge.
    Other,
}

impl RequestKind {
    pub(crate) fn of(request: &Request) -> Self {
        let Some(kind) = Kind::of(&request.target) else { return Self::Other };
        match (kind.role, kind.name, request.subresource.as_deref()) {
            (KindRole::Workload, "Pod", Some("resize")) => Self::Resize,
            (KindRole::Workload, "Pod", Some(_)) => Self::Other,
            (KindRole::Workload, _, None) if Maker::of(&request.object, &request.user).is_some() => Self::Child,
            (KindRole::Workload, _, None) => Self::Workload,
            (KindRole::Workload, _, Some("scale")) => Self::Scale,
            (KindRole::Controller, _, None) if is_orphaning(request) => Self::Other,
            (KindRole::Controller, _, None) if !is_made_from_another(&request.object) => Self::Workload,
            (_, "ConfigMap", None) => Self::ConfigMap,
            (_, "Service", None) => Self::Service,
            (_, "PersistentVolumeClaim", None) => Self::Claim,
            _ => Self::Other,
        }
    }

    /// Whether it is about a workload, or a part of one.
    pub(crate) fn is_workload(self) -> bool {
        matches!(self, Self::Workload | Self::Child | Self::Resize | Self::Scale)
    }

    /// Whether it is judged by the workloads around it: what they had before this request is none of its doing.
    pub(crate) fn is_judged_by_workloads(self) -> bool {
        matches!(self, Self::ConfigMap | Self::Service | Self::Claim)
    }
}

/// Returns true if an update takes an object from its owner, as the garbage collector does, and leaves its spec alone.
fn is_orphaning(request: &Request) -> bool {
    let spec = request.object.get("spec");
    request.old.as_deref().is_some_and(|old| is_made_from_another(old) && old.get("spec") == spec)
}

/// Returns true if a Redis operator sends an object that it makes of a resource. The resource is judged in its place.
pub(crate) fn is_by_operator(request: &Request) -> bool {
    Maker::of(&request.object, &request.user) == Some(Maker::Operator)
}

/// Why no mutating webhook is registered for a kind of workload; nothing where one is. A Deployment finds its ReplicaSet again by
/// the Pod template, and would not find one that was patched.
pub(crate) fn why_never_patched(workload: &ObjectRef) -> Option<String> {
    let kind = Kind::of(workload).filter(|kind| kind.role == KindRole::Controller)?;
    Some(format!("admission does not patch a {}", kind.name))
}
