//! The patch of a Pod template: a rollout gets all Safe fixes of its policy; other updates only get owned values restored.
//! Under `warn` and `observe` a rollout gets only those, too.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::bounds::Bounds;
use super::default_limit::keep_default_limits;
use super::kept::keep_owned;
use super::order::{order_as_for_new_server, warn_of_order};
use super::overruled::overrule_denied;
use super::owned::{restore_unseen, restores_previous};
use super::patched::Mutation;
use super::record::record_rollout;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::{Assessor, Owned};
use crate::engine::capacity::default_limit::demands_request;
use crate::engine::findings::charts::ChartWording;
use crate::engine::findings::evaluate::Scope;
use crate::engine::request::intent::is_opted_out;
use crate::engine::request::review::Review;
use crate::engine::resource::{Part, Resource};
use crate::engine::validate::ratchet::part_at_last_rollout;
use crate::kubernetes::{Inventory, KindRole, Lookup, is_updated_in_place, json};
use crate::patch::ownership::{
    self, MarkContent, MarkedObject, ObjectStates, ParsedMark, PastRevision, REQUEST, Record, Rollout, Update,
};
use crate::patch::{self, Entry, Key, Mark};
use crate::policy::{Mode, Policies, Policy};
use crate::rules::{Edit, Lifecycle, SAVE, Violation};
use crate::workload::{Surroundings, Workload};

/// Returns the changes to a workload; `None` if the fixes do not settle.
pub(super) fn patch_template<'p>(
    policies: &'p Policies,
    review: &Review,
    update: Option<Update>,
) -> Option<Mutation<'p>> {
    let received = &review.request.object;
    let part = review.new.first().filter(|part| !part.model.is_dragonfly());
    let Some(part) = part else { return Some(take_back(policies, review, update)) };
    let policy = part.policy(policies, received);
    if !may_be_patched(&part.model) || (policies.mode(policy) != Mode::Enforce && !review.has_owned_values()) {
        return Some(Mutation::default());
    }
    let rollout = match update {
        Some(Update::Unchanged(kept)) => {
            let warnings =
                if policies.mode(policy) == Mode::Observe { Vec::new() } else { warn_of_order(received, &kept) };
            return Some(Mutation { warnings, ..Mutation::storing(kept) });
        }
        Some(Update::Rollout(rollout)) => rollout,
        None => begin_rollout(review.received(), review.past.lifecycle),
    };
    let mutation = patch_rollout(policies, policy, review, Arc::clone(&part.model), rollout)?;
    Some(find_needless_rollout(review, &mutation).map_or(mutation, Mutation::storing))
}

/// Returns the object with its stored Pod template, if the update only asked to be rid of owned values and they all stay.
fn find_needless_rollout(review: &Review, mutation: &Mutation) -> Option<Value> {
    if !review.intent.may_roll_out() {
        return None;
    }
    let stored = review.intent.before(review.stored()?);
    let kept = ownership::still_owned(mutation.object.as_ref()?);
    let keeps_all = stored.mark.owned.entries.keys().all(|key| kept.entries.contains_key(key));
    match ownership::classify_update(stored, review.received()) {
        Update::Unchanged(kept) if keeps_all => Some(kept),
        _ => None,
    }
}

/// Returns the changes at a rollout. `workload` is the model of the object as received.
fn patch_rollout<'p>(
    policies: &'p Policies,
    policy: &'p Policy,
    review: &Review,
    workload: Arc<Workload>,
    mut rollout: Rollout,
) -> Option<Mutation<'p>> {
    let received = &*review.request.object;
    let stored = review.stored();

    // The user's wishes come first, because they hold in every mode.
    let revision = stored.and_then(|stored| Record::revision_returned_to(stored, received));
    follow_way_back(&mut rollout, review, revision.as_ref());

    // The servers run with the settings of their last rollout. A ConfigMap may say otherwise by now.
    let at_rollout = part_at_last_rollout(review);
    let old = at_rollout.as_ref().map_or(review.old.as_slice(), std::slice::from_ref);
    let bounds = Bounds {
        policy,
        old: old.first().map(|old| &*old.model),
        is_old_uncertain: at_rollout.is_none() && old.iter().any(|old| !old.model.outside_facts().is_empty()),
        revision: revision.as_ref(),
        is_marked: stored.is_some_and(MarkedObject::has_mark),
    };

    // A new value would turn an update in place into a restart.
    let mode = policies.mode(policy);
    let only_keeps =
        mode != Mode::Enforce || stored.is_some_and(|stored| is_updated_in_place(stored.object, &rollout.object));
    let mut warnings = Vec::new();
    if mode == Mode::Enforce || !is_opted_out(received) {
        warnings = overrule_denied(policies, review, &bounds, &mut rollout);
    }
    if mode == Mode::Observe {
        warnings.clear();
    }
    if only_keeps {
        return Some(Mutation { warnings, ..keep_without_rules(policies, review, mode, bounds, rollout)? });
    }

    // These steps change the object and what is owned in it, so the model is read after them.
    await_directives(&mut rollout, review, &bounds, &workload);
    review.assessor(policies).return_requests(&mut rollout, &workload);
    if !is_opted_out(received) || demands_request(policy) {
        let in_object = rollout.mark.clone();
        keep_default_limits(&mut rollout, states_of(review).stored, &in_object, review.surroundings.inventory);
    }
    if !is_opted_out(received) {
        restore_unseen(policy, &mut rollout, &states_of(review), review.surroundings);
    }
    let model = read_again(workload, received, &rollout, review.surroundings);

    let owned = rollout.owned_values();
    let assessor = Assessor {
        policy: Some(policy),
        scope: Scope::Patching,
        old,
        revision: bounds.revision,
        owned: Owned::InTemplate(&owned),
        bounds: stored.and(Some(&bounds)),
        ..review.assessor(policies)
    };
    let mut mutation = apply_fixes(&assessor, review, model, rollout)?;
    mutation.warnings.extend(warnings);
    Some(mutation)
}

fn states_of<'a>(review: &'a Review) -> ObjectStates<'a> {
    let received = &*review.request.object;
    ObjectStates { received, stored: review.past.object.as_deref().unwrap_or(received) }
}

/// Follows a rollback, and then an opt-out, which also gives up the values that the rollback has brought.
fn follow_way_back(rollout: &mut Rollout, review: &Review, revision: Option<&PastRevision>) {
    if let Some(revision) = revision
        && !review.intent.has_written(&revision.mark)
    {
        rollout.keep_revision(&states_of(review), revision);
    }
    if is_opted_out(&review.request.object) {
        rollout.return_replaced();
    }
}

/// Writes the owned values again, except those that the user gives up, and adds none.
fn keep_without_rules<'p>(
    policies: &Policies,
    review: &Review,
    mode: Mode,
    mut bounds: Bounds,
    mut rollout: Rollout,
) -> Option<Mutation<'p>> {
    let is_opted_out = is_opted_out(&review.request.object);
    let releases_all = is_opted_out && mode != Mode::Enforce;
    let releases_request = review.obeys_request();
    rollout.release(|key| releases_all || (releases_request && key.path == REQUEST));
    if is_opted_out {
        bounds.revision = None;
    }
    let states = states_of(review);
    // A new limit would turn an update in place into a restart.
    if !is_updated_in_place(states.stored, &rollout.object) {
        let returning = bounds.revision.map_or(&rollout.carried, |revision| &revision.mark).clone();
        keep_default_limits(&mut rollout, states.stored, &returning, review.surroundings.inventory);
    }
    let model = keep_owned(&mut rollout, &bounds, &states, review.surroundings);
    write_mark(policies, &mut rollout, model.as_ref(), review)?;
    Some(Mutation::storing(rollout.object))
}

/// Notes the directives that a running server may still get: those that a new one has to wait for, and those of a rollback.
fn await_directives(rollout: &mut Rollout, review: &Review, bounds: &Bounds, workload: &Workload) {
    if review.past.lifecycle == Lifecycle::Creating {
        rollout.waiting = awaited_directives(bounds.policy, workload, review.surroundings.inventory);
    }
    for (key, entry) in bounds.returning_directives() {
        rollout.waiting.entries.entry(key).or_insert(entry);
    }
}

/// Applies the policy's fixes until none is left. `model` is that of the rollout's object.
fn apply_fixes<'p>(
    assessor: &Assessor<'p, '_>,
    review: &Review,
    mut model: Option<Arc<Workload>>,
    mut rollout: Rollout,
) -> Option<Mutation<'p>> {
    let mut left = Vec::new();
    let Rollout { object, carried, mark, .. } = &mut rollout;
    let mut fixed: Vec<Violation> = Vec::new();
    let is_settled = patch::apply_until_settled(object, mark, carried, &mut fixed, &mut |object, fixed| {
        if !fixed.is_empty() {
            model = model.take().and_then(|model| model_after_fixes(model, fixed, object, assessor.surroundings));
        }
        let parts = Vec::from_iter(model.clone().map(Part::plain));
        let resource = Resource { object, parts: &parts };
        left = assessor.assess(resource);
        let applicable = left.extract_if(.., |assessment| assessment.is_due(assessor.policies));
        let mut applicable: Vec<Violation> = applicable.map(Assessment::into_violation).collect();
        order_as_for_new_server(&mut applicable, fixed);
        left.retain(|assessment| assessment.reported_with().is_some());
        (model.clone(), applicable)
    });
    if !is_settled {
        return None;
    }
    if !review.is_simulation() {
        let parts = Vec::from_iter(model.clone().map(Part::plain));
        ChartWording::rewrite_all(assessor, Resource { object: &rollout.object, parts: &parts }, &mut left);
    }
    let mark = write_mark(assessor.policies, &mut rollout, model.as_ref(), review)?;
    fixed.retain(|finding| !restores_previous(finding, &rollout.object, &rollout.carried, &mark));
    let warnings = assessor.warn_of_unmeasured(&fixed, &review.request.object);
    Some(Mutation { fixed, left, warnings, ..Mutation::storing(rollout.object) })
}

/// The model once these findings were fixed. Most fixes change what no configuration depends on: then nothing is read again.
fn model_after_fixes(
    mut model: Arc<Workload>,
    fixed: &[Violation],
    object: &Value,
    surroundings: Surroundings,
) -> Option<Arc<Workload>> {
    let mut edits = fixed.iter().filter_map(|finding| finding.fix.as_ref()).flat_map(|fix| &fix.edits);
    let only_amounts = edits.all(|edit| matches!(edit, Edit::Set { at, .. } if model.is_resource_field(at)));
    if only_amounts && Arc::make_mut(&mut model).refresh_resources(object) {
        return Some(model);
    }
    surroundings.read_draft(object)
}

/// Writes the mark and the record of a rollout into its object, and returns the mark. `None` if it is too large to be read
/// again: the next update would take our values away.
fn write_mark(
    policies: &Policies,
    rollout: &mut Rollout,
    model: Option<&Arc<Workload>>,
    review: &Review,
) -> Option<Mark> {
    let received = &review.received().mark.content;
    let listed = rollout.mark_to_store(&|key| may_be_set(model.map(Arc::as_ref), key));
    let mut content = MarkContent { listed, ..received.clone() };
    // Only later requests read the record, and a simulated object is never stored.
    if let Some(model) = model
        && !review.is_simulation()
    {
        let patched = ParsedMark::new(&rollout.object, content.clone());
        if let Some(record) = record_rollout(policies, review, patched.on(&rollout.object), model) {
            content.record = Some(record.to_json());
        }
    }
    let is_readable = content == *received || content.write(&mut rollout.object);
    is_readable.then_some(content.listed)
}

/// The rollout of a workload of which nothing is stored.
fn begin_rollout(received: MarkedObject, lifecycle: Lifecycle) -> Rollout {
    let mark = received.mark.owned.clone();
    match lifecycle {
        Lifecycle::Creating => ownership::roll_out(received.object, mark),
        // It exists already, whatever the request says: nothing in it counts as owned.
        Lifecycle::MayHoldData => {
            let none = Mark::default();
            Rollout { object: received.object.clone(), carried: none.clone(), waiting: none, mark }
        }
    }
}

/// Removes the owned server values when an update leaves a workload without Redis.
fn take_back<'p>(policies: &Policies, review: &Review, update: Option<Update>) -> Mutation<'p> {
    let is_enforced =
        review.old.iter().any(|old| policies.mode(old.policy(policies, &review.request.object)) == Mode::Enforce);
    match update {
        // A policy may have dropped the image from its `images`. That alone must not restart the server.
        Some(Update::Unchanged(kept)) => Mutation::storing(kept),
        Some(Update::Rollout(Rollout { mut object, .. })) if is_enforced && !review.is_undecided() => {
            Mark::remove(&mut object);
            Mutation::storing(object)
        }
        _ => Mutation::default(),
    }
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
    for setting in policy.fixing() {
        // A server that runs keeps its save points.
        let Some(name) = setting.info.adds_directive.filter(|name| *name != SAVE) else { continue };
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

/// The model of a rollout's object, which differs from the one that `workload` was read from only by owned values.
fn read_again(
    workload: Arc<Workload>,
    read: &Value,
    rollout: &Rollout,
    surroundings: Surroundings,
) -> Option<Arc<Workload>> {
    let mut model =
        if json::equal(read, &rollout.object) { workload } else { surroundings.read_draft(&rollout.object)? };
    if !model.containers.iter().any(|container| rollout.had_limit(&container.name)) {
        return Some(model);
    }
    for container in &mut Arc::make_mut(&mut model).containers {
        if rollout.had_limit(&container.name) {
            container.memory.default_unseen = None; // No LimitRange gave one when we did, so none was looked up.
        }
    }
    Some(model)
}
