//! The risk and the concerns of each workload of a saved report.

use std::collections::BTreeSet;

use super::audited::{AuditIndex, Audited};
use super::concern::{Concern, Symptoms, Totals};
use crate::purpose::KnownPurpose;
use crate::report::saved::{Headroom, Outgrows, SavedFinding, SavedReport, SavedWorkload};
use crate::report::tally::{Counted, Tally};
use crate::report::triage::{Risk, adds_maxmemory, is_outage};
use crate::rules;
use crate::workload::FactName;

/// A workload of a saved report, with its findings, memory headroom, purpose and concerns.
pub(in crate::report) struct Standing<'a> {
    pub(in crate::report) workload: &'a SavedWorkload,
    pub(in crate::report) findings: Vec<&'a SavedFinding>,
    /// The workload's unsuppressed findings, grouped by cause.
    pub(in crate::report) counted: Vec<Counted<'a>>,
    /// The audit's results for this workload; `None` unless the report comes from an audit.
    pub(in crate::report) audited: Option<Audited<'a>>,
    /// The worst memory headroom among the workload's servers; `None` if no server runs.
    pub(in crate::report) headroom: Option<Headroom>,
    pub(in crate::report) purpose: Option<KnownPurpose>,
    pub(in crate::report) concerns: BTreeSet<Concern>,
}

/// Summarises each workload, in the order of the report.
pub(in crate::report) fn list_standings(report: &SavedReport) -> Vec<Standing<'_>> {
    let audit = AuditIndex::new(report);
    let mut purposes = report.purposes.clone();
    let mut summaries = Vec::with_capacity(report.workloads.len());
    let tally = Tally::new(report);
    for (workload, numbered) in report.group_findings().workloads {
        let (findings, counted): (Vec<_>, _) =
            (numbered.iter().map(|finding| finding.item).collect(), tally.fold(&numbered));
        let headroom =
            workload.headroom().or_else(|| has_unknown_role(workload, &findings).then_some(Headroom::Unknown));
        let (audited, purpose) = (audit.find(workload), purposes.take(workload));
        let mut summary = Standing {
            workload,
            findings,
            counted,
            audit_results: audited,
            headroom,
            purpose,
            concerns: BTreeSet::new(),
        };
        summary.concerns = summary.find_concerns(report);
        summaries.push(summary);
    }
    summaries
}

/// Counts the workloads in `summaries` by concern. They may be all of the report's workloads, or a subset.
pub(in crate::report) fn count_totals<'a, 'r: 'a>(
    report: &SavedReport,
    summaries: impl IntoIterator<Item = &'a Standing<'r>>,
) -> Totals {
    let mut totals = Totals::new(if report.sections.audit.is_some() { Concern::Down } else { Concern::CannotServe });
    let chosen = report.chosen_rules();
    let finds_no_password = |rule: &String| rules::entry(rule).is_some_and(|entry| entry.traits.finds_no_password);
    // The totals for passwords and data loss come only from findings, so they are omitted if `--rule` may have filtered
    // those out.
    if !chosen.is_empty() && !chosen.iter().any(finds_no_password) {
        totals.counts.remove(&Concern::NoPassword);
    }
    if !chosen.is_empty() {
        totals.counts.remove(&Concern::DataLoss);
    }
    for summary in summaries {
        totals.add(&summary.concerns);
    }
    totals
}

/// Names the first three workloads, and counts the others.
pub(super) fn name_some(summaries: &[&Standing]) -> String {
    let names: Vec<String> = summaries.iter().take(3).map(|summary| summary.name()).collect();
    match summaries.len() - names.len() {
        0 => names.join(", "),
        others => format!("{} and {others} more", names.join(", ")),
    }
}

impl<'a> Standing<'a> {
    /// Returns the risk that the audit found, or else an estimate from the manifests.
    pub(in crate::report) fn risk(&self) -> Risk {
        let without_findings = match &self.audited {
            Some(audited) => return audited.risk.risk,
            None if self.workload.replicas == Some(0) => Risk::Idle,
            None if self.outgrows_memory() => Risk::WillDie,
            None if self.headroom == Some(Headroom::Unknown) => Risk::Unknown,
            None => Risk::Low,
        };
        without_findings.with_findings(self.list_known().map(|finding| (finding.rule.as_str(), finding.severity)))
    }

    /// Lists the findings that are neither suppressed nor unknown facts.
    pub(in crate::report) fn list_known(&self) -> impl Iterator<Item = &'a SavedFinding> {
        self.findings.iter().copied().filter(|finding| finding.counts() && !finding.is_unknown())
    }

    /// Returns a name such as `shop/cart`.
    fn name(&self) -> String {
        let object = &self.workload.object;
        let name = self.workload.component().unwrap_or(&object.name);
        if object.namespace.is_empty() { name.to_owned() } else { format!("{}/{name}", object.namespace) }
    }

    fn find_concerns(&self, report: &SavedReport) -> BTreeSet<Concern> {
        let mut verdicts = report.sections.audit.iter().flat_map(|audit| &audit.verdicts);
        let verdict = verdicts.find(|verdict| self.workload.runs_as(&verdict.workload));
        let is_down = |audited: &Audited| is_outage(audited.incidents.iter().copied(), verdict, self.workload.replicas);
        let symptoms = Symptoms {
            risk: self.risk(),
            purpose: self.purpose.as_ref().map(|purpose| purpose.value),
            is_down: self.audited.as_ref().is_some_and(is_down),
            runs_out_of_memory: self.outgrows_memory(),
        };
        let mut concerns =
            symptoms.list_concerns(self.list_known().map(|finding| (finding.rule.as_str(), finding.severity)));
        if self.audited.is_none() && symptoms.risk != Risk::Idle && self.list_known().any(SavedFinding::is_fatal) {
            concerns.insert(Concern::CannotServe);
        }
        concerns
    }

    fn outgrows_memory(&self) -> bool {
        if let Some(audited) = &self.audited {
            let was_killed = audited.incidents.iter().any(|incident| incident.is_current_oom_kill());
            return was_killed || audited.risk.outgrows_memory == Outgrows::Now;
        }
        match self.headroom {
            Some(Headroom::NoLimit) => self.workload.servers.iter().any(|server| server.maxmemory_bytes.is_none()),
            // A report that was rebuilt from a cluster's report objects has no memory figures, so its findings decide.
            None | Some(Headroom::Unknown) => self.list_known().any(|finding| adds_maxmemory(&finding.rule)),
            Some(headroom) => headroom.is_deadly(),
        }
    }
}

/// Returns true if a workload runs a container whose role is unknown, and which may therefore be a Redis server.
fn has_unknown_role(workload: &SavedWorkload, findings: &[&SavedFinding]) -> bool {
    let is_role = |subject: &str| subject.rsplit('/').next() == Some(FactName::Role.field());
    workload.replicas != Some(0) && findings.iter().any(|finding| finding.is_unknown() && is_role(&finding.subject))
}
