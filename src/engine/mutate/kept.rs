//! A rollout under `warn` or `observe`: the values that Plimsoll wrote earlier stay, and no rule is applied. A value changes
//! only where a lower limit can't hold it, or where a rollback returns to another.

use std::sync::Arc;

use super::bounds::{Bounds, bound_of};
use super::owned::restore_unseen;
use crate::patch::ownership::{LIMIT, ObjectStates, Rollout};
use crate::patch::{self, Key};
use crate::rules::is_unbounded;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::workload::{Container, Surroundings, Workload};

/// Writes the owned values into the rollout again, and returns the model of the result.
pub(super) fn keep_owned(
    rollout: &mut Rollout,
    bounds: &Bounds,
    states: &ObjectStates,
    surroundings: Surroundings,
) -> Option<Arc<Workload>> {
    let bare = surroundings.read_draft(&rollout.object);
    if let Some(revision) = bounds.revision {
        // A directive that the user sets keeps waiting.
        let mut bounding = rollout.carried.entries.clone();
        bounding.extend(rollout.waiting.entries.clone());
        bounding.retain(|key, entry| key.path == LIMIT || (entry.is_directive() && !is_set(bare.as_deref(), key)));
        rollout.release(|key| bounding.contains_key(key) && revision.ran_without(key));
    }
    rollout.keep_values(bounds.revision, &|container| Some(bound_of(bare.as_deref(), container)?.0));
    restore_unseen(bounds.policy, rollout, states, surroundings);
    let workload = surroundings.read_draft(&rollout.object)?;
    for server in workload.servers() {
        keep_directives(rollout, bounds, &workload, server);
    }
    surroundings.read_draft(&rollout.object)
}

/// Gives a server the owned directives that nobody else sets. One that has no place any more is left out.
fn keep_directives(rollout: &mut Rollout, bounds: &Bounds, workload: &Workload, server: &Container) {
    let mut wanted = Vec::new();
    if let Some(bound) = bounds.to_keep(rollout, workload, server).filter(|_| is_unbounded(server)) {
        wanted.push((Key::directive(&server.name, MAXMEMORY), size::directive(bound.bytes), bound.derived));
    }
    for (key, entry) in &rollout.carried.entries {
        let is_other = key.container == server.name && key.path != MAXMEMORY && entry.via.is_some();
        if is_other && server.config.as_ref().is_some_and(|config| config.directive(&key.path).is_unset()) {
            wanted.extend(entry.set.as_str().map(|value| (key.clone(), value.to_owned(), None)));
        }
    }
    for (key, value, derived) in wanted {
        let _ = patch::deliver_directive(
            (&mut rollout.object, &mut rollout.mark),
            workload,
            &key,
            &value,
            derived.as_ref(),
        );
    }
}

fn is_set(workload: Option<&Workload>, key: &Key) -> bool {
    let server = workload.and_then(|workload| workload.servers().find(|server| server.name == key.container));
    server.and_then(|server| server.config.as_ref()).is_some_and(|config| config.directive(&key.path).value().is_some())
}
