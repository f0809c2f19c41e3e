//! Keeps an adoption through the updates that drop its annotations, and says what it gives to the next Pod.

use std::sync::Arc;

use json_patch::PatchOperation;
use serde_json::{Value, json};

use super::request::intent::is_opted_out;
use super::request::sender::Sender;
use super::verdict::Request;
use crate::kubernetes::{Quantity, is_being_deleted, string_in_map};
use crate::patch::ownership::{MEMORY_LIMIT_PATH, MEMORY_REQUEST_PATH, ParsedMark};
use crate::patch::{self, Entry, Key, Mark};
use crate::policy::{DeliveryMode, Mode, Policies, Policy, Target};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{ADOPT, MEASURED_ANNOTATION, MeasuredPeak, Measurement, Ratio, has_no_maxmemory};
use crate::workload::{Container, Workload};

/// Puts the annotations of the stored adoption or recorded maxmemory back into an update that merely lacks them, and returns that patch.
pub(super) fn restore_adoption(
    policies: &Policies,
    request: &mut Request,
    sender: Option<&Sender>,
) -> Vec<PatchOperation> {
    let Some(stored) = request.old.as_deref() else { return Vec::new() };
    let lacks = |key| string_in_map(&request.object, "/metadata/annotations", key).is_none();
    if !lacks(MEASURED_ANNOTATION) || request.subresource.is_some() || is_being_deleted(&request.object) {
        return Vec::new();
    }
    let adoption = Measurement::read_if_adopted(stored);
    let records_bound = MeasuredPeak::read(stored).is_some_and(|peak| !peak.maxmemory.is_empty());
    if (adoption.is_none() && !records_bound)
        || sender.is_some_and(Sender::removes_annotations_on_purpose)
        || policies.of(&Target::namespace(&request.target.namespace)).exempts(&request.user)
    {
        return Vec::new();
    }
    let mut annotations = json!({MEASURED_ANNOTATION: stored["metadata"]["annotations"][MEASURED_ANNOTATION]});
    if adoption.is_some_and(|adoption| adoption.annotated) && lacks(ADOPT) {
        annotations[ADOPT] = "true".into();
    }
    let sent = Arc::clone(&request.object);
    json_patch::merge(Arc::make_mut(&mut request.object), &json!({"metadata": {"annotations": annotations}}));
    patch::diff(&sent, &request.object)
}

/// Returns the measurement of a workload whose new Pods get their maxmemory from it.
pub(super) fn read_enforced_adoption(policies: &Policies, policy: &Policy, workload: &Value) -> Option<Measurement> {
    let measurement = Measurement::read_if_adopted(workload)?;
    may_give_pods_maxmemory(policies, policy, workload).then_some(measurement)
}

/// Returns true if the policy lets the webhook add a maxmemory to the Pods of `workload`.
pub(super) fn may_give_pods_maxmemory(policies: &Policies, policy: &Policy, workload: &Value) -> bool {
    policies.effective_mode_of_policy(policy) == Mode::Enforce
        && policy.delivery == DeliveryMode::Auto
        && policy.list_rules_that_mutate_workloads().any(|rule| rule.info.adds_directive == Some(MAXMEMORY))
        && !is_opted_out(workload)
}

/// Returns true if a server of the adopted `workload` gets the adoption's maxmemory. That also holds if its
/// configuration is unread, because `adopt` measured that it had none, unless the owner has had a maxmemory since.
pub(crate) fn takes_adopted_maxmemory(server: &Container, workload: &Value) -> bool {
    has_no_maxmemory(server)
        || (server.has_place_beside_unread_maxmemory()
            && !ParsedMark::read(workload).waiting.entries.contains_key(&Key::directive(&server.name, MAXMEMORY)))
}

/// Returns the maxmemory that the next Pod of `workload` gets from its adoption, if `server` takes it.
pub(super) fn find_adopted_maxmemory(
    policies: &Policies,
    policy: &Policy,
    workload: &Value,
    server: &Container,
) -> Option<u64> {
    let measurement = read_enforced_adoption(policies, policy, workload)?;
    let bytes = measurement.maxmemory_for_next_pod(&server.name, server.memory.most_bytes(), policy.derivation.ratio);
    bytes.filter(|_| takes_adopted_maxmemory(server, workload))
}

/// A workload with the values of its adoption that no rollout has written yet.
pub(crate) struct PendingAdoption {
    /// The workload with these values in its Pod template and in its mark.
    pub(crate) object: Value,
    pub(crate) values: Vec<Key>,
    /// The containers that have no maxmemory even so.
    pub(crate) unbounded: Vec<String>,
    /// The containers that get no limit, because their measurement may no longer hold.
    pub(crate) unmeasured: Vec<String>,
}

impl PendingAdoption {
    /// Returns `None` if the workload is not adopted. The containers in `doubted` get no limit.
    pub(crate) fn read(workload: &Workload, object: &Value, ratio: Ratio, doubted: &[String]) -> Option<Self> {
        let measurement = Measurement::read_if_adopted(object).filter(|_| !is_opted_out(object))?;
        let mut adoption =
            Self { object: object.clone(), values: Vec::new(), unbounded: Vec::new(), unmeasured: Vec::new() };
        let mut mark = Mark::of(object);
        let owned = patch::ownership::still_owned(object);
        for name in measurement.data.keys() {
            let key = Key::directive(name, MAXMEMORY);
            let server = workload.servers().find(|server| server.name == *name);
            let written_limit = server.and_then(|server| server.memory.most_bytes());
            let first_limit = measurement.limits.get(name).copied().filter(|_| written_limit.is_none());
            let configured = server.and_then(|server| server.config.as_ref()?.maxmemory.value());
            if server.is_some_and(|server| takes_adopted_maxmemory(server, object))
                && let Some(bytes) = measurement.maxmemory_for_next_pod(name, written_limit.or(first_limit), ratio)
                && adoption.add_maxmemory(&mut mark, workload, &key, bytes)
            {
                if doubted.contains(name) {
                    adoption.unmeasured.push(name.clone());
                } else if let Some(limit) = first_limit {
                    adoption.add_limit(&mut mark, name, limit);
                }
            } else if configured.is_none_or(|setting| setting.value == 0)
                && !owned.entries.contains_key(&key)
                && patch::container_at(object, name).is_some()
            {
                adoption.unbounded.push(name.clone());
            }
        }
        mark.write(&mut adoption.object);
        Some(adoption)
    }

    fn add_maxmemory(&mut self, mark: &mut Mark, workload: &Workload, key: &Key, bytes: u64) -> bool {
        let value = size::format_redis_size(bytes);
        mark.entries.remove(key);
        let workload = workload.with_deliveries_if_unread();
        let is_added =
            patch::add_and_record_directive((&mut self.object, mark), &workload, key, &value, None) == Ok(true);
        self.values.extend(is_added.then(|| key.clone()));
        is_added
    }

    fn add_limit(&mut self, mark: &mut Mark, container_name: &str, limit: u64) {
        let Some(at) = patch::container_at(&self.object, container_name) else { return };
        let Some(container) = self.object.pointer_mut(at.as_str()) else { return };
        let amount = Value::from(Quantity::of_bytes(limit).to_string());
        for (path, field) in [(MEMORY_LIMIT_PATH, "limits"), (MEMORY_REQUEST_PATH, "requests")] {
            let was = container.pointer(&format!("/resources/{field}/memory")).cloned();
            json_patch::merge(container, &json!({"resources": {field: {"memory": amount}}}));
            let key = Key::directive(container_name, path);
            mark.entries.insert(key.clone(), Entry { set: amount.clone(), was, ..Entry::awaited() });
            self.values.push(key);
        }
    }
}
