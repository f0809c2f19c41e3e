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

/// A workload with its findings, and what they amount to.
pub(in crate::report) struct Standing<'a> {
    pub(in crate::report) workload: &'a SavedWorkload,
    pub(in crate::report) findings: Vec<&'a SavedFinding>,
    /// The same by their causes, without those that are suppressed.
    pub(in crate::report) counted: Vec<Counted<'a>>,
    /// `None` unless the report is an audit's.
    pub(in crate::report) audited: Option<Audited<'a>>,
    /// That of its most endangered server; `None` if it runs none.
    pub(in crate::report) headroom: Option<Headroom>,
    pub(in crate::report) purpose: Option<KnownPurpose>,
    pub(in crate::report) concerns: BTreeSet<Concern>,
}

/// Lists the workloads in the order of the report.
pub(in crate::report) fn list_standings(report: &SavedReport) -> Vec<Standing<'_>> {
    let audit = AuditIndex::new(report);
    let mut purposes = report.purposes.clone();
    let mut standings = Vec::with_capacity(report.workloads.len());
    let tally = Tally::new(report);
    for (workload, numbered) in report.group_findings().workloads {
        let (findings, counted): (Vec<_>, _) =
            (numbered.iter().map(|finding| finding.item).collect(), tally.fold(&numbered));
        let headroom =
            workload.headroom().or_else(|| has_unknown_role(workload, &findings).then_some(Headroom::Unknown));
        let (audited, purpose) = (audit.find(workload), purposes.take(workload));
        let mut standing =
            Standing { workload, findings, counted, audited, headroom, purpose, concerns: BTreeSet::new() };
        standing.concerns = standing.find_concerns(report);
        standings.push(standing);
    }
    standings
}

/// Counts some or all workloads of a report.
pub(in crate::report) fn count_totals<'a, 'r: 'a>(
    report: &SavedReport,
    standings: impl IntoIterator<Item = &'a Standing<'r>>,
) -> Totals {
    let mut totals = Totals::new(if report.sections.audit.is_some() { Concern::Down } else { Concern::CannotServe });
    let chosen = report.chosen_rules();
    let finds_no_password = |rule: &String| rules::entry(rule).is_some_and(|it| it.traits.finds_no_password);
    // Only findings tell these totals, and `--rule` may have left them out.
    if !chosen.is_empty() && !chosen.iter().any(finds_no_password) {
        totals.counts.remove(&Concern::NoPassword);
    }
    if !chosen.is_empty() {
        totals.counts.remove(&Concern::DataLoss);
    }
    for standing in standings {
        totals.add(&standing.concerns);
    }
    totals
}

/// Names the first three workloads, and counts the others.
pub(super) fn name_some(standings: &[&Standing]) -> String {
    let names: Vec<String> = standings.iter().take(3).map(|standing| standing.name()).collect();
    match standings.len() - names.len() {
        0 => names.join(", "),
        others => format!("{} and {others} more", names.join(", ")),
    }
}

impl<'a> Standing<'a> {
    /// Returns the audit's risk, or the same as far as manifests tell it.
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
        let mut concerns = symptoms.list_concerns(self.list_known().map(|it| (it.rule.as_str(), it.severity)));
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
            // Report objects have findings, but no memory figures.
            None | Some(Headroom::Unknown) => self.list_known().any(|finding| adds_maxmemory(&finding.rule)),
            Some(headroom) => headroom.is_deadly(),
        }
    }
}

/// Returns true if a workload runs a container that may be a server.
fn has_unknown_role(workload: &SavedWorkload, findings: &[&SavedFinding]) -> bool {
    let is_role = |subject: &str| subject.rsplit('/').next() == Some(FactName::Role.field());
    workload.replicas != Some(0) && findings.iter().any(|finding| finding.is_unknown() && is_role(&finding.subject))
}
