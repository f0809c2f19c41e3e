//! What bounds the memory of a namespace, and who takes of it.
//!
//! A quota has to hold, at every step of a rollout: what it has given out to others, what other workloads still wait for,
//! and all Pods of this one with those that surge, each as large as it is or will be. What can't be seen holds nothing but
//! what runs already.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use crate::engine::request::related;
use crate::kubernetes::capacity::{
    Bound, Counted, Pods, ResourceQuota, count_surge, count_updated, refusal_by_limit_range,
};
use crate::kubernetes::{Inventory, Kind, Lookup, ObjectRef, Quantity, Seen, Snapshot};

/// What bounds the memory of a namespace, and who else takes of it.
pub(super) struct Namespace<'a> {
    inventory: &'a dyn Inventory,
    quotas: Vec<ResourceQuota>,
    limit_ranges: &'a [Arc<Value>],
    /// What it takes to see all that counts, where that could not be seen.
    pub(super) unseen: Option<String>,
    /// The workload under review as it is stored.
    stored: Option<&'a Value>,
    /// The other workloads.
    others: Vec<&'a Value>,
    /// What these take of a quota's resource, once it was added up: each fix asks.
    taken: RefCell<BTreeMap<(String, &'static str), u64>>,
}

impl<'a> Namespace<'a> {
    /// Nothing for one in which nothing bounds memory.
    pub(super) fn read(workload: &ObjectRef, stored: Option<&'a Value>, inventory: &'a dyn Inventory) -> Option<Self> {
        let namespace = &workload.namespace;
        let list = |kind| inventory.look(&Lookup::All(kind, namespace.clone()));
        let quotas = read_quotas(list(&Kind::RESOURCE_QUOTA));
        // Where a quota says what it has given out, the workloads only add what they still wait for.
        let is_counted = quotas.iter().flat_map(|quota| &quota.bounds).all(|bound| bound.used.is_some());
        let mut unseen = None;
        for lookup in namespace_lookups(namespace, inventory) {
            let matters = !is_counted || lookup.kind() == Some(&Kind::RESOURCE_QUOTA);
            if let Seen::Unknown(needs) = inventory.look(&lookup)
                && matters
            {
                unseen = Some(needs);
            }
        }
        let limit_ranges = list(&Kind::LIMIT_RANGE).found().unwrap_or_default();
        if quotas.is_empty() && limit_ranges.is_empty() && unseen.is_none() {
            return None;
        }
        let mut others = Vec::new();
        if !quotas.is_empty() {
            for kind in Kind::with_template() {
                let objects = list(kind).found().unwrap_or_default().iter().map(|object| &**object);
                others.extend(objects.filter(|object| ObjectRef::of(object) != *workload));
            }
        }
        Some(Self { inventory, quotas, limit_ranges, unseen, stored, others, taken: RefCell::default() })
    }

    /// Why Pods of the object `after` a fix might not be made, where those `before` it ask for less.
    pub(super) fn refusal(&self, before: &Value, after: &Value) -> Option<String> {
        let pods = Pods::read(after, self.inventory);
        let before = Pods::read(before, self.inventory);
        let by_range = refusal_by_limit_range(&pods, self.limit_ranges);
        if by_range.is_some() && refusal_by_limit_range(&before, self.limit_ranges).is_none() {
            return by_range;
        }
        if let Some(needs) = &self.unseen {
            return self.refusal_unseen(&before, &pods, needs);
        }
        let mut is_counted = false;
        for quota in &self.quotas {
            for bound in &quota.bounds {
                let grows = count_memory(&pods, quota, bound) > count_memory(&before, quota, bound);
                is_counted |= grows;
                if grows && let Some(why) = self.excess(after, quota, bound) {
                    let (name, hard, resource) = (&quota.name, Quantity::of_bytes(bound.hard), bound.resource);
                    return Some(format!("ResourceQuota {name} allows {hard} of {resource}, {why}"));
                }
            }
        }
        let class = pods.runtime_class().filter(|_| is_counted && !pods.is_overhead_known())?;
        self.refusal_unseen(&before, &pods, &format!("the overhead of RuntimeClass {}", class.name))
    }

    /// Why Pods may not ask for more than they do now, where a quota can't be checked.
    fn refusal_unseen(&self, before: &Pods, after: &Pods, needs: &str) -> Option<String> {
        let running = self.stored.map(|stored| Pods::read(stored, self.inventory));
        let grows = takes_more_memory(after, before) && running.is_none_or(|old| takes_more_memory(after, &old));
        grows.then(|| format!("cannot check it against the ResourceQuotas without {needs}"))
    }

    /// The look-ups of the `RuntimeClasses` of a workload and of the others, where a quota counts their overhead.
    pub(super) fn runtime_class_lookups(&self, object: &Value) -> Vec<Lookup> {
        let objects =
            self.others.iter().copied().chain(self.stored).chain([object]).filter(|_| !self.quotas.is_empty());
        objects.filter_map(|object| Pods::read(object, self.inventory).runtime_class()).map(Lookup::Object).collect()
    }

    /// What would exceed a bound of a quota while the workload is rolled out; nothing where the quota holds it.
    fn excess(&self, object: &Value, quota: &ResourceQuota, bound: &Bound) -> Option<String> {
        let pods = Pods::read(object, self.inventory);
        let running = self.stored.map(|stored| Pods::read(stored, self.inventory));
        let scheduled = running.as_ref().filter(|running| pods.each_node && !running.each_node);
        if pods.each_node && scheduled.is_none() {
            return Some("and on how many nodes it will run is not known".to_owned());
        }
        let number = scheduled.map_or(pods.number, |running| running.number);
        let surge = count_surge(object, number);
        let at_once = number.saturating_add(surge);
        let each =
            running.map_or(0, |running| count_memory(&running, quota, bound)).max(count_memory(&pods, quota, bound));
        let key = (quota.name.clone(), bound.resource);
        let others = *self.taken.borrow_mut().entry(key).or_insert_with(|| self.taken_by_others(quota, bound));
        if at_once.saturating_mul(each).saturating_add(others) <= bound.hard {
            return None;
        }
        let taken = if others == 0 { String::new() } else { format!("others take {}, ", Quantity::of_bytes(others)) };
        let (pods, do_not) = if at_once == 1 { ("Pod", "does not") } else { ("Pods", "do not") };
        let why = if surge == 0 { "" } else { ", as many as a rollout may run" };
        Some(format!("{taken}and {at_once} {pods} of {} {do_not} fit{why}", Quantity::of_bytes(each)))
    }

    /// What a quota has given out to others, and what these still wait for, in bytes. Of what it has given out only those
    /// Pods of the workload are taken off that are surely there, and surely counted.
    fn taken_by_others(&self, quota: &ResourceQuota, bound: &Bound) -> u64 {
        let nothing = Snapshot::new(); // What a LimitRange gives now it may not have given when the Pods were made.
        let own = self.stored.map_or(0, |stored| {
            let pods = Pods::read(stored, &nothing).with_overhead(self.inventory);
            if quota.surely_counts(&pods) {
                pods.memory(bound.counted).saturating_mul(count_updated(stored))
            } else {
                0
            }
        });
        let mut taken = bound.used.map_or(0, |used| used.saturating_sub(own));
        for other in &self.others {
            let pods = Pods::read(other, self.inventory);
            let made = if bound.used.is_some() { count_updated(other) } else { 0 };
            let waiting = pods.number.saturating_sub(made);
            taken = taken.saturating_add(count_memory(&pods, quota, bound).saturating_mul(waiting));
        }
        taken
    }
}

/// What bounds the memory of a namespace. The workloads, of which some may wait for their Pods, matter only beside a quota.
pub(crate) fn namespace_lookups(namespace: &str, inventory: &dyn Inventory) -> Vec<Lookup> {
    let quotas = Lookup::All(&Kind::RESOURCE_QUOTA, namespace.to_owned());
    let mut lookups = Vec::new();
    if !read_quotas(inventory.look(&quotas)).is_empty() {
        lookups.push(Lookup::All(&Kind::LIMIT_RANGE, namespace.to_owned()));
        lookups.extend(related::workload_lookups(namespace));
    }
    lookups.push(quotas);
    lookups
}

/// The quotas that bound memory.
pub(super) fn read_quotas(seen: Seen<&[Arc<Value>]>) -> Vec<ResourceQuota> {
    seen.found().unwrap_or_default().iter().filter_map(|quota| ResourceQuota::read(quota)).collect()
}

/// Whether `pods` have a higher memory request or limit than `other`.
fn takes_more_memory(pods: &Pods, other: &Pods) -> bool {
    [Counted::Requests, Counted::Limits].iter().any(|counted| pods.memory(*counted) > other.memory(*counted))
}

/// What a quota may count of one Pod, in bytes.
fn count_memory(pods: &Pods, quota: &ResourceQuota, bound: &Bound) -> u64 {
    if quota.may_count(pods) { pods.memory(bound.counted) } else { 0 }
}
