//! Judges a component of a manifest or of a stored resource, with the fixes and actions that admission has.

use std::sync::Arc;

use serde_json::Value;

use super::found::Found;
use super::mutate::mutate;
use super::part::{Part, read_parts};
use super::state::State;
use super::validate::judge_findings;
use crate::engine::judge::creation::Creation;
use crate::engine::judge::unapplied::why_unapplied;
use crate::engine::request::maker::{maker_kind, usual_user};
use crate::engine::request::past::{Past, describe_old_claims};
use crate::engine::verdict::{Judged, ObjectPatch, Operation, Request, Verdict};
use crate::kubernetes::{Inventory, ObjectRef, json};
use crate::operators::{Writer, writer_of};
use crate::patch;
use crate::patch::resource::{Draft, Marked};
use crate::policy::{Action, Exception, Policies};
use crate::rules::{Door, Lifecycle};
use crate::workload::{ModelCache, Surroundings};

/// Judges one component of `resource`. The action of a finding is what admission does when the resource is created.
pub(crate) fn judge_part(policies: &Policies, resource: &Value, part: &Part, inventory: &dyn Inventory) -> Vec<Judged> {
    let Some(writer) = writer_of(resource) else { return Vec::new() };
    let cache = ModelCache::default();
    let surroundings = Surroundings::new(inventory, &cache).with_aliases(policies.image_aliases());
    // The other components come after it: they may share its fields.
    let mut parts = vec![part.clone()];
    if !part.is_twin() {
        parts.extend(read_parts(resource, surroundings).into_iter().filter(|other| other.name() != part.name()));
    }
    let is_stored = json::at(resource, "/metadata/uid").is_some() || !part.model.live.is_empty();
    let past = read_past(&parts, inventory, is_stored);
    let creating = State { past: past.clone(), ..State::new(policies, surroundings, writer) };
    let creation = if part.is_twin() { Creation::default() } else { simulate_creation(&creating, resource) };
    let state = if is_stored {
        State { door: Door::Cluster, stored: Some(resource), old: parts.clone(), ..creating }
    } else {
        State { door: Door::Files, ..creating }
    };
    let mut judged = Vec::new();
    for one in state.survey(resource, &parts, &Marked::of(resource)).into_iter().filter(|one| one.part == 0) {
        let action = find_action(&creation, &one);
        if action == Action::Off {
            continue;
        }
        let is_explained = action != Action::Mutate && !is_stored;
        let unapplied =
            why_unapplied(policies, one.policy, (&part.model, resource), &one.finding).filter(|_| is_explained);
        let patches = Vec::from_iter(build_patch(writer, resource, &one));
        let suppressed_by = policies.excepted(one.policy, &one.finding).map(Exception::title);
        judged.push(Judged { patches, unapplied, ..Judged::new(one.finding, action, suppressed_by) }.warn_of_no_room());
    }
    judged
}

fn find_action(creation: &Creation, one: &Found) -> Action {
    let is_fixed = creation.mutated.judged.iter().any(|fixed| fixed.finding.rule == one.finding.rule);
    match creation.action_for(one.policy, &one.finding) {
        // A new limit may only make the directive unknown: OpsTree's percentage depends on a gate.
        Action::Mutate if one.added_directive().is_some() && !is_fixed => Action::Warn,
        action => action,
    }
}

/// Tells whether data may exist: the resource is stored, or the manifests include claims that it left behind.
pub(super) fn read_past(parts: &[Part], inventory: &dyn Inventory, is_stored: bool) -> Past {
    let mut unstored = parts.iter().filter(|_| !is_stored);
    let leftover = unstored.find_map(|part| describe_old_claims((&part.model.object, part.object()), inventory, None));
    let lifecycle = if is_stored || leftover.is_some() { Lifecycle::MayHoldData } else { Lifecycle::Creating };
    Past { leftover, lifecycle, ..Past::nothing() }
}

fn simulate_creation(state: &State, resource: &Value) -> Creation {
    let mutated = if maker_kind(resource).is_none() { mutate(state, resource) } else { Verdict::default() };
    let mut object = resource.clone();
    let _ = json_patch::patch(&mut object, &mutated.patch); // The patch was made from this object.
    let request = Request {
        operation: Operation::Create,
        subresource: None,
        target: ObjectRef::of(resource),
        object: Arc::new(object),
        old: None,
        user: usual_user(resource).unwrap_or_default(),
    };
    // A finding that is denied at creation is also reported for a running resource.
    let new = State::new(state.policies, state.surroundings, state.writer);
    let parts = read_parts(&request.object, state.surroundings);
    let found = new.survey(&request.object, &parts, &Marked::of(&request.object));
    let validated = Verdict { judged: judge_findings(&new, &request, &parts, found), ..Verdict::default() };
    Creation { mutated, validated }
}

/// Returns the fix of a finding as a patch of the resource, without a mark.
fn build_patch(writer: &'static dyn Writer, resource: &Value, one: &Found) -> Option<ObjectPatch> {
    if one.writes.is_empty() || maker_kind(resource).is_some() {
        return None;
    }
    let mut draft = Draft::new(writer, resource.clone());
    let is_written = one.writes.iter().all(|write| draft.put(&write.field, &write.value, None));
    let patch = patch::diff(resource, &draft.object);
    (is_written && !patch.is_empty()).then(|| ObjectPatch { object: ObjectRef::of(resource), patch })
}
