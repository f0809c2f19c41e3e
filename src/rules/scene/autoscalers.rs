//! The autoscalers that change a workload's replicas or memory.

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{Kind, Quantity, json, list, plain, text};
use crate::workload::Container;

/// A VerticalPodAutoscaler that sets a container's memory.
pub(crate) struct MemoryScaler<'a> {
    pub(crate) autoscaler: &'a Value,
    /// The lowest request that it sets, in bytes.
    pub(crate) floor: Option<u64>,
    /// True if the limit follows the request.
    pub(crate) moves_limit: bool,
}

impl<'a> Scene<'a> {
    /// Returns the HorizontalPodAutoscaler of the workload, with its `minReplicas`.
    pub(crate) fn horizontal_autoscaler(&self) -> Option<(&'a Value, u64)> {
        let autoscalers = self.list(&Kind::HORIZONTAL_POD_AUTOSCALER)?;
        let autoscaler = autoscalers.iter().find(|autoscaler| self.is_target(autoscaler, "/spec/scaleTargetRef"))?;
        let fewest = json::at(autoscaler, "/spec/minReplicas").filter(|fewest| !fewest.is_null());
        Some((autoscaler, fewest.map_or(Some(1), Value::as_u64)?))
    }

    /// Returns the VerticalPodAutoscaler that sets a container's memory; `None` also if its floor is not a quantity.
    pub(crate) fn memory_scaler(&self, container: &Container) -> Option<MemoryScaler<'a>> {
        let autoscaler = self.list(&Kind::VERTICAL_POD_AUTOSCALER)?.iter().find(|autoscaler| {
            self.is_target(autoscaler, "/spec/targetRef") && !is_off(autoscaler, "/spec/updatePolicy/updateMode")
        })?;
        // A policy for the container's name replaces the one for `*`.
        let policies = list(autoscaler, "/spec/resourcePolicy/containerPolicies");
        let named =
            [container.name.as_str(), "*"].map(|name| policies.iter().find(|policy| policy["containerName"] == name));
        let policy = named.into_iter().flatten().next().unwrap_or(&Value::Null);
        let controlled = policy["controlledResources"].as_array();
        if is_off(policy, "/mode") || controlled.is_some_and(|resources| !resources.iter().any(|name| name == "memory"))
        {
            return None;
        }
        let floor = match json::at(policy, "/minAllowed/memory").filter(|floor| !floor.is_null()) {
            Some(floor) => Some(Quantity::parse(&plain(floor)).ok()?.bytes()?),
            None => None,
        };
        Some(MemoryScaler { autoscaler, floor, moves_limit: text(policy, "/controlledValues") != "RequestsOnly" })
    }

    fn is_target(&self, autoscaler: &Value, pointer: &str) -> bool {
        let object = &self.workload().object;
        json::at(autoscaler, pointer)
            .is_some_and(|target| text(target, "/name") == object.name && text(target, "/kind") == object.kind)
    }
}

/// An unquoted `Off` is `false` in YAML 1.1.
fn is_off(holder: &Value, pointer: &str) -> bool {
    json::at(holder, pointer).is_some_and(|mode| mode == "Off" || mode == false)
}
