//! The rules, which find the faults of a workload. Each rule has one file with its documentation page, parameters,
//! check and fix, and with the metadata that other modules need ([`RuleInfo`] and `RuleTraits`).
//!
//! To add a rule, write its file in the folder of its group, and add `mod x;` and one line of `RULES` to that folder's
//! `mod.rs`. Rules read the model and the `Scene`. They have no access to policies, the code of the doors or the
//! network.

mod before;
mod changes;
mod chart_fix;
mod chart_values;
mod chart_words;
mod clients;
mod configuration;
mod context;
mod cost;
mod cpu;
mod directive;
mod dragonfly;
mod example;
mod existing_data;
mod fault;
mod finding;
mod gap;
mod harm;
mod info;
mod input;
pub(crate) mod lines;
mod live;
mod live_check;
pub(crate) mod maxmemory;
mod measurement;
mod memory;
mod monitoring;
mod network;
mod notice;
mod operators;
mod parameters;
mod precaution;
mod probes;
mod profile;
mod proposal;
mod public_rule;
mod registry;
mod releases;
mod remark;
mod remedy;
#[cfg(test)]
mod replication_fixtures;
mod resource_fix;
mod rule;
mod rule_id;
pub(crate) mod ruleset;
mod same_cause;
mod scene;
mod security;
mod sentinel_set;
mod step;
mod step_edits;
mod storage;
#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;
mod topology;
mod traits;
mod transition;
mod violation;
mod weak_points;
mod withheld;

use std::collections::HashMap;
use std::sync::LazyLock;

pub(crate) use self::before::{Before, ChangeHarm, Elsewhere};
pub(crate) use self::chart_fix::{Advice, ChartFix};
pub(crate) use self::chart_values::ChartKeys;
pub use self::context::{Context, Lifecycle, OwnedMaxmemory, OwnedValue, OwnedValues};
pub(crate) use self::cost::{Cost, MAXMEMORY_POLICY};
pub use self::directive::DirectiveValue;
pub(crate) use self::directive::{SAVE, is_on_no_volume};
pub(crate) use self::example::expand_fragment;
pub(crate) use self::existing_data::is_unbounded;
pub(crate) use self::fault::Fault;
pub(crate) use self::finding::ALSO_HERE;
pub use self::finding::{Applicability, Derived, Edit, Finding, Fix, Identity, Related, Severity};
pub(crate) use self::harm::Harm;
pub use self::info::{AtResize, Door, Doors, FixSafety, RuleInfo, Stage, Strongest};
pub(crate) use self::live_check::distrust_maxmemory_below_data;
pub use self::maxmemory::derivation::Derivation;
pub use self::maxmemory::existing::Existing;
pub use self::maxmemory::headroom::{Demand, Peak, Writes};
pub use self::maxmemory::ratio::Ratio;
pub(crate) use self::maxmemory::resilient::Buffer;
pub(crate) use self::measurement::{MEASURED, Measurement, SetMaxmemory};
pub(crate) use self::memory::memory_request_missing::SENTINEL_MEMORY;
pub(crate) use self::memory::replica_smaller_than_master::rule_on_larger_master;
pub use self::notice::{
    EXCEPTION_EXPIRED, EXCEPTION_EXPIRING, EXCEPTION_UNUSED, IGNORE_UNUSED, NOTICES, Notice, UNKNOWN_FACT, notice,
};
pub(crate) use self::precaution::Precaution;
pub use self::profile::{ProfileAction, ProfileSetting, Profiles};
pub(crate) use self::proposal::Proposal;
pub use self::public_rule::{Check, Rule};
pub use self::registry::{Entry, ParamError};
pub(crate) use self::remark::Remark;
pub(crate) use self::remedy::{Decision, Remedy, Suggestion, word_remedies};
pub(crate) use self::resource_fix::ResourceFix;
pub(crate) use self::rule::ConfiguredRule;
pub use self::rule::Described;
pub use self::rule_id::RuleId;
pub(crate) use self::ruleset::Ruleset;
pub(crate) use self::same_cause::SameCause;
pub(crate) use self::scene::{
    Answer, BusProtection, DataFate, Endpoint, LastingVolume, MemoryScaler, Port, Readability, Scene, StartVariant,
    Succession, evicting_policy, exposes, find_overlapped_volume, refuses_format,
};
pub(crate) use self::step::Step;
pub(crate) use self::step_edits::Recipient;
pub(crate) use self::traits::SettingGroup;
pub(crate) use self::transition::{
    Applier, ApplyMode, DroppedObject, OnRefusal, Relocation, Teardown, TeardownCause, Tool, Transition,
};
pub(crate) use self::violation::{BriefWording, Message, Violation, WhenLoaded};
pub use self::withheld::{ADOPT, Withheld};

/// The rules of each group, in the order in which Plimsoll lists them.
const GROUPS: &[&[Entry]] = &[
    memory::RULES,
    cpu::RULES,
    probes::RULES,
    network::RULES,
    topology::RULES,
    storage::RULES,
    configuration::RULES,
    security::RULES,
    monitoring::RULES,
    clients::RULES,
    releases::RULES,
    changes::RULES,
    operators::RULES,
    dragonfly::RULES,
    live::RULES,
];

/// Returns the registry entries of all built-in rules, ordered by group.
pub fn entries() -> impl Iterator<Item = &'static Entry> {
    GROUPS.iter().copied().flatten()
}

/// Returns the metadata of all built-in rules.
#[must_use]
pub fn all() -> Vec<RuleInfo> {
    entries().map(|entry| *entry.info).collect()
}

/// Returns the canonical rule id for an id or alias that a user wrote. An unknown id is returned unchanged.
pub(crate) fn resolve_alias(id_or_alias: &str) -> &str {
    entry(id_or_alias).map_or(id_or_alias, |entry| entry.info.id)
}

/// Returns the group of settings that a rule checks; `None` for a custom rule, and for a rule that belongs to no such
/// group.
pub(crate) fn settings_of(rule_id: &str) -> Option<SettingGroup> {
    entry(rule_id)?.traits.settings
}

/// Returns the registry entry of the built-in rule with this id or alias.
#[must_use]
pub fn entry(id_or_alias: &str) -> Option<&'static Entry> {
    static BY_ID: LazyLock<HashMap<&str, &Entry>> = LazyLock::new(|| {
        let mut by_id = HashMap::new();
        for entry in entries() {
            by_id.insert(entry.info.id, entry);
            if let Some(alias) = entry.traits.alias {
                by_id.insert(alias, entry);
            }
        }
        by_id
    });
    BY_ID.get(id_or_alias).copied()
}

/// The sort key for lists of findings. The most urgent finding has the lowest value and comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    /// The finding keeps a server from starting or from being reached.
    Fatal,
    Other(std::cmp::Reverse<Severity>),
}

impl Urgency {
    pub(crate) fn of(rule_id: &str, severity: Severity) -> Self {
        if severity == Severity::High && entry(rule_id).and_then(|entry| entry.traits.harm).is_some_and(Harm::is_fatal)
        {
            return Self::Fatal;
        }
        Self::Other(std::cmp::Reverse(severity))
    }
}
