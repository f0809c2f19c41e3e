//! Objects that a controller created from an owner. Their findings are reported on the owner, unless a Pod got less
//! memory than its template declares.

use serde_json::Value;

use crate::kubernetes::capacity::parse_quantity_as_bytes;
use crate::kubernetes::{
    Inventory, ObjectRef, array_at, find_deployment_of_argo_rollout, json, list_possible_owning_workloads, text_at,
};
use crate::rules::{self, Ratio, Strongest};
use crate::workload::{Container, CustomResourceOwner, Workload};

/// The relation of a workload to its owner, which decides on which of the two a finding is reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OwnerRelation {
    /// The inventory contains no owner of the workload.
    NoOwner,
    /// The owner is judged instead of the workload.
    Child,
    /// A Pod whose memory limit was lowered, for example by an autoscaler, and is too small for its `maxmemory`.
    ShrunkPod,
}

impl OwnerRelation {
    pub(crate) fn for_workload(workload: &Workload, object: &Value, inventory: &dyn Inventory) -> Self {
        let Some(owner) = find_owner(object, inventory) else { return Self::NoOwner };
        let owner =
            find_deployment_of_argo_rollout(owner).and_then(|name| inventory.object(&name).found()).unwrap_or(owner);
        // An operator may set another maxmemory at run time.
        let is_managed_by_operator = [object, owner]
            .into_iter()
            .filter_map(CustomResourceOwner::find_in_owner_references)
            .any(|owner| owner.is_redis_operator);
        let is_shrunk = workload.object.kind == "Pod"
            && workload.servers().any(|server| is_limit_lowered_too_far_for_maxmemory(server, owner));
        if is_shrunk && !is_managed_by_operator { Self::ShrunkPod } else { Self::Child }
    }

    /// Returns true if findings of `rule` are reported on this workload. A shrunk Pod keeps only the findings of rules
    /// that can deny a resize.
    pub(crate) fn should_report_rule(self, rule: &str) -> bool {
        self != Self::ShrunkPod || rules::entry(rule).is_some_and(|entry| entry.info.at_resize.high == Strongest::Deny)
    }
}

/// Returns the workload that owns `object`; `None` if the inventory contains no such workload.
fn find_owner<'a>(object: &Value, inventory: &'a dyn Inventory) -> Option<&'a Value> {
    let namespace = text_at(object, "/metadata/namespace");
    for reference in array_at(object, "/metadata/ownerReferences") {
        let owner = ObjectRef::new(
            text_at(reference, "/apiVersion"),
            text_at(reference, "/kind"),
            namespace,
            text_at(reference, "/name"),
        );
        if let Some(workload) =
            list_possible_owning_workloads(&owner).iter().find_map(|name| inventory.object(name).found())
        {
            return Some(workload);
        }
    }
    None
}

/// Returns true if a server's memory limit is lower than in its owner's template, and too low for its `maxmemory`.
fn is_limit_lowered_too_far_for_maxmemory(server: &Container, owner: &Value) -> bool {
    let maxmemory = server.config.as_ref().and_then(|config| config.maxmemory.value());
    let (Some(maxmemory), Some(limit)) = (maxmemory, server.memory.limit_bytes()) else { return false };
    let mut containers = array_at(owner, "/spec/template/spec/containers").iter();
    let Some(template) = containers.find(|container| text_at(container, "/name") == server.name) else { return false };
    let declared = json::at(template, "/resources/limits/memory").and_then(parse_quantity_as_bytes);
    declared.is_some_and(|declared| limit < declared) && maxmemory.value > Ratio::GUIDE.of(limit)
}
