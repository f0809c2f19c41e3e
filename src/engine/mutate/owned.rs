//! Handles the values that were owned before a rollout. Directives are restored if the Redis configuration is
//! unreadable, and unchanged values are not reported again.

use serde_json::Value;

use crate::engine::message::overridden::replaces_users_directive;
use crate::patch::ownership::{self, ObjectStates, Rollout};
use crate::patch::{self, DeliveryPath, Entry, Key, Mark};
use crate::policy::Policy;
use crate::rules::maxmemory::size;
use crate::rules::{Edit, Finding, OutputBufferClass, SAVE, has_data_directory_on_no_volume};
use crate::workload::{Container, OptionAppendTarget, Surroundings, Workload};

/// Returns true if the fix of `finding` only wrote the previously owned values again, even if they were derived
/// differently. Such a fix is not reported.
pub(super) fn only_restores_owned_values(finding: &Finding, object: &Value, previous_mark: &Mark, mark: &Mark) -> bool {
    let edits: Vec<&Edit> = finding.fix.iter().flat_map(|fix| &fix.edits).collect();
    let overrides = finding.fix.as_ref().is_some_and(replaces_users_directive);
    !overrides
        && !edits.is_empty()
        && edits.into_iter().all(|edit| is_owned_value_unchanged(edit, object, previous_mark, mark))
}

/// Returns true if the value that `edit` sets is owned, and identical, in both `previous_mark` and `mark`.
fn is_owned_value_unchanged(edit: &Edit, object: &Value, previous_mark: &Mark, mark: &Mark) -> bool {
    let key = match edit {
        Edit::Directive { container, name, .. } => Some(Key::directive(container, name)),
        Edit::Set { at, .. } => patch::key_of(object, at),
    };
    let entries = key.and_then(|key| Some((previous_mark.entries.get(&key)?, mark.entries.get(&key)?)));
    entries.is_some_and(|(previous, current)| {
        (&previous.via, &previous.set, &previous.was) == (&current.via, &current.set, &current.was)
            && previous.limit_bytes() == current.limit_bytes()
    })
}

/// Restores each owned directive whose effective value is unknown because the Redis configuration is unreadable. A
/// maxmemory is lowered to fit a new memory limit if necessary. A directive that would no longer reach the server is
/// not restored.
pub(super) fn restore_directives_if_config_unreadable(
    policy: &Policy,
    rollout: &mut Rollout,
    states: &ObjectStates,
    surroundings: Surroundings,
) {
    let previous_mark = rollout.carried.clone();
    if previous_mark.entries.values().all(|entry| entry.via.is_none()) {
        return;
    }
    let Some(workload) = surroundings.read_draft(&rollout.object) else { return };
    let stored = ownership::roll_out(states.stored, previous_mark.clone()).object;
    for (key, entry) in previous_mark.entries.iter().filter(|(_, entry)| entry.via.is_some()) {
        let Some(server) = workload.containers.iter().find(|server| server.name == key.container) else { continue };
        if server.config.as_ref().is_some_and(|config| config.directive(&key.path).is_known())
            || is_owned_directive_no_longer_needed(key, server)
        {
            continue;
        }
        let in_args = entry.via.as_deref().and_then(DeliveryPath::parse) == Some(DeliveryPath::Args);
        let has_script = server
            .config
            .as_ref()
            .is_some_and(|config| config.option_append_target == Some(OptionAppendTarget::Script));
        let in_script = has_script && entry.via.as_deref() == Some("script");
        // If `entry.was` is set, Plimsoll wrote out the image's default command, which may not start a different image.
        let is_reached = in_script || (in_args && server.hands_on_args && entry.was.is_none());
        if !is_reached && !patch::starts_alike(&stored, &rollout.object, &key.container) {
            continue;
        }
        let adjusted_value = match OutputBufferClass::from_directive_name(&key.path) {
            Some(buffer) => buffer.derive_directive_value(server).map(|(value, _)| value),
            None => {
                lower_maxmemory_to_fit_limit(policy, &workload, server, entry).filter(|_| key.path == size::MAXMEMORY)
            }
        };
        rollout.restore(states, key, adjusted_value.as_deref());
    }
}

/// Returns true if an owned directive is no longer needed: `save ""` if the server may have a volume for snapshots, or
/// an output buffer limit if the memory limit is large enough.
pub(super) fn is_owned_directive_no_longer_needed(key: &Key, server: &Container) -> bool {
    match OutputBufferClass::from_directive_name(&key.path) {
        Some(buffer) => server.memory.limit_bytes().is_some_and(|limit| !buffer.needs_directive_under_limit(limit)),
        None => key.path == SAVE && !has_data_directory_on_no_volume(server),
    }
}

/// Returns a lower maxmemory if the owned value exceeds what a lowered memory limit allows; otherwise `None`. A changed
/// derivation alone lowers the value only if the policy sets `override`.
fn lower_maxmemory_to_fit_limit(
    policy: &Policy,
    workload: &Workload,
    server: &Container,
    entry: &Entry,
) -> Option<String> {
    let limit = server.memory.limit_bytes()?;
    if !policy.derivation.override_ && entry.limit_bytes().is_some_and(|previous_limit| previous_limit <= limit) {
        return None;
    }
    if entry.limit_bytes() == Some(limit) && entry.derive == Some(policy.derivation.name()) {
        return None; // An older Plimsoll release may have derived the value with a different formula.
    }
    let allowed = policy.derivation.maxmemory_for(workload, server, limit)?;
    (allowed < entry.maxmemory_bytes()?).then(|| size::format_redis_size(allowed))
}
