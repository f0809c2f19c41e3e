//! Fixes the components that an update restarts anyway. Their owned values are removed from the draft ("released"), and
//! the rules compute the values again.

use std::collections::BTreeSet;

use serde_json::Value;

use super::keep::{keep_limit_range_default_limits, keep_requests_within_limits, restore_needed_owned_values};
use super::preserve::PreservedResource;
use crate::engine::assess::assessment::{Assessment, FieldWrite};
use crate::engine::assess::assessor::{Assessor, OwnedValueSource};
use crate::engine::assess::withhold_reason::WithholdReason;
use crate::engine::mutate::patched::Mutation;
use crate::engine::request::intent::is_opted_out;
use crate::engine::request::prior::find_orphaned_workload;
use crate::engine::resource::{ComponentModel, Resource, expand_components};
use crate::kubernetes::Pointer;
use crate::operators::{ResourceField, ResourceOperator, are_equal_ignoring_quantity_format_and_zero_values};
use crate::patch;
use crate::patch::initial_limits::{self, InitialLimits};
use crate::patch::ownership::{MEMORY_LIMIT_PATH, MarkContent, MarkedObject};
use crate::patch::resource::{
    FieldEntries, FieldMark, ResourceDraft, copies_mark_to_pod_templates, exclude_mark_from_pod_templates,
    has_marked_value, restore_order_of_excluded_annotations,
};
use crate::patch::stages::{group_by_stage, repeat_until_unchanged, stage_of_finding};
use crate::rules::{SettingGroup, setting_group_of_rule};

/// The result of mutating an operator's resource.
pub(crate) struct FieldChanges<'p> {
    /// The resource to store.
    object: Value,
    /// The entries of the mark before the mutation.
    mark_before: FieldMark,
    /// The mark of `object`.
    mark_after: FieldMark,
    /// The findings that were fixed, including those whose fix only restored a previously owned value.
    pub(crate) applied: Vec<Assessment<'p>>,
    /// The findings that remain after the fixes. Empty if the request allows no field to be fixed.
    unfixed: Vec<Assessment<'p>>,
}

impl<'p> FieldChanges<'p> {
    /// Computes the resource to store; `None` if the fixes do not converge.
    pub(crate) fn new(
        assessor: &Assessor<'p, '_>,
        operator: &'static dyn ResourceOperator,
        received: MarkedObject,
    ) -> Option<Self> {
        let hidden = assessor.with_annotations_excluded_from_pods(operator, received.object);
        let received = received.mark.with_object(hidden.as_ref().unwrap_or(received.object));
        let mut preserved = PreservedResource::new(operator, assessor.history.stored, received);
        let before = preserved.mark_before.clone();
        let assessor = Assessor { owned: OwnedValueSource::InFields(&before), ..*assessor };
        let (mut applied, mut unfixed) = (Vec::new(), Vec::new());
        if preserved.has_fixable_fields() {
            let released = remove_owned_values_of_restarting_components(&assessor, &mut preserved, received.object);
            keep_limit_range_default_limits(&assessor, &mut preserved, &released);
            unfixed = apply_fixes_and_list_unfixed(&assessor, &mut preserved, &mut applied)?;
            let mut needed = released.clone();
            needed.retain(|field, _| !field.is_withdrawn());
            preserved.draft.field_mark.waiting.retain(|field, _| !field.is_withdrawn());
            restore_needed_owned_values(&assessor, &mut preserved.draft, &needed, &unfixed);
            if let Some(stored) = assessor.history.stored
                && preserved.restarting_components.is_empty()
            {
                restore_owned_values_that_no_fix_wrote(&mut preserved.draft, &released, stored.object);
            }
        }
        preserved.draft.move_stored_buffer_keys(assessor.history.stored.map(|stored| stored.object));
        let mut object = preserved.draft.object;
        let mut mark = MarkContent { listed: preserved.draft.field_mark.to_mark(), ..received.mark.content.clone() };
        let after = FieldMark::from_listed_entries(&object, &mark.listed);
        if let Some(stored) = assessor.history.stored {
            mark.record = patch::earlier_maxmemory::build_record_after_update(stored, &after);
        }
        if operator.bumps_generation_by_rewriting_new_resource() {
            let is_patched = !preserved.restarting_components.is_empty()
                || assessor.newly_excludes_annotation_from_pods(operator, received.object);
            initial_limits::write_initial_limits(
                &mut mark,
                compute_initial_limits_record(&assessor, &object, is_patched).as_ref(),
            );
        }
        if mark != received.mark.content {
            mark.write_to_object(&mut object);
        }
        // If the mark is already copied into the Pod templates, excluding it would restart the Pods, so that waits for
        // a rollout.
        if !preserved.restarting_components.is_empty()
            || !assessor.prior_object().is_some_and(|stored| copies_mark_to_pod_templates(operator, stored))
        {
            exclude_mark_from_pod_templates(operator, &mut object);
        }
        if let Some(stored) = assessor.prior_object()
            && hidden.is_some()
        {
            restore_order_of_excluded_annotations(operator, stored, &mut object);
        }
        Some(Self { object, mark_before: before, mark_after: after, applied, unfixed })
    }

    /// Converts the changes into a `Mutation`. A fix is reported once for each rule and field, and only if it writes a
    /// value that was not owned before or replaces a different value of the user's.
    pub(crate) fn into_mutation(self) -> Mutation<'p> {
        let mut warnings = Vec::new();
        for reason in self.applied.iter().flat_map(|assessment| &assessment.withhold_reasons) {
            if let WithholdReason::MaxmemoryKeptLower(warning) = reason {
                warnings.push(warning.clone());
            }
        }
        let mut fixed: Vec<Assessment> = Vec::new();
        for assessment in self.applied {
            let is_already_reported = assessment.field_writes.iter().all(|write| {
                only_restores_owned_value(write, &self.mark_before.owned, &self.mark_after.owned)
                    || fixed.iter().any(|other| {
                        other.finding.rule == assessment.finding.rule && other.fix_writes_operator_field(&write.field)
                    })
            });
            if !is_already_reported {
                fixed.push(assessment);
            }
        }
        let fixed = fixed.into_iter().map(Assessment::into_finding).collect();
        Mutation { object: Some(self.object), fixed, unfixed: self.unfixed, warnings }
    }
}

/// Returns the record of the memory limits that the resource was created with. The record changes only in an update
/// that is patched anyway, and a record in the received object is ignored.
fn compute_initial_limits_record(assessor: &Assessor, object: &Value, is_patched: bool) -> Option<InitialLimits> {
    let Some(stored) = assessor.history.stored else {
        // A resource that is recreated over existing data gets no record, because it may roll back to its predecessor's
        // limit.
        let components =
            if assessor.is_new_workload() { expand_components(object, assessor.surroundings) } else { Vec::new() };
        return assessor.may_patch_resource(object, &components).then(|| InitialLimits::for_new_resource(object));
    };
    let limits = InitialLimits::from_mark(&stored.mark.content).filter(|_| !is_opted_out(object))?;
    if is_patched { limits.advance_generation_if_limits_unchanged(stored.object, object) } else { Some(limits) }
}

/// Returns true if `write` sets the previously owned value, and replaces the same value of the user's as before.
fn only_restores_owned_value(write: &FieldWrite, before: &FieldEntries, after: &FieldEntries) -> bool {
    let Some(before) = before.get(&write.field).filter(|entry| entry.set == write.value) else { return false };
    let replaced = after.get(&write.field).and_then(|entry| entry.was.as_ref()).filter(|was| !was.is_array());
    replaced.is_none_or(|replaced| {
        before.was.as_ref().is_some_and(|was| are_equal_ignoring_quantity_format_and_zero_values(was, replaced))
    })
}

/// Removes the owned values of the restarting components from the draft, and returns their entries. An owned resource
/// amount or probe timing that replaced the user's value stays if the received object contains it.
fn remove_owned_values_of_restarting_components(
    assessor: &Assessor,
    preserved: &mut PreservedResource,
    received: &Value,
) -> FieldEntries {
    let mut released = FieldEntries::new();
    // A resource that is recreated over existing data already ran with the values in the request, so they stay.
    if assessor.history.stored.is_none() && !assessor.is_new_workload() {
        return released;
    }
    for (field, entry) in preserved.draft.field_mark.owned.clone() {
        let stays = entry.via.is_none() && entry.was.is_some() && has_marked_value(received, &field, &entry);
        let stays = stays && !is_opted_out(received) && !assessor.is_unschedulable_memory_request(received, &field);
        if !stays && preserved.can_change_without_extra_restart(&field) {
            preserved.draft.revert_owned_value(&field, &entry);
            released.insert(field, entry);
        }
    }
    keep_requests_within_limits(&mut preserved.draft);
    released
}

/// Restores the `previously_owned` values that no fix wrote again, in their stored order, because only a rollout may remove a
/// value.
fn restore_owned_values_that_no_fix_wrote(draft: &mut ResourceDraft, previously_owned: &FieldEntries, stored: &Value) {
    for (field, entry) in previously_owned {
        if !draft.field_mark.owned.contains_key(field) {
            draft.restore_owned_value(field, entry);
        }
    }
    if draft.field_mark.owned.iter().all(|(field, entry)| has_marked_value(stored, field, entry)) {
        draft.restore_stored_directive_order(stored);
    }
}

/// Applies the fixes stage by stage, and returns the remaining findings; `None` if the fixes do not converge.
fn apply_fixes_and_list_unfixed<'p>(
    assessor: &Assessor<'p, '_>,
    preserved: &mut PreservedResource,
    applied: &mut Vec<Assessment<'p>>,
) -> Option<Vec<Assessment<'p>>> {
    let (mut assessments, mut ineffective_fields) = (Vec::new(), BTreeSet::new());
    let is_settled = repeat_until_unchanged(|_| {
        let components = expand_components(&preserved.draft.object, assessor.surroundings);
        assessments = assessor.assess(Resource { object: &preserved.draft.object, components: &components });
        let mut applicable: Vec<&Assessment> = assessments
            .iter()
            .filter(|assessment| can_apply_fix(assessor, preserved, &components, assessment))
            .collect();
        applicable.retain(|assessment| {
            assessment.field_writes.iter().all(|write| !ineffective_fields.contains(&write.field))
        });
        let Some(applicable) = group_by_stage(applicable, |assessment| stage_of_finding(&assessment.finding)).next()
        else {
            return false;
        };
        ineffective_fields.extend(write_fixes_and_list_ineffective_fields(&mut preserved.draft, applicable, applied));
        true
    });
    is_settled.then_some(assessments)
}

/// Writes the fixes of one stage into `draft`. Returns the fields that could not be written or that had no effect.
fn write_fixes_and_list_ineffective_fields<'p>(
    draft: &mut ResourceDraft,
    applicable: Vec<&Assessment<'p>>,
    applied: &mut Vec<Assessment<'p>>,
) -> Vec<ResourceField> {
    let mut ineffective_fields = Vec::new();
    // If a finding remains after its fix was written, the field's value does not reach the server.
    let is_written =
        |write: &FieldWrite| write.field.read_effective_value(&draft.object).as_ref() == Some(&write.value);
    let (still_failing, applicable): (Vec<&Assessment>, Vec<&Assessment>) =
        applicable.into_iter().partition(|assessment| assessment.field_writes.iter().all(is_written));
    for write in still_failing.iter().flat_map(|assessment| &assessment.field_writes) {
        if let Some(entry) = draft.field_mark.owned.get(&write.field).cloned() {
            draft.revert_owned_value(&write.field, &entry);
        }
        applied.retain(|assessment| !assessment.fix_writes_operator_field(&write.field));
        ineffective_fields.push(write.field.clone());
    }
    for assessment in applicable {
        let mut fixed = draft.clone();
        let is_of_request = setting_group_of_rule(&assessment.finding.rule) == Some(SettingGroup::Request);
        let mut put = |FieldWrite { field, value, derived }: &FieldWrite| {
            if is_of_request && field.directive_name_or_path_in_block() == MEMORY_LIMIT_PATH {
                fixed.write_limit_from_limit_range(field, value)
            } else {
                fixed.write_owned_value(field, value, derived.as_ref())
            }
        };
        if assessment.field_writes.iter().all(&mut put) {
            *draft = fixed;
            applied.push(assessment.clone());
        } else {
            ineffective_fields.extend(assessment.field_writes.iter().map(|write| write.field.clone()));
        }
    }
    ineffective_fields
}

fn can_apply_fix(
    assessor: &Assessor,
    preserved: &PreservedResource,
    components: &[ComponentModel],
    assessment: &Assessment,
) -> bool {
    let Some(component) = components.get(assessment.component_index) else { return false };
    let orphan = if assessor.history.stored.is_none() {
        find_orphaned_workload(component, assessor.surroundings.inventory)
    } else {
        None
    };
    assessment.should_apply_fix(assessor.policies)
        && assessment.field_writes.iter().all(|write| {
            preserved.can_change_without_extra_restart(&write.field)
                && orphan.is_none_or(|orphan| workload_already_has_value(orphan, component, write))
        })
}

/// Returns true if `workload` already has the value of `write`, so that writing the value restarts no Pod.
fn workload_already_has_value(workload: &Value, component: &ComponentModel, write: &FieldWrite) -> bool {
    let container =
        component.operator_generated_container().and_then(|container| patch::container_at(workload, &container.name));
    let at = container.map(|at: Pointer| at.join(&write.field.path_in_container_or_directive_name().replace('.', "/")));
    at.and_then(|at| at.find(workload))
        .is_some_and(|value| are_equal_ignoring_quantity_format_and_zero_values(value, &write.value))
}
