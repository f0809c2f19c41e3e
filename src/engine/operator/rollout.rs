//! Fixes the components that restart anyway: their owned values are taken out, and the rules decide afresh.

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

/// The result of a mutation.
pub(crate) struct FieldChanges<'p> {
    /// The resource to store.
    object: Value,
    /// The mark before.
    before: Marked,
    /// The mark of `object`.
    after: Marked,
    /// The findings that were fixed, also by a value that was owned before.
    pub(crate) applied: Vec<Assessment<'p>>,
    /// The findings that are left on a resource that restarts Pods.
    left: Vec<Assessment<'p>>,
}

impl<'p> FieldChanges<'p> {
    /// Computes the resource to store; `None` if the fixes do not settle.
    pub(crate) fn new(
        assessor: &Assessor<'p, '_>,
        operator: &'static dyn Operator,
        received: MarkedObject,
    ) -> Option<Self> {
        let hidden = assessor.hide_annotations(operator, received.object);
        let received = received.mark.on(hidden.as_ref().unwrap_or(received.object));
        let mut carried = Carried::new(operator, assessor.stored, received);
        let before = carried.before.clone();
        let assessor = Assessor { owned: Owned::InFields(&before), ..*assessor };
        let (mut applied, mut left) = (Vec::new(), Vec::new());
        if carried.may_be_fixed() {
            let released = release(&assessor, &mut carried, received.object);
            let mut limits = list_open_limits(&carried.draft, &released);
            limits.retain(|limit| carried.may_change(limit) && (assessor.stored.is_some() || assessor.is_new()));
            keep_default_limits(&assessor, &mut carried.draft, &released, &limits);
            left = apply_fixes(&assessor, &mut carried, &mut applied)?;
            keep_released(&assessor, &mut carried.draft, &released, &left);
            if let Some(stored) = assessor.stored
                && carried.rolling.is_empty()
            {
                keep_reopened(&mut carried.draft, &released, stored.object);
            }
        }
        let mut object = carried.draft.object;
        let mut mark = MarkContent { listed: carried.draft.marked.to_mark(), ..received.mark.content.clone() };
        let after = Marked::new(&object, &mark.listed);
        if let Some(stored) = assessor.stored {
            mark.record = patch::earlier_maxmemory::record_after_update(stored, &after);
        }
        if operator.raises_generation() {
            let is_patched = !carried.rolling.is_empty() || assessor.lists_new_annotation(operator, received.object);
            first_limits::write(&mut mark, find_first_limits(&assessor, &object, is_patched).as_ref());
        }
        if mark != received.mark.content {
            mark.write(&mut object);
        }
        // Hiding a mark that the Pods already carry would restart them.
        if !carried.rolling.is_empty() || !assessor.stored_value().is_some_and(|stored| exposes_mark(operator, stored))
        {
            hide_mark(operator, &mut object);
        }
        if let Some(stored) = assessor.stored_value()
            && hidden.is_some()
        {
            order_hidden_annotations(operator, stored, &mut object);
        }
        Some(Self { object, before, after, applied, left })
    }

    /// Keeps the fixes that are news, once for each field: they write another value than was owned, or replace another.
    pub(crate) fn into_mutation(self) -> Mutation<'p> {
        let mut warnings = Vec::new();
        for hold in self.applied.iter().flat_map(|one| &one.holds) {
            if let Hold::KeptLower(warning) = hold {
                warnings.push(warning.clone());
            }
        }
        let mut fixed: Vec<Assessment> = Vec::new();
        for one in self.applied {
            let is_known = one.writes.iter().all(|write| {
                restores(write, &self.before.owned, &self.after.owned)
                    || fixed
                        .iter()
                        .any(|other| other.violation.rule == one.violation.rule && other.writes_to(&write.field))
            });
            if !is_known {
                fixed.push(one);
            }
        }
        let fixed = fixed.into_iter().map(Assessment::into_violation).collect();
        Mutation { object: Some(self.object), fixed, left: self.left, warnings }
    }
}

/// Returns the record of a resource's first limits. Only an update that is patched anyway changes it, and the record that a request
/// brings counts for nothing.
fn find_first_limits(assessor: &Assessor, object: &Value, is_patched: bool) -> Option<FirstLimits> {
    let Some(stored) = assessor.stored else {
        // A resource that is created over old data may go back to the limit of its predecessor.
        let parts = if assessor.is_new() { expand_parts(object, assessor.surroundings) } else { Vec::new() };
        return assessor.may_patch(object, &parts, ruleset::records_first_limits).then(|| FirstLimits::of_new(object));
    };
    let limits = FirstLimits::of(&stored.mark.content).filter(|_| !is_opted_out(object))?;
    if is_patched { limits.after_update(stored.object, object) } else { Some(limits) }
}

/// Returns true if a write only puts back what was owned before, over the same value of the user's.
fn restores(write: &Write, before: &Entries, now: &Entries) -> bool {
    let Some(before) = before.get(&write.field).filter(|entry| entry.set == write.value) else { return false };
    let replaced = now.get(&write.field).and_then(|entry| entry.was.as_ref()).filter(|was| !was.is_array());
    replaced.is_none_or(|replaced| before.was.as_ref().is_some_and(|was| same_meaning(was, replaced)))
}

/// Takes out the owned values of the components that restart, and returns them. A replaced amount or timing that the request
/// brings along stays.
fn release(assessor: &Assessor, carried: &mut Carried, received: &Value) -> Entries {
    let mut released = Entries::new();
    // A resource that is created over old data ran with the values that it brings.
    if assessor.stored.is_none() && !assessor.is_new() {
        return released;
    }
    for (field, entry) in carried.draft.marked.owned.clone() {
        let stays = entry.via.is_none() && entry.was.is_some() && holds(received, &field, &entry);
        let stays = stays && !is_opted_out(received) && !assessor.must_return_field(received, &field);
        if !stays && carried.may_change(&field) {
            carried.draft.take_out(&field, &entry);
            released.insert(field, entry);
        }
    }
    fit_amounts(&mut carried.draft);
    released
}

/// Keeps the released values that no fix has raised, in their stored order. Only a rollout takes a value away.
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

/// Applies the fixes stage by stage, and returns the findings that are left.
fn apply_fixes<'p>(
    assessor: &Assessor<'p, '_>,
    carried: &mut Carried,
    applied: &mut Vec<Assessment<'p>>,
) -> Option<Vec<Assessment<'p>>> {
    let (mut found, mut useless) = (Vec::new(), BTreeSet::new());
    let is_settled = settle(|_| {
        let parts = expand_parts(&carried.draft.object, assessor.surroundings);
        found = assessor.assess(Resource { object: &carried.draft.object, parts: &parts });
        let mut due: Vec<&Assessment> = found.iter().filter(|one| may_apply(assessor, carried, &parts, one)).collect();
        due.retain(|one| one.writes.iter().all(|write| !useless.contains(&write.field)));
        let Some(due) = by_stage(due, |one| stage_of(&one.violation)).next() else { return false };
        useless.extend(write_stage(&mut carried.draft, due, applied));
        true
    });
    is_settled.then_some(found)
}

/// Writes the fixes of one stage, and returns the fields that turn out to be useless.
fn write_stage<'p>(draft: &mut Draft, due: Vec<&Assessment<'p>>, applied: &mut Vec<Assessment<'p>>) -> Vec<Field> {
    let mut useless = Vec::new();
    // A finding that outlasts its fix shows that the value does not reach the server.
    let (outlasting, due): (Vec<&Assessment>, Vec<&Assessment>) =
        due.into_iter().partition(|one| one.writes.iter().all(|write| is_written(&draft.object, write)));
    for write in outlasting.iter().flat_map(|one| &one.writes) {
        if let Some(entry) = draft.marked.owned.get(&write.field).cloned() {
            draft.take_out(&write.field, &entry);
        }
        applied.retain(|one| !one.writes_to(&write.field));
        useless.push(write.field.clone());
    }
    for one in due {
        let mut fixed = draft.clone();
        let is_of_request = settings_of(&one.violation.rule) == Some(SettingGroup::Request);
        let mut put = |Write { field, value, derived }: &Write| {
            if is_of_request && field.name() == LIMIT {
                fixed.put_default_limit(field, value)
            } else {
                fixed.put(field, value, derived.as_ref())
            }
        };
        if one.writes.iter().all(&mut put) {
            *draft = fixed;
            applied.push(one.clone());
        } else {
            useless.extend(one.writes.iter().map(|write| write.field.clone()));
        }
    }
    useless
}

fn may_apply(assessor: &Assessor, carried: &Carried, parts: &[Part], one: &Assessment) -> bool {
    let Some(part) = parts.get(one.part) else { return false };
    let orphan = if assessor.stored.is_none() { find_orphan(part, assessor.surroundings.inventory) } else { None };
    one.is_due(assessor.policies)
        && one
            .writes
            .iter()
            .all(|write| carried.may_change(&write.field) && orphan.is_none_or(|orphan| runs_with(orphan, part, write)))
}

/// Returns true if a workload has this value already, so that writing it restarts nothing.
fn runs_with(workload: &Value, part: &Part, write: &Write) -> bool {
    let container = part.container().and_then(|container| patch::container_at(workload, &container.name));
    let at = container.map(|at: Pointer| at.join(&write.field.container_path().replace('.', "/")));
    at.and_then(|at| at.find(workload)).is_some_and(|value| same_meaning(value, &write.value))
}

fn is_written(resource: &Value, write: &Write) -> bool {
    write.field.get(resource).as_ref() == Some(&write.value)
}
