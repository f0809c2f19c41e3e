//! The risk and the concerns of each workload of a saved report.

use std::collections::{BTreeSet, HashMap};

use super::audited::{AuditIndex, WorkloadAuditResults};
use super::concern::{Concern, ConcernTotals, WorkloadSymptoms};
use crate::diagnosis::ServerSetVerdict;
use crate::kubernetes::ObjectRef;
use crate::purpose::KnownPurpose;
use crate::report::saved::{Headroom, OutgrowsMemory, SavedFinding, SavedReport, SavedWorkload};
use crate::report::tally::{FindingCounter, FindingsWithSameCause};
use crate::report::triage::{WorkloadRisk, is_outage};
use crate::rules;
use crate::rules::rule_adds_maxmemory;
use crate::workload::FactName;

/// A workload of a saved report, with its findings, memory headroom, purpose and concerns.
pub(in crate::report) struct WorkloadSummary<'a> {
    pub(in crate::report) report: &'a SavedReport,
    pub(in crate::report) workload: &'a SavedWorkload,
    pub(in crate::report) findings: Vec<&'a SavedFinding>,
    /// The workload's unsuppressed findings, grouped by cause.
    pub(in crate::report) cause_groups: Vec<FindingsWithSameCause<'a>>,
    /// The audit's results for this workload; `None` unless the report comes from an audit.
    pub(in crate::report) audit_results: Option<WorkloadAuditResults<'a>>,
    /// The worst memory headroom among the workload's servers; `None` if no server runs.
    pub(in crate::report) headroom: Option<Headroom>,
    pub(in crate::report) purpose: Option<KnownPurpose>,
    pub(in crate::report) concerns: BTreeSet<Concern>,
    /// The rules that denied the workload's creation in an audit's simulation.
    pub(in crate::report) refusing_rules: BTreeSet<&'a str>,
}

/// Summarises each workload, in the order of the report.
pub(in crate::report) fn summarise_workloads(report: &SavedReport) -> Vec<WorkloadSummary<'_>> {
    let audit = AuditIndex::new(report);
    let mut verdicts: HashMap<(&str, &str), Vec<&ServerSetVerdict>> = HashMap::new();
    for verdict in report.sections.audit.iter().flat_map(|audit| &audit.verdicts) {
        let name = (verdict.workload.namespace.as_str(), verdict.workload.name.as_str());
        verdicts.entry(name).or_default().push(verdict);
    }
    let mut refusals: HashMap<&ObjectRef, BTreeSet<&str>> = HashMap::new();
    for refusal in report.sections.refusals.iter().flatten() {
        refusals.entry(&refusal.workload).or_default().extend(refusal.rules.iter().map(String::as_str));
    }
    let mut summaries = Vec::with_capacity(report.workloads.len());
    let tally = FindingCounter::new(report);
    for (workload, numbered) in report.group_findings_by_workload().workloads {
        let (findings, counted): (Vec<_>, _) =
            (numbered.iter().map(|finding| finding.item).collect(), tally.group_by_cause(&numbered));
        let headroom = workload
            .worst_memory_headroom()
            .or_else(|| has_container_with_unknown_role(workload, &findings).then_some(Headroom::Unknown));
        let mut summary = WorkloadSummary {
            report,
            workload,
            findings,
            cause_groups: counted,
            audit_results: audit.find_for_workload(workload),
            headroom,
            purpose: workload.purpose.clone(),
            concerns: BTreeSet::new(),
            refusing_rules: refusals.get(&workload.object).cloned().unwrap_or_default(),
        };
        let mut named = verdicts.get(&workload.deployed_name()).into_iter().flatten().copied();
        summary.concerns = summary.find_concerns(named.find(|verdict| workload.is_deployed_as(&verdict.workload)));
        summaries.push(summary);
    }
    summaries
}

/// Counts the workloads in `summaries` by concern. They may be all of the report's workloads, or a subset.
pub(in crate::report) fn count_workloads_by_concern<'a, 'r: 'a>(
    report: &SavedReport,
    summaries: impl IntoIterator<Item = &'a WorkloadSummary<'r>>,
) -> ConcernTotals {
    let mut totals =
        ConcernTotals::new(if report.sections.audit.is_some() { Concern::Down } else { Concern::CannotServe });
    let chosen = report.rules_selected_for_audit();
    let finds_no_password = |rule: &String| rules::entry(rule).is_some_and(|entry| entry.info.finds_no_password);
    // The totals for passwords and data loss come only from findings, so they are omitted if `--rule` may have filtered
    // those out.
    if !chosen.is_empty() && !chosen.iter().any(finds_no_password) {
        totals.counts.remove(&Concern::NoPassword);
    }
    if !chosen.is_empty() {
        totals.counts.remove(&Concern::DataLoss);
    }
    for summary in summaries {
        totals.add_workload(&summary.concerns);
    }
    totals
}

/// Names the first three workloads, and counts the others.
pub(super) fn format_first_workload_names(summaries: &[&WorkloadSummary]) -> String {
    let names: Vec<String> =
        summaries.iter().take(3).map(|summary| summary.report.name_with_cluster(&summary.namespaced_name())).collect();
    match summaries.len() - names.len() {
        0 => names.join(", "),
        others => format!("{} and {others} more", names.join(", ")),
    }
}

impl<'a> WorkloadSummary<'a> {
    /// Returns the risk that the audit found, or else an estimate from the manifests.
    pub(in crate::report) fn risk_level(&self) -> WorkloadRisk {
        let without_findings = match &self.audit_results {
            Some(audited) => return audited.risk.risk,
            None if self.workload.replicas == Some(0) => WorkloadRisk::Idle,
            None if self.will_run_out_of_memory() => WorkloadRisk::WillDie,
            None if self.headroom == Some(Headroom::Unknown) => WorkloadRisk::Unknown,
            None => WorkloadRisk::Low,
        };
        without_findings.raise_for_high_severity_findings(
            self.list_unsuppressed_known_findings().map(|finding| (finding.rule.as_str(), finding.severity)),
        )
    }

    pub(in crate::report) fn is_adopted(&self) -> bool {
        self.audit_results.as_ref().is_some_and(|audited| audited.risk.adopted)
    }

    /// Lists the findings that are neither suppressed nor unknown facts.
    pub(in crate::report) fn list_unsuppressed_known_findings(&self) -> impl Iterator<Item = &'a SavedFinding> {
        self.findings.iter().copied().filter(|finding| finding.counts() && !finding.is_unknown())
    }

    /// Returns a name such as `shop/cart`.
    fn namespaced_name(&self) -> String {
        let object = &self.workload.object;
        let name = self.workload.component_name().unwrap_or(&object.name);
        if object.namespace.is_empty() { name.to_owned() } else { format!("{}/{name}", object.namespace) }
    }

    fn find_concerns(&self, verdict: Option<&ServerSetVerdict>) -> BTreeSet<Concern> {
        let is_down = |audited: &WorkloadAuditResults| {
            is_outage(audited.incidents.iter().copied(), verdict, self.workload.replicas)
        };
        let symptoms = WorkloadSymptoms {
            risk: self.risk_level(),
            purpose: self.purpose.as_ref().map(|purpose| purpose.value),
            is_down: self.audit_results.as_ref().is_some_and(is_down),
            runs_out_of_memory: self.will_run_out_of_memory(),
            awaits_rollout: self.audit_results.as_ref().is_some_and(|audited| {
                audited.risk.adopted || audited.risk.outgrows_memory == OutgrowsMemory::AfterRestart
            }),
        };
        let mut concerns = symptoms.list_concerns(
            self.list_unsuppressed_known_findings().map(|finding| (finding.rule.as_str(), finding.severity)),
        );
        if self.audit_results.is_none()
            && symptoms.risk != WorkloadRisk::Idle
            && self.list_unsuppressed_known_findings().any(SavedFinding::is_fatal)
        {
            concerns.insert(Concern::CannotServe);
        }
        concerns
    }

    fn will_run_out_of_memory(&self) -> bool {
        if let Some(audited) = &self.audit_results {
            let was_killed = audited.incidents.iter().any(|incident| incident.is_current_oom_kill());
            return was_killed || audited.risk.outgrows_memory == OutgrowsMemory::Now;
        }
        match self.headroom {
            Some(Headroom::NoLimit) => self.workload.servers.iter().any(|server| server.maxmemory_bytes.is_none()),
            // A report that was rebuilt from a cluster's report objects has no memory figures, so its findings decide.
            None | Some(Headroom::Unknown) => {
                self.list_unsuppressed_known_findings().any(|finding| rule_adds_maxmemory(&finding.rule))
            }
            Some(headroom) => headroom.is_deadly(),
        }
    }
}

/// Returns true if a workload runs a container whose role is unknown, and which may therefore be a Redis server.
fn has_container_with_unknown_role(workload: &SavedWorkload, findings: &[&SavedFinding]) -> bool {
    let is_role = |subject: &str| subject.rsplit('/').next() == Some(FactName::Role.field());
    workload.replicas != Some(0) && findings.iter().any(|finding| finding.is_unknown() && is_role(&finding.subject))
}
