//! Restricts fixes to live fields, which the operator applies to running servers without a rollout, and reads the facts
//! from which `bound` paces a maxmemory.

use serde_json::Value;

use crate::engine::assess::assessment::{Assessment, FieldWrite};
use crate::engine::assess::assessor::Assessor;
use crate::engine::assess::withhold_reason::WithholdReason;
use crate::engine::bound::{FieldValue, Running, find_maxmemory, pace};
use crate::engine::findings::derivation::effective_maxmemory_derivation;
use crate::engine::resource::{ComponentModel, Resource, find_components_reading_field};
use crate::kubernetes::{Lookup, ObjectRef, quote_for_shell};
use crate::operators::{ResourceField, find_operator_of_resource};
use crate::patch::Entry;
use crate::patch::earlier_maxmemory::read_highest_earlier_maxmemory;
use crate::patch::resource::FieldMark;
use crate::policy::{Action, Policy};
use crate::rules::maxmemory::headroom::max_data_bytes_under_limit;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{self, Derivation, Derived, Edit, Measurement, OutputBufferClass};

impl Assessor<'_, '_> {
    /// Restricts a fix to a live field to a value that is safe for the running servers, or withholds the fix.
    pub(super) fn make_live_field_fix_safe_or_withhold(
        &self,
        assessment: &mut Assessment,
        resource: Resource,
        marked: &FieldMark,
    ) {
        let Some(write) =
            assessment.field_writes.first().filter(|write| write.field.is_applied_without_restart()).cloned()
        else {
            return;
        };
        let buffer = OutputBufferClass::from_directive_name(write.field.directive_name_or_path_in_block());
        // New resources and undelivered fixes affect no running server, and an output buffer limit evicts no keys.
        if self.is_new_workload() || !assessment.is_directive_delivery_allowed() || buffer.is_some() {
            return;
        }
        if !assessment.has_safe_fix() {
            for reason in &mut assessment.withhold_reasons {
                if let WithholdReason::Risk(withheld) = reason {
                    withheld.is_adoptable = false;
                }
            }
            return;
        }
        let safe_write = match write.maxmemory_bytes() {
            Some(_) => self.choose_safe_live_maxmemory(&write, resource, assessment.policy, marked),
            None => self
                .prior_object()
                .filter(|old| write.field.read_effective_value(old).as_ref() == Some(&write.value))
                .map(|_| write.clone()),
        };
        let Some(safe_write) = safe_write
            .filter(|safe_write| write.field.read_effective_value(resource.object).as_ref() != Some(&safe_write.value))
        else {
            assessment.withhold_fix_as_risky("it would reach running servers at once", false);
            return;
        };
        if let Some((kept, wanted)) =
            safe_write.maxmemory_bytes().zip(write.maxmemory_bytes()).filter(|(kept, wanted)| kept < wanted)
        {
            let warning = warn_of_maxmemory_kept_lower(resource.object, &write.field, kept, wanted);
            assessment.add_withhold_reason(WithholdReason::MaxmemoryKeptLower(warning));
        }
        if let Some(fix) = &mut assessment.finding.fix
            && let [Edit::Directive { value, .. }] = fix.edits.as_mut_slice()
            && let Some(bytes) = safe_write.maxmemory_bytes()
        {
            *value = size::format_redis_size(bytes);
        }
        assessment.field_writes = vec![safe_write];
    }

    /// Returns true if the finding asks a live maxmemory to follow the memory limit, and the update does not lower that
    /// limit. The maxmemory must then not change in the same update as the limit.
    pub(super) fn must_change_maxmemory_after_rollout(&self, assessment: &Assessment, resource: Resource) -> bool {
        find_live_maxmemory_field_for_finding(assessment, resource)
            .is_some_and(|field| !self.lowers_memory_limit(resource, &field))
    }

    /// Returns a warning if the update raises a live maxmemory to or above the memory limit of the running Pods, which
    /// get the new value immediately.
    pub(crate) fn warn_of_maxmemory_above_running_limit(&self, resource: &Value) -> Option<String> {
        let stored = self.prior_object()?;
        for old in self.history.old_components {
            let Some(memory) = old.operator_generated_redis_server().map(|server| &server.memory) else { continue };
            let fields = old.directive_fields(resource, MAXMEMORY);
            let Some(field) = fields.iter().find(|field| field.is_applied_without_restart()) else { continue };
            let [before, now] =
                [stored, resource].map(|object| size::parse_redis_size(field.read_effective_value(object)?.as_str()?));
            let is_reported =
                self.policies.effective_mode_of_policy(self.policy_for_component(resource, old)).cap() >= Action::Warn;
            if is_reported && now > before && memory.limit_bytes().is_some_and(|limit| now >= Some(limit)) {
                let ending = if FieldMark::read(resource).owned.contains_key(field) {
                    "a Pod that fills up before the rollout replaces it can be OOM-killed"
                } else {
                    "raise the limit first, and maxmemory after the rollout"
                };
                return Some(format!(
                    "maxmemory {} in {} reaches the running Pods of {} at once, and their memory limit is {}; {ending}",
                    field.read_effective_value(resource)?.as_str()?,
                    field.display_path(),
                    old.name(),
                    memory.limit_text()?
                ));
            }
        }
        None
    }

    /// Lists the look-ups of the child workloads whose status decides whether an owned live maxmemory may be raised to
    /// match its memory limit, or be rolled back to an earlier value.
    pub(crate) fn list_lookups_for_live_maxmemory(&self, marked: &FieldMark) -> Vec<Lookup> {
        let Some(stored) = self.history.stored else { return Vec::new() };
        let mut lookups = Vec::new();
        for (field, entry) in marked.owned.iter().filter(|(field, _)| {
            field.is_applied_without_restart() && field.directive_name_or_path_in_block() == MAXMEMORY
        }) {
            let readers = find_components_reading_field(stored.object, self.history.old_components, field);
            if smallest_memory_limit_among_components(&readers) > entry.limit_bytes()
                || read_highest_earlier_maxmemory(stored, field).is_some()
            {
                lookups.extend(
                    readers.iter().flat_map(|(_, component)| component.list_child_workloads()).map(Lookup::Object),
                );
            }
        }
        lookups
    }

    /// Returns true if the update lowers the smallest memory limit of the components that read `field`, or sets their
    /// first limit.
    fn lowers_memory_limit(&self, resource: Resource, field: &ResourceField) -> bool {
        let smallest = |object: &Value, components: &[ComponentModel]| {
            smallest_memory_limit_among_components(&find_components_reading_field(object, components, field))
        };
        let before = self.prior_object().and_then(|stored| smallest(stored, self.history.old_components));
        smallest(resource.object, resource.components).is_some_and(|now| before.is_none_or(|before| now < before))
    }

    /// Returns the maxmemory nearest to `write` that is safe for the running servers; `None` if one of them has no
    /// known maxmemory, and `adopt` has not measured it.
    fn choose_safe_live_maxmemory(
        &self,
        write: &FieldWrite,
        new: Resource,
        policy: &Policy,
        marked: &FieldMark,
    ) -> Option<FieldWrite> {
        let (field, wanted) = (&write.field, write.maxmemory_bytes()?);
        let old = find_components_reading_field(self.prior_object()?, self.history.old_components, field);
        let adoption = Measurement::read_if_adopted(new.object);
        let mut highest = None;
        for (_, component) in &old {
            let server = &component.operator_generated_redis_server()?.name;
            let bytes = match (find_maxmemory(Some(&component.model), server), &adoption) {
                (Some(bytes), _) => bytes,
                (None, Some(adoption)) if adoption.data.contains_key(server) => {
                    adoption.highest_maxmemory_set(server).unwrap_or(wanted)
                }
                // A component without Pods has no data to measure.
                (None, Some(_)) if component.pod_count() == Some(0) => continue,
                (None, _) => return None,
            };
            highest = highest.max(Some(bytes));
        }
        let entry = marked.owned.get(field);
        let mut running = self.read_running(new, field, to_marked_value(highest?, entry));
        running.is_owned = entry.is_some();
        let derivation = effective_maxmemory_derivation(policy, new.object);
        let share_before = effective_maxmemory_derivation(policy, self.prior_object()?).asked_share();
        running.may_lower |= derivation.asked_share().is_some_and(|share| Some(share) != share_before);
        let is_rollout_complete = old.iter().all(|(_, component)| {
            component.list_child_workloads().iter().all(|child| self.all_pods_have_stored_limit(component, child))
        });
        if is_rollout_complete && let Some(derived) = derive_maxmemory_per_component(&old, derivation) {
            running.derived = derived.into_iter().min_by_key(|value| value.bytes);
        }
        let FieldValue { bytes, derived } =
            pace(FieldValue { bytes: wanted, derived: write.derived.clone() }, &running);
        Some(FieldWrite { field: field.clone(), value: size::format_redis_size(bytes).into(), derived })
    }

    /// Reads the state of the servers that get their maxmemory `value` from `field`.
    pub(super) fn read_running(&self, new: Resource, field: &ResourceField, value: FieldValue) -> Running {
        let mut running = Running { value, may_lower: self.lowers_memory_limit(new, field), ..Running::default() };
        let Some(stored) = self.history.stored else { return running };
        let old = find_components_reading_field(stored.object, self.history.old_components, field);
        let (limit, is_live) = (smallest_memory_limit_among_components(&old), field.is_applied_without_restart());
        let marked = FieldMark::from_marked_object(stored);
        let entry = marked.owned.get(field);
        // While a rollout that raises the memory limit is unfinished, the old Pods do not have the stored limit yet.
        let lags = entry.is_some_and(|entry| limit > entry.limit_bytes());
        if !(is_live && lags && old.iter().any(|(_, component)| self.has_unfinished_rollout(component))) {
            running.earlier = read_highest_earlier_maxmemory(stored, field);
        }
        if is_live && old.iter().all(|(_, component)| self.are_all_pods_ready_with_stored_limit(component)) {
            running.ceiling = limit.map(|limit| to_marked_value(max_data_bytes_under_limit(limit), entry));
        }
        running
    }
}

fn warn_of_maxmemory_kept_lower(resource: &Value, field: &ResourceField, kept: u64, wanted: u64) -> String {
    let [kept, wanted] = [kept, wanted].map(size::format_redis_size);
    let target = ObjectRef::of(resource);
    let (name, namespace) = (quote_for_shell(&target.name), quote_for_shell(&target.namespace));
    let step = if find_operator_of_resource(&target).is_some_and(|operator| operator.resends_live_fields(resource)) {
        let kind = target.kind.to_lowercase();
        format!("at once. After the rollout, run: kubectl patch {kind} {name} -n {namespace} --type=merge -p '{{}}'")
    } else {
        "during the rollout. It rises at the next one".to_owned()
    };
    format!("{name}: maxmemory is {kept}, not {wanted}: {} reaches the old Pods {step}", field.display_path())
}

/// Returns a value that keeps the limit and the formula of the mark's entry.
fn to_marked_value(bytes: u64, entry: Option<&Entry>) -> FieldValue {
    let derived = entry.and_then(|entry| Some(Derived { limit: entry.limit.clone()?, by: entry.derive.clone()? }));
    FieldValue { bytes, derived }
}

/// Returns the live field that sets maxmemory, if the finding's rule requires maxmemory to follow the memory limit.
pub(super) fn find_live_maxmemory_field_for_finding(
    assessment: &Assessment,
    resource: Resource,
) -> Option<ResourceField> {
    let name = rules::entry(&assessment.finding.rule)?.info.follows_limit?;
    let fields = resource.components.get(assessment.component_index)?.directive_fields(resource.object, name);
    fields
        .into_iter()
        .find(|field| field.is_applied_without_restart() && field.read_effective_value(resource.object).is_some())
}

fn smallest_memory_limit_among_components(readers: &[(usize, &ComponentModel)]) -> Option<u64> {
    readers.iter().filter_map(|(_, component)| component.server_memory_limit_bytes()).min()
}

/// Returns `None` unless a maxmemory can be derived for each component.
pub(super) fn derive_maxmemory_per_component(
    readers: &[(usize, &ComponentModel)],
    derivation: Derivation,
) -> Option<Vec<FieldValue>> {
    let mut values = Vec::new();
    for (_, component) in readers {
        let server = component.operator_generated_redis_server()?;
        let bytes = derivation.maxmemory_for(&component.model, server, server.memory.limit_bytes()?)?;
        let derived = Some(Derived { limit: server.memory.limit_text()?, by: derivation.name() });
        values.push(FieldValue { bytes, derived });
    }
    Some(values)
}
