//! Finds the HorizontalPodAutoscalers and VerticalPodAutoscalers that change a workload's replicas or memory.

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{Kind, ObjectRef, Quantity, Search, array_at, json, scalar_to_string, text_at};
use crate::workload::Container;

/// A VerticalPodAutoscaler that sets a container's memory.
pub(crate) struct MemoryAutoscaler<'a> {
    pub(crate) autoscaler: &'a Value,
    /// The lowest memory request that the VerticalPodAutoscaler sets (`minAllowed`), in bytes.
    pub(crate) min_request_bytes: Option<u64>,
    /// True if the VerticalPodAutoscaler scales the memory limit along with the request.
    pub(crate) scales_limit: bool,
}

impl<'a> Scene<'a> {
    /// Returns the HorizontalPodAutoscaler of the workload, with its `minReplicas`.
    pub(crate) fn find_hpa_with_min_replicas(&self) -> Option<(&'a Value, u64)> {
        let search = Search::stating([self.workload().object.name.as_str()]);
        let autoscalers = self.search_own_namespace(&Kind::HORIZONTAL_POD_AUTOSCALER, &search).found()?;
        let autoscaler = autoscalers.into_iter().find(|autoscaler| {
            autoscaler_targets_workload(autoscaler, "/spec/scaleTargetRef", &self.workload().object)
        })?;
        let min_replicas = json::at(autoscaler, "/spec/minReplicas").filter(|min_replicas| !min_replicas.is_null());
        Some((autoscaler, min_replicas.map_or(Some(1), Value::as_u64)?))
    }

    /// Returns the VerticalPodAutoscaler that sets a container's memory.
    pub(crate) fn find_memory_autoscaler(&self, container: &Container) -> Option<MemoryAutoscaler<'a>> {
        let workload = std::slice::from_ref(&self.workload().object);
        let search = Search::stating([self.workload().object.name.as_str()]);
        MemoryAutoscaler::find_for_container(
            self.search_own_namespace(&Kind::VERTICAL_POD_AUTOSCALER, &search).found()?,
            workload,
            &container.name,
        )
    }
}

impl<'a> MemoryAutoscaler<'a> {
    /// Returns the VerticalPodAutoscaler that sets the memory of the named container in any of these workloads. An
    /// autoscaler whose `minAllowed.memory` is not a valid quantity is skipped.
    pub(crate) fn find_for_container(
        autoscalers: impl IntoIterator<Item = &'a Value>,
        workloads: &[ObjectRef],
        container_name: &str,
    ) -> Option<Self> {
        let mut active = autoscalers.into_iter().filter(|autoscaler| {
            workloads.iter().any(|workload| autoscaler_targets_workload(autoscaler, "/spec/targetRef", workload))
                && !is_mode_off(autoscaler, "/spec/updatePolicy/updateMode")
        });
        active.find_map(|autoscaler| Self::from_vpa(autoscaler, container_name))
    }

    fn from_vpa(autoscaler: &'a Value, container_name: &str) -> Option<Self> {
        // A container policy with the container's name takes precedence over the policy for `*`.
        let policies = array_at(autoscaler, "/spec/resourcePolicy/containerPolicies");
        let named = [container_name, "*"].map(|name| policies.iter().find(|policy| policy["containerName"] == name));
        let policy = named.into_iter().flatten().next().unwrap_or(&Value::Null);
        let controlled = policy["controlledResources"].as_array();
        if is_mode_off(policy, "/mode")
            || controlled.is_some_and(|resources| !resources.iter().any(|name| name == "memory"))
        {
            return None;
        }
        let floor = match json::at(policy, "/minAllowed/memory").filter(|floor| !floor.is_null()) {
            Some(floor) => Some(Quantity::parse(&scalar_to_string(floor)).ok()?.bytes()?),
            None => None,
        };
        Some(Self {
            autoscaler,
            min_request_bytes: floor,
            scales_limit: text_at(policy, "/controlledValues") != "RequestsOnly",
        })
    }
}

fn autoscaler_targets_workload(autoscaler: &Value, pointer: &str, workload: &ObjectRef) -> bool {
    json::at(autoscaler, pointer)
        .is_some_and(|target| text_at(target, "/name") == workload.name && text_at(target, "/kind") == workload.kind)
}

/// Returns true if the autoscaler mode at `pointer` is `Off`. YAML 1.1 parses an unquoted `Off` as `false`.
fn is_mode_off(object: &Value, pointer: &str) -> bool {
    json::at(object, pointer).is_some_and(|mode| mode == "Off" || mode == false)
}
