//! The concerns (kinds of problem) by which a summary counts workloads. A workload has only one risk level, but may
//! have several concerns.

use std::collections::{BTreeMap, BTreeSet};

use crate::purpose::Purpose;
use crate::report::settings::RunSettings;
use crate::report::triage::{DataGrowthOutlook, Incident, RiskAssessment, WorkloadRisk};
use crate::report::{CheckedWorkload, RunReport};
use crate::rules::{self, Harm, Severity};

/// A kind of problem by which a summary counts workloads. The most urgent variant comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::report) enum Concern {
    /// An audit found an outage.
    Down,
    /// The workload's manifest has a fatal finding.
    CannotServe,
    OpenToOutside,
    OutOfMemory,
    /// Only the running servers have a maxmemory. The totals name this concern only if a workload has it.
    AwaitsRollout,
    DataLoss,
    NoPassword,
}

/// The inputs, other than findings, that decide a workload's concerns. They come from a run or from a saved report.
pub(in crate::report) struct WorkloadSymptoms {
    pub(in crate::report) risk: WorkloadRisk,
    pub(in crate::report) purpose: Option<Purpose>,
    pub(in crate::report) is_down: bool,
    pub(in crate::report) runs_out_of_memory: bool,
    pub(in crate::report) awaits_rollout: bool,
}

/// The number of workloads with each concern.
#[derive(Debug, Clone)]
pub(in crate::report) struct ConcernTotals {
    pub(in crate::report) workloads: usize,
    /// The number of workloads by concern. A concern that the report can't detect, such as an outage in manifests, has
    /// no entry.
    pub(in crate::report) counts: BTreeMap<Concern, usize>,
}

impl Concern {
    pub(super) fn for_finding(rule: &str, severity: Severity) -> Option<Self> {
        let info = rules::entry(rule)?.info;
        if info.harm == Some(Harm::Intrusion) && severity == Severity::High {
            return Some(Self::OpenToOutside);
        }
        if info.loses_data.is_some_and(|lowest| severity >= lowest) {
            return Some(Self::DataLoss);
        }
        info.finds_no_password.then_some(Self::NoPassword)
    }

    /// Returns the name of this concern in the links of the HTML report.
    pub(in crate::report) fn html_link_name(self) -> &'static str {
        match self {
            Self::Down | Self::CannotServe => "down",
            Self::OpenToOutside => "open",
            Self::OutOfMemory => "memory",
            Self::AwaitsRollout => "rollout",
            Self::DataLoss => "loss",
            Self::NoPassword => "password",
        }
    }

    /// Returns the phrase that follows the number of workloads with this concern, such as `can lose data`.
    pub(in crate::report) fn display_phrase(self) -> &'static str {
        match self {
            Self::Down => "down",
            Self::CannotServe => "would not serve",
            Self::OpenToOutside => "open to the outside",
            Self::OutOfMemory => "will run out of memory",
            Self::AwaitsRollout => "waiting for a rollout",
            Self::DataLoss => "can lose data",
            Self::NoPassword => "without a password",
        }
    }
}

impl WorkloadSymptoms {
    /// Lists the concerns of a workload. `findings` has the rule id and the severity of each unsuppressed finding.
    pub(super) fn list_concerns<'a>(&self, findings: impl Iterator<Item = (&'a str, Severity)>) -> BTreeSet<Concern> {
        if self.risk == WorkloadRisk::Idle {
            return BTreeSet::new();
        }
        let mut concerns: BTreeSet<Concern> =
            findings.filter_map(|(rule, severity)| Concern::for_finding(rule, severity)).collect();
        if self.purpose == Some(Purpose::Cache) {
            concerns.remove(&Concern::DataLoss);
        }
        concerns.extend(self.is_down.then_some(Concern::Down));
        // The risk is checked too, since `--rule` may have filtered out the finding that the server is exposed.
        concerns.extend((self.risk == WorkloadRisk::Open).then_some(Concern::OpenToOutside));
        concerns.extend(self.runs_out_of_memory.then_some(Concern::OutOfMemory));
        concerns.extend(self.awaits_rollout.then_some(Concern::AwaitsRollout));
        concerns
    }
}

/// Lists the concerns of a workload directly from a run, so that the text output needs no memory for a saved report.
pub(in crate::report) fn list_workload_concerns(
    checked: &CheckedWorkload,
    assessment: &RiskAssessment,
) -> BTreeSet<Concern> {
    let symptoms = WorkloadSymptoms {
        risk: assessment.risk,
        purpose: checked.purpose.as_ref().map(|purpose| purpose.value),
        is_down: assessment.has_outage(checked),
        awaits_rollout: matches!(assessment.growth, DataGrowthOutlook::BoundedUntilRestart(_)),
        runs_out_of_memory: assessment.growth.leads_to_oom_kill()
            || assessment.incidents.iter().any(Incident::is_current_oom_kill),
    };
    let counted = checked.findings.iter().filter(|finding| finding.is_unsuppressed());
    symptoms.list_concerns(counted.map(|finding| (finding.finding().rule.as_str(), finding.finding().severity)))
}

/// Lists warnings that the summary's totals may be too low, because of lenient settings or unknown facts.
pub(in crate::report) fn list_undercount_warnings(
    settings: Option<&RunSettings>,
    unknown_fact_count: usize,
) -> Vec<&'static str> {
    let mut caveats = Vec::new();
    if settings.is_some_and(RunSettings::can_miss_data_loss_risks) {
        caveats.push("The profile baseline misses some servers that can lose data.");
    }
    if unknown_fact_count > 0 {
        caveats.push("Some facts are unknown, so more workloads may lose data or be refused.");
    }
    caveats
}

impl ConcernTotals {
    /// Returns totals of zero. `outage_concern` is `Down` for an audit, and `CannotServe` for manifests.
    pub(super) fn new(outage_concern: Concern) -> Self {
        let concerns =
            [outage_concern, Concern::OpenToOutside, Concern::OutOfMemory, Concern::DataLoss, Concern::NoPassword];
        Self { workloads: 0, counts: concerns.map(|concern| (concern, 0)).into() }
    }

    pub(in crate::report) fn from_audit_report(report: &RunReport) -> Self {
        let mut totals = Self::new(Concern::Down);
        for (checked, assessment) in report.list_workloads_with_risk() {
            totals.add_workload(&list_workload_concerns(checked, assessment));
        }
        totals
    }

    /// Returns the totals of the same concerns for some of the workloads.
    pub(in crate::report) fn recount<'a>(&self, workloads: impl IntoIterator<Item = &'a BTreeSet<Concern>>) -> Self {
        let mut totals = Self { workloads: 0, counts: self.counts.keys().map(|concern| (*concern, 0)).collect() };
        for concerns in workloads {
            totals.add_workload(concerns);
        }
        totals
    }

    pub(super) fn add_workload(&mut self, concerns: &BTreeSet<Concern>) {
        self.workloads += 1;
        if concerns.contains(&Concern::AwaitsRollout) {
            self.counts.entry(Concern::AwaitsRollout).or_default();
        }
        for (concern, count) in &mut self.counts {
            *count += usize::from(concerns.contains(concern));
        }
    }

    pub(in crate::report) fn count_workloads_with(&self, concern: Concern) -> usize {
        self.counts.get(&concern).copied().unwrap_or(0)
    }

    /// Returns a line such as `1 down, 0 open to the outside, …`.
    pub(in crate::report) fn describe_counts(&self) -> String {
        let parts: Vec<String> =
            self.counts.iter().map(|(concern, count)| format!("{count} {}", concern.display_phrase())).collect();
        parts.join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_an_exposure_as_open_only_at_high_severity() {
        assert_eq!(Concern::for_finding("exposed-outside", Severity::High), Some(Concern::OpenToOutside));
        assert_eq!(Concern::for_finding("exposed-outside", Severity::Medium), None);
        assert_eq!(Concern::for_finding("dragonfly-auth-missing", Severity::High), Some(Concern::NoPassword));
        assert_eq!(Concern::for_finding("custom/a/b", Severity::High), None);
    }

    #[test]
    fn reports_no_data_loss_for_a_cache_or_an_idle_server() {
        for (risk, purpose, severity, loses) in [
            (WorkloadRisk::Endangered, None, Severity::High, true),
            (WorkloadRisk::Low, None, Severity::Low, false),
            (WorkloadRisk::Endangered, Some(Purpose::Cache), Severity::High, false),
            (WorkloadRisk::Idle, None, Severity::High, false),
        ] {
            let symptoms =
                WorkloadSymptoms { risk, purpose, is_down: false, runs_out_of_memory: false, awaits_rollout: false };
            let concerns = symptoms.list_concerns([("storage-ephemeral", severity)].into_iter());
            assert_eq!(concerns.contains(&Concern::DataLoss), loses, "{risk:?} {purpose:?} {severity:?}");
        }
    }

    #[test]
    fn counts_a_workload_under_each_of_its_concerns() {
        let mut totals = ConcernTotals::new(Concern::Down);
        totals.add_workload(&[Concern::Down, Concern::NoPassword].into());
        totals.add_workload(&[Concern::NoPassword].into());
        assert_eq!(
            totals.describe_counts(),
            "1 down, 0 open to the outside, 0 will run out of memory, 0 can lose data, 2 without a password"
        );
    }
}
