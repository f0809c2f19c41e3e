//! A rollout under `warn` or `observe`: the values that Plimsoll wrote earlier stay, and no rule is applied. A value changes
//! only where a lower limit can't hold it, where it is a buffer's share of the limit, or where a rollback returns to another.

use std::sync::Arc;

use super::bounds::{Bound, Bounds, bound_of};
use super::owned::{is_outgrown, restore_unseen};
use crate::patch::ownership::{LIMIT, ObjectStates, Rollout};
use crate::patch::{self, Key};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{Buffer, Derived, SAVE, is_unbounded};
use crate::workload::{Surroundings, Workload};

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
    let mut workload = surroundings.read_draft(&rollout.object)?;
    let (saves, others): (Vec<_>, Vec<_>) =
        list_others(rollout, bounds, &workload).into_iter().partition(|it| it.key.path == SAVE);
    // A maxmemory may depend on whether the server forks.
    if !saves.is_empty() {
        deliver(rollout, &workload, saves);
        workload = surroundings.read_draft(&rollout.object)?;
    }
    let mut wanted = Vec::new();
    for server in workload.servers().filter(|server| is_unbounded(server)) {
        if let Some(Bound { bytes, derived }) = bounds.to_keep(rollout, &workload, server) {
            wanted.push(Kept { key: Key::directive(&server.name, MAXMEMORY), value: size::directive(bytes), derived });
        }
    }
    wanted.extend(others);
    deliver(rollout, &workload, wanted);
    surroundings.read_draft(&rollout.object)
}

/// A directive to write again.
struct Kept {
    key: Key,
    value: String,
    derived: Option<Derived>,
}

/// Lists the owned directives besides maxmemory that nobody else sets.
fn list_others(rollout: &Rollout, bounds: &Bounds, workload: &Workload) -> Vec<Kept> {
    let mut entries = rollout.carried.entries.clone();
    entries.extend(bounds.returning_directives());
    entries.retain(|key, entry| key.path != MAXMEMORY && entry.via.is_some());
    let mut kept = Vec::new();
    for (key, entry) in entries {
        let Some(server) = workload.servers().find(|server| server.name == key.container) else { continue };
        let is_unset = server.config.as_ref().is_some_and(|config| config.directive(&key.path).is_unset());
        if !is_unset || is_outgrown(&key, server) {
            continue;
        }
        match Buffer::of_directive(&key.path).and_then(|buffer| buffer.derive(server)) {
            Some((value, derived)) => kept.push(Kept { key, value, derived: Some(derived) }),
            None => kept.extend(entry.set.as_str().map(|value| Kept { key, value: value.to_owned(), derived: None })),
        }
    }
    kept
}

/// Writes directives. One that has no place any more is left out.
fn deliver(rollout: &mut Rollout, workload: &Workload, directives: Vec<Kept>) {
    for Kept { key, value, derived } in directives {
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
