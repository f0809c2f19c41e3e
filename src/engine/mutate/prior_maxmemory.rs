//! Ensures that a server which had a maxmemory keeps one at a rollout or when its workload is recreated. A rollback
//! gets the maxmemory that the target revision ran with.

use crate::engine::assess::assessment::Assessment;
use crate::engine::bound::{
    Bound, Earlier, KEPT, Occasion, Ownership, Past, ServerFacts, choose, find_maxmemory_and_limit,
};
use crate::patch::ownership::{EarlierRevision, Rollout};
use crate::patch::{Entry, Key, Mark};
use crate::policy::{Action, Policy};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{
    Context, Derivation, Derived, DirectiveValue, Door, Existing, Finding, Fix, Lifecycle, OutputBufferClass, SAVE,
};
use crate::workload::{Container, Workload};

/// The maxmemory values that the servers of a workload had before a rollout.
pub(crate) struct PriorMaxmemory<'a> {
    pub(super) policy: &'a Policy,
    /// The stored workload, with the settings of its last rollout.
    pub(super) stored_workload: Option<&'a Workload>,
    /// True if `old` may differ from the running servers, because it reads a ConfigMap and its last rollout was not
    /// recorded.
    pub(super) is_stored_workload_uncertain: bool,
    /// The target revision, if the rollout is a rollback.
    pub(super) rollback_revision: Option<&'a EarlierRevision>,
    /// True if the stored workload has a mark.
    pub(super) is_marked: bool,
}

/// A maxmemory to write, with the memory limit and the derivation to record for it in the mark.
pub(crate) struct MaxmemoryValue {
    pub(crate) bytes: u64,
    pub(crate) derived: Option<Derived>,
}

impl PriorMaxmemory<'_> {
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

    /// Replaces the fix for a missing maxmemory if a rollback determines the value, or if the server had a maxmemory
    /// and would otherwise lose it.
    pub(crate) fn restore_prior_maxmemory_through_fix(&self, assessment: &mut Assessment, workload: &Workload) {
        let server = workload.servers().find(|server| server.name == assessment.violation.subject);
        let (Some(server), Some(MAXMEMORY)) = (server, assessment.missing_directive()) else { return };
        let (maxmemory, reason) = match self.maxmemory_from_rollback_revision(workload, server) {
            Some(maxmemory) => (maxmemory, "this revision ran with it"),
            None if assessment.has_safe_fix() || self.is_exempt_as_existing_workload(&assessment.violation) => return,
            None => match self.higher_of_derived_and_previous_maxmemory(
                find_maxmemory_and_limit(self.stored_workload, &server.name),
                workload,
                server,
            ) {
                Some(maxmemory) => (maxmemory, "it had a maxmemory before"),
                None => return,
            },
        };
        maxmemory.set_as_safe_fix(assessment, server, reason);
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

    /// Returns true if the policy's `existing: keep` applies. It applies if the stored workload has no mark, or if the
    /// policy denies the unfixed finding.
    fn is_exempt_as_existing_workload(&self, finding: &Finding) -> bool {
        let (_, otherwise) = self.policy.action(&finding.rule, finding.severity);
        self.policy.derivation.existing == Existing::Keep && (!self.is_marked || otherwise == Action::Deny)
    }

    fn maxmemory_from_rollback_revision(&self, workload: &Workload, server: &Container) -> Option<MaxmemoryValue> {
        self.maxmemory_from_mark_entry(find_maxmemory_entry(&self.rollback_revision?.mark, server)?, workload, server)
    }

    fn maxmemory_from_mark_entry(
        &self,
        entry: &Entry,
        workload: &Workload,
        server: &Container,
    ) -> Option<MaxmemoryValue> {
        let by = entry.derive.as_deref().unwrap_or(KEPT);
        Some(self.fit_previous_maxmemory_to_limit(
            (entry.maxmemory_bytes()?, entry.limit_bytes()),
            by,
            workload,
            server,
        ))
    }

    /// Returns the higher of the derived and the `previous_maxmemory_and_limit` maxmemory, because lowering maxmemory could evict keys or
    /// make the server refuse writes. `previous_maxmemory_and_limit` is a maxmemory and its memory limit, in bytes.
    fn higher_of_derived_and_previous_maxmemory(
        &self,
        previous_maxmemory_and_limit: Option<(u64, Option<u64>)>,
        workload: &Workload,
        server: &Container,
    ) -> Option<MaxmemoryValue> {
        let kept = self.fit_previous_maxmemory_to_limit(previous_maxmemory_and_limit?, KEPT, workload, server);
        Some(
            derive_maxmemory(self.policy.derivation, workload, server)
                .filter(|derived| derived.bytes >= kept.bytes)
                .unwrap_or(kept),
        )
    }

    /// Returns the `previous_maxmemory_and_limit` maxmemory, or the derived value if the memory limit was lowered and the derived value is
    /// smaller. `previous_maxmemory_and_limit` is a maxmemory and the memory limit that it ran under, in bytes.
    fn fit_previous_maxmemory_to_limit(
        &self,
        previous_maxmemory_and_limit: (u64, Option<u64>),
        derivation_name: &str,
        workload: &Workload,
        server: &Container,
    ) -> MaxmemoryValue {
        let (bytes, limit) = previous_maxmemory_and_limit;
        let is_lowered =
            server.memory.limit_bytes().is_some_and(|new_limit| limit.is_none_or(|limit| new_limit < limit));
        let lower = derive_maxmemory(self.policy.derivation, workload, server)
            .filter(|derived| is_lowered && derived.bytes < bytes);
        let derived = server.memory.limit_text().map(|limit| Derived { limit, by: derivation_name.to_owned() });
        lower.unwrap_or(MaxmemoryValue { bytes, derived })
    }
}

impl MaxmemoryValue {
    /// Replaces the fix of a missing-maxmemory finding with a safe fix that sets this value.
    pub(crate) fn set_as_safe_fix(self, assessment: &mut Assessment, server: &Container, reason: &str) {
        let mut value = DirectiveValue::from(size::format_redis_size(self.bytes)).because(reason.to_owned());
        if let Some(Derived { limit, by }) = self.derived {
            value = value.derived(limit, by);
        }
        let trusted = Context::new(Door::Admission, Lifecycle::Creating, assessment.policy.derivation);
        assessment.replace_fix(Fix::for_setting_directive(&trusted, server, MAXMEMORY, value, Vec::new()));
        assessment.violation.take_cost_remarks(); // The server already ran with a maxmemory, so the fix adds no cost.
    }
}

/// Replaces the fix of a missing maxmemory if the server had one before its workload was deleted.
pub(crate) fn restore_maxmemory_of_recreated_workload(
    assessment: &mut Assessment,
    workload: &Workload,
    previous_server: &Container,
) {
    let prior_maxmemory = PriorMaxmemory {
        policy: assessment.policy,
        stored_workload: None,
        is_stored_workload_uncertain: false,
        rollback_revision: None,
        is_marked: false,
    };
    if let Some(server) = workload.servers().find(|server| server.name == assessment.violation.subject)
        && let Some(maxmemory) = prior_maxmemory.higher_of_derived_and_previous_maxmemory(
            read_maxmemory_and_limit(previous_server),
            workload,
            server,
        )
    {
        maxmemory.set_as_safe_fix(assessment, server, "it had a maxmemory before");
    }
}

/// Derives the maxmemory of a server from its memory limit.
pub(crate) fn derive_maxmemory(
    derivation: Derivation,
    workload: &Workload,
    server: &Container,
) -> Option<MaxmemoryValue> {
    let bytes = derivation.maxmemory_for(workload, server, server.memory.limit_bytes()?)?;
    Some(MaxmemoryValue { bytes, derived: Some(Derived { limit: server.memory.limit_text()?, by: derivation.name() }) })
}

fn read_maxmemory_and_limit(server: &Container) -> Option<(u64, Option<u64>)> {
    let bytes = server.config.as_ref()?.maxmemory.value()?.value;
    (bytes > 0).then(|| (bytes, server.memory.limit_bytes()))
}

fn find_maxmemory_entry<'m>(mark: &'m Mark, server: &Container) -> Option<&'m Entry> {
    mark.entries.get(&Key::directive(&server.name, MAXMEMORY))
}
