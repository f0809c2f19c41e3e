//! What a `LimitRange` refuses: more memory than its `max`, and a limit too far above the request
//! (`maxLimitRequestRatio`), of a container or of a whole Pod.

use std::sync::Arc;

use serde_json::Value;

use super::pods::{Counted, Pods, bytes};
use crate::kubernetes::{Inventory, Kind, Lookup, ObjectRef, Pointer, Quantity, json, list, plain, text};

/// Why the API server would refuse these Pods, where one of the LimitRanges of their namespace does. What has no limit is
/// left out: nobody wrote an amount that could be too much.
pub(crate) fn refusal_by_limit_range(pods: &Pods, ranges: &[Arc<Value>]) -> Option<String> {
    for range in ranges {
        for entry in list(range, "/spec/limits") {
            let (whose, amounts) = match text(entry, "/type") {
                "Container" => ("container", pods.amounts_of_containers()),
                "Pod" => ("Pod", vec![[Counted::Requests, Counted::Limits].map(|counted| pods.memory(counted))]),
                _ => continue,
            };
            let refused = amounts.into_iter().find_map(|amounts| find_exceeded_bound(entry, amounts));
            if let Some(why) = refused {
                return Some(format!("LimitRange {} allows each {whose} {why}", ObjectRef::of(range).name));
            }
        }
    }
    None
}

/// Returns the LimitRanges of a workload's namespace, as far as they are seen.
pub(crate) fn limit_ranges_of<'a>(workload: &Value, inventory: &'a dyn Inventory) -> &'a [Arc<Value>] {
    let lookup = Lookup::All(&Kind::LIMIT_RANGE, text(workload, "/metadata/namespace").to_owned());
    inventory.look(&lookup).found().unwrap_or_default()
}

/// Returns true if no LimitRange refuses a workload's Pods when a container has this memory as request and limit.
pub(crate) fn allows_memory(workload: &Value, container: &Pointer, bytes: u64, inventory: &dyn Inventory) -> bool {
    let mut sized = workload.clone();
    let memory = serde_json::json!({"memory": Quantity::of_bytes(bytes).to_string()});
    if let Some(container) = sized.pointer_mut(container.as_str()) {
        json_patch::merge(container, &serde_json::json!({"resources": {"requests": memory, "limits": memory}}));
    }
    refusal_by_limit_range(&Pods::read(&sized, inventory), limit_ranges_of(workload, inventory)).is_none()
}

/// What an entry allows of which these amounts, request and limit, are more.
fn find_exceeded_bound(entry: &Value, [request, limit]: [u64; 2]) -> Option<String> {
    let max = json::at(entry, "/max/memory").and_then(bytes);
    if let Some(max) = max.filter(|max| request.max(limit) > *max) {
        let [max, amount] = [max, request.max(limit)].map(|bytes| Quantity::of_bytes(bytes).to_string());
        return Some(format!("{max} of memory, and it would have {amount}"));
    }
    let ratio = json::at(entry, "/maxLimitRequestRatio/memory").map(plain)?;
    let [limit, most] = [Quantity::of_bytes(limit), Quantity::parse(&ratio).ok()?.times(request)];
    (limit > most).then(|| format!("a memory limit of {ratio} times its request, and it would have {limit}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::Snapshot;

    /// What a LimitRange with this entry says to a Pod of a server and a sidecar.
    fn refused(entry: &Value, server: &Value) -> Option<String> {
        let pod = json!({"kind": "Pod", "spec": {"containers": [
            {"name": "redis", "resources": server},
            {"name": "exporter", "resources": {"requests": {"memory": "64Mi"}, "limits": {"memory": "128Mi"}}},
        ]}});
        let range = json!({"kind": "LimitRange", "metadata": {"name": "all"}, "spec": {"limits": [entry]}});
        refusal_by_limit_range(&Pods::read(&pod, &Snapshot::complete([])), &[Arc::new(range)])
    }

    #[test]
    fn more_than_the_maximum_is_refused() {
        let gib = json!({"requests": {"memory": "1Gi"}, "limits": {"memory": "1Gi"}});
        assert_eq!(refused(&json!({"type": "Container", "max": {"memory": "1Gi"}}), &gib), None);
        assert_eq!(
            refused(&json!({"type": "Pod", "max": {"memory": "1Gi"}}), &gib).unwrap(),
            "LimitRange all allows each Pod 1Gi of memory, and it would have 1152Mi"
        );
        assert_eq!(refused(&json!({"type": "Pod", "max": {"cpu": "1"}}), &gib), None);
        assert_eq!(refused(&json!({"type": "PersistentVolumeClaim", "max": {"memory": "1"}}), &gib), None);
    }

    #[test]
    fn a_limit_too_far_above_the_request_is_refused() {
        let ratio = |kind: &str, ratio: &str| json!({"type": kind, "maxLimitRequestRatio": {"memory": ratio}});
        let gib = json!({"requests": {"memory": "1Gi"}, "limits": {"memory": "1Gi"}});
        assert_eq!(refused(&ratio("Container", "2"), &gib), None);
        assert!(refused(&ratio("Container", "1500m"), &gib).unwrap().contains("1500m times its request"));
        assert!(refused(&ratio("Pod", "1"), &gib).is_some(), "1152Mi for 1088Mi");
        assert_eq!(refused(&ratio("Pod", "1"), &json!({"requests": {"memory": "1Gi"}})), None);
    }
}
