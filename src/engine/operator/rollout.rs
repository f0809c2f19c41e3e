//! Fixes the components that an update restarts anyway. Their owned values are removed from the draft ("released"), and
//! the rules compute the values again.

use std::collections::BTreeSet;

use serde_json::Value;

use super::carry::Carried;
use super::keep::{fit_amounts, keep_default_limits, keep_released, list_open_limits};
use crate::engine::assess::assessment::{Assessment, Write};
use crate::engine::assess::assessor::{Assessor, Owned};
use crate::engine::assess::hold::Hold;
use crate::engine::mutate::patched::Mutation;
use crate::engine::request::intent::is_opted_out;
use crate::engine::request::past::find_orphan;
use crate::engine::resource::{Part, Resource, expand_parts};
use crate::kubernetes::Pointer;
use crate::operators::{Field, Operator, same_meaning};
use crate::patch;
use crate::patch::first_limits::{self, FirstLimits};
use crate::patch::ownership::{LIMIT, MarkContent, MarkedObject};
use crate::patch::resource::{Draft, Entries, Marked, exposes_mark, hide_mark, holds, order_hidden_annotations};
use crate::patch::stages::{by_stage, settle, stage_of};
use crate::rules::{SettingGroup, ruleset, settings_of};

/// The result of mutating an operator's resource.
pub(crate) struct FieldChanges<'p> {
    /// The resource to store.
    object: Value,
    /// The entries of the mark before the mutation.
    before: Marked,
    /// The mark of `object`.
    after: Marked,
    /// The findings that were fixed, including those whose fix only restored a previously owned value.
    pub(crate) applied: Vec<Assessment<'p>>,
    /// The findings that remain after the fixes. Empty if the request allows no field to be fixed.
    left: Vec<Assessment<'p>>,
}

impl<'p> FieldChanges<'p> {
    /// Computes the resource to store; `None` if the fixes do not converge.
    pub(crate) fn new(
        assessor: &Assessor<'p, '_>,
        operator: &'static dyn Operator,
        received: MarkedObject,
    ) -> Option<Self> {
        let hidden = assessor.hide_annotations(operator, received.object);
        let received = received.mark.on(hidden.as_ref().unwrap_or(received.object));
        let mut preserved = Carried::new(operator, assessor.stored, received);
        let before = preserved.before.clone();
        let assessor = Assessor { owned: Owned::InFields(&before), ..*assessor };
        let (mut applied, mut unfixed) = (Vec::new(), Vec::new());
        if preserved.may_be_fixed() {
            let released = release(&assessor, &mut preserved, received.object);
            let mut limits = list_open_limits(&preserved.draft, &released);
            limits.retain(|limit| preserved.may_change(limit) && (assessor.stored.is_some() || assessor.is_new()));
            keep_default_limits(&assessor, &mut preserved.draft, &released, &limits);
            unfixed = apply_fixes(&assessor, &mut preserved, &mut applied)?;
            keep_released(&assessor, &mut preserved.draft, &released, &unfixed);
            if let Some(stored) = assessor.stored
                && preserved.rolling.is_empty()
            {
                keep_reopened(&mut preserved.draft, &released, stored.object);
            }
        }
        let mut object = preserved.draft.object;
        let mut mark = MarkContent { listed: preserved.draft.marked.to_mark(), ..received.mark.content.clone() };
        let after = Marked::new(&object, &mark.listed);
        if let Some(stored) = assessor.stored {
            mark.record = patch::earlier_maxmemory::record_after_update(stored, &after);
        }
        if operator.raises_generation() {
            let is_patched = !preserved.rolling.is_empty() || assessor.lists_new_annotation(operator, received.object);
            first_limits::write(&mut mark, find_first_limits(&assessor, &object, is_patched).as_ref());
        }
        if mark != received.mark.content {
            mark.write(&mut object);
        }
        // If the mark is already copied into the Pod templates, excluding it would restart the Pods, so that waits for
        // a rollout.
        if !preserved.rolling.is_empty()
            || !assessor.stored_value().is_some_and(|stored| exposes_mark(operator, stored))
        {
            hide_mark(operator, &mut object);
        }
        if let Some(stored) = assessor.stored_value()
            && hidden.is_some()
        {
            order_hidden_annotations(operator, stored, &mut object);
        }
        Some(Self { object, before, after, applied, left: unfixed })
    }

    /// Converts the changes into a `Mutation`. A fix is reported once for each rule and field, and only if it writes a
    /// value that was not owned before or replaces a different value of the user's.
    pub(crate) fn into_mutation(self) -> Mutation<'p> {
        let mut warnings = Vec::new();
        for reason in self.applied.iter().flat_map(|assessment| &assessment.holds) {
            if let Hold::KeptLower(warning) = reason {
                warnings.push(warning.clone());
            }
        }
        let mut fixed: Vec<Assessment> = Vec::new();
        for assessment in self.applied {
            let is_already_reported = assessment.writes.iter().all(|write| {
                restores(write, &self.before.owned, &self.after.owned)
                    || fixed
                        .iter()
                        .any(|other| other.violation.rule == assessment.violation.rule && other.writes_to(&write.field))
            });
            if !is_already_reported {
                fixed.push(assessment);
            }
        }
        let fixed = fixed.into_iter().map(Assessment::into_violation).collect();
        Mutation { object: Some(self.object), fixed, left: self.left, warnings }
    }
}

/// Returns the record of the memory limits that the resource was created with. The record changes only in an update
/// that is patched anyway, and a record in the received object is ignored.
fn find_first_limits(assessor: &Assessor, object: &Value, is_patched: bool) -> Option<FirstLimits> {
    let Some(stored) = assessor.stored else {
        // A resource that is recreated over existing data gets no record, because it may roll back to its predecessor's
        // limit.
        let components = if assessor.is_new() { expand_parts(object, assessor.surroundings) } else { Vec::new() };
        return assessor
            .may_patch(object, &components, ruleset::records_first_limits)
            .then(|| FirstLimits::of_new(object));
    };
    let limits = FirstLimits::of(&stored.mark.content).filter(|_| !is_opted_out(object))?;
    if is_patched { limits.after_update(stored.object, object) } else { Some(limits) }
}

/// Returns true if `write` sets the previously owned value, and replaces the same value of the user's as before.
fn restores(write: &Write, before: &Entries, after: &Entries) -> bool {
    let Some(before) = before.get(&write.field).filter(|entry| entry.set == write.value) else { return false };
    let replaced = after.get(&write.field).and_then(|entry| entry.was.as_ref()).filter(|was| !was.is_array());
    replaced.is_none_or(|replaced| before.was.as_ref().is_some_and(|was| same_meaning(was, replaced)))
}

/// Removes the owned values of the restarting components from the draft, and returns their entries. An owned resource
/// amount or probe timing that replaced the user's value stays if the received object contains it.
fn release(assessor: &Assessor, preserved: &mut Carried, received: &Value) -> Entries {
    let mut released = Entries::new();
    // A resource that is recreated over existing data already ran with the values in the request, so they stay.
    if assessor.stored.is_none() && !assessor.is_new() {
        return released;
    }
    for (field, entry) in preserved.draft.marked.owned.clone() {
        let stays = entry.via.is_none() && entry.was.is_some() && holds(received, &field, &entry);
        let stays = stays && !is_opted_out(received) && !assessor.must_return_field(received, &field);
        if !stays && preserved.may_change(&field) {
            preserved.draft.take_out(&field, &entry);
            released.insert(field, entry);
        }
    }
    fit_amounts(&mut preserved.draft);
    released
}

/// Restores the `released` values that no fix wrote again, in their stored order, because only a rollout may remove a
/// value.
fn keep_reopened(draft: &mut Draft, released: &Entries, stored: &Value) {
    for (field, entry) in released {
        if !draft.marked.owned.contains_key(field) {
            draft.put_back(field, entry);
        }
    }
    if draft.marked.owned.iter().all(|(field, entry)| holds(stored, field, entry)) {
        draft.restore_order(stored);
    }
}

/// Applies the fixes stage by stage, and returns the remaining findings; `None` if the fixes do not converge.
fn apply_fixes<'p>(
    assessor: &Assessor<'p, '_>,
    preserved: &mut Carried,
    applied: &mut Vec<Assessment<'p>>,
) -> Option<Vec<Assessment<'p>>> {
    let (mut assessments, mut ineffective_fields) = (Vec::new(), BTreeSet::new());
    let is_settled = settle(|_| {
        let components = expand_parts(&preserved.draft.object, assessor.surroundings);
        assessments = assessor.assess(Resource { object: &preserved.draft.object, parts: &components });
        let mut applicable: Vec<&Assessment> =
            assessments.iter().filter(|assessment| may_apply(assessor, preserved, &components, assessment)).collect();
        applicable
            .retain(|assessment| assessment.writes.iter().all(|write| !ineffective_fields.contains(&write.field)));
        let Some(applicable) = by_stage(applicable, |assessment| stage_of(&assessment.violation)).next() else {
            return false;
        };
        ineffective_fields.extend(write_stage(&mut preserved.draft, applicable, applied));
        true
    });
    is_settled.then_some(assessments)
}

/// Writes the fixes of one stage into `draft`. Returns the fields that could not be written or that had no effect.
fn write_stage<'p>(
    draft: &mut Draft,
    applicable: Vec<&Assessment<'p>>,
    applied: &mut Vec<Assessment<'p>>,
) -> Vec<Field> {
    let mut ineffective_fields = Vec::new();
    // If a finding remains after its fix was written, the field's value does not reach the server.
    let (still_failing, applicable): (Vec<&Assessment>, Vec<&Assessment>) = applicable
        .into_iter()
        .partition(|assessment| assessment.writes.iter().all(|write| is_written(&draft.object, write)));
    for write in still_failing.iter().flat_map(|assessment| &assessment.writes) {
        if let Some(entry) = draft.marked.owned.get(&write.field).cloned() {
            draft.take_out(&write.field, &entry);
        }
        applied.retain(|assessment| !assessment.writes_to(&write.field));
        ineffective_fields.push(write.field.clone());
    }
    for assessment in applicable {
        let mut fixed = draft.clone();
        let is_of_request = settings_of(&assessment.violation.rule) == Some(SettingGroup::Request);
        let mut put = |Write { field, value, derived }: &Write| {
            if is_of_request && field.name() == LIMIT {
                fixed.put_default_limit(field, value)
            } else {
                fixed.put(field, value, derived.as_ref())
            }
        };
        if assessment.writes.iter().all(&mut put) {
            *draft = fixed;
            applied.push(assessment.clone());
        } else {
            ineffective_fields.extend(assessment.writes.iter().map(|write| write.field.clone()));
        }
    }
    ineffective_fields
}

fn may_apply(assessor: &Assessor, preserved: &Carried, components: &[Part], assessment: &Assessment) -> bool {
    let Some(component) = components.get(assessment.part) else { return false };
    let orphan = if assessor.stored.is_none() { find_orphan(component, assessor.surroundings.inventory) } else { None };
    assessment.is_due(assessor.policies)
        && assessment.writes.iter().all(|write| {
            preserved.may_change(&write.field) && orphan.is_none_or(|orphan| runs_with(orphan, component, write))
        })
}

/// Returns true if `workload` already has the value of `write`, so that writing the value restarts no Pod.
fn runs_with(workload: &Value, component: &Part, write: &Write) -> bool {
    let container = component.container().and_then(|container| patch::container_at(workload, &container.name));
    let at = container.map(|at: Pointer| at.join(&write.field.container_path().replace('.', "/")));
    at.and_then(|at| at.find(workload)).is_some_and(|value| same_meaning(value, &write.value))
}

fn is_written(resource: &Value, write: &Write) -> bool {
    write.field.get(resource).as_ref() == Some(&write.value)
}
