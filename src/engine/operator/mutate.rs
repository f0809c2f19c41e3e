//! The verdict of the mutating webhook on a resource.

use serde_json::Value;

use super::found::Found;
use super::rollout::{Plan, plan};
use super::state::State;
use crate::engine::findings::fixes::{is_audited, is_reported_with};
use crate::engine::message;
use crate::engine::mutate::patched::patched;
use crate::engine::verdict::{Judged, Verdict};
use crate::kubernetes::ObjectRef;
use crate::patch;
use crate::patch::resource::{Draft, Marked};
use crate::policy::Action;
use crate::rules::Finding;

pub(super) fn mutate(state: &State, received: &Value) -> Verdict {
    if let Some(again) = answer_again(state, received) {
        return Verdict { patch: patch::diff(received, &again), ..Verdict::default() };
    }
    let Some(plan) = plan(state, received) else { return Verdict { unsettled: true, ..Verdict::default() } };
    let fixed = list_new_fixes(&plan);
    let mut verdict = patched(patch::diff(received, &plan.object), &fixed, None);
    let mut reported: Vec<&Finding> = Vec::new();
    for Found { policy, finding, .. } in &plan.left {
        if is_audited(state.policies, policy, finding) && fixed.iter().any(|fixed| is_reported_with(finding, fixed)) {
            verdict.judged.push(Judged::new(finding.clone(), Action::Warn, None));
            reported.push(finding);
        }
    }
    verdict.warnings.extend(plan.applied.iter().filter_map(|one| one.held_back.clone()));
    verdict.warnings.extend(message::warnings(&reported, &ObjectRef::of(received)));
    verdict.warnings = message::fit(verdict.warnings);
    verdict
}

/// Lists the fixes that write another value than was owned, once for each field.
fn list_new_fixes<'p>(plan: &'p Plan) -> Vec<&'p Finding> {
    let mut new: Vec<&Found> = Vec::new();
    for one in &plan.applied {
        let is_known = one.writes.iter().all(|write| {
            plan.before.owned.get(&write.field).is_some_and(|entry| entry.set == write.value)
                || new.iter().any(|other| other.finding.rule == one.finding.rule && other.writes_to(&write.field))
        });
        if !is_known {
            new.push(one);
        }
    }
    new.into_iter().map(|one| &one.finding).collect()
}

/// Answers an update that holds our patch already, because the API server asks again after another webhook. The mark in a
/// request proves nothing, so its values are taken out, and count only if they are written again.
pub(super) fn answer_again(state: &State, received: &Value) -> Option<Value> {
    let stored = Marked::of(state.stored?).owned;
    let mut brought = Marked::of(received).owned;
    brought.retain(|field, entry| stored.get(field) != Some(entry));
    if brought.is_empty() {
        return None;
    }
    let first = Draft::new(state.writer, received.clone()).without(&brought).object;
    let object = plan(state, &first)?.object;
    let owned = Marked::of(&object).owned;
    brought.keys().all(|field| owned.contains_key(field)).then_some(object)
}
