//! Warns about an update that adds or enlarges Pods beyond the namespace's quotas. Kubernetes accepts such an update
//! but never creates some of the Pods, and only an Event gives the reason.
//!
//! The remaining quota is computed from the reported usage. A create gets no warning, because the usage may still
//! include Pods that were just deleted.

use serde_json::Value;

use super::lookups::quota_lookup_for_growing_update;
use super::namespace::read_memory_quotas;
use crate::engine::request::review::Review;
use crate::engine::resource::{ComponentModel, find_component};
use crate::kubernetes::capacity::{QuotaMemoryBound, ResourceQuota, WorkloadPods};
use crate::kubernetes::{Inventory, Quantity};
use crate::policy::{Action, Policies};

/// The Pods of one component before and after an update.
struct PodsChange<'a> {
    /// `None` for a component that is added.
    before: Option<WorkloadPods<'a>>,
    after: WorkloadPods<'a>,
}

/// Returns a warning for each hard limit of a quota that the update exceeds.
pub(crate) fn list_quota_shortage_warnings(policies: &Policies, review: &Review) -> Vec<String> {
    let (Some(policy), Some(lookup), Some(old)) =
        (review.policy(policies), quota_lookup_for_growing_update(review.kind, review.request), &review.request.old)
    else {
        return Vec::new();
    };
    if policies.effective_mode_of_policy(policy).cap() < Action::Warn {
        return Vec::new();
    }
    let inventory = review.surroundings.inventory;
    let mut changes = Vec::new();
    for component in &review.new {
        let before = match review.operator {
            Some(_) => find_component(&review.old, component.name())
                .map(|component| read_component_pods(component, old, inventory)),
            None => Some(WorkloadPods::from_workload(old, inventory)), // The old Pods count even if they ran no Redis.
        };
        changes.push(PodsChange { before, after: read_component_pods(component, &review.request.object, inventory) });
    }
    let mut warnings = Vec::new();
    for quota in read_memory_quotas(inventory.look(&lookup)) {
        warnings.extend(quota.bounds.iter().filter_map(|bound| format_quota_shortage_warning(&changes, &quota, bound)));
    }
    warnings
}

/// Reads the Pods of all identical workloads that a component represents.
fn read_component_pods<'a>(
    component: &'a ComponentModel,
    resource: &'a Value,
    inventory: &'a dyn Inventory,
) -> WorkloadPods<'a> {
    let mut pods = WorkloadPods::from_workload(component.object(resource), inventory);
    pods.pod_count = pods.pod_count.saturating_mul(component.workload_count());
    pods
}

/// Returns a warning if the components together add more memory than remains under the hard limit `bound`. The Pod
/// count in the warning covers only the components that grow.
fn format_quota_shortage_warning(
    changes: &[PodsChange],
    quota: &ResourceQuota,
    bound: &QuotaMemoryBound,
) -> Option<String> {
    let (mut added_bytes, mut freed_bytes, mut pods) = (0_u64, 0_u64, 0_u64);
    for PodsChange { before, after } in changes.iter().filter(|change| quota.certainly_applies_to(&change.after)) {
        let bytes_per_pod = after.effective_memory_bytes_per_pod(bound.counted);
        let new = bytes_per_pod.saturating_mul(after.pod_count);
        let old = match before.as_ref().filter(|before| quota.may_apply_to(before)) {
            None => 0,
            Some(before) if before.all_containers_have_set_or_default_memory(bound.counted) => {
                before.effective_memory_bytes_per_pod(bound.counted).saturating_mul(before.pod_count)
            }
            // The old Pods may have got the amounts that their template omits from a LimitRange.
            Some(before) => {
                before.effective_memory_bytes_per_pod(bound.counted).max(bytes_per_pod).saturating_mul(before.pod_count)
            }
        };
        if new > old {
            added_bytes = added_bytes.saturating_add(new - old);
            pods = pods.saturating_add(after.pod_count);
        } else {
            freed_bytes = freed_bytes.saturating_add(old - new);
        }
    }
    let requested = added_bytes.saturating_sub(freed_bytes);
    let remaining =
        bound.used.map(|used| bound.hard.saturating_sub(used)).filter(|remaining| requested > *remaining)?;
    let [remaining, requested] = [remaining, requested].map(Quantity::of_bytes);
    Some(format!(
        "not all {pods} Pods can run now: ResourceQuota {} has {remaining} of {} left, and this asks for {requested} more",
        quota.name, bound.resource
    ))
}
