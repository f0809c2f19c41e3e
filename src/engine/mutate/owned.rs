//! Values owned before a rollout: directives are restored if the configuration can't be seen, and unchanged values are
//! not reported again.

use serde_json::Value;

use crate::engine::message::overridden::replaces_directive;
use crate::patch::ownership::{self, ObjectStates, Rollout};
use crate::patch::{self, DeliveryPath, Entry, Key, Mark};
use crate::policy::Policy;
use crate::rules::maxmemory::size;
use crate::rules::{Buffer, Edit, Finding, SAVE, is_on_no_volume};
use crate::workload::{Container, LastWord, Surroundings, Workload};

/// Whether a fix only restored the previous value, even by another derivation. Such a fix is not reported.
pub(super) fn restores_previous(finding: &Finding, object: &Value, carried: &Mark, mark: &Mark) -> bool {
    let edits: Vec<&Edit> = finding.fix.iter().flat_map(|fix| &fix.edits).collect();
    let overrides = finding.fix.as_ref().is_some_and(replaces_directive);
    !overrides && !edits.is_empty() && edits.into_iter().all(|edit| is_kept(edit, object, carried, mark))
}

/// Whether what an edit sets is owned in both marks, and the same.
fn is_kept(edit: &Edit, object: &Value, carried: &Mark, mark: &Mark) -> bool {
    let key = match edit {
        Edit::Directive { container, name, .. } => Some(Key::directive(container, name)),
        Edit::Set { at, .. } => patch::key_of(object, at),
    };
    let entries = key.and_then(|key| Some((carried.entries.get(&key)?, mark.entries.get(&key)?)));
    entries.is_some_and(|(before, now)| {
        (&before.via, &before.set, &before.was) == (&now.via, &now.set, &now.was)
            && before.limit_bytes() == now.limit_bytes()
    })
}

/// Where the effective configuration can't be seen, owned directives go back; a maxmemory lowered to the new limit if
/// need be. None goes where it would no longer reach the server.
pub(super) fn restore_unseen(
    policy: &Policy,
    rollout: &mut Rollout,
    before: &ObjectStates,
    surroundings: Surroundings,
) {
    let carried = rollout.carried.clone();
    if carried.entries.values().all(|entry| entry.via.is_none()) {
        return;
    }
    let Some(workload) = surroundings.read_draft(&rollout.object) else { return };
    let stored = ownership::roll_out(before.stored, carried.clone()).object;
    for (key, entry) in carried.entries.iter().filter(|(_, entry)| entry.via.is_some()) {
        let Some(server) = workload.containers.iter().find(|server| server.name == key.container) else { continue };
        if server.config.as_ref().is_some_and(|config| config.directive(&key.path).is_known())
            || is_outgrown(key, server)
        {
            continue;
        }
        let in_args = entry.via.as_deref().and_then(DeliveryPath::parse) == Some(DeliveryPath::Args);
        let has_script = server.config.as_ref().is_some_and(|config| config.last_word == Some(LastWord::Script));
        let in_script = has_script && entry.via.as_deref() == Some("script");
        // The default command of one image (`was`) does not start another.
        let is_reached = in_script || (in_args && server.hands_on_args && entry.was.is_none());
        if !is_reached && !patch::starts_alike(&stored, &rollout.object, &key.container) {
            continue;
        }
        let wanted = match Buffer::of_directive(&key.path) {
            Some(buffer) => buffer.derive(server).map(|(value, _)| value),
            None => lower_maxmemory(policy, &workload, server, entry).filter(|_| key.path == size::MAXMEMORY),
        };
        rollout.restore(before, key, wanted.as_deref());
    }
}

/// Returns true if the reason for an owned directive is gone: a volume may keep snapshots, or the limit is large enough.
pub(super) fn is_outgrown(key: &Key, server: &Container) -> bool {
    match Buffer::of_directive(&key.path) {
        Some(buffer) => server.memory.limit_bytes().is_some_and(|limit| !buffer.is_sized_under(limit)),
        None => key.path == SAVE && !is_on_no_volume(server),
    }
}

/// Lowers an owned maxmemory that exceeds what a lowered limit allows. Another derivation alone lowers nothing.
fn lower_maxmemory(policy: &Policy, workload: &Workload, server: &Container, entry: &Entry) -> Option<String> {
    let limit = server.memory.limit_bytes()?;
    if !policy.derivation.override_ && entry.limit_bytes().is_some_and(|before| before <= limit) {
        return None;
    }
    if entry.limit_bytes() == Some(limit) && entry.derive == Some(policy.derivation.name()) {
        return None; // An earlier release may have derived it by another model.
    }
    let allowed = policy.derivation.maxmemory_for(workload, server, limit)?;
    (allowed < entry.maxmemory_bytes()?).then(|| size::directive(allowed))
}
