//! Handles a rollout in `warn` or `observe` mode: the owned values are kept, and no rule is applied. A value changes
//! only if it exceeds a lowered memory limit, if it is an output buffer size derived from the limit, or if a rollback
//! restores a different value.

use std::sync::Arc;

use super::owned::{BeforeRollout, is_owned_directive_no_longer_needed};
use super::unread_config::restore_directives_if_config_unreadable;
use crate::engine::bound::find_maxmemory_and_limit;
use crate::patch::ownership::{MEMORY_LIMIT_PATH, ObjectStates, Rollout};
use crate::patch::{self, Key};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{Derived, OutputBufferClass, SAVE, has_no_maxmemory};
use crate::workload::{Surroundings, Workload};

/// Writes the owned values back into the rollout's object, and returns the model of the result.
pub(super) fn restore_owned_values_and_read_model(
    rollout: &mut Rollout,
    prior: &BeforeRollout,
    states: &ObjectStates,
    surroundings: Surroundings,
) -> Option<Arc<Workload>> {
    let model_without_owned = surroundings.read_draft(&rollout.object);
    if let Some(revision) = prior.rollback_revision {
        // A rollback gives up the memory limits and directives that its target revision ran without. A directive that
        // the user sets is excluded, so that its entry stays in the mark as waiting.
        let mut releasable = rollout.carried.entries.clone();
        releasable.extend(rollout.waiting.entries.clone());
        releasable.retain(|key, entry| {
            key.path == MEMORY_LIMIT_PATH
                || (entry.is_directive() && !is_directive_set(model_without_owned.as_deref(), key))
        });
        rollout.release_ownership(|key| releasable.contains_key(key) && revision.ran_without_setting(key));
    }
    rollout.restore_owned_fields(prior.rollback_revision, &|container| {
        Some(find_maxmemory_and_limit(model_without_owned.as_deref(), container)?.0)
    });
    restore_directives_if_config_unreadable(prior, rollout, states, surroundings);
    let mut workload = surroundings.read_draft(&rollout.object)?;
    let (saves, others): (Vec<_>, Vec<_>) = list_directives_to_restore_except_maxmemory(rollout, prior, &workload)
        .into_iter()
        .partition(|directive| directive.key.path == SAVE);
    // `save` is written first, because the derived maxmemory may depend on whether the server forks for snapshots.
    if !saves.is_empty() {
        write_directives(rollout, &workload, saves);
        workload = surroundings.read_draft(&rollout.object)?;
    }
    let mut directives = Vec::new();
    for server in workload.servers().filter(|server| has_no_maxmemory(server)) {
        if let Some(kept) = prior.choose_maxmemory_to_keep(rollout, &workload, server) {
            let (key, value) = (Key::directive(&server.name, MAXMEMORY), size::format_redis_size(kept.bytes));
            directives.push(DirectiveToRestore { key, value, derived: kept.origin(server) });
        }
    }
    directives.extend(others);
    write_directives(rollout, &workload, directives);
    surroundings.read_draft(&rollout.object)
}

/// An owned directive to write back into the object.
struct DirectiveToRestore {
    key: Key,
    value: String,
    derived: Option<Derived>,
}

/// Lists the owned directives, other than maxmemory, that are still needed and that the Redis configuration does not
/// set.
fn list_directives_to_restore_except_maxmemory(
    rollout: &Rollout,
    prior: &BeforeRollout,
    workload: &Workload,
) -> Vec<DirectiveToRestore> {
    let mut entries = rollout.carried.entries.clone();
    entries.extend(prior.list_save_and_buffer_entries_of_rollback());
    entries.retain(|key, entry| key.path != MAXMEMORY && entry.via.is_some());
    let mut directives = Vec::new();
    for (key, entry) in entries {
        let Some(server) = workload.servers().find(|server| server.name == key.container) else { continue };
        let is_unset = server.config.as_ref().is_some_and(|config| config.directive(&key.path).is_unset());
        if !is_unset || is_owned_directive_no_longer_needed(&key, server) {
            continue;
        }
        match OutputBufferClass::from_directive_name(&key.path).and_then(|buffer| buffer.derive_directive_value(server))
        {
            Some((value, derived)) => directives.push(DirectiveToRestore { key, value, derived: Some(derived) }),
            None => {
                directives.extend(entry.set.as_str().map(|value| DirectiveToRestore {
                    key,
                    value: value.to_owned(),
                    derived: None,
                }));
            }
        }
    }
    directives
}

/// Writes `directives` into the rollout's object and mark. A directive that can no longer be delivered is skipped.
fn write_directives(rollout: &mut Rollout, workload: &Workload, directives: Vec<DirectiveToRestore>) {
    for DirectiveToRestore { key, value, derived } in directives {
        let _ = patch::add_and_record_directive(
            (&mut rollout.object, &mut rollout.mark),
            workload,
            &key,
            &value,
            derived.as_ref(),
        );
    }
}

fn is_directive_set(workload: Option<&Workload>, key: &Key) -> bool {
    let server = workload.and_then(|workload| workload.servers().find(|server| server.name == key.container));
    server.and_then(|server| server.config.as_ref()).is_some_and(|config| config.directive(&key.path).value().is_some())
}
