//! Keeps a [memory limit that came from a LimitRange default](crate::engine::capacity::default_limit) in the Pod
//! template at a rollout.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::engine::capacity::default_limit::OwnedMemory;
use crate::kubernetes::Inventory;
use crate::patch::ownership::{MEMORY_LIMIT_PATH, MEMORY_REQUEST_PATH, Rollout};
use crate::patch::{self, Key, Mark};

/// Writes the memory limit from a LimitRange default into each container that has an owned memory request or limit and
/// would otherwise have no limit. `values_kept_without_fixes` lists the owned values that stay even if no rule is applied.
pub(super) fn keep_limit_range_default_limits(
    rollout: &mut Rollout,
    stored: &Value,
    values_kept_without_fixes: &Mark,
    inventory: &dyn Inventory,
) {
    let amounts = rollout.carried.entries.keys().filter(|key| key.is_request_or_limit());
    let containers: BTreeSet<String> = amounts.map(|key| key.container.clone()).collect();
    for name in containers {
        let Some(at) =
            patch::container_at(&rollout.object, &name).filter(|_| !has_memory_limit(&rollout.object, &name))
        else {
            continue;
        };
        let [limit, request] = [MEMORY_LIMIT_PATH, MEMORY_REQUEST_PATH].map(|path| Key::directive(&name, path));
        let owned = OwnedMemory {
            limit: rollout.carried.entries.get(&limit),
            request: rollout.carried.entries.get(&request),
            had_limit: has_memory_limit(stored, &name),
            keeps_request: values_kept_without_fixes.entries.contains_key(&request),
        };
        if let Some(limit) = owned.choose_default_limit_to_write(&rollout.object, &at, inventory) {
            rollout.write_limit_from_limit_range(&name, &limit);
        }
    }
}

fn has_memory_limit(object: &Value, container: &str) -> bool {
    let limit = patch::container_at(object, container).and_then(|at| at.join("resources/limits/memory").find(object));
    limit.is_some_and(|limit| !limit.is_null())
}
