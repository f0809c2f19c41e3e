//! Reads the fields in which the workloads of Argo Rollouts and OpenKruise differ from those of Kubernetes.
//!
//! Sources: Argo Rollouts, "Rollout Specification" and "Migrating"; openkruise.io, "InPlace Update".

use std::collections::HashMap;
use std::sync::Arc;

use serde_json::Value;

use super::fields::text_at;
use super::inventory::Inventory;
use super::json;
use super::kinds::Kind;
use super::lookup::Lookup;
use super::object::ObjectRef;

/// Returns the Deployment from which an Argo Rollout takes its Pod template; `None` for any other object.
pub(crate) fn find_deployment_of_argo_rollout(object: &Value) -> Option<ObjectRef> {
    if text_at(object, "/kind") != Kind::ROLLOUT.name {
        return None;
    }
    let reference = json::at(object, "/spec/workloadRef")?;
    let namespace = text_at(object, "/metadata/namespace");
    let deployment = ObjectRef::new("apps/v1", "Deployment", namespace, text_at(reference, "/name"));
    (text_at(reference, "/kind") == deployment.kind).then_some(deployment)
}

/// Returns the Argo Rollout whose `workloadRef` names this Deployment; `None` if there is none, or if the Deployment is
/// not scaled to zero.
pub(crate) fn find_argo_rollout_of_deployment_scaled_to_zero<'a>(
    workload: &Value,
    inventory: &'a dyn Inventory,
) -> Option<&'a Value> {
    if text_at(workload, "/kind") != "Deployment" || json::at(workload, "/spec/replicas")?.as_u64() != Some(0) {
        return None;
    }
    let name = ObjectRef::of(workload);
    let list = Lookup::All(&Kind::ROLLOUT, name.namespace);
    let rollouts = inventory.look(&list).found()?;
    let index = inventory.share_or_copy(&list)?.index(RolloutsByDeployment::new);
    rollouts.get(*index.0.get(&name.name)?).map(|rollout| &**rollout)
}

/// The position of the first Rollout that names each Deployment.
struct RolloutsByDeployment(HashMap<String, usize>);

impl RolloutsByDeployment {
    fn new(rollouts: &[Arc<Value>]) -> Self {
        let mut positions = HashMap::new();
        for (position, rollout) in rollouts.iter().enumerate() {
            if let Some(deployment) = find_deployment_of_argo_rollout(rollout) {
                positions.entry(deployment.name).or_insert(position);
            }
        }
        Self(positions)
    }
}

/// Returns true if OpenKruise applies an update to the running Pods, because only images or the template's metadata
/// change. If Plimsoll added a fix, OpenKruise would reject the update, or replace the Pods and lose their `emptyDir`.
pub(crate) fn is_kruise_in_place_update(stored: &Value, received: &Value) -> bool {
    let policies = ["/spec/updateStrategy/type", "/spec/updateStrategy/rollingUpdate/podUpdatePolicy"];
    policies.iter().any(|at| text_at(received, at).starts_with("InPlace"))
        && pod_spec_without_images(stored) == pod_spec_without_images(received)
}

fn pod_spec_without_images(object: &Value) -> Option<Value> {
    let mut spec = json::at(object, "/spec/template/spec")?.clone();
    for field in ["containers", "initContainers"] {
        let containers = spec.get_mut(field).and_then(Value::as_array_mut).into_iter().flatten();
        for container in containers.filter_map(Value::as_object_mut) {
            container.shift_remove("image");
        }
    }
    Some(spec)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_first_rollout_of_a_deployment_counts() {
        let rollout =
            |name: &str| json!({"kind": "Rollout", "spec": {"workloadRef": {"kind": "Deployment", "name": name}}});
        let index = RolloutsByDeployment::new(&["wiki", "cart", "cart"].map(rollout).map(Arc::new));
        assert_eq!((index.0.get("cart"), index.0.get("blog")), (Some(&1), None));
    }
}
