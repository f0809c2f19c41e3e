//! The patch of a workload: a rollout gets all Safe fixes of its policy; other updates only get owned values restored.
//! Under `warn` and `observe` a rollout gets only those, too.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::bounds::Bounds;
use super::fixes::Fixes;
use super::kept::keep_owned;
use super::owned::{restore_unseen, restores_previous};
use super::patched::patched;
use super::record::record_rollout;
use crate::engine::capacity::Capacity;
use crate::engine::capacity::running::Running;
use crate::engine::findings::derivation::derivation_for;
use crate::engine::message;
use crate::engine::request::review::Review;
use crate::engine::validate::ratchet::model_at_last_rollout;
use crate::engine::verdict::Verdict;
use crate::kubernetes::{Inventory, KindRole, Lookup, field, is_updated_in_place, json};
use crate::patch::ownership::{self, ObjectStates, OverwrittenRequest, Record, Rollout, Update};
use crate::patch::{self, Entry, Key, MARK_ANNOTATION, Mark};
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
    let mode = policies.mode(policy);
    if mode != Mode::Enforce && !review.has_owned_values() {
        return Verdict::default();
    }
    let capacity =
        Capacity { policies, policy, inventory: review.surroundings.inventory, stored: request.old.as_deref() };
    let patched = match review.update.take() {
        Some(Update::Unchanged(kept)) => Some((kept, Verdict::default())),
        Some(Update::Rollout(rollout)) => patch_rollout(&capacity, &review, workload, rollout),
        None => patch_rollout(&capacity, &review, workload, begin_rollout(received, review.lifecycle)),
    };
    let Some((object, mut verdict)) = patched else { return Verdict { unsettled: true, ..Verdict::default() } };
    if let Some(stored) = request.old.as_deref().filter(|_| mode != Mode::Observe) {
        verdict
            .warnings
            .extend(ownership::overwritten_requests(stored, received, &object).iter().map(describe_overwritten));
        verdict.warnings = message::fit(verdict.warnings);
    }
    Verdict { patch: patch::diff(received, &object), ..verdict }
}

fn describe_overwritten(request: &OverwrittenRequest) -> String {
    let OverwrittenRequest { container, asked, kept } = request;
    format!(
        "container {container}: the memory request stays {kept}, to which Plimsoll raised it, and is not lowered to {asked}; \
         to ask for less, lower the memory limit"
    )
}

/// The object to store at a rollout, and the verdict without its patch; `None` if the fixes do not settle. `workload` is the
/// model of the object as received.
fn patch_rollout(
    capacity: &Capacity,
    review: &Review,
    workload: Arc<Workload>,
    mut rollout: Rollout,
) -> Option<(Value, Verdict)> {
    let (policy, received) = (capacity.policy, &*review.request.object);
    let stored = review.past.object.as_deref();
    let states = ObjectStates { received, stored: stored.unwrap_or(received) };
    let revision = stored.and_then(|stored| Record::revision_returned_to(stored, received));
    if let Some(revision) = &revision {
        rollout.keep_revision(&states, revision);
    }
    // A ConfigMap may say otherwise by now.
    let at_rollout = review.old.as_ref().and_then(|old| model_at_last_rollout(states.stored, old));
    let bounds = Bounds {
        policy,
        old: at_rollout.as_ref().or(review.old.as_deref()),
        is_old_uncertain: at_rollout.is_none()
            && review.old.as_ref().is_some_and(|old| !old.outside_facts().is_empty()),
        revision: revision.as_ref(),
        is_marked: stored.is_some_and(|stored| field(stored, "/metadata/annotations", MARK_ANNOTATION).is_some()),
    };
    let is_in_place = stored.is_some_and(|stored| is_updated_in_place(stored, &rollout.object));
    if capacity.policies.mode(policy) == Mode::Enforce && !is_in_place {
        return fix_rollout(capacity, review, &bounds, workload, rollout);
    }
    let model = keep_owned(&mut rollout, &bounds, &states, review.surroundings);
    write_mark(&mut rollout, model.as_deref(), review)?;
    Some((rollout.object, Verdict::default()))
}

/// Puts owned values back, then applies the policy's fixes.
fn fix_rollout(
    capacity: &Capacity,
    review: &Review,
    bounds: &Bounds,
    workload: Arc<Workload>,
    mut rollout: Rollout,
) -> Option<(Value, Verdict)> {
    let Review { request, surroundings, lifecycle, past, .. } = review;
    let (policy, received) = (capacity.policy, &*request.object);
    let stored = past.object.as_deref();
    if *lifecycle == Lifecycle::Creating {
        rollout.waiting = awaited_directives(policy, &workload, surroundings.inventory);
    }
    capacity.return_requests(&mut rollout);
    restore_unseen(policy, &mut rollout, &ObjectStates { received, stored: stored.unwrap_or(received) }, *surroundings);
    let gitops = workload.gitops;
    let mut model = read_again(workload, received, &rollout.object, *surroundings);
    for container in model.iter_mut().flat_map(|model| &mut Arc::make_mut(model).containers) {
        if rollout.had_limit(&container.name) {
            container.memory.default_unseen = None; // No LimitRange gave one when we did, so none was looked up.
        }
    }
    let context = Context::new(Door::Admission, *lifecycle, derivation_for(policy, received))
        .owned(rollout.owned_values())
        .old(bounds.old)
        .data_holder(past.leftover.clone());
    let running = stored.map(|stored| Running::new(policy, stored, received, bounds.revision));
    let mut fixes = Fixes::new(capacity, &context, *surroundings).after(running.as_ref(), bounds);
    let (fixed, model) = fixes.apply(&mut rollout, model);
    if !fixed.converged {
        return None;
    }
    let mark = write_mark(&mut rollout, model.as_deref(), review)?;
    let mut new_fixes: Vec<&Finding> = fixed.applied.iter().collect();
    new_fixes.retain(|finding| !restores_previous(finding, &rollout.object, &rollout.carried, &mark));
    let verdict = fixes.add_audit_warnings(&new_fixes, &request.target, patched(Vec::new(), &new_fixes, gitops));
    Some((rollout.object, verdict))
}

/// Writes the mark and the record of a rollout into its object, and returns the mark. `None` if it is too large to be read
/// again: the next update would take our values away.
fn write_mark(rollout: &mut Rollout, model: Option<&Workload>, review: &Review) -> Option<Mark> {
    let mark = rollout.mark_to_store(&|key| may_be_set(model, key));
    let object = &mut rollout.object;
    if mark != Mark::of(object) {
        mark.write(object);
    }
    if let Some(model) = model {
        record_rollout(object, model, review.past.object.as_ref(), review.surroundings);
    }
    (Mark::of(object).entries.len() >= mark.entries.len()).then_some(mark)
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
    // A policy may have dropped the image from its `images`. That alone must not restart the server.
    if let Some(Update::Unchanged(kept)) = &review.update {
        return Verdict { patch: patch::diff(&review.request.object, kept), ..Verdict::default() };
    }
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
