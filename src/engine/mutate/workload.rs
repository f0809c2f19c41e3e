//! The patch of a workload: a rollout gets all Safe fixes of its policy; other updates only get owned values restored.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::fixes::Fixes;
use super::owned::{restore_unseen, restores_previous};
use super::patched::patched;
use super::record::record_rollout;
use crate::engine::capacity::Capacity;
use crate::engine::findings::derivation::derivation_for;
use crate::engine::request::review::Review;
use crate::engine::validate::ratchet::model_at_last_rollout;
use crate::engine::verdict::Verdict;
use crate::kubernetes::{Inventory, KindRole, Lookup, json};
use crate::patch::ownership::{self, ObjectStates, Rollout, Update};
use crate::patch::{self, Entry, Key, Mark};
use crate::policy::{Mode, Policies, Policy, Target};
use crate::rules::{Context, Door, Finding, Lifecycle};
use crate::workload::{Surroundings, Workload};

pub(crate) fn patch_workload(policies: &Policies, mut review: Review) -> Verdict {
    let request = review.request;
    let received = &request.object;
    let Some(workload) = review.new.take() else { return take_back(policies, review) };
    if !may_be_patched(&workload) {
        return Verdict::default();
    }
    let policy = policies.of(&Target::workload(&workload, received));
    if policies.mode(policy) != Mode::Enforce {
        return Verdict::default();
    }
    let rollout = match review.update.take() {
        Some(Update::Unchanged(kept)) => {
            return Verdict { patch: patch::diff(received, &kept), ..Verdict::default() };
        }
        Some(Update::Rollout(rollout)) => rollout,
        None => begin_rollout(received, review.lifecycle),
    };
    let inventory = review.surroundings.inventory;
    let capacity = Capacity { policies, policy, inventory, stored: request.old.as_deref() };
    fix_rollout(&capacity, &review, workload, rollout)
}

/// The patch of a rollout: owned values go back, then the policy's fixes are applied. `workload` is the model of the
/// object as received.
fn fix_rollout(capacity: &Capacity, review: &Review, workload: Arc<Workload>, mut rollout: Rollout) -> Verdict {
    let Review { request, surroundings, lifecycle, past, old, .. } = review;
    let (policy, received) = (capacity.policy, &*request.object);
    let stored = past.object.as_deref().unwrap_or(received);
    if *lifecycle == Lifecycle::Creating {
        rollout.waiting = awaited_directives(policy, &workload, surroundings.inventory);
    }
    capacity.return_requests(&mut rollout);
    restore_unseen(policy, &mut rollout, &ObjectStates { received, stored }, *surroundings);
    let gitops = workload.gitops;
    let mut model = read_again(workload, received, &rollout.object, *surroundings);
    for container in model.iter_mut().flat_map(|model| &mut Arc::make_mut(model).containers) {
        if rollout.had_limit(&container.name) {
            container.memory.default_unseen = None; // No LimitRange gave one when we did, so none was looked up.
        }
    }
    // A ConfigMap may say otherwise by now.
    let at_rollout = old.as_ref().and_then(|old| model_at_last_rollout(stored, old));
    let context = Context::new(Door::Admission, *lifecycle, derivation_for(policy, received))
        .owned(rollout.owned_values())
        .old(at_rollout.as_ref().or(old.as_deref()))
        .data_holder(past.leftover.clone());
    let mut fixes = Fixes::new(capacity, &context, *surroundings);
    let (fixed, model) = fixes.apply(&mut rollout, model);
    if !fixed.converged {
        return Verdict { unsettled: true, ..Verdict::default() };
    }
    let mark = rollout.mark_to_store(&|key| may_be_set(model.as_deref(), key));
    let Rollout { mut object, carried, .. } = rollout;
    if mark != Mark::of(&object) {
        mark.write(&mut object);
    }
    if let Some(model) = model {
        record_rollout(&mut object, &model, past.object.as_ref(), *surroundings);
    }
    if Mark::of(&object).entries.len() < mark.entries.len() {
        // The mark is too large to be read again, so the next update would take our values away.
        return Verdict { unsettled: true, ..Verdict::default() };
    }
    let mut new_fixes: Vec<&Finding> = fixed.applied.iter().collect();
    new_fixes.retain(|finding| !restores_previous(finding, &object, &carried, &mark));
    fixes.add_audit_warnings(&new_fixes, &request.target, patched(patch::diff(received, &object), &new_fixes, gitops))
}

/// The rollout of a workload of which nothing is stored.
fn begin_rollout(received: &Value, lifecycle: Lifecycle) -> Rollout {
    let mark = ownership::still_owned(received);
    match lifecycle {
        Lifecycle::Creating => ownership::roll_out(received, mark),
        // It exists already, whatever the request says: nothing in it counts as owned.
        Lifecycle::MayHoldData => {
            let none = Mark::default();
            Rollout { object: received.clone(), carried: none.clone(), waiting: none, mark }
        }
    }
}

/// Removes the owned server values when an update leaves a workload without Redis.
fn take_back(policies: &Policies, review: Review) -> Verdict {
    if review.is_undecided() {
        return Verdict::default();
    }
    let Review { request, old: Some(old), update: Some(Update::Rollout(rollout)), .. } = review else {
        return Verdict::default();
    };
    let received = &request.object;
    if policies.mode(policies.of(&Target::workload(&old, received))) != Mode::Enforce {
        return Verdict::default();
    }
    let mut object = rollout.object;
    Mark::remove(&mut object);
    Verdict { patch: patch::diff(received, &object), ..Verdict::default() }
}

/// Not what an operator would write again; nor containers whose names a mark could not tell apart: the API server refuses them.
fn may_be_patched(workload: &Workload) -> bool {
    let mut seen = BTreeSet::new();
    let mut names = workload.containers.iter().map(|container| &container.name);
    workload.operator.is_none() && names.all(|name| !name.is_empty() && !name.contains('/') && seen.insert(name))
}

/// The directives that a new workload would get if all its configuration were visible: a ConfigMap may come a moment
/// later. We may add them at the next rollout.
fn awaited_directives(policy: &Policy, workload: &Workload, inventory: &dyn Inventory) -> Mark {
    let mut awaited = Mark::default();
    if !workload.references.iter().any(|lookup| is_unseen_configuration(lookup, inventory)) {
        return awaited;
    }
    for setting in policy.active_at(Door::Admission).filter(|setting| setting.fixes_workload()) {
        let Some(name) = setting.info.adds_directive else { continue };
        for server in workload.servers() {
            if server.config.as_ref().is_some_and(|config| config.directive(name).is_unknown()) {
                awaited.entries.insert(Key::directive(&server.name, name), Entry::awaited());
            }
        }
    }
    awaited
}

/// Whether a look-up names a configuration object that was not found.
fn is_unseen_configuration(lookup: &Lookup, inventory: &dyn Inventory) -> bool {
    let is_configuration = lookup.kind().is_some_and(|kind| kind.role == KindRole::Configuration);
    matches!(lookup, Lookup::Object(_)) && is_configuration && inventory.look(lookup).found().is_none()
}

/// Whether somebody sets a directive, as far as that can be seen.
fn may_be_set(workload: Option<&Workload>, key: &Key) -> bool {
    let server = workload.and_then(|workload| workload.containers.iter().find(|server| server.name == key.container));
    server.and_then(|server| server.config.as_ref()).is_none_or(|config| !config.directive(&key.path).is_unset())
}

/// The model of an object that differs from the one that `workload` was read from only by owned values.
fn read_again(
    workload: Arc<Workload>,
    read: &Value,
    object: &Value,
    surroundings: Surroundings,
) -> Option<Arc<Workload>> {
    if json::equal(read, object) {
        return Some(workload);
    }
    surroundings.read_draft(object)
}
