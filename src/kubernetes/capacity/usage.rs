//! Sums up what the other workloads of a namespace ask of a quota. A list is summed once, and each review takes its own
//! workload out of the sum.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use serde_json::Value;

use super::pods::WorkloadPods;
use super::resource_quota::{QuotaMemoryBound, ResourceQuota};
use super::surge::{count_extra_pods_during_rollout, count_pods_on_current_template};
use crate::kubernetes::{Inventory, Kind, Lookup, LookupRecorder, ObjectRef, RecordedLookups, SharedList, Snapshot};

/// The workloads of one list, by what the checks of quotas ask of them.
#[derive(Default)]
struct QuotaIndex {
    /// The position of the first workload of each name. Its namesakes don't count.
    positions: BTreeMap<ObjectRef, usize>,
    /// The positions of the workloads that use each `RuntimeClass`.
    runtime_classes: BTreeMap<ObjectRef, Vec<usize>>,
    demands: Mutex<Vec<Arc<Demands>>>,
}

/// What the workloads of one list ask of one hard limit. The vectors are in the list's order.
struct Demands {
    quota: ResourceQuota,
    resource: &'static str,
    /// The LimitRanges and classes that the amounts rest on. Not every review sees the same ones.
    basis: RecordedLookups,
    /// The bytes of the Pods that the quota's usage doesn't include yet.
    waiting: Vec<u64>,
    total_waiting: u128,
    /// The bytes of the extra Pods of a rollout.
    surge: Vec<u64>,
    /// The largest surge up to each position.
    largest_surge: Vec<u64>,
}

/// The changes to a namespace's StatefulSets that come with the components of an operator's resource.
#[derive(Default)]
pub(crate) struct ComponentChanges {
    /// The StatefulSets that the reviewed workload stands for.
    pub(crate) replaced: BTreeSet<ObjectRef>,
    /// The other components, as far as they don't exist yet.
    pub(crate) added: Vec<Arc<Value>>,
}

/// The workloads that share a namespace's quotas with the reviewed one.
#[derive(Default)]
pub(crate) struct OtherQuotaUsers {
    /// Each list, with the positions that don't count.
    lists: Vec<(Arc<SharedList>, BTreeSet<usize>)>,
}

impl OtherQuotaUsers {
    pub(crate) fn read(own: &ObjectRef, changes: &ComponentChanges, inventory: &dyn Inventory) -> Self {
        let mut others = Self::default();
        let mut counted = BTreeSet::from([own.clone()]);
        for kind in Kind::with_template() {
            let lookup = Lookup::All(kind, own.namespace.clone());
            let is_changed = kind.api_version == "apps/v1" && kind.name == "StatefulSet";
            if let Some(list) = inventory.share_or_copy(&lookup) {
                let index = QuotaIndex::of(&list);
                let names = counted.iter().chain(changes.replaced.iter().filter(|_| is_changed));
                let skipped = names.filter_map(|name| index.positions.get(name).copied()).collect();
                others.lists.push((list, skipped));
            }
            if is_changed && inventory.look(&lookup).listed().is_some() {
                others.add_unless_counted(&changes.added, &mut counted);
            }
        }
        let deployments = inventory.look(&Lookup::All(&Kind::ALL_DEPLOYMENTS, own.namespace.clone()));
        others.add_unless_counted(deployments.found().unwrap_or_default(), &mut counted);
        others
    }

    fn add_unless_counted(&mut self, objects: &[Arc<Value>], counted: &mut BTreeSet<ObjectRef>) {
        let mut added = Vec::new();
        for object in objects {
            let name = ObjectRef::of(object);
            let is_listed = self.lists.iter().any(|(list, skipped)| {
                QuotaIndex::of(list).positions.get(&name).is_some_and(|position| !skipped.contains(position))
            });
            if !is_listed && counted.insert(name) {
                added.push(Arc::clone(object));
            }
        }
        if !added.is_empty() {
            self.lists.push((SharedList::new(added), BTreeSet::new()));
        }
    }

    /// Lists the `RuntimeClasses` whose overhead these workloads' Pods get.
    pub(crate) fn list_runtime_classes(&self) -> Vec<ObjectRef> {
        let mut classes = Vec::new();
        for (list, skipped) in &self.lists {
            for (class, users) in &QuotaIndex::of(list).runtime_classes {
                if users.iter().any(|position| !skipped.contains(position)) {
                    classes.push(class.clone());
                }
            }
        }
        classes
    }

    /// Returns the bytes of the Pods that are yet to be created, or of all Pods if the quota reports no usage.
    pub(crate) fn sum_waiting_bytes(
        &self,
        quota: &ResourceQuota,
        bound: &QuotaMemoryBound,
        inventory: &dyn Inventory,
    ) -> u64 {
        let mut total = 0_u128;
        for (list, skipped) in &self.lists {
            let demands = Demands::of_list(list, quota, bound, inventory);
            total += demands.total_waiting;
            for bytes in skipped.iter().filter_map(|position| demands.waiting.get(*position)) {
                total -= u128::from(*bytes);
            }
        }
        u64::try_from(total).unwrap_or(u64::MAX)
    }

    /// Finds the first workload whose rollout takes more than `free_bytes`, and returns it with its bytes.
    pub(crate) fn find_rollout_larger_than(
        &self,
        free_bytes: u64,
        quota: &ResourceQuota,
        bound: &QuotaMemoryBound,
        inventory: &dyn Inventory,
    ) -> Option<(ObjectRef, u64)> {
        for (list, skipped) in &self.lists {
            let demands = Demands::of_list(list, quota, bound, inventory);
            let first = demands.largest_surge.partition_point(|bytes| *bytes <= free_bytes);
            for (position, bytes) in demands.surge.iter().enumerate().skip(first) {
                if *bytes > free_bytes && !skipped.contains(&position) {
                    return Some((ObjectRef::of(list.objects().get(position)?), *bytes));
                }
            }
        }
        None
    }
}

impl QuotaIndex {
    fn of(list: &SharedList) -> Arc<Self> {
        list.index(Self::new)
    }

    fn new(objects: &[Arc<Value>]) -> Self {
        let mut index = Self::default();
        let empty_inventory = Snapshot::new();
        for (position, object) in objects.iter().enumerate() {
            if *index.positions.entry(ObjectRef::of(object)).or_insert(position) == position
                && let Some(class) =
                    WorkloadPods::from_workload(object, &empty_inventory).runtime_class_ref_unless_spec_has_overhead()
            {
                index.runtime_classes.entry(class).or_default().push(position);
            }
        }
        index
    }
}

impl Demands {
    fn of_list(
        list: &SharedList,
        quota: &ResourceQuota,
        bound: &QuotaMemoryBound,
        inventory: &dyn Inventory,
    ) -> Arc<Self> {
        let index = QuotaIndex::of(list);
        let mut known = index.demands.lock().unwrap_or_else(PoisonError::into_inner);
        for demands in known.iter().filter(|demands| demands.quota == *quota && demands.resource == bound.resource) {
            if demands.basis.find_lookups_whose_result_changed(inventory).next().is_none() {
                return Arc::clone(demands);
            }
        }
        let demands = Arc::new(Self::sum_up(list, quota, bound, inventory));
        known.push(Arc::clone(&demands));
        demands
    }

    fn sum_up(list: &SharedList, quota: &ResourceQuota, bound: &QuotaMemoryBound, inventory: &dyn Inventory) -> Self {
        let recorder = LookupRecorder::keeping_results(inventory);
        let (mut waiting, mut surge, mut largest_surge) = (Vec::new(), Vec::new(), Vec::new());
        let (index, mut largest) = (QuotaIndex::of(list), 0_u64);
        for (position, object) in list.objects().iter().enumerate() {
            let pods = WorkloadPods::from_workload(object, &recorder);
            let is_first = index.positions.get(&ObjectRef::of(object)) == Some(&position);
            let bytes = if is_first { quota.bytes_per_pod(&pods, bound) } else { 0 };
            let created = if bound.used.is_some() { count_pods_on_current_template(object) } else { 0 };
            waiting.push(bytes.saturating_mul(pods.pod_count.saturating_sub(created)));
            let extra_pods = count_extra_pods_during_rollout(object, pods.pod_count).min(pods.pod_count);
            let extra_bytes = bytes.saturating_mul(extra_pods);
            surge.push(extra_bytes);
            largest = largest.max(extra_bytes);
            largest_surge.push(largest);
        }
        Self {
            quota: quota.clone(),
            resource: bound.resource,
            basis: recorder.into_recording(),
            total_waiting: waiting.iter().copied().map(u128::from).sum(),
            waiting,
            surge,
            largest_surge,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::Seen;

    fn workload(kind: &str, name: &str, memory: Option<u64>) -> Arc<Value> {
        let resources = memory.map(|bytes| json!({"requests": {"memory": bytes}}));
        Arc::new(json!({
            "apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name, "namespace": "shop"},
            "spec": {"replicas": 2, "template": {"spec": {"containers": [{"resources": resources}]}}},
        }))
    }

    fn share(kind: &str, objects: Vec<Arc<Value>>) -> Snapshot {
        let mut snapshot = Snapshot::new();
        let lookup = Lookup::All(Kind::find("apps", kind).unwrap(), "shop".to_owned());
        snapshot.insert_shared(lookup, SharedList::new(objects));
        snapshot
    }

    /// Returns the waiting bytes of the others, and the first of them whose rollout takes more than 15 bytes.
    fn ask(own: &str, changes: &ComponentChanges, snapshot: &Snapshot) -> (u64, Option<String>) {
        let quota = json!({"spec": {"hard": {"requests.memory": "1Gi"}}});
        let quota = ResourceQuota::from_object_if_it_limits_memory(&quota).unwrap();
        let others = OtherQuotaUsers::read(&ObjectRef::new("apps/v1", "Deployment", "shop", own), changes, snapshot);
        let blocked = others.find_rollout_larger_than(15, &quota, &quota.bounds[0], snapshot);
        (others.sum_waiting_bytes(&quota, &quota.bounds[0], snapshot), blocked.map(|(other, _)| other.name))
    }

    #[test]
    fn leaves_out_the_reviewed_workload_and_namesakes() {
        let sizes = [("a", 10), ("b", 40), ("b", 900), ("c", 20)];
        let snapshot = share("Deployment", sizes.map(|(name, bytes)| workload("Deployment", name, Some(bytes))).into());
        let unchanged = ComponentChanges::default();
        assert_eq!(ask("a", &unchanged, &snapshot), (120, Some("b".to_owned())));
        assert_eq!(ask("b", &unchanged, &snapshot), (60, Some("c".to_owned())));
    }

    #[test]
    fn sums_again_for_a_review_that_sees_a_limit_range() {
        let mut snapshot = share("Deployment", vec![workload("Deployment", "a", None)]);
        assert_eq!(ask("new", &ComponentChanges::default(), &snapshot).0, 0);
        let range = json!({"spec": {"limits": [{"type": "Container", "defaultRequest": {"memory": 5}}]}});
        snapshot.insert(Lookup::All(&Kind::LIMIT_RANGE, "shop".to_owned()), Seen::Found(vec![Arc::new(range)]));
        assert_eq!(ask("new", &ComponentChanges::default(), &snapshot).0, 10);
    }

    #[test]
    fn counts_new_components_instead_of_replaced_ones() {
        let set = |name: &str, bytes: u64| workload("StatefulSet", name, Some(bytes));
        let snapshot = share("StatefulSet", vec![set("a", 1), set("b", 10)]);
        let replaced = BTreeSet::from([ObjectRef::of(&set("b", 10))]);
        let changes = ComponentChanges { replaced, added: vec![set("a", 1000), set("c", 100)] };
        assert_eq!(ask("new", &changes, &snapshot), (202, None));
    }
}
