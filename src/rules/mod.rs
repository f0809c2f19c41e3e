//! The rules, which find the faults of a workload. Each rule has one file with its documentation page, parameters,
//! check and fix, and with the metadata that other modules need ([`RuleInfo`] ).
//!
//! To add a rule, write its file in the folder of its group, and add `mod x;` and one line of `RULES` to that folder's
//! `mod.rs`. Rules read the model and the `Scene`. They have no access to policies, the code of the doors or the
//! network.

mod applicability;
mod before;
mod changes;
mod chart_fix;
mod chart_values;
mod chart_words;
mod clients;
mod configuration;
mod configured;
mod consent;
mod context;
mod cost;
mod cpu;
mod directive;
mod door;
mod dragonfly;
mod example;
mod existing_data;
mod fault;
mod finding;
mod fix;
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
mod operator_chart;
mod operators;
mod parameters;
mod precaution;
mod probes;
mod profile;
mod registry;
mod releases;
mod remark;
mod remedy;
#[cfg(test)]
mod replication_fixtures;
mod resize;
mod resource_fix;
mod rule;
mod rule_id;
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
mod transition;
mod weak_points;
mod withheld;

use std::collections::HashMap;
use std::sync::LazyLock;

#[doc(hidden)]
pub use self::applicability::Applicability;
pub(crate) use self::before::{ChangeHarm, ServicesInOtherReleases, WorkloadBeforeChange};
pub(crate) use self::chart_fix::{ChartFix, HelmAdvice};
pub(crate) use self::chart_values::ChartKeys;
pub(crate) use self::configured::ConfiguredRule;
pub(crate) use self::consent::{
    AOF_RULE, FIRST_BOUND_RULE, IGNORE, RESTART_RULE, advise_annotation, has_dormant_eviction_policy,
};
pub(crate) use self::context::{Context, Lifecycle, OwnedMaxmemory, OwnedValue, OwnedValues};
pub(crate) use self::cost::{FixSideEffect, MAXMEMORY_POLICY};
pub(crate) use self::directive::DirectiveValue;
pub(crate) use self::directive::{SAVE, has_data_directory_on_no_volume};
#[doc(hidden)]
pub use self::door::Door;
pub(crate) use self::example::expand_example_to_statefulset;
pub(crate) use self::existing_data::{has_lasting_volume, has_no_maxmemory, may_load_data_at_startup};
pub(crate) use self::fault::OutageCause;
pub use self::finding::Finding;
pub(crate) use self::finding::{BriefText, ConfigLoadEffect, MessageWithAssumptions, ViolationMessage};
pub(crate) use self::fix::ALSO_HERE;
#[doc(hidden)]
pub use self::fix::Severity;
pub(crate) use self::fix::{Edit, Fix, Identity};
pub(crate) use self::gap::is_made_worse;
pub(crate) use self::harm::{Harm, ProbeSymptom};
pub(crate) use self::info::{Doors, FixSafety, Stage};
pub(crate) use self::info::{GivenMemory, SettingGroup};
#[doc(hidden)]
pub use self::info::{RuleInfo, Strongest};
pub(crate) use self::live::describe_refused_writes;
pub(crate) use self::live_check::count_uncovered_slots;
pub(crate) use self::live_check::describe_what_fills_server;
pub(crate) use self::live_check::mark_fix_unsafe_if_data_exceeds_maxmemory;
pub(crate) use self::maxmemory::derivation::Derivation;
pub(crate) use self::maxmemory::derivation::DeriveMethod;
pub(crate) use self::maxmemory::derived::Derived;
pub(crate) use self::maxmemory::existing::Existing;
pub(crate) use self::maxmemory::headroom::{Demand, Peak, Writes};
pub(crate) use self::maxmemory::ratio::Ratio;
pub(crate) use self::maxmemory::resilient::OutputBufferClass;
pub(crate) use self::measurement::{MEASURED_ANNOTATION, MeasuredPeak, Measurement, SetMaxmemory, is_recent};
pub(crate) use self::memory::memory_request_missing::SENTINEL_MEMORY;
pub(crate) use self::memory::replica_smaller_than_master::{REPLICA_SIZE_RULE, rule_id_if_master_outgrows_replicas};
#[doc(hidden)]
pub use self::notice::{EXCEPTION_EXPIRED, EXCEPTION_EXPIRING, EXCEPTION_UNUSED, NOTICES, Notice};
pub(crate) use self::notice::{IGNORE_UNUSED, UNKNOWN_FACT, notice};
pub(crate) use self::operator_chart::OperatorChartMessages;
pub(crate) use self::precaution::Precaution;
#[cfg(test)]
pub(crate) use self::profile::{ProfileAction, ProfileSetting, Profiles};
#[doc(hidden)]
pub use self::registry::Entry;
pub(crate) use self::remark::ViolationRemark;
pub(crate) use self::remedy::{AdviceOption, Decision, Suggestion, format_advice_options};
pub(crate) use self::resource_fix::ResourceFix;
pub(crate) use self::rule_id::RuleId;
pub(crate) use self::same_cause::SameCause;
pub(crate) use self::scene::{
    AOF_WRITTEN, BusProtectionCause, ClientEndpoint, DataCompatibility, DurableVolume, ExecPassword, MemoryAutoscaler,
    Port, PredictedDataOutcome, Scene, ServerChange, StartVariant, Tristate, find_evicting_maxmemory_policy,
    may_expose_workload_externally, new_release_refuses_old_rdb_format,
};
pub(crate) use self::step::AdviceStep;
pub(crate) use self::step_edits::SuggestionTarget;
pub(crate) use self::transition::{
    ApplyMode, DeployOptions, DeployTool, DroppedObject, PodReplacement, RefusedUpdateAction, Relocation, Teardown,
    TeardownCause, Transition,
};
pub(crate) use self::withheld::{ADOPT, Withheld};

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
    entry(rule_id).is_some_and(|entry| entry.info.adds_directive == Some("maxmemory"))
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
