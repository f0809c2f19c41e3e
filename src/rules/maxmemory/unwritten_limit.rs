//! The memory limits that a server's manifest does not give: the default memory, and the size of an adoption.

use crate::rules::define::context::Context;
use crate::rules::define::door::Door;
use crate::rules::maxmemory::size;
use crate::rules::scene::Scene;
use crate::rules::{Lifecycle, Measurement};
use crate::workload::Container;

/// The path of the memory limit within a container, as the mark spells it.
pub(crate) const LIMIT_PATH: &str = "resources.limits.memory";
const REQUEST_PATH: &str = "resources.requests.memory";

/// Plimsoll never writes a memory limit of this size or more: 1Ei is more than any machine has.
pub(crate) const IMPLAUSIBLE_LIMIT_BYTES: u64 = 1 << 60;

/// Returns the default memory limit, in bytes, for a server that specifies no memory. Only a new server gets the
/// installation's current default. An existing server keeps the limit that it ran with, since its data may not fit
/// another.
pub(crate) fn choose_default_memory_limit(scene: &Scene, server: &Container) -> Option<u64> {
    let context = scene.context();
    if context.lifecycle == Lifecycle::Creating {
        return scene.default_memory_limit();
    }
    if context.owned.contains(&server.name, LIMIT_PATH) || context.owned.is_waiting(&server.name, LIMIT_PATH) {
        let before = scene.find_server_before_update(server)?;
        // A limit that was copied from the user's request is dropped when the user removes that request.
        let is_copied = before.memory.request.as_ref().map(|request| request.bytes) == before.memory.limit_bytes()
            && !context.owned.contains(&server.name, REQUEST_PATH);
        return if is_copied && scene.default_memory_limit().is_none() { None } else { before.memory.limit_bytes() };
    }
    scene.default_memory_limit()?;
    scene.find_server_in_deleted_workload(server)?.memory.limit_bytes()
}

/// Returns the limit that `plimsoll adopt` chose for a server, in bytes.
pub(crate) fn find_adopted_limit(scene: &Scene, server: &Container) -> Option<u64> {
    let owned = &scene.context().owned;
    let is_owned = |path: &str| owned.contains(&server.name, path);
    if let Some(limit) = memory_limit_before_update(scene.context(), server) {
        if !is_owned(LIMIT_PATH) || owned.is_limit_from_limit_range(&server.name) {
            return None;
        }
        // Such a limit follows from nothing in the manifest. It outlasts the annotation, which `kubectl replace` drops.
        if is_owned(REQUEST_PATH) && is_owned(size::MAXMEMORY) {
            return Some(limit);
        }
    }
    let recorded = Measurement::read_if_adopted(scene.object())?.limits.get(&server.name).copied();
    recorded.filter(|limit| *limit < IMPLAUSIBLE_LIMIT_BYTES)
}

/// Returns true if a server's request says nothing about its size, because it may have grown without any bound. Files don't
/// show whether a server has run.
pub(crate) fn may_hold_more_than_request(scene: &Scene, server: &Container) -> bool {
    let context = scene.context();
    context.lifecycle == Lifecycle::MayHoldData
        && context.door != Door::Files
        && !context.owned.contains(&server.name, LIMIT_PATH)
        && !context.owned.is_waiting(&server.name, LIMIT_PATH)
        && scene.find_server_in_deleted_workload(server).is_none()
        && find_adopted_limit(scene, server).is_none()
}

pub(crate) fn memory_limit_before_update(context: &Context, server: &Container) -> Option<u64> {
    context.old?.servers().find(|before| before.name == server.name)?.memory.limit_bytes()
}

/// Returns the lowest limit for a server, in bytes, however small its request is. `rule_default` is the rule's parameter.
pub(crate) fn choose_floor(scene: &Scene, server: &Container, rule_default: Option<u64>) -> u64 {
    let context = scene.context();
    let default = rule_default.or(scene.default_memory_limit()).unwrap_or(0);
    if context.lifecycle == Lifecycle::Creating {
        // The API server refuses a Pod whose limit is below the request that a LimitRange gives it.
        return default.max(server.memory.default_request.unwrap_or(0));
    }
    let Some(limit) = choose_default_memory_limit(scene, server) else { return 0 };
    let follows_from_manifest = scene.find_server_before_update(server).is_some_and(|before| {
        let is_own_request = !context.owned.contains(&server.name, REQUEST_PATH)
            && before.memory.request.as_ref().is_some_and(|request| request.bytes == limit);
        let is_lowered = read_maxmemory(server).is_some_and(|bytes| Some(bytes) < read_maxmemory(before));
        is_own_request || is_lowered
    });
    if follows_from_manifest || context.owned.is_limit_from_limit_range(&server.name) {
        limit.min(default)
    } else {
        limit
    }
}

fn read_maxmemory(server: &Container) -> Option<u64> {
    Some(server.config.as_ref()?.maxmemory.value()?.value)
}
