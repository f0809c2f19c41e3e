//! Handles the values that were owned before a rollout: which are still needed, and which are not reported again.

use serde_json::Value;

use crate::engine::bound::{Bound, Earlier, Occasion, Ownership, Past, ServerFacts, choose};
use crate::engine::message::overridden::replaces_users_directive;
use crate::patch::ownership::{EarlierRevision, Rollout};
use crate::patch::{self, Entry, Key, Mark};
use crate::policy::Policy;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Edit, Finding, OutputBufferClass, SAVE, has_data_directory_on_no_volume};
use crate::workload::{Container, Workload};

/// What the steps of a rollout need to write owned values again without a rule.
pub(super) struct BeforeRollout<'a> {
    pub(super) policy: &'a Policy,
    /// The stored workload, with the settings of its last rollout.
    pub(super) stored_workload: Option<&'a Workload>,
    /// True if it reads a ConfigMap and its last rollout was not recorded, so that its servers may differ.
    pub(super) is_stored_workload_uncertain: bool,
    pub(super) rollback_revision: Option<&'a EarlierRevision>,
}

impl BeforeRollout<'_> {
    pub(super) fn read_facts(
        &self,
        occasion: Occasion,
        rollout: &Rollout,
        workload: &Workload,
        server: &Container,
    ) -> ServerFacts {
        let key = Key::directive(&server.name, MAXMEMORY);
        let (ownership, entry) = match (rollout.carried.entries.get(&key), rollout.waiting.entries.get(&key)) {
            (Some(entry), _) => (Ownership::Owned, Some(entry)),
            (None, Some(entry)) => (Ownership::Waiting, Some(entry)),
            (None, None) => (Ownership::None, None),
        };
        let mut facts = ServerFacts::new(occasion, self.policy.derivation, workload, server);
        facts.past = Past {
            ownership,
            marked: entry.and_then(Earlier::from_entry),
            is_uncertain: self.is_stored_workload_uncertain,
            ..Past::read(self.stored_workload, self.rollback_revision, &server.name)
        };
        facts.vetoes.rollback_ran_without = self.ran_without(&key);
        facts
    }

    /// Returns true for a rollback to a revision that ran without the value.
    pub(super) fn ran_without(&self, key: &Key) -> bool {
        self.rollback_revision.is_some_and(|revision| revision.ran_without_setting(key))
    }

    pub(super) fn choose_maxmemory_to_keep(
        &self,
        rollout: &Rollout,
        workload: &Workload,
        server: &Container,
    ) -> Option<Bound> {
        choose(&self.read_facts(Occasion::Keep, rollout, workload, server)).into_written()
    }

    /// Lists the `save ""` directives and output buffer limits that were owned in the target revision of a rollback.
    pub(super) fn list_save_and_buffer_entries_of_rollback(&self) -> Vec<(Key, Entry)> {
        let mut entries = self.rollback_revision.map(|revision| revision.mark.entries.clone()).unwrap_or_default();
        entries.retain(|key, _| key.path == SAVE || OutputBufferClass::from_directive_name(&key.path).is_some());
        entries.into_iter().collect()
    }
}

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
/// an output buffer limit if the memory limit is large enough, or if the image may refuse it.
pub(super) fn is_owned_directive_no_longer_needed(key: &Key, server: &Container) -> bool {
    match OutputBufferClass::from_directive_name(&key.path) {
        Some(buffer) if !buffer.is_accepted_by(server) => true,
        Some(buffer) => server.memory.limit_bytes().is_some_and(|limit| !buffer.needs_directive_under_limit(limit)),
        None => key.path == SAVE && !has_data_directory_on_no_volume(server),
    }
}
