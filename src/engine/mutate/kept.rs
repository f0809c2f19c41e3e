//! Handles a rollout in `warn` or `observe` mode: the owned values are kept, and no rule is applied. A value changes
//! only if it exceeds a lowered memory limit, if it is an output buffer size derived from the limit, or if a rollback
//! restores a different value.

use std::sync::Arc;

use super::default_limit::keep_limit_range_default_limits;
use super::owned::{RolloutContext, add_directive, is_owned_directive_no_longer_needed, received_and_stored_objects};
use super::unread_config::restore_directives_if_config_unreadable;
use crate::engine::bound::{Occasion, choose, find_maxmemory};
use crate::engine::request::intent::is_opted_out;
use crate::kubernetes::is_kruise_in_place_update;
use crate::patch::ownership::{MEMORY_LIMIT_PATH, MEMORY_REQUEST_PATH, Rollout};
use crate::patch::{Entry, Key};
use crate::policy::Mode;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{OutputBufferClass, SAVE, has_no_maxmemory};
use crate::workload::Workload;

/// Writes the owned values back into the rollout's object, and returns the model of the result. Values that the user
/// opts out of or overrides are not restored.
pub(super) fn keep_owned_values(mut context: RolloutContext, rollout: &mut Rollout) -> Option<Arc<Workload>> {
    let review = context.review;
    let is_opted_out = is_opted_out(&review.request.object);
    let releases_all = is_opted_out && context.policies.effective_mode_of_policy(context.policy) != Mode::Enforce;
    let releases_request = review.lowers_request_for_pending_pod();
    rollout.release_ownership(|key| releases_all || (releases_request && key.path == MEMORY_REQUEST_PATH));
    if is_opted_out {
        context.rollback_revision = None;
    }
    let stored = received_and_stored_objects(review).stored;
    // Adding a memory limit would turn an in-place update (OpenKruise) into a restart of the Pods.
    if !is_kruise_in_place_update(stored, &rollout.object) {
        let staying = context.rollback_revision.map_or(&rollout.carried, |revision| &revision.mark).clone();
        keep_limit_range_default_limits(rollout, stored, &staying, review.surroundings.inventory);
    }
    let model_without_owned = context.read_model(rollout);
    if let Some(revision) = context.rollback_revision {
        // A rollback gives up the memory limits and directives that its target revision ran without. A directive that
        // the user sets is excluded, so that its entry stays in the mark as waiting.
        let mut releasable = rollout.carried.entries.clone();
        releasable.extend(rollout.waiting.entries.clone());
        releasable.retain(|key, entry| {
            key.path == MEMORY_LIMIT_PATH
                || (entry.is_directive() && !is_directive_set(model_without_owned.as_deref(), key))
        });
        rollout.release_ownership(|key| releasable.contains_key(key) && revision.gives_up(key));
    }
    rollout.restore_owned_fields(context.rollback_revision, &|container| {
        find_maxmemory(model_without_owned.as_deref(), container)
    });
    restore_directives_if_config_unreadable(&context, rollout);
    restore_directives(&context, rollout)
}

fn restore_directives(context: &RolloutContext, rollout: &mut Rollout) -> Option<Arc<Workload>> {
    let mut entries = rollout.carried.entries.clone();
    entries.extend(context.list_save_and_buffer_entries_of_rollback());
    entries.retain(|key, entry| key.path != MAXMEMORY && entry.via.is_some());
    let mut workload = context.read_model(rollout)?;
    // `save` is written first, because the derived maxmemory may depend on whether the server forks for snapshots.
    if entries.keys().any(|key| key.path == SAVE) {
        for (key, entry) in entries.iter().filter(|(key, _)| key.path == SAVE) {
            restore_directive_if_unset(rollout, &workload, key, entry);
        }
        workload = context.read_model(rollout)?;
    }
    for server in workload.servers().filter(|server| has_no_maxmemory(server)) {
        if let Some(kept) = choose(&context.read_facts(Occasion::Keep, rollout, &workload, server)).into_written() {
            let (key, value) = (Key::directive(&server.name, MAXMEMORY), size::format_redis_size(kept.bytes));
            add_directive(rollout, &workload, &key, &value, kept.origin(server).as_ref());
        }
    }
    for (key, entry) in entries.iter().filter(|(key, _)| key.path != SAVE) {
        restore_directive_if_unset(rollout, &workload, key, entry);
    }
    context.read_model(rollout)
}

fn restore_directive_if_unset(rollout: &mut Rollout, workload: &Workload, key: &Key, entry: &Entry) {
    let Some(server) = workload.servers().find(|server| server.name == key.container) else { return };
    let is_unset = server.config.as_ref().is_some_and(|config| config.directive(&key.path).is_unset());
    if !is_unset || is_owned_directive_no_longer_needed(key, entry, server) {
        return;
    }
    let buffer = OutputBufferClass::from_directive_name(&key.path);
    if let Some((value, derived)) = buffer.and_then(|buffer| buffer.derive_directive_value(server)) {
        add_directive(rollout, workload, key, &value, Some(&derived));
    } else if let Some(value) = entry.set.as_str() {
        add_directive(rollout, workload, key, value, None);
    }
}

fn is_directive_set(workload: Option<&Workload>, key: &Key) -> bool {
    let server = workload.and_then(|workload| workload.servers().find(|server| server.name == key.container));
    server.and_then(|server| server.config.as_ref()).is_some_and(|config| config.directive(&key.path).value().is_some())
}
