//! Predicts when a `LimitRange` rejects a container or a Pod: for memory outside `min` and `max`, or for a limit too
//! far above the request (`maxLimitRequestRatio`).

use std::sync::Arc;

use serde_json::Value;

use super::pods::{MemoryRequestAndLimit, RequestsOrLimits, WorkloadPods, parse_quantity_as_bytes};
use crate::kubernetes::{
    Inventory, Kind, Lookup, ObjectRef, Pointer, Quantity, array_at, json, scalar_to_string, text_at,
};

/// Returns the reason why one of the LimitRanges would make the API server reject these Pods; `None` if all allow them.
/// A missing memory limit is not reported, because there is no amount to compare.
pub(crate) fn explain_limit_range_rejection(pods: &WorkloadPods, limit_ranges: &[Arc<Value>]) -> Option<String> {
    for range in limit_ranges {
        for entry in array_at(range, "/spec/limits") {
            let (scope, amounts) = match text_at(entry, "/type") {
                "Container" => ("container", pods.list_memory_of_containers_and_init_containers()),
                "Pod" => {
                    let (request, limit) = (
                        pods.effective_memory_bytes_per_pod(RequestsOrLimits::Requests),
                        pods.effective_memory_bytes_per_pod(RequestsOrLimits::Limits),
                    );
                    ("Pod", vec![MemoryRequestAndLimit { request, limit }])
                }
                _ => continue,
            };
            let exceeded = amounts.into_iter().find_map(|amounts| describe_exceeded_memory_bound(entry, amounts));
            if let Some(reason) = exceeded {
                return Some(format!("LimitRange {} allows each {scope} {reason}", ObjectRef::of(range).name));
            }
        }
    }
    None
}

/// Returns the LimitRanges of a workload's namespace; empty if the inventory has none.
pub(crate) fn list_limit_ranges_in_namespace_of_workload<'a>(
    workload: &Value,
    inventory: &'a dyn Inventory,
) -> &'a [Arc<Value>] {
    let lookup = Lookup::All(&Kind::LIMIT_RANGE, text_at(workload, "/metadata/namespace").to_owned());
    inventory.look(&lookup).found().unwrap_or_default()
}

/// Returns true if no LimitRange rejects a workload's Pods when `container` has `memory_bytes` as its memory request
/// and limit.
pub(crate) fn limit_ranges_allow_memory_request_and_limit(
    workload: &Value,
    container: &Pointer,
    memory_bytes: u64,
    inventory: &dyn Inventory,
) -> bool {
    let mut sized = workload.clone();
    let memory = serde_json::json!({"memory": Quantity::of_bytes(memory_bytes).to_string()});
    if let Some(container) = sized.pointer_mut(container.as_str()) {
        json_patch::merge(container, &serde_json::json!({"resources": {"requests": memory, "limits": memory}}));
    }
    explain_limit_range_rejection(
        &WorkloadPods::from_workload(&sized, inventory),
        list_limit_ranges_in_namespace_of_workload(workload, inventory),
    )
    .is_none()
}

/// Describes, for a message, how a memory request and limit break the bounds of a LimitRange entry; `None` if they
/// break none.
fn describe_exceeded_memory_bound(limit_range_entry: &Value, memory: MemoryRequestAndLimit) -> Option<String> {
    let MemoryRequestAndLimit { request, limit } = memory;
    let max = json::at(limit_range_entry, "/max/memory").and_then(parse_quantity_as_bytes);
    if let Some(max) = max.filter(|max| request.max(limit) > *max) {
        let [max, amount] = [max, request.max(limit)].map(|bytes| Quantity::of_bytes(bytes).to_string());
        return Some(format!("{max} of memory, and it would have {amount}"));
    }
    let min = json::at(limit_range_entry, "/min/memory").and_then(parse_quantity_as_bytes).unwrap_or(0);
    if (1..min).contains(&limit) {
        return Some(format!(
            "no less than {} of memory, and it would have {}",
            Quantity::of_bytes(min),
            Quantity::of_bytes(limit)
        ));
    }
    let ratio = json::at(limit_range_entry, "/maxLimitRequestRatio/memory").map(scalar_to_string)?;
    let [limit, max_limit] = [Quantity::of_bytes(limit), Quantity::parse(&ratio).ok()?.saturating_mul(request)];
    (limit > max_limit).then(|| format!("a memory limit of {ratio} times its request, and it would have {limit}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::Snapshot;

    /// Returns the reason why a LimitRange with this entry rejects a Pod that has a Redis server and a sidecar.
    fn find_rejection(entry: &Value, server: &Value) -> Option<String> {
        let pod = json!({"kind": "Pod", "spec": {"containers": [
            {"name": "redis", "resources": server},
            {"name": "exporter", "resources": {"requests": {"memory": "64Mi"}, "limits": {"memory": "128Mi"}}},
        ]}});
        let range = json!({"kind": "LimitRange", "metadata": {"name": "all"}, "spec": {"limits": [entry]}});
        explain_limit_range_rejection(&WorkloadPods::from_workload(&pod, &Snapshot::complete([])), &[Arc::new(range)])
    }

    #[test]
    fn rejects_memory_above_the_maximum() {
        let gib = json!({"requests": {"memory": "1Gi"}, "limits": {"memory": "1Gi"}});
        assert_eq!(find_rejection(&json!({"type": "Container", "max": {"memory": "1Gi"}}), &gib), None);
        assert_eq!(
            find_rejection(&json!({"type": "Pod", "max": {"memory": "1Gi"}}), &gib).unwrap(),
            "LimitRange all allows each Pod 1Gi of memory, and it would have 1152Mi"
        );
        assert_eq!(find_rejection(&json!({"type": "Pod", "max": {"cpu": "1"}}), &gib), None);
        assert_eq!(find_rejection(&json!({"type": "PersistentVolumeClaim", "max": {"memory": "1"}}), &gib), None);
    }

    #[test]
    fn rejects_a_limit_too_far_above_the_request() {
        let ratio = |kind: &str, ratio: &str| json!({"type": kind, "maxLimitRequestRatio": {"memory": ratio}});
        let gib = json!({"requests": {"memory": "1Gi"}, "limits": {"memory": "1Gi"}});
        assert_eq!(find_rejection(&ratio("Container", "2"), &gib), None);
        assert!(find_rejection(&ratio("Container", "1500m"), &gib).unwrap().contains("1500m times its request"));
        assert!(find_rejection(&ratio("Pod", "1"), &gib).is_some(), "1152Mi for 1088Mi");
        assert_eq!(find_rejection(&ratio("Pod", "1"), &json!({"requests": {"memory": "1Gi"}})), None);
    }
}
