//! A server that had a maxmemory does not lose it at a rollout or when it is created again, and a rollback gets the one
//! that its revision ran with.

use crate::engine::assess::assessment::Assessment;
use crate::patch::ownership::{PastRevision, Rollout};
use crate::patch::{Entry, Key, Mark};
use crate::policy::{Action, Policy};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{
    Buffer, Context, Derivation, Derived, DirectiveValue, Door, Existing, Finding, Lifecycle, Proposal, SAVE,
};
use crate::workload::{Container, Workload};

/// How the mark names the origin of a maxmemory that was kept, not derived.
const KEPT: &str = "kept";

/// The maxmemory values that the servers of a workload had before a rollout.
pub(crate) struct Bounds<'a> {
    pub(super) policy: &'a Policy,
    /// The stored workload, with the settings of its last rollout.
    pub(super) old: Option<&'a Workload>,
    /// Whether `old` may differ from what runs: it reads a ConfigMap, and its last rollout was not recorded.
    pub(super) is_old_uncertain: bool,
    /// The earlier revision to which the rollout goes back.
    pub(super) revision: Option<&'a PastRevision>,
    /// Whether the stored workload has a mark.
    pub(super) is_marked: bool,
}

/// A maxmemory to write.
pub(crate) struct Bound {
    pub(crate) bytes: u64,
    pub(crate) derived: Option<Derived>,
}

impl Bounds<'_> {
    /// Replaces the fix of a missing maxmemory where a rollback decides the value, or where the server would lose its bound.
    pub(crate) fn adjust_fix(&self, one: &mut Assessment, workload: &Workload) {
        let server = workload.servers().find(|server| server.name == one.violation.subject);
        let (Some(server), Some(MAXMEMORY)) = (server, one.added_directive()) else { return };
        let (bound, reason) = match self.of_revision(workload, server) {
            Some(bound) => (bound, "this revision ran with it"),
            None if one.is_safe() || self.is_left_alone(&one.violation) => return,
            None => match self.no_lower_than(bound_of(self.old, &server.name), workload, server) {
                Some(bound) => (bound, "it had a maxmemory before"),
                None => return,
            },
        };
        bound.replace_fix(one, server, reason);
    }

    /// The maxmemory to keep where no rule is applied: the revision's, the owned one, or the one that waited for the user's
    /// own to go.
    pub(super) fn to_keep(&self, rollout: &Rollout, workload: &Workload, server: &Container) -> Option<Bound> {
        let owned = || find_entry(&rollout.carried, server);
        let may_have_bound = self.is_old_uncertain || bound_of(self.old, &server.name).is_some();
        let waiting = || find_entry(&rollout.waiting, server).filter(|_| may_have_bound);
        if let Some(bound) = self.of_revision(workload, server) {
            return Some(bound);
        }
        // An entry that the user took over has no value of its own.
        let entry = owned().or_else(waiting)?;
        self.of_entry(entry, workload, server)
            .or_else(|| self.no_lower_than(bound_of(self.old, &server.name), workload, server))
    }

    /// Lists the `save ""` and the limits on output buffers that were owned in the revision of a rollback.
    pub(super) fn returning_directives(&self) -> Vec<(Key, Entry)> {
        let mut entries = self.revision.map(|revision| revision.mark.entries.clone()).unwrap_or_default();
        entries.retain(|key, _| key.path == SAVE || Buffer::of_directive(&key.path).is_some());
        entries.into_iter().collect()
    }

    /// Whether `existing: keep` holds: for a workload that Plimsoll never marked, and where the policy denies the update.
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

    /// The derived maxmemory, or the one before where that is higher: a lower one could evict keys or refuse writes.
    fn no_lower_than(
        &self,
        before: Option<(u64, Option<u64>)>,
        workload: &Workload,
        server: &Container,
    ) -> Option<Bound> {
        let kept = self.within_limit(before?, KEPT, workload, server);
        Some(
            derive(self.policy.derivation, workload, server)
                .filter(|derived| derived.bytes >= kept.bytes)
                .unwrap_or(kept),
        )
    }

    /// A maxmemory that ran under a limit, both in bytes; the derived one if the limit was lowered and leaves less.
    fn within_limit(&self, before: (u64, Option<u64>), by: &str, workload: &Workload, server: &Container) -> Bound {
        let (bytes, limit) = before;
        let is_lowered = server.memory.limit_bytes().is_some_and(|now| limit.is_none_or(|limit| now < limit));
        let lower =
            derive(self.policy.derivation, workload, server).filter(|derived| is_lowered && derived.bytes < bytes);
        let derived = server.memory.limit_text().map(|limit| Derived { limit, by: by.to_owned() });
        lower.unwrap_or(Bound { bytes, derived })
    }
}

impl Bound {
    /// Makes this the Safe fix of a missing maxmemory.
    fn replace_fix(self, one: &mut Assessment, server: &Container, reason: &str) {
        let mut value = DirectiveValue::from(size::directive(self.bytes)).because(reason.to_owned());
        if let Some(Derived { limit, by }) = self.derived {
            value = value.derived(limit, by);
        }
        let trusted = Context::new(Door::Admission, Lifecycle::Creating, one.policy.derivation);
        one.replace_fix(Proposal::directive(&trusted, server, MAXMEMORY, value, Vec::new()));
        one.violation.take_costs(); // The server has run with a maxmemory.
    }
}

/// Replaces the fix of a missing maxmemory if the server had one before its workload was deleted.
pub(crate) fn give_maxmemory_back(one: &mut Assessment, workload: &Workload, ran: &Container) {
    let bounds = Bounds { policy: one.policy, old: None, is_old_uncertain: false, revision: None, is_marked: false };
    if let Some(server) = workload.servers().find(|server| server.name == one.violation.subject)
        && let Some(bound) = bounds.no_lower_than(read_bound(ran), workload, server)
    {
        bound.replace_fix(one, server, "it had a maxmemory before");
    }
}

/// Derives the maxmemory of a server from its memory limit.
pub(crate) fn derive(derivation: Derivation, workload: &Workload, server: &Container) -> Option<Bound> {
    let bytes = derivation.maxmemory_for(workload, server, server.memory.limit_bytes()?)?;
    Some(Bound { bytes, derived: Some(Derived { limit: server.memory.limit_text()?, by: derivation.name() }) })
}

/// The maxmemory of a server and its memory limit, in bytes; `None` if it has no known maxmemory.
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
