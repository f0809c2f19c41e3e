//! Handles the values that were owned before a rollout: which are still needed, and which are not reported again.

use std::sync::Arc;

use serde_json::Value;

use crate::engine::bound::{Earlier, Occasion, Ownership, Past, ServerFacts};
use crate::engine::message::overridden::replaces_users_directive;
use crate::engine::request::review::Review;
use crate::patch::ownership::{EarlierRevision, ObjectStates, Rollout};
use crate::patch::{self, Entry, Key, Mark};
use crate::policy::{Policies, Policy};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Derived, Edit, Finding, OutputBufferClass, SAVE, has_data_directory_on_no_volume};
use crate::workload::{Container, Workload};

/// What the steps of a rollout need to write owned values again without a rule.
pub(super) struct RolloutContext<'a> {
    pub(super) policies: &'a Policies,
    pub(super) policy: &'a Policy,
    pub(super) review: &'a Review<'a>,
    /// The stored workload, with the settings of its last rollout.
    pub(super) stored_workload: Option<&'a Workload>,
    /// True if it reads a ConfigMap and its last rollout was not recorded, so that its servers may differ.
    pub(super) is_stored_workload_uncertain: bool,
    pub(super) rollback_revision: Option<&'a EarlierRevision>,
}

impl RolloutContext<'_> {
    pub(super) fn read_model(&self, rollout: &Rollout) -> Option<Arc<Workload>> {
        self.review.surroundings.read_draft(&rollout.object)
    }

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

    /// Returns true for a rollback that gives up a value, because its revision ran without it.
    pub(super) fn ran_without(&self, key: &Key) -> bool {
        self.rollback_revision.is_some_and(|revision| revision.gives_up(key))
    }

    /// Lists the `save ""` directives and output buffer limits that were owned in the target revision of a rollback.
    pub(super) fn list_save_and_buffer_entries_of_rollback(&self) -> Vec<(Key, Entry)> {
        let mut entries = self.rollback_revision.map(|revision| revision.mark.entries.clone()).unwrap_or_default();
        entries.retain(|key, _| key.path == SAVE || OutputBufferClass::from_directive_name(&key.path).is_some());
        entries.into_iter().collect()
    }
}

pub(super) fn received_and_stored_objects<'a>(review: &'a Review) -> ObjectStates<'a> {
    let received = &*review.request.object;
    ObjectStates { received, stored: review.prior.object.as_deref().unwrap_or(received) }
}

/// Writes a directive into the object and its mark. The validating webhook reports a maxmemory that found no place.
pub(super) fn add_directive(rollout: &mut Rollout, model: &Workload, key: &Key, value: &str, from: Option<&Derived>) {
    let _ = patch::add_and_record_directive((&mut rollout.object, &mut rollout.mark), model, key, value, from);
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

/// Returns true if an owned directive is no longer needed: `save ""` if the server may have a volume for snapshots, the
/// default save points if no argument would drop them, or an output buffer limit if the memory limit is large enough.
pub(super) fn is_owned_directive_no_longer_needed(key: &Key, entry: &Entry, server: &Container) -> bool {
    match OutputBufferClass::from_directive_name(&key.path) {
        Some(buffer) => server.memory.limit_bytes().is_some_and(|limit| !buffer.needs_directive_under_limit(limit)),
        None if entry.is_default_save_points() => server
            .config
            .as_ref()
            .is_some_and(|config| config.directive(SAVE).is_known() && !config.needs_save_points_with_first_argument()),
        None => key.path == SAVE && !has_data_directory_on_no_volume(server),
    }
}
