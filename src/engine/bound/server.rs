//! The facts from which the maxmemory of one server is chosen. Sizes are in bytes.

use super::choice::{Bound, Risks, Source, Vetoes};
use crate::patch::ownership::EarlierRevision;
use crate::patch::{Entry, Key};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Derivation, has_no_maxmemory};
use crate::workload::{Container, Workload};

#[derive(Default)]
pub(crate) struct ServerFacts {
    pub(crate) occasion: Occasion,
    pub(crate) derivation: Derivation,
    pub(crate) limit: Option<u64>,
    /// What the policy's formula gives for the limit.
    pub(crate) derived: Option<u64>,
    /// What `plimsoll adopt` chose, if it still applies. Under a limit it is at most the policy's ratio.
    pub(crate) adopted: Option<u64>,
    pub(crate) past: Past,
    pub(crate) risks: Risks,
    pub(crate) vetoes: Vetoes,
}

impl ServerFacts {
    pub(crate) fn new(occasion: Occasion, derivation: Derivation, workload: &Workload, server: &Container) -> Self {
        let limit = server.memory.limit_bytes();
        let derived = limit.and_then(|limit| derivation.maxmemory_for(workload, server, limit));
        Self { occasion, derivation, limit, derived, ..Self::default() }
    }

    pub(super) fn as_derived(&self, bytes: u64) -> Bound {
        Bound { bytes, source: Source::Derived, formula: Some(self.derivation.name()) }
    }
}

#[derive(Clone, Copy, Default)]
pub(crate) enum Occasion {
    /// A create or a rollout under `enforce`, or a finding of `check` or the audit. `proposed` is what the rule derives
    /// from the limit; `None` if it has only advice. It is at least the owned value, if the limit is the same or under
    /// `resilient` has grown, unless the policy's `override` or an operator's percentage asks for less.
    Fix { proposed: Option<u64> },
    /// A rollout under `warn` or `observe`, one in place, or one to a ConfigMap's value that would be denied.
    #[default]
    Keep,
    /// A rollout after which the configuration is unknown, so that no rule finds a maxmemory missing.
    Unread { has_later_flags: bool },
    /// Under `delivery: configmap`. A line `keeps` its value outside `enforce`, or if it returns after the owner's.
    ConfigMap { keeps: bool },
    /// A new Pod whose limit is not the one in the mark. An autoscaler has `requested` what the last Pod used.
    ResizedPod { has_template_limit: bool, may_load_data: bool, requested: u64, in_template: u64 },
    /// A new Pod of an adopted workload. An operator's Pod that starts empty `follows_limit`, which is often the only
    /// field that can give it room.
    AdoptedPod { follows_limit: bool },
    /// A new Pod of a known operator, which sends the value `in_resource` only later. That `is_outdated` if an old CRD
    /// dropped it, and the limit has fallen since.
    OperatorPod { in_resource: Option<u64>, is_outdated: bool, has_operators_value: bool },
}

#[derive(Default)]
pub(crate) struct Past {
    pub(crate) ownership: Ownership,
    /// The value of the mark's entry.
    pub(crate) marked: Option<Earlier>,
    /// The value of the revision that a rollback returns to.
    pub(crate) rollback: Option<Earlier>,
    /// The value before this rollout, whoever set it.
    pub(crate) previous: Option<Earlier>,
    /// The value before the workload was deleted.
    pub(crate) deleted: Option<Earlier>,
    /// The server is known to have had no maxmemory before this rollout.
    pub(crate) had_none: bool,
    /// `previous` may be wrong, because it comes from a ConfigMap and the last rollout was not recorded.
    pub(crate) is_uncertain: bool,
}

impl Past {
    pub(crate) fn read(old: Option<&Workload>, rollback: Option<&EarlierRevision>, container: &str) -> Self {
        let old = old.and_then(|old| old.servers().find(|server| server.name == container));
        let entry = rollback.and_then(|revision| revision.mark.entries.get(&Key::directive(container, MAXMEMORY)));
        Self {
            rollback: entry.and_then(Earlier::from_entry),
            previous: old.and_then(Earlier::from_server),
            had_none: old.is_some_and(has_no_maxmemory),
            ..Self::default()
        }
    }
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Ownership {
    #[default]
    None,
    Waiting,
    Owned,
}

/// An earlier maxmemory, with the limit that it ran under.
pub(crate) struct Earlier {
    pub(crate) bytes: u64,
    pub(crate) limit: Option<u64>,
    pub(crate) formula: Option<String>,
}

impl Earlier {
    pub(crate) fn from_entry(entry: &Entry) -> Option<Self> {
        Some(Self { bytes: entry.maxmemory_bytes()?, limit: entry.limit_bytes(), formula: entry.derive.clone() })
    }

    pub(crate) fn find(workload: &Workload, container: &str) -> Option<Self> {
        Self::from_server(workload.servers().find(|server| server.name == container)?)
    }

    pub(crate) fn from_server(server: &Container) -> Option<Self> {
        let bytes = server.config.as_ref()?.maxmemory.value()?.value;
        (bytes > 0).then(|| Self { bytes, limit: server.memory.limit_bytes(), formula: None })
    }
}

/// Returns the maxmemory of the named server; `None` if it has no known maxmemory.
pub(crate) fn find_maxmemory(workload: Option<&Workload>, container: &str) -> Option<u64> {
    Some(Earlier::find(workload?, container)?.bytes)
}
