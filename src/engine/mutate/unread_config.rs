//! Keeps a server's bound through a rollout after which its configuration is unknown, so that no rule would write it.

use super::owned::{RolloutContext, add_directive, is_owned_directive_no_longer_needed, received_and_stored_objects};
use crate::engine::adoption::read_enforced_adoption;
use crate::engine::bound::{Bound, KEPT, Occasion, Reason, ServerFacts, Source, choose};
use crate::patch::ownership::{self, Rollout};
use crate::patch::{self, DeliveryPath, Entry, Key};
use crate::policy::DeliveryMode;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{Derived, OutputBufferClass};
use crate::workload::{Config, Container, OptionAppendTarget, Role};

/// Restores each owned directive whose effective value is unknown. A maxmemory is lowered to fit a new memory limit if
/// necessary. A directive whose place no longer reaches the server moves to another place, if there is one.
pub(super) fn restore_directives_if_config_unreadable(context: &RolloutContext, rollout: &mut Rollout) {
    let previous_mark = rollout.carried.clone();
    if previous_mark.entries.values().all(|entry| entry.via.is_none()) {
        return;
    }
    let Some(workload) = context.read_model(rollout) else { return };
    let states = received_and_stored_objects(context.review);
    let stored = ownership::roll_out(states.stored, previous_mark.clone()).object;
    let unpatched = rollout.object.clone();
    for (key, entry) in previous_mark.entries.iter().filter(|(_, entry)| entry.via.is_some()) {
        let Some(server) = workload.containers.iter().find(|server| server.name == key.container) else { continue };
        let config = server.config.as_ref();
        if config.is_some_and(|config| config.directive(&key.path).is_known())
            || (key.path == MAXMEMORY && config.is_some_and(Config::has_readable_maxmemory))
            || is_owned_directive_no_longer_needed(key, entry, server)
            || rollout.mark.entries.contains_key(key)
        {
            continue;
        }
        if context.ran_without(key) {
            rollout.release_ownership(|released| released == key);
            continue;
        }
        let adjusted_value = match OutputBufferClass::from_directive_name(&key.path) {
            Some(buffer) => buffer.derive_directive_value(server).map(|(value, _)| value),
            None if key.path == MAXMEMORY => {
                let chosen = choose(&context.read_facts(unread(server), rollout, &workload, server)).into_written();
                let derived = chosen.filter(|chosen| chosen.source == Source::Derived);
                derived.map(|derived| size::format_redis_size(derived.bytes))
            }
            None => None,
        };
        if is_place_still_read(entry, server) || patch::starts_alike(&stored, &unpatched, &key.container) {
            rollout.restore(&states, key, adjusted_value.as_deref());
        }
        if !rollout.mark.entries.contains_key(key)
            && context.policy.delivery == DeliveryMode::Auto
            && server.has_place_beside_unread_maxmemory()
            && let Some(value) = entry.set.as_str()
        {
            let derived = entry.limit.clone().zip(entry.derive.clone()).map(|(limit, by)| Derived { limit, by });
            let value = adjusted_value.as_deref().unwrap_or(value);
            add_directive(rollout, &workload.with_deliveries_if_unread(), key, value, derived.as_ref());
        }
        // A later rollout compares its limit with the one that the value was derived from.
        if let Some(entry) = rollout.mark.entries.get_mut(key).filter(|_| adjusted_value.is_some()) {
            entry.limit = server.memory.limit_text();
        }
    }
}

fn unread(server: &Container) -> Occasion {
    Occasion::Unread { has_later_flags: server.config.as_ref().is_some_and(|config| config.later_flags.is_some()) }
}

/// Returns true if the server reads the place of an owned directive, however else its start has changed.
fn is_place_still_read(entry: &Entry, server: &Container) -> bool {
    match entry.via.as_deref().and_then(DeliveryPath::parse) {
        Some(DeliveryPath::Script) => {
            server.config.as_ref().is_some_and(|config| config.option_append_target == Some(OptionAppendTarget::Script))
        }
        // If `entry.was` is set, Plimsoll wrote out the image's default command, which may not start a different image.
        Some(DeliveryPath::Args) => server.hands_on_args && entry.was.is_none(),
        _ => false,
    }
}

/// Writes an adoption's maxmemory for each server whose configuration is unread.
pub(super) fn write_adoption_if_config_unreadable(context: &RolloutContext, rollout: &mut Rollout) {
    let Some(measurement) = read_enforced_adoption(context.policies, context.policy, &rollout.object) else { return };
    let (Some(_), Some(workload)) = (context.stored_workload, context.read_model(rollout)) else { return };
    for server in workload.servers().filter(|server| server.find_unread_source_of_maxmemory().is_some()) {
        let key = Key::directive(&server.name, MAXMEMORY);
        let limit = server.memory.most_bytes().or(measurement.limits.get(&server.name).copied());
        let adopted = measurement.maxmemory_for_next_pod(&server.name, limit, context.policy.derivation.ratio);
        let choice = choose(&ServerFacts { adopted, ..context.read_facts(unread(server), rollout, &workload, server) });
        if choice.reasons == [Reason::OwnerHadOne] {
            // The next Pods must not get the adopted value either.
            rollout.waiting.entries.entry(key).or_insert_with(Entry::awaited);
        } else if let Some(Bound { bytes, source: Source::Adopted, .. }) = choice.into_written()
            && server.has_place_beside_unread_maxmemory()
        {
            let derived = limit.map(|limit| Derived { limit: size::format_quantity(limit), by: KEPT.to_owned() });
            let value = size::format_redis_size(bytes);
            add_directive(rollout, &workload.with_deliveries_if_unread(), &key, &value, derived.as_ref());
        }
    }
}

/// Restores the owned limit and request of each container that keeps its bound, or may be no server, while its maxmemory
/// is unknown.
pub(super) fn restore_limits_if_maxmemory_unknown(context: &RolloutContext, rollout: &mut Rollout) {
    if !rollout.carried.entries.keys().any(|key| key.path == ownership::MEMORY_LIMIT_PATH) {
        return;
    }
    let Some(workload) = context.read_model(rollout) else { return };
    let mut unknown = Vec::new();
    for container in &workload.containers {
        let is_bounded = rollout.mark.entries.contains_key(&Key::directive(&container.name, MAXMEMORY));
        let is_unknown = container.config.as_ref().is_some_and(|config| config.maxmemory.is_unknown());
        if container.role == Role::Unknown || (is_bounded && is_unknown) {
            unknown.push(&container.name);
        }
    }
    let is_kept = |key: &Key, entry: &Entry| {
        key.is_request_or_limit()
            && (unknown.contains(&&key.container) || (key.is_of_pod() && !unknown.is_empty()))
            && !entry.is_limit_from_limit_range()
            && !context.ran_without(key)
    };
    let mut amounts = rollout.carried.clone();
    amounts.entries.retain(|key, entry| is_kept(key, entry));
    if !amounts.entries.is_empty() {
        let carried = std::mem::replace(&mut rollout.carried, amounts);
        rollout.restore_owned_fields(None, &|_| None);
        rollout.carried = carried;
    }
}
