//! Predicts the webhook's action on each finding. Every format takes that from here: for a cluster it follows from the simulated
//! rollouts, which the text output lists, and for manifests from the simulated creation.

use std::collections::{HashMap, HashSet};

use super::saved::{SavedFinding, SavedReport, SavedRollout};
use crate::kubernetes::ObjectRef;
use crate::policy::Action;
use crate::rules::Applicability;

/// The fate of a finding if the policies are enforced and nobody edits the workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Outlook {
    /// The webhook fixes it when the workload is created.
    FixedAtCreation,
    /// The webhook fixes it at the next rollout.
    FixedAtRollout,
    /// The webhook would fix it at the next rollout if the workload had the annotation `plimsoll.dev/adopt`.
    FixedIfAdopted,
    /// The webhook denies the next rollout because of it.
    DeniesRollout,
    /// The webhook leaves it.
    Stays,
    /// The webhook is never called for its namespace.
    Excluded,
}

/// The outlook of all findings of a report.
pub(super) struct Forecast<'a> {
    /// `None` unless the report is of running workloads.
    rollouts: Option<HashMap<&'a ObjectRef, &'a SavedRollout>>,
    /// The workloads and rules that have a finding with a safe fix.
    safe: HashSet<(&'a ObjectRef, &'a str)>,
    adoptable: HashMap<&'a ObjectRef, &'a [String]>,
    lowered: HashSet<&'a ObjectRef>,
    refused: HashSet<&'a ObjectRef>,
    excluded: HashMap<&'a str, &'a str>,
}

impl Outlook {
    /// Returns true if the webhook fixes it as things are.
    pub(super) fn is_fixed(self) -> bool {
        matches!(self, Self::FixedAtCreation | Self::FixedAtRollout)
    }

    /// Returns its description for people.
    pub(super) fn words(self) -> &'static str {
        match self {
            Self::FixedAtCreation => "fixed when the workload is created",
            Self::FixedAtRollout => "fixed at the next rollout",
            Self::FixedIfAdopted => "stays unless the workload is annotated plimsoll.dev/adopt=true",
            Self::DeniesRollout => "blocks the next rollout",
            Self::Stays => "stays until the workload is edited",
            Self::Excluded => "stays, as the webhook is off for this namespace",
        }
    }
}

impl<'a> Forecast<'a> {
    pub(super) fn new(report: &'a SavedReport) -> Self {
        let rollouts = report.rollouts.as_ref().map(|all| all.iter().map(|one| (&one.workload, one)).collect());
        let safe = report.counted().filter(|finding| has_safe_fix(finding));
        Self {
            rollouts,
            safe: safe.map(|finding| (&finding.workload, finding.rule.as_str())).collect(),
            adoptable: report.sections.adoptable.iter().map(|one| (&one.workload, one.rules.as_slice())).collect(),
            lowered: report.sections.lowered_requests.iter().collect(),
            refused: report.sections.refusals.iter().flatten().map(|refusal| &refusal.workload).collect(),
            excluded: report
                .sections
                .excluded_namespaces
                .iter()
                .map(|one| (one.namespace.as_str(), one.why.as_str()))
                .collect(),
        }
    }

    /// Returns true if the report is of running workloads.
    pub(super) fn is_of_cluster(&self) -> bool {
        self.rollouts.is_some()
    }

    /// Returns the next rollout of a workload; `None` for a manifest or a bare Pod.
    pub(super) fn rollout(&self, workload: &ObjectRef) -> Option<&'a SavedRollout> {
        self.rollouts.as_ref()?.get(workload).copied()
    }

    /// Returns true if the next rollout of a workload gives back a raised memory request.
    pub(super) fn is_lowered(&self, workload: &ObjectRef) -> bool {
        self.lowered.contains(workload)
    }

    /// Returns true if a running workload could not be created anew.
    pub(super) fn is_refused(&self, workload: &ObjectRef) -> bool {
        self.refused.contains(workload)
    }

    /// Returns why the webhook is never called for a workload; `None` if it is called.
    pub(super) fn why_excluded(&self, workload: &ObjectRef) -> Option<&'a str> {
        self.excluded.get(workload.namespace.as_str()).copied()
    }

    /// Returns the outlook of a finding; `None` if it is suppressed, unknown, or about an exception.
    pub(super) fn outlook(&self, finding: &SavedFinding) -> Option<Outlook> {
        if !finding.counts() || finding.is_unknown() || finding.is_of_exception() {
            return None;
        }
        Some(match self.rollout(&finding.workload) {
            _ if self.why_excluded(&finding.workload).is_some() => Outlook::Excluded,
            Some(rollout) => self.at_rollout(finding, rollout),
            None if !self.is_of_cluster() && finding.action == Action::Mutate => Outlook::FixedAtCreation,
            None => Outlook::Stays,
        })
    }

    fn at_rollout(&self, finding: &SavedFinding, rollout: &SavedRollout) -> Outlook {
        // A rollout names rules. If only some findings of a rule have a safe fix, those are the ones that it fixes.
        let is_passed_over = !has_safe_fix(finding) && self.safe.contains(&(&finding.workload, finding.rule.as_str()));
        if rollout.denied.contains(&finding.rule) {
            Outlook::DeniesRollout
        } else if rollout.denied.is_empty() && rollout.patched.contains(&finding.rule) && !is_passed_over {
            Outlook::FixedAtRollout
        } else if self.adoptable.get(&finding.workload).is_some_and(|rules| rules.contains(&finding.rule)) {
            Outlook::FixedIfAdopted
        } else {
            Outlook::Stays
        }
    }

    /// Returns the advice of a finding, with its outlook where the advice alone would mislead.
    pub(super) fn advice(&self, finding: &SavedFinding) -> Option<String> {
        let advice = finding.advice()?;
        Some(match self.outlook(finding) {
            None | Some(Outlook::FixedAtCreation) => advice,
            Some(Outlook::Stays) if finding.action != Action::Mutate => advice,
            Some(outlook) => format!("{advice} (with the policies enforced: {})", outlook.words()),
        })
    }
}

fn has_safe_fix(finding: &SavedFinding) -> bool {
    finding.fix.as_ref().is_some_and(|fix| fix.applicability == Applicability::Safe)
}
