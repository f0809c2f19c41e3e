//! Checks a workload's memory against the `ResourceQuotas` and LimitRanges of its namespace.
//!
//! At every step of a rollout, a quota must cover the usage of other Pods, the Pods that other workloads have yet to
//! create, and all Pods of this workload including surge Pods, each at the larger of its old and new size. If a quota
//! can't be read, Pods may not grow beyond their running size.

use std::sync::Arc;

use serde_json::Value;

use super::scoped_quota::NotBestEffortQuota;
use crate::engine::request::related;
use crate::kubernetes::capacity::{
    ComponentChanges, OtherQuotaUsers, QuotaMemoryBound, RequestsOrLimits, ResourceQuota, WorkloadPods,
    count_extra_pods_during_rollout, count_pods_on_current_template, explain_limit_range_rejection,
};
use crate::kubernetes::{Inventory, Kind, Lookup, ObjectRef, Quantity, Seen, Snapshot, json};

/// The fields that choose the nodes of a DaemonSet.
const NODE_CHOICE: [&str; 4] = [
    "/spec/template/spec/affinity/nodeAffinity",
    "/spec/template/spec/nodeName",
    "/spec/template/spec/nodeSelector",
    "/spec/template/spec/tolerations",
];

/// The memory quotas and LimitRanges of a namespace, with the workloads that use the quotas.
pub(super) struct NamespaceCapacity<'a> {
    inventory: &'a dyn Inventory,
    quotas: Vec<ResourceQuota>,
    not_best_effort_quotas: Vec<NotBestEffortQuota<'a>>,
    limit_ranges: &'a [Arc<Value>],
    /// A description of a missing input that the check needs; `None` if everything was read.
    pub(super) unseen: Option<String>,
    /// The workload under review as it is stored.
    stored: Option<&'a Value>,
    /// The other workloads of the namespace; empty if there is no quota.
    others: OtherQuotaUsers,
}

impl<'a> NamespaceCapacity<'a> {
    /// Returns `None` if the namespace is known to have no quota that memory affects, and no LimitRange was found.
    pub(super) fn read(workload: &ObjectRef, stored: Option<&'a Value>, inventory: &'a dyn Inventory) -> Option<Self> {
        Self::read_with_changes(workload, stored, &ComponentChanges::default(), inventory)
    }

    pub(super) fn read_with_changes(
        workload: &ObjectRef,
        stored: Option<&'a Value>,
        changes: &ComponentChanges,
        inventory: &'a dyn Inventory,
    ) -> Option<Self> {
        let namespace = &workload.namespace;
        let list = |kind| inventory.look(&Lookup::All(kind, namespace.clone()));
        let quotas = read_memory_quotas(list(&Kind::RESOURCE_QUOTA));
        // If every quota reports its usage, the other workloads only add their missing Pods, so an unreadable list of
        // workloads is tolerated.
        let is_counted = quotas.iter().flat_map(|quota| &quota.bounds).all(|bound| bound.used.is_some());
        let mut unseen = None;
        for lookup in quota_check_lookups(namespace, inventory) {
            let matters = !is_counted || lookup.kind() == Some(&Kind::RESOURCE_QUOTA);
            if let Seen::Unknown(needs) = inventory.look(&lookup)
                && matters
            {
                unseen = Some(needs);
            }
        }
        let limit_ranges = list(&Kind::LIMIT_RANGE).found().unwrap_or_default();
        let all_quotas = list(&Kind::RESOURCE_QUOTA).found().unwrap_or_default();
        let not_best_effort_quotas: Vec<_> =
            all_quotas.iter().filter_map(|quota| NotBestEffortQuota::read(quota)).collect();
        if quotas.is_empty() && not_best_effort_quotas.is_empty() && limit_ranges.is_empty() && unseen.is_none() {
            return None;
        }
        let others = if quotas.is_empty() {
            OtherQuotaUsers::default()
        } else {
            OtherQuotaUsers::read(workload, changes, inventory)
        };
        Some(Self { inventory, quotas, not_best_effort_quotas, limit_ranges, unseen, stored, others })
    }

    fn pods<'o>(&'o self, object: &'o Value) -> WorkloadPods<'o> {
        WorkloadPods::from_workload(object, self.inventory)
    }

    /// Returns the reason why the API server might reject the Pods of `with_fix`, which is the object `without_fix` with a fix
    /// applied; `None` if the added memory fits.
    pub(super) fn find_quota_or_limit_range_objection(&self, without_fix: &Value, with_fix: &Value) -> Option<String> {
        let pods = self.pods(with_fix);
        let before = self.pods(without_fix);
        let limit_range_reason = explain_limit_range_rejection(&pods, self.limit_ranges);
        if limit_range_reason.is_some() && explain_limit_range_rejection(&before, self.limit_ranges).is_none() {
            return limit_range_reason;
        }
        // If the quotas can't be checked, the Pods must not grow beyond both `before` and their running size.
        let refuse_growth = |missing_input: &str| {
            let grows = has_higher_memory_request_or_limit(&pods, &before)
                && self.stored.is_none_or(|stored| has_higher_memory_request_or_limit(&pods, &self.pods(stored)));
            grows.then(|| format!("cannot check it against the ResourceQuotas without {missing_input}"))
        };
        if let Some(needs) = &self.unseen {
            return refuse_growth(needs);
        }
        let mut is_counted = false;
        for quota in &self.quotas {
            for bound in &quota.bounds {
                let grows = quota.bytes_per_pod(&pods, bound) > quota.bytes_per_pod(&before, bound);
                is_counted |= grows;
                if grows && let Some(reason) = self.describe_quota_excess(with_fix, quota, bound) {
                    let (name, hard, resource) = (&quota.name, Quantity::of_bytes(bound.hard), bound.resource);
                    return Some(format!("ResourceQuota {name} allows {hard} of {resource}, {reason}"));
                }
            }
        }
        let class = pods
            .runtime_class_ref_unless_spec_has_overhead()
            .filter(|_| is_counted && !pods.is_runtime_class_overhead_known())?;
        refuse_growth(&format!("the overhead of RuntimeClass {}", class.name))
    }

    /// Returns true if a first request or limit may move the Pods of `object` into a quota.
    pub(super) fn may_enter_quota(&self, object: &Value) -> bool {
        !self.not_best_effort_quotas.is_empty() && self.pods(object).is_best_effort()
    }

    /// Returns the reason why a quota might refuse the Pods of `object`, which have got their first request or limit.
    pub(super) fn find_objection_of_entered_quota(&self, object: &Value) -> Option<String> {
        let pods = self.pods(object);
        let is_counted = self.stored.is_some_and(|stored| !self.pods(stored).is_best_effort());
        let added_pods = if is_counted {
            Some(0)
        } else {
            self.count_pods(object).map(|number| number.saturating_add(count_extra_pods_during_rollout(object, number)))
        };
        self.not_best_effort_quotas.iter().find_map(|quota| quota.find_objection(&pods, added_pods))
    }

    /// Returns the number of Pods that a quota must hold, which is one for a workload that is scaled to zero; `None` for
    /// a DaemonSet whose nodes are not counted yet.
    fn count_pods(&self, object: &Value) -> Option<u64> {
        let mut pods = self.pods(object);
        if object["kind"] == "DaemonSet"
            && let Some(stored) = self.stored
        {
            if NODE_CHOICE.iter().any(|at| json::at(stored, at) != json::at(object, at)) {
                return None;
            }
            if pods.is_one_per_node {
                pods = self.pods(stored);
            }
        }
        (!pods.is_one_per_node).then_some(pods.pod_count.max(1))
    }

    /// Returns the reason why a higher request would leave another workload no room for the extra Pods of its rollout.
    /// Rollouts can take turns, so each is checked by itself.
    pub(super) fn find_blocked_rollout(&self, without_fix: &Value, with_fix: &Value) -> Option<String> {
        let pods = self.pods(with_fix);
        let before = self.pods(without_fix);
        let running = self.stored.map(|stored| self.pods(stored));
        for quota in &self.quotas {
            for bound in &quota.bounds {
                let bytes = quota.bytes_per_pod(&pods, bound);
                if running.iter().chain([&before]).any(|old| bytes <= quota.bytes_per_pod(old, bound)) {
                    continue;
                }
                let taken = bytes
                    .saturating_mul(pods.pod_count)
                    .saturating_add(self.sum_quota_usage_of_other_workloads(quota, bound));
                let free_bytes = bound.hard.saturating_sub(taken);
                if let Some((ObjectRef { kind, name, .. }, needed)) =
                    self.others.find_rollout_larger_than(free_bytes, quota, bound, self.inventory)
                {
                    let (quota, needed) = (&quota.name, Quantity::of_bytes(needed));
                    return Some(format!("ResourceQuota {quota} must keep {needed} for a rollout of {kind} {name}"));
                }
            }
        }
        None
    }

    /// Lists the look-ups for the `RuntimeClasses` of all workloads, because quotas count their Pod overhead. The list
    /// is empty if there is no quota.
    pub(super) fn runtime_class_lookups(&self, object: &Value) -> Vec<Lookup> {
        let objects = self.stored.into_iter().chain([object]).filter(|_| !self.quotas.is_empty());
        objects
            .filter_map(|object| self.pods(object).runtime_class_ref_unless_spec_has_overhead())
            .chain(self.others.list_runtime_classes())
            .map(Lookup::Object)
            .collect()
    }

    /// Returns a message if rolling out `object` would exceed the quota's hard limit `bound`; `None` if the Pods fit.
    fn describe_quota_excess(&self, object: &Value, quota: &ResourceQuota, bound: &QuotaMemoryBound) -> Option<String> {
        let pods = self.pods(object);
        let running = self.stored.map(|stored| self.pods(stored));
        let Some(number) = self.count_pods(object) else {
            return Some("and on how many nodes it will run is not known".to_owned());
        };
        let surge = count_extra_pods_during_rollout(object, number);
        let at_once = number.saturating_add(surge);
        let bytes_per_pod =
            running.map_or(0, |running| quota.bytes_per_pod(&running, bound)).max(quota.bytes_per_pod(&pods, bound));
        let others = self.sum_quota_usage_of_other_workloads(quota, bound);
        if at_once.saturating_mul(bytes_per_pod).saturating_add(others) <= bound.hard {
            return None;
        }
        let taken = if others == 0 { String::new() } else { format!("others take {}, ", Quantity::of_bytes(others)) };
        let (pods, do_not) = if at_once == 1 { ("Pod", "does not") } else { ("Pods", "do not") };
        let surge_note = if surge == 0 { "" } else { ", as many as a rollout may run" };
        Some(format!("{taken}and {at_once} {pods} of {} {do_not} fit{surge_note}", Quantity::of_bytes(bytes_per_pod)))
    }

    /// Returns the bytes of a quota that other Pods use, plus the bytes of Pods that other workloads have yet to
    /// create. This workload's Pods are subtracted from the quota's usage only if they certainly exist and are
    /// certainly counted.
    fn sum_quota_usage_of_other_workloads(&self, quota: &ResourceQuota, bound: &QuotaMemoryBound) -> u64 {
        let empty_inventory = Snapshot::new(); // LimitRange defaults may have changed since the Pods were created.
        let own_bytes = self.stored.map_or(0, |stored| {
            let pods =
                WorkloadPods::from_workload(stored, &empty_inventory).with_runtime_class_overhead(self.inventory);
            if quota.certainly_applies_to(&pods) {
                pods.effective_memory_bytes_per_pod(bound.counted)
                    .saturating_mul(count_pods_on_current_template(stored))
            } else {
                0
            }
        });
        let used = bound.used.map_or(0, |used| used.saturating_sub(own_bytes));
        used.saturating_add(self.others.sum_waiting_bytes(quota, bound, self.inventory))
    }
}

/// Returns true if the quotas and LimitRanges are known to admit a new Pod of `workload` with more memory.
pub(crate) fn does_namespace_admit_raised_pod(
    workload: &ObjectRef,
    pod: &Value,
    raised: &Value,
    inventory: &dyn Inventory,
) -> bool {
    let limit_ranges = inventory.look(&Lookup::All(&Kind::LIMIT_RANGE, workload.namespace.clone()));
    !matches!(limit_ranges, Seen::Unknown(_))
        && NamespaceCapacity::read(workload, None, inventory)
            .is_none_or(|namespace| namespace.find_quota_or_limit_range_objection(pod, raised).is_none())
}

/// Lists the look-ups for a namespace's memory capacity. LimitRanges and workloads, which may still have Pods to
/// create, are listed only if a quota exists.
pub(crate) fn quota_check_lookups(namespace: &str, inventory: &dyn Inventory) -> Vec<Lookup> {
    let quotas = Lookup::All(&Kind::RESOURCE_QUOTA, namespace.to_owned());
    let mut lookups = Vec::new();
    if !read_memory_quotas(inventory.look(&quotas)).is_empty() {
        lookups.push(Lookup::All(&Kind::LIMIT_RANGE, namespace.to_owned()));
        lookups.extend(related::workload_lookups(namespace));
    }
    lookups.push(quotas);
    lookups
}

/// Returns the name of a quota that may count the memory requests of a workload's Pods.
pub(crate) fn find_quota_on_requests(workload: &Value, namespace: &str, inventory: &dyn Inventory) -> Option<String> {
    for quota in read_memory_quotas(inventory.look(&Lookup::All(&Kind::RESOURCE_QUOTA, namespace.to_owned()))) {
        let counts_requests = quota.bounds.iter().any(|bound| bound.counted == RequestsOrLimits::Requests);
        if counts_requests && quota.may_apply_to(&WorkloadPods::from_workload(workload, inventory)) {
            return Some(quota.name);
        }
    }
    None
}

/// Returns the quotas that limit memory.
pub(super) fn read_memory_quotas(seen: Seen<&[Arc<Value>]>) -> Vec<ResourceQuota> {
    seen.found()
        .unwrap_or_default()
        .iter()
        .filter_map(|quota| ResourceQuota::from_object_if_it_limits_memory(quota))
        .collect()
}

/// Returns true if `pods` have a higher memory request or limit than `other`.
fn has_higher_memory_request_or_limit(pods: &WorkloadPods, other: &WorkloadPods) -> bool {
    [RequestsOrLimits::Requests, RequestsOrLimits::Limits]
        .iter()
        .any(|counted| pods.effective_memory_bytes_per_pod(*counted) > other.effective_memory_bytes_per_pod(*counted))
}
