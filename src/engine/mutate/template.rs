//! Patches a Pod template. A rollout in `enforce` mode gets all safe fixes of its policy. Any other update, and a
//! rollout in `warn` or `observe` mode, only gets its owned values restored.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::default_limit::keep_limit_range_default_limits;
use super::denied_maxmemory::keep_owned_maxmemory_over_denied_value;
use super::kept::keep_owned_values;
use super::order::{sort_pubsub_buffer_fix_first_after_maxmemory, warn_of_reordered_options};
use super::owned::{RolloutContext, only_restores_owned_values, received_and_stored_objects};
use super::patched::Mutation;
use super::record::build_rollout_record;
use super::unread_config::{
    restore_directives_if_config_unreadable, restore_limits_if_maxmemory_unknown, write_adoption_if_config_unreadable,
};
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::{Assessor, OwnedValueSource};
use crate::engine::capacity::default_limit::denies_low_memory_request;
use crate::engine::findings::charts::ChartMessages;
use crate::engine::findings::evaluate::Scope;
use crate::engine::history::History;
use crate::engine::message::kept_bound::warn_of_kept_bound;
use crate::engine::request::intent::is_opted_out;
use crate::engine::request::review::Review;
use crate::engine::resource::{ComponentModel, Resource};
use crate::engine::validate::ratchet::component_at_last_rollout;
use crate::kubernetes::{Inventory, KindRole, Lookup, is_kruise_in_place_update, json};
use crate::patch::ownership::{self, EarlierRevision, MarkContent, MarkedObject, ParsedMark, Rollout, Update};
use crate::patch::{self, Entry, Key, Mark};
use crate::policy::{Mode, Policies, Policy};
use crate::rules::{Edit, Finding, Lifecycle, SAVE};
use crate::workload::{Surroundings, Workload};

/// Returns the changes to a workload; `None` if the fixes do not converge.
pub(super) fn patch_pod_template<'p>(
    policies: &'p Policies,
    review: &Review,
    update: Option<Update>,
) -> Option<Mutation<'p>> {
    let received = &review.request.object;
    let component = review.new.first().filter(|component| !component.model.is_dragonfly());
    let Some(component) = component else {
        return Some(remove_owned_values_from_non_redis_workload(policies, review, update));
    };
    let policy = component.policy(policies, received);
    if !has_no_operator_and_valid_container_names(&component.model)
        || (policies.effective_mode_of_policy(policy) != Mode::Enforce && !review.has_owned_values())
    {
        return Some(Mutation::default());
    }
    let rollout = match update {
        Some(Update::Unchanged(kept)) => {
            let warnings = if policies.effective_mode_of_policy(policy) == Mode::Observe {
                Vec::new()
            } else {
                warn_of_reordered_options(received, &kept)
            };
            return Some(Mutation { warnings, ..Mutation::from_object_to_store(kept) });
        }
        Some(Update::Rollout(rollout)) => rollout,
        None => rollout_without_stored_object(review.received(), review.prior.lifecycle),
    };
    let mutation = patch_rollout(policies, policy, review, Arc::clone(&component.model), rollout)?;
    Some(undo_rollout_if_all_owned_values_stay(review, &mutation).map_or(mutation, Mutation::from_object_to_store))
}

/// Returns the object with its stored Pod template if the update only asked to remove owned values and `mutation` keeps
/// them all. The Pods then need no restart.
fn undo_rollout_if_all_owned_values_stay(review: &Review, mutation: &Mutation) -> Option<Value> {
    if !review.intent.may_force_rollout() {
        return None;
    }
    let stored = review.intent.stored_with_mark_after_user_takeover(review.stored()?);
    let kept = ownership::still_owned(mutation.object.as_ref()?);
    let keeps_all = stored.mark.owned.entries.keys().all(|key| kept.entries.contains_key(key));
    match ownership::classify_update(stored, review.received()) {
        Update::Unchanged(kept) if keeps_all => Some(kept),
        _ => None,
    }
}

/// Returns the changes to a workload whose Pod template rolls out. `workload` is the model of the received object.
fn patch_rollout<'p>(
    policies: &'p Policies,
    policy: &'p Policy,
    review: &Review,
    workload: Arc<Workload>,
    mut rollout: Rollout,
) -> Option<Mutation<'p>> {
    let received = &*review.request.object;
    let stored = review.stored();

    // A rollback and an opt-out are handled first, because they apply in every mode.
    let revision = review.find_rollback(policies);
    apply_rollback_and_opt_out(&mut rollout, review, revision.as_ref());
    // Another value would turn an in-place update (OpenKruise) into a restart of the Pods.
    let is_in_place = stored.is_some_and(|stored| is_kruise_in_place_update(stored.object, &rollout.object));
    match &revision {
        _ if is_opted_out(received) => rollout.drop_outdated_values(&workload),
        Some(revision) if review.is_rollout_unfinished() => rollout.running_revision = Some(revision.mark.clone()),
        _ if is_in_place => rollout.running_revision = Some(rollout.carried.clone()),
        _ => rollout.drop_outdated_values(&workload),
    }

    // The servers run with the settings of their last rollout, although their ConfigMap may have changed since.
    let at_rollout = component_at_last_rollout(review);
    let old = at_rollout.as_ref().map_or(review.old.as_slice(), std::slice::from_ref);
    let context = RolloutContext {
        policies,
        policy,
        review,
        stored_workload: old.first().map(|old| &*old.model),
        is_stored_workload_uncertain: at_rollout.is_none()
            && old.iter().any(|old| !old.model.outside_facts().is_empty()),
        rollback_revision: revision.as_ref(),
    };

    let mode = policies.effective_mode_of_policy(policy);
    let only_keeps_owned = mode != Mode::Enforce || is_in_place;
    let mut warnings = Vec::new();
    if mode == Mode::Enforce || !is_opted_out(received) {
        warnings = keep_owned_maxmemory_over_denied_value(&context, &mut rollout);
    }
    if mode == Mode::Observe {
        warnings.clear();
    }
    if only_keeps_owned {
        let model = keep_owned_values(context, &mut rollout);
        write_mark_and_record(policies, &mut rollout, model.as_ref(), review)?;
        return Some(Mutation { warnings, ..Mutation::from_object_to_store(rollout.object) });
    }

    // The next steps change the object and its owned values, so the model is read again after them.
    add_waiting_directives(&context, &mut rollout, &workload);
    review.assessor(policies).restore_users_requests_if_over_capacity(&mut rollout, &workload);
    restore_owned_values_before_fixes(&context, &mut rollout);
    let model = reread_model_if_changed(workload, received, &rollout, review.surroundings);

    let owned = rollout.owned_values();
    let assessor = Assessor {
        policy: Some(policy),
        scope: Scope::Patching,
        history: History { old_components: old, rollback_revision: revision.as_ref(), ..review.history() },
        owned: OwnedValueSource::InTemplate(&owned),
        ..review.assessor(policies)
    };
    let mut mutation = apply_fixes(&assessor, review, model, rollout)?;
    mutation.warnings.extend(warnings);
    Some(mutation)
}

/// Writes the owned values again that no rule would write: limits from a LimitRange, and the bound of a server whose
/// configuration is unreadable. An opt-out keeps only a limit that the policy requires.
fn restore_owned_values_before_fixes(context: &RolloutContext, rollout: &mut Rollout) {
    let RolloutContext { policy, review, .. } = *context;
    let objects = received_and_stored_objects(review);
    let is_opted_out = is_opted_out(objects.received);
    if !is_opted_out || denies_low_memory_request(policy) {
        let in_object = rollout.mark.clone();
        keep_limit_range_default_limits(rollout, objects.stored, &in_object, review.surroundings.inventory);
    }
    if !is_opted_out {
        if context.rollback_revision.is_none_or(|revision| revision.keeps_bound) {
            rollout.keep_added_requests(objects.received, review.intent.hides_unchanged_values);
        }
        restore_directives_if_config_unreadable(context, rollout);
        if !review.must_stay_as_sent() {
            write_adoption_if_config_unreadable(context, rollout);
        }
        restore_limits_if_maxmemory_unknown(context, rollout);
    }
}

/// Applies a rollback and then an opt-out. In this order, the opt-out also removes the values that the rollback
/// restored.
fn apply_rollback_and_opt_out(rollout: &mut Rollout, review: &Review, revision: Option<&EarlierRevision>) {
    if let Some(revision) = revision
        && !review.intent.manifest_has_any_directive_in_mark(&revision.mark)
    {
        rollout.keep_values_restored_by_rollback(&received_and_stored_objects(review), revision);
    }
    if is_opted_out(&review.request.object) {
        rollout.restore_users_replaced_values();
    }
}

/// Adds waiting entries for the directives that a running server may still get: directives that a new workload can't
/// get until its configuration is readable, and directives that the target revision of a rollback owned.
fn add_waiting_directives(context: &RolloutContext, rollout: &mut Rollout, workload: &Workload) {
    let RolloutContext { policy, review, .. } = *context;
    if review.prior.lifecycle == Lifecycle::Creating {
        rollout.waiting = list_directives_awaiting_configuration(policy, workload, review.surroundings.inventory);
    }
    for (key, entry) in context.list_save_and_buffer_entries_of_rollback() {
        rollout.waiting.entries.entry(key).or_insert(entry);
    }
}

/// Applies the policy's fixes until none remains, and then gives back what is gone of the last bound. `model` is the model of `rollout.object`.
fn apply_fixes<'p>(
    assessor: &Assessor<'p, '_>,
    review: &Review,
    mut model: Option<Arc<Workload>>,
    mut rollout: Rollout,
) -> Option<Mutation<'p>> {
    let mut unfixed = Vec::new();
    let Rollout { object, carried: preserved, mark, .. } = &mut rollout;
    let mut fixed: Vec<Finding> = Vec::new();
    let is_settled = patch::apply_fixes_until_converged(object, mark, preserved, &mut fixed, &mut |object, fixed| {
        if !fixed.is_empty() {
            model = model.take().and_then(|model| model_after_fixes(model, fixed, object, assessor.surroundings));
        }
        let components = Vec::from_iter(model.clone().map(ComponentModel::from_plain_workload));
        let resource = Resource { object, components: &components };
        unfixed = assessor.assess(resource);
        let applicable = unfixed.extract_if(.., |assessment| assessment.should_apply_fix(assessor.policies));
        let mut applicable: Vec<Finding> = applicable.map(Assessment::into_finding).collect();
        sort_pubsub_buffer_fix_first_after_maxmemory(&mut applicable, fixed);
        if applicable.is_empty() {
            applicable = assessor.take_fixes_for_last_bound(resource, &mut unfixed);
        }
        unfixed.retain(|assessment| assessment.directive_that_makes_finding_relevant().is_some());
        (model.clone(), applicable)
    });
    if !is_settled {
        return None;
    }
    if !review.is_simulation() {
        let components = Vec::from_iter(model.clone().map(ComponentModel::from_plain_workload));
        ChartMessages::rewrite_all_advice_as_helm_values(
            assessor,
            Resource { object: &rollout.object, components: &components },
            &mut unfixed,
        );
    }
    let mark = write_mark_and_record(assessor.policies, &mut rollout, model.as_ref(), review)?;
    fixed.retain(|finding| !only_restores_owned_values(finding, &rollout.object, &rollout.carried, &mark));
    let mut warnings = assessor.warn_of_unmeasured_first_maxmemory(&fixed, &review.request.object);
    warnings.extend(warn_of_kept_bound(assessor, &review.request.target, &rollout));
    Some(Mutation { fixed, unfixed, warnings, ..Mutation::from_object_to_store(rollout.object) })
}

/// Returns the model after the fixes of `fixed` were applied. Most fixes change only resource amounts that the Redis
/// configuration does not depend on, and then `patched_object` is not parsed again.
fn model_after_fixes(
    mut model: Arc<Workload>,
    fixed: &[Finding],
    patched_object: &Value,
    surroundings: Surroundings,
) -> Option<Arc<Workload>> {
    let mut edits = fixed.iter().filter_map(|finding| finding.fix.as_ref()).flat_map(|fix| &fix.edits);
    let only_amounts = edits.all(|edit| matches!(edit, Edit::Set { at, .. } if model.is_resource_field(at)));
    if only_amounts && Arc::make_mut(&mut model).refresh_resources(patched_object) {
        return Some(model);
    }
    surroundings.read_draft(patched_object)
}

/// Writes the mark, including the rollout's record, into `rollout.object`, and returns the mark. Returns `None` if the
/// mark is too large to be read back, because the next update would then drop the owned values.
fn write_mark_and_record(
    policies: &Policies,
    rollout: &mut Rollout,
    model: Option<&Arc<Workload>>,
    review: &Review,
) -> Option<Mark> {
    if let Some(model) = model {
        rollout.match_running_revision(model);
    }
    let received = &review.received().mark.content;
    let listed = rollout.mark_to_store(&|key| is_directive_set_or_unknown(model.map(Arc::as_ref), key));
    let mut content = MarkContent { listed, ..received.clone() };
    // A simulation skips the record, because only later requests read it and a simulated object is never stored.
    if let Some(model) = model
        && !review.is_simulation()
    {
        let patched = ParsedMark::from_content(&rollout.object, content.clone());
        if let Some(record) = build_rollout_record(policies, review, patched.with_object(&rollout.object), model) {
            content.record = Some(record.to_json());
        }
    }
    let is_readable = content == *received || content.write_to_object(&mut rollout.object);
    is_readable.then_some(content.listed)
}

/// Returns the initial `Rollout` for a request that has no stored object.
fn rollout_without_stored_object(received: MarkedObject, lifecycle: Lifecycle) -> Rollout {
    let mark = received.mark.owned.clone();
    match lifecycle {
        Lifecycle::Creating => ownership::roll_out(received.object, mark),
        // The workload already exists even if the request is a create, so none of its values counts as previously
        // owned.
        Lifecycle::MayHoldData => {
            let empty_mark = Mark::default();
            Rollout {
                object: received.object.clone(),
                carried: empty_mark.clone(),
                waiting: empty_mark,
                mark,
                running_revision: None,
            }
        }
    }
}

/// Removes the owned values and the mark if, after an update, the workload no longer runs Redis.
fn remove_owned_values_from_non_redis_workload<'p>(
    policies: &Policies,
    review: &Review,
    update: Option<Update>,
) -> Mutation<'p> {
    let is_enforced = review
        .old
        .iter()
        .any(|old| policies.effective_mode_of_policy(old.policy(policies, &review.request.object)) == Mode::Enforce);
    match update {
        // The image may only have been removed from the policy's `images`, which must not restart the server.
        Some(Update::Unchanged(kept)) => Mutation::from_object_to_store(kept),
        Some(Update::Rollout(Rollout { mut object, .. })) if is_enforced && !review.needs_lookups_to_detect_redis() => {
            Mark::remove(&mut object);
            Mutation::from_object_to_store(object)
        }
        _ => Mutation::default(),
    }
}

/// Returns false if an operator manages the workload, because the operator would overwrite the patch. Also returns
/// false if a container name is empty, duplicated or contains `/`: the mark can't tell such containers apart, and the
/// API server rejects them anyway.
fn has_no_operator_and_valid_container_names(workload: &Workload) -> bool {
    let mut seen = BTreeSet::new();
    let mut names = workload.containers.iter().map(|container| &container.name);
    workload.operator.is_none() && names.all(|name| !name.is_empty() && !name.contains('/') && seen.insert(name))
}

/// Returns waiting entries for the directives that a new workload would get if all of its configuration were readable.
/// Its ConfigMap may be created a moment later, and Plimsoll may then add the directives at the next rollout.
fn list_directives_awaiting_configuration(policy: &Policy, workload: &Workload, inventory: &dyn Inventory) -> Mark {
    let mut awaited = Mark::default();
    if !workload.references.iter().any(|lookup| is_unreadable_configuration_object(lookup, inventory)) {
        return awaited;
    }
    for setting in policy.list_rules_that_mutate_workloads() {
        // `save` is never added later, because a running server keeps its snapshot schedule.
        let Some(name) = setting.info.adds_directive.filter(|name| *name != SAVE) else { continue };
        for server in workload.servers() {
            if server.config.as_ref().is_some_and(|config| config.directive(name).is_unknown()) {
                awaited.entries.insert(Key::directive(&server.name, name), Entry::awaited());
            }
        }
    }
    awaited
}

/// Returns true if `lookup` names a configuration object, such as a ConfigMap, that was not found.
fn is_unreadable_configuration_object(lookup: &Lookup, inventory: &dyn Inventory) -> bool {
    let is_configuration = lookup.kind().is_some_and(|kind| kind.role == KindRole::Configuration);
    matches!(lookup, Lookup::Object(_)) && is_configuration && inventory.look(lookup).found().is_none()
}

/// Returns true unless the directive that `key` names is known to be unset in its container.
fn is_directive_set_or_unknown(workload: Option<&Workload>, key: &Key) -> bool {
    let server = workload.and_then(|workload| workload.containers.iter().find(|server| server.name == key.container));
    server.and_then(|server| server.config.as_ref()).is_none_or(|config| !config.directive(&key.path).is_unset())
}

/// Returns the model of `rollout.object`, reusing `workload` if the object equals `received`. `workload` is the model
/// of `received`, and the two objects differ only in owned values.
fn reread_model_if_changed(
    workload: Arc<Workload>,
    received: &Value,
    rollout: &Rollout,
    surroundings: Surroundings,
) -> Option<Arc<Workload>> {
    let mut model =
        if json::equal(received, &rollout.object) { workload } else { surroundings.read_draft(&rollout.object)? };
    if !model.containers.iter().any(|container| rollout.had_limit(&container.name)) {
        return Some(model);
    }
    for container in &mut Arc::make_mut(&mut model).containers {
        if rollout.had_limit(&container.name) {
            // No LimitRange had a default when Plimsoll wrote this limit, so LimitRanges were not looked up.
            container.memory.default_unseen = None;
        }
    }
    Some(model)
}
