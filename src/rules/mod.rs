//! The rules, which find the faults of a workload. Each rule has one file with its documentation page, parameters,
//! check and fix, and with the metadata that other modules need ([`RuleInfo`] ).
//!
//! To add a rule, write its file in the folder of its group, and add `mod x;` and one line of `RULES` to that folder's
//! `mod.rs`. Rules read the model and the `Scene`. They have no access to policies, the code of the doors or the
//! network.

pub(crate) mod advice;
mod changes;
mod clients;
mod configuration;
mod cpu;
mod define;
mod dragonfly;
mod finding;
mod live;
pub(crate) mod maxmemory;
mod memory;
mod monitoring;
mod network;
mod operators;
mod probes;
mod releases;
mod scene;
mod security;
mod storage;
#[cfg(test)]
pub(crate) mod testing;
mod topology;

use std::collections::HashMap;
use std::sync::LazyLock;

pub(crate) use self::advice::chart_fix::{ChartFix, HelmAdvice};
pub(crate) use self::advice::chart_values::ChartKeys;
pub(crate) use self::advice::directive::DirectiveValue;
pub(crate) use self::advice::directive::{SAVE, has_data_directory_on_no_volume};
pub(crate) use self::advice::operator_chart::OperatorChartMessages;
pub(crate) use self::advice::precaution::Precaution;
pub(crate) use self::advice::remedy::{AdviceOption, Decision, Suggestion, format_advice_options};
pub(crate) use self::advice::resource_fix::ResourceFix;
pub(crate) use self::advice::step::AdviceStep;
pub(crate) use self::advice::step_edits::SuggestionTarget;
pub(crate) use self::define::configured::ConfiguredRule;
pub(crate) use self::define::context::{Context, Lifecycle, OwnedMaxmemory, OwnedValue, OwnedValues};
#[doc(hidden)]
pub use self::define::door::Door;
pub(crate) use self::define::example::expand_example_to_statefulset;
pub(crate) use self::define::harm::{Harm, ProbeSymptom};
pub(crate) use self::define::info::{Doors, FixSafety, Stage};
pub(crate) use self::define::info::{GivenMemory, SettingGroup};
#[doc(hidden)]
pub use self::define::info::{RuleInfo, Strongest};
pub(crate) use self::define::live_check::count_uncovered_slots;
pub(crate) use self::define::live_check::describe_what_fills_server;
pub(crate) use self::define::live_check::mark_fix_unsafe_if_data_exceeds_maxmemory;
#[doc(hidden)]
pub use self::define::notice::{EXCEPTION_EXPIRED, EXCEPTION_EXPIRING, EXCEPTION_UNUSED, NOTICES, Notice};
pub(crate) use self::define::notice::{IGNORE_UNUSED, UNKNOWN_FACT, notice};
#[cfg(test)]
pub(crate) use self::define::profile::{ProfileAction, ProfileSetting, Profiles};
#[doc(hidden)]
pub use self::define::registry::Entry;
pub(crate) use self::define::rule_id::RuleId;
pub(crate) use self::define::same_cause::SameCause;
pub use self::finding::Finding;
#[doc(hidden)]
pub use self::finding::applicability::Applicability;
pub(crate) use self::finding::consent::{
    AOF_RULE, FIRST_BOUND_RULE, IGNORE, RESTART_RULE, advise_annotation, has_dormant_eviction_policy,
};
pub(crate) use self::finding::cost::{FixSideEffect, MAXMEMORY_POLICY};
pub(crate) use self::finding::fault::OutageCause;
pub(crate) use self::finding::fix::ALSO_HERE;
#[doc(hidden)]
pub use self::finding::fix::Severity;
pub(crate) use self::finding::fix::{Edit, Fix, Identity};
pub(crate) use self::finding::gap::is_made_worse;
pub(crate) use self::finding::remark::ViolationRemark;
pub(crate) use self::finding::withheld::{ADOPT, Withheld};
pub(crate) use self::finding::{BriefText, ConfigLoadEffect, MessageWithAssumptions, ViolationMessage};
pub(crate) use self::live::describe_refused_writes;
pub(crate) use self::maxmemory::derivation::Derivation;
pub(crate) use self::maxmemory::derivation::DeriveMethod;
pub(crate) use self::maxmemory::derived::Derived;
pub(crate) use self::maxmemory::existing::Existing;
pub(crate) use self::maxmemory::existing_data::{has_lasting_volume, has_no_maxmemory, may_load_data_at_startup};
pub(crate) use self::maxmemory::headroom::{Demand, Peak, Writes};
pub(crate) use self::maxmemory::measurement::{
    MEASURED_ANNOTATION, MeasuredPeak, Measurement, SetMaxmemory, is_recent,
};
pub(crate) use self::maxmemory::ratio::Ratio;
pub(crate) use self::maxmemory::resilient::OutputBufferClass;
pub(crate) use self::memory::memory_request_missing::SENTINEL_MEMORY;
pub(crate) use self::memory::replica_smaller_than_master::{REPLICA_SIZE_RULE, rule_id_if_master_outgrows_replicas};
pub(crate) use self::scene::before::{ChangeHarm, ServicesInOtherReleases, WorkloadBeforeChange};
pub(crate) use self::scene::transition::{
    ApplyMode, DeployOptions, DeployTool, DroppedObject, PodReplacement, RefusedUpdateAction, Relocation, Teardown,
    TeardownCause, Transition,
};
pub(crate) use self::scene::{
    AOF_WRITTEN, BusProtectionCause, ClientEndpoint, DataCompatibility, DurableVolume, ExecPassword, MemoryAutoscaler,
    Port, PredictedDataOutcome, Scene, ServerChange, StartVariant, Tristate, find_evicting_maxmemory_policy,
    may_expose_workload_externally, new_release_refuses_old_rdb_format,
};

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

/// The ids of deleted rules. Stored policies, exceptions and settings may name them, without any effect.
pub(crate) const DELETED: [&str; 1] = ["total-buffer-not-sized"];

/// Returns the registry entries of all built-in rules, ordered by group.
pub(crate) fn entries() -> impl Iterator<Item = &'static Entry> {
    GROUPS.iter().copied().flatten()
}

/// Returns the metadata of all built-in rules.
#[must_use]
pub fn all() -> Vec<RuleInfo> {
    entries().map(|entry| *entry.info).collect()
}

/// Returns the canonical rule id for an id or alias that a user wrote. An unknown id is returned unchanged.
pub(crate) fn resolve_rule_alias(id_or_alias: &str) -> &str {
    entry(id_or_alias).map_or(id_or_alias, |entry| entry.info.id)
}

/// Returns the group of settings that a rule checks; `None` for a custom rule, and for a rule that belongs to no such
/// group.
pub(crate) fn setting_group_of_rule(rule_id: &str) -> Option<SettingGroup> {
    entry(rule_id)?.info.settings
}

/// Returns the registry entry of the built-in rule with this id or alias.
#[must_use]
pub fn entry(id_or_alias: &str) -> Option<&'static Entry> {
    static BY_ID: LazyLock<HashMap<&str, &Entry>> = LazyLock::new(|| {
        let mut by_id = HashMap::new();
        for entry in entries() {
            by_id.insert(entry.info.id, entry);
            if let Some(alias) = entry.info.alias {
                by_id.insert(alias, entry);
            }
        }
        by_id
    });
    BY_ID.get(id_or_alias).copied()
}

pub(crate) fn rule_adds_maxmemory(rule_id: &str) -> bool {
    rule_adds_directive(rule_id, "maxmemory")
}

/// Returns true if the rule reports that a memory limit is missing, and its fix adds one.
pub(crate) fn rule_adds_limit(rule_id: &str) -> bool {
    entry(rule_id).is_some_and(|entry| entry.info.with_first_limit.is_some())
}

/// Returns true if the rule reports that `directive` is missing, and its fix adds it.
pub(crate) fn rule_adds_directive(rule_id: &str, directive: &str) -> bool {
    entry(rule_id).is_some_and(|entry| entry.info.adds_directive == Some(directive))
}

/// The sort key for lists of findings. The most urgent finding has the lowest value and comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    /// The finding keeps a server from starting or from being reached.
    Fatal,
    Other(std::cmp::Reverse<Severity>),
}

impl Urgency {
    pub(crate) fn from_rule_and_severity(rule_id: &str, severity: Severity) -> Self {
        if severity == Severity::High
            && entry(rule_id).and_then(|entry| entry.info.harm).is_some_and(Harm::prevents_serving)
        {
            return Self::Fatal;
        }
        Self::Other(std::cmp::Reverse(severity))
    }
}

/// The place of a finding in a list for people: by urgency, and then memory first. The engine's own order decides the order
/// of fixes, and so must not follow this.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank {
    urgency: Urgency,
    is_other_topic: bool,
}

impl Rank {
    pub(crate) fn new(rule_id: &str, severity: Severity) -> Self {
        // The harm that a change does keeps its place ahead of the findings on its result.
        let comes_first = entry(rule_id).is_some_and(|entry| entry.info.change_harm.is_some());
        Self {
            urgency: Urgency::from_rule_and_severity(rule_id, severity),
            is_other_topic: !comes_first && !is_about_memory(rule_id),
        }
    }

    pub(crate) fn of(finding: &Finding) -> Self {
        Self::new(&finding.rule, finding.severity)
    }
}

pub(crate) fn is_about_memory(rule_id: &str) -> bool {
    entry(rule_id).is_some_and(|entry| entry.info.group == "memory" || entry.info.harm == Some(Harm::OomKill))
}
