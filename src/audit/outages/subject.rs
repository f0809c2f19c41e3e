//! A workload with the number of Pods that it should have.

use std::sync::Arc;

use serde_json::Value;

use super::readiness::find_true_condition;
use crate::engine::OwnerRelation;
use crate::kubernetes::{
    Inventory, Lookup, ObjectRef, find_argo_rollout_of_deployment_scaled_to_zero, is_being_deleted, json, text_at,
};
use crate::manifests::ManifestWorkload;

/// A workload that should have ready Pods.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct MonitoredWorkload {
    /// The object that its user wrote: the workload, or an operator's resource.
    pub(in crate::audit) resource: Arc<Value>,
    /// The name of the workload that owns the Pods, or of a bare Pod.
    pub(in crate::audit) name: ObjectRef,
    /// The workload as the API server stores it; `None` if its operator has not created it, or if it was not read.
    pub(super) stored: Option<Arc<Value>>,
    pub(super) desired_pods: u64,
}

impl MonitoredWorkload {
    pub(crate) fn from_manifest_workload(workload: &ManifestWorkload) -> Option<Self> {
        if workload.owner_relation == OwnerRelation::ShrunkPod {
            return None; // The Pod's owner is audited too.
        }
        Self::new(workload.written_object(), workload.object(), workload.inventory_without_operator_objects())
    }

    /// Returns `None` if the workload should have no Pod. `workload` is `resource` itself or one of its components.
    pub(in crate::audit) fn new(resource: &Arc<Value>, workload: &Value, cluster: &dyn Inventory) -> Option<Self> {
        let name = ObjectRef::of(find_argo_rollout_of_deployment_scaled_to_zero(workload, cluster).unwrap_or(workload));
        let stored = cluster.look(&Lookup::Object(name.clone())).found().and_then(<[_]>::first).cloned();
        let current = stored.as_deref().unwrap_or(workload);
        let desired = match name.kind.as_str() {
            "Pod" => u64::from(text_at(current, "/status/phase") != "Succeeded"),
            "DaemonSet" => read_count_or_zero(current, "/status/desiredNumberScheduled"),
            _ => json::at(current, "/spec/replicas").and_then(Value::as_u64).unwrap_or(1),
        };
        if desired == 0 || is_being_deleted(resource) || is_being_deleted(current) {
            return None;
        }
        Some(Self { resource: Arc::clone(resource), name, stored, desired_pods: desired })
    }

    /// Returns true unless the workload's status reports that all Pods exist and are ready.
    pub(crate) fn may_lack_ready_pods(&self) -> bool {
        let Some(stored) = &self.stored else { return true };
        if self.name.kind == "Pod" {
            return find_true_condition(stored, "Ready").is_none();
        }
        self.count_ready_pods_in_status() < self.desired_pods.max(self.count_pods_in_status())
            || find_true_condition(stored, "ReplicaFailure").is_some()
    }

    pub(super) fn count_ready_pods_in_status(&self) -> u64 {
        self.stored.as_ref().map_or(0, |stored| {
            read_count_or_zero(stored, "/status/readyReplicas").max(read_count_or_zero(stored, "/status/numberReady"))
        })
    }

    pub(super) fn count_pods_in_status(&self) -> u64 {
        self.stored.as_ref().map_or(0, |stored| {
            read_count_or_zero(stored, "/status/replicas")
                .max(read_count_or_zero(stored, "/status/currentNumberScheduled"))
        })
    }

    /// Returns true if `status.observedGeneration` shows that the workload's controller has seen the current spec.
    pub(super) fn is_current_generation_observed(&self) -> bool {
        let Some(stored) = &self.stored else { return false };
        read_count_or_zero(stored, "/status/observedGeneration")
            >= read_count_or_zero(stored, "/metadata/generation").max(1)
    }
}

/// Reads a number, which Argo Rollouts may write as a string; 0 if there is none.
fn read_count_or_zero(object: &Value, pointer: &str) -> u64 {
    json::at(object, pointer).and_then(Value::as_u64).or_else(|| text_at(object, pointer).parse().ok()).unwrap_or(0)
}
