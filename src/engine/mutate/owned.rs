//! Handles the values that were owned before a rollout: which are still needed, and which are not reported again.

use serde_json::Value;

use crate::engine::message::overridden::replaces_users_directive;
use crate::patch::{self, Key, Mark};
use crate::rules::{Edit, Finding, OutputBufferClass, SAVE, has_data_directory_on_no_volume};
use crate::workload::Container;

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

/// Returns true if an owned directive is no longer needed: `save ""` if the server may have a volume for snapshots, or
/// an output buffer limit if the memory limit is large enough.
pub(super) fn is_owned_directive_no_longer_needed(key: &Key, server: &Container) -> bool {
    match OutputBufferClass::from_directive_name(&key.path) {
        Some(buffer) => server.memory.limit_bytes().is_some_and(|limit| !buffer.needs_directive_under_limit(limit)),
        None => key.path == SAVE && !has_data_directory_on_no_volume(server),
    }
}
