//! Fixes the components that restart anyway: their owned values are taken out, and the rules decide afresh.

use std::collections::BTreeSet;

use serde_json::Value;

use super::carry::Carried;
use super::found::{Found, Write};
use super::keep::{fit_amounts, keep_released};
use super::part::{Part, read_parts};
use super::state::State;
use crate::kubernetes::Pointer;
use crate::operators::{Field, same_meaning};
use crate::patch;
use crate::patch::resource::{Entries, Marked, exposes_mark, hide_mark, holds};
use crate::rules::{self, Stage};

/// Surveys of one mutation: one for each stage, and as many again for fixes that have no effect.
const MAX_SURVEYS: usize = 16;

/// The result of a mutation.
pub(super) struct Plan<'a> {
    /// The resource to store.
    pub(super) object: Value,
    /// The mark before.
    pub(super) before: Marked,
    /// The findings that were fixed, also by a value that was owned before.
    pub(super) applied: Vec<Found<'a>>,
    /// The findings that are left on a resource that restarts Pods.
    pub(super) left: Vec<Found<'a>>,
}

/// Computes the resource to store; `None` if the fixes do not settle.
pub(super) fn plan<'a>(state: &State<'a>, received: &Value) -> Option<Plan<'a>> {
    let mut carried = Carried::new(state, received);
    let (mut applied, mut left) = (Vec::new(), Vec::new());
    if !carried.rolling.is_empty() {
        let released = release(state, &mut carried, received);
        left = apply_fixes(state, &mut carried, &mut applied)?;
        keep_released(state, &mut carried.draft, &released, &left);
    }
    let mut object = carried.draft.into_marked();
    // Hiding a mark that the Pods already carry would restart them.
    if !carried.rolling.is_empty() || !state.stored.is_some_and(|stored| exposes_mark(state.writer, stored)) {
        hide_mark(state.writer, &mut object);
    }
    Some(Plan { object, before: carried.before, applied, left })
}

/// Takes out the owned values of the components that restart, and returns them. A replaced amount or timing that the request
/// brings along stays.
fn release(state: &State, carried: &mut Carried, received: &Value) -> Entries {
    let mut released = Entries::new();
    // A resource that is created over old data ran with the values that it brings.
    if state.stored.is_none() && !state.is_new() {
        return released;
    }
    for (field, entry) in carried.draft.marked.owned.clone() {
        let stays = entry.via.is_none() && entry.was.is_some() && holds(received, &field, &entry);
        if !stays && carried.may_change(state.writer, &field) {
            carried.draft.take_out(&field, &entry);
            released.insert(field, entry);
        }
    }
    fit_amounts(&mut carried.draft);
    released
}

/// Applies the fixes stage by stage, and returns the findings that are left.
fn apply_fixes<'a>(state: &State<'a>, carried: &mut Carried, applied: &mut Vec<Found<'a>>) -> Option<Vec<Found<'a>>> {
    let mut useless: BTreeSet<Field> = BTreeSet::new();
    for _ in 0..MAX_SURVEYS {
        let parts = read_parts(&carried.draft.object, state.surroundings);
        let found = state.survey(&carried.draft.object, &parts, &carried.before);
        let mut due: Vec<&Found> = found.iter().filter(|one| may_apply(state, carried, &parts, one)).collect();
        due.retain(|one| one.writes.iter().all(|write| !useless.contains(&write.field)));
        let Some(stage) = Stage::ALL.into_iter().find(|stage| due.iter().any(|one| stage_of(one) == Some(*stage)))
        else {
            return Some(found);
        };
        due.retain(|one| stage_of(one) == Some(stage));
        // A finding that outlasts its fix shows that the value does not reach the server.
        let (outlasting, due): (Vec<&Found>, Vec<&Found>) =
            due.into_iter().partition(|one| one.writes.iter().all(|write| is_written(&carried.draft.object, write)));
        for write in outlasting.iter().flat_map(|one| &one.writes) {
            if let Some(entry) = carried.draft.marked.owned.get(&write.field).cloned() {
                carried.draft.take_out(&write.field, &entry);
            }
            applied.retain(|one| !one.writes_to(&write.field));
            useless.insert(write.field.clone());
        }
        for one in due {
            let mut draft = carried.draft.clone();
            if one.writes.iter().all(|write| draft.put(&write.field, &write.value, write.derived.as_ref())) {
                carried.draft = draft;
                applied.push(one.clone());
            } else {
                useless.extend(one.writes.iter().map(|write| write.field.clone()));
            }
        }
    }
    None
}

fn may_apply(state: &State, carried: &Carried, parts: &[Part], one: &Found) -> bool {
    let Some(part) = parts.get(one.part).filter(|_| one.is_due(state.policies)) else { return false };
    one.writes.iter().all(|write| carried.may_change(state.writer, &write.field))
        && state.orphan(part).is_none_or(|orphan| one.writes.iter().all(|write| runs_with(orphan, part, write)))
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

fn stage_of(one: &Found) -> Option<Stage> {
    rules::entry(&one.finding.rule)?.info.stage
}
