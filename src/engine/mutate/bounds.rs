//! Ensures that a server which had a maxmemory keeps one at a rollout or when its workload is recreated. A rollback
//! gets the maxmemory that the target revision ran with.

use crate::engine::assess::assessment::Assessment;
use crate::patch::ownership::{PastRevision, Rollout};
use crate::patch::{Entry, Key, Mark};
use crate::policy::{Action, Policy};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{
    Buffer, Context, Derivation, Derived, DirectiveValue, Door, Existing, Finding, Lifecycle, Proposal, SAVE,
};
use crate::workload::{Container, Workload};

/// The derivation name that the mark records for a maxmemory that was kept instead of derived.
const KEPT: &str = "kept";

/// The maxmemory values that the servers of a workload had before a rollout.
pub(crate) struct Bounds<'a> {
    pub(super) policy: &'a Policy,
    /// The stored workload, with the settings of its last rollout.
    pub(super) old: Option<&'a Workload>,
    /// True if `old` may differ from the running servers, because it reads a ConfigMap and its last rollout was not
    /// recorded.
    pub(super) is_old_uncertain: bool,
    /// The target revision, if the rollout is a rollback.
    pub(super) revision: Option<&'a PastRevision>,
    /// True if the stored workload has a mark.
    pub(super) is_marked: bool,
}

/// A maxmemory to write, with the memory limit and the derivation to record for it in the mark.
pub(crate) struct Bound {
    pub(crate) bytes: u64,
    pub(crate) derived: Option<Derived>,
}

impl Bounds<'_> {
    /// Replaces the fix for a missing maxmemory if a rollback determines the value, or if the server had a maxmemory
    /// and would otherwise lose it.
    pub(crate) fn adjust_fix(&self, assessment: &mut Assessment, workload: &Workload) {
        let server = workload.servers().find(|server| server.name == assessment.violation.subject);
        let (Some(server), Some(MAXMEMORY)) = (server, assessment.added_directive()) else { return };
        let (maxmemory, reason) = match self.of_revision(workload, server) {
            Some(maxmemory) => (maxmemory, "this revision ran with it"),
            None if assessment.is_safe() || self.is_left_alone(&assessment.violation) => return,
            None => match self.no_lower_than(bound_of(self.old, &server.name), workload, server) {
                Some(maxmemory) => (maxmemory, "it had a maxmemory before"),
                None => return,
            },
        };
        maxmemory.replace_fix(assessment, server, reason);
    }

    /// Returns the maxmemory to keep if no rule is applied. The first choice is the value of the rollback's target
    /// revision, then the owned value, then the waiting entry that applies once the user removes their own maxmemory.
    pub(super) fn to_keep(&self, rollout: &Rollout, workload: &Workload, server: &Container) -> Option<Bound> {
        let owned = || find_entry(&rollout.carried, server);
        let may_have_maxmemory = self.is_old_uncertain || bound_of(self.old, &server.name).is_some();
        let waiting = || find_entry(&rollout.waiting, server).filter(|_| may_have_maxmemory);
        if let Some(maxmemory) = self.of_revision(workload, server) {
            return Some(maxmemory);
        }
        // If the user took the directive over, its entry has no value, so the stored workload's maxmemory is used.
        let entry = owned().or_else(waiting)?;
        self.of_entry(entry, workload, server)
            .or_else(|| self.no_lower_than(bound_of(self.old, &server.name), workload, server))
    }

    /// Lists the `save ""` directives and output buffer limits that were owned in the target revision of a rollback.
    pub(super) fn returning_directives(&self) -> Vec<(Key, Entry)> {
        let mut entries = self.revision.map(|revision| revision.mark.entries.clone()).unwrap_or_default();
        entries.retain(|key, _| key.path == SAVE || Buffer::of_directive(&key.path).is_some());
        entries.into_iter().collect()
    }

    /// Returns true if the policy's `existing: keep` applies. It applies if the stored workload has no mark, or if the
    /// policy denies the unfixed finding.
    fn is_left_alone(&self, finding: &Finding) -> bool {
        let (_, otherwise) = self.policy.action(&finding.rule, finding.severity);
        self.policy.derivation.existing == Existing::Keep && (!self.is_marked || otherwise == Action::Deny)
    }

    fn of_revision(&self, workload: &Workload, server: &Container) -> Option<Bound> {
        self.of_entry(find_entry(&self.revision?.mark, server)?, workload, server)
    }

    fn of_entry(&self, entry: &Entry, workload: &Workload, server: &Container) -> Option<Bound> {
        let by = entry.derive.as_deref().unwrap_or(KEPT);
        Some(self.within_limit((entry.maxmemory_bytes()?, entry.limit_bytes()), by, workload, server))
    }

    /// Returns the higher of the derived and the `previous` maxmemory, because lowering maxmemory could evict keys or
    /// make the server refuse writes. `previous` is a maxmemory and its memory limit, in bytes.
    fn no_lower_than(
        &self,
        previous: Option<(u64, Option<u64>)>,
        workload: &Workload,
        server: &Container,
    ) -> Option<Bound> {
        let kept = self.within_limit(previous?, KEPT, workload, server);
        Some(
            derive(self.policy.derivation, workload, server)
                .filter(|derived| derived.bytes >= kept.bytes)
                .unwrap_or(kept),
        )
    }

    /// Returns the `previous` maxmemory, or the derived value if the memory limit was lowered and the derived value is
    /// smaller. `previous` is a maxmemory and the memory limit that it ran under, in bytes.
    fn within_limit(&self, previous: (u64, Option<u64>), by: &str, workload: &Workload, server: &Container) -> Bound {
        let (bytes, limit) = previous;
        let is_lowered =
            server.memory.limit_bytes().is_some_and(|new_limit| limit.is_none_or(|limit| new_limit < limit));
        let lower =
            derive(self.policy.derivation, workload, server).filter(|derived| is_lowered && derived.bytes < bytes);
        let derived = server.memory.limit_text().map(|limit| Derived { limit, by: by.to_owned() });
        lower.unwrap_or(Bound { bytes, derived })
    }
}

impl Bound {
    /// Replaces the fix of a missing-maxmemory finding with a safe fix that sets this value.
    fn replace_fix(self, assessment: &mut Assessment, server: &Container, reason: &str) {
        let mut value = DirectiveValue::from(size::directive(self.bytes)).because(reason.to_owned());
        if let Some(Derived { limit, by }) = self.derived {
            value = value.derived(limit, by);
        }
        let trusted = Context::new(Door::Admission, Lifecycle::Creating, assessment.policy.derivation);
        assessment.replace_fix(Proposal::directive(&trusted, server, MAXMEMORY, value, Vec::new()));
        assessment.violation.take_costs(); // The server already ran with a maxmemory, so the fix adds no cost.
    }
}

/// Replaces the fix of a missing maxmemory if the server had one before its workload was deleted.
pub(crate) fn give_maxmemory_back(assessment: &mut Assessment, workload: &Workload, previous_server: &Container) {
    let prior_maxmemory =
        Bounds { policy: assessment.policy, old: None, is_old_uncertain: false, revision: None, is_marked: false };
    if let Some(server) = workload.servers().find(|server| server.name == assessment.violation.subject)
        && let Some(maxmemory) = prior_maxmemory.no_lower_than(read_bound(previous_server), workload, server)
    {
        maxmemory.replace_fix(assessment, server, "it had a maxmemory before");
    }
}

/// Derives the maxmemory of a server from its memory limit.
pub(crate) fn derive(derivation: Derivation, workload: &Workload, server: &Container) -> Option<Bound> {
    let bytes = derivation.maxmemory_for(workload, server, server.memory.limit_bytes()?)?;
    Some(Bound { bytes, derived: Some(Derived { limit: server.memory.limit_text()?, by: derivation.name() }) })
}

/// Returns the maxmemory and the memory limit of the named server container, in bytes; `None` if the container has no
/// known maxmemory.
pub(crate) fn bound_of(workload: Option<&Workload>, container: &str) -> Option<(u64, Option<u64>)> {
    read_bound(workload?.servers().find(|server| server.name == container)?)
}

fn read_bound(server: &Container) -> Option<(u64, Option<u64>)> {
    let bytes = server.config.as_ref()?.maxmemory.value()?.value;
    (bytes > 0).then(|| (bytes, server.memory.limit_bytes()))
}

fn find_entry<'m>(mark: &'m Mark, server: &Container) -> Option<&'m Entry> {
    mark.entries.get(&Key::directive(&server.name, MAXMEMORY))
}
