//! Predicts the webhook's action on each finding, for all output formats. For a cluster the prediction comes from the
//! simulated rollouts, and for manifests from the simulated creation.

use std::collections::{HashMap, HashSet};

use super::saved::{SavedFinding, SavedReport, SavedRollout};
use crate::kubernetes::ObjectRef;
use crate::policy::Action;
use crate::rules::Applicability;

/// The predicted outcome of a finding if the policies are enforced and the workload is not edited.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum PredictedOutcome {
    /// The webhook fixes the finding when the workload is created.
    FixedAtCreation,
    /// The webhook fixes the finding at the next rollout.
    FixedAtRollout,
    /// The webhook would fix the finding at the next rollout if the workload had the annotation `plimsoll.dev/adopt`.
    FixedIfAdopted,
    /// The webhook denies the next rollout because of the finding.
    DeniesRollout,
    /// The webhook does not fix the finding.
    Stays,
    /// The webhook is never called for the workload's namespace.
    Excluded,
}

/// The data needed to predict the webhook's action on each finding of a report.
pub(super) struct WebhookForecast<'a> {
    /// The simulated next rollout of each workload; `None` unless the report is about running workloads.
    rollouts: Option<HashMap<&'a ObjectRef, &'a SavedRollout>>,
    /// The pairs of workload and rule that have a finding with a safe fix.
    safely_fixable: HashSet<(&'a ObjectRef, &'a str)>,
    adoptable: HashMap<&'a ObjectRef, &'a [String]>,
    lowered: HashSet<&'a ObjectRef>,
    refused: HashSet<&'a ObjectRef>,
    excluded: HashMap<&'a str, &'a str>,
}

impl PredictedOutcome {
    /// Returns true if the webhook fixes the finding without any action by the user.
    pub(super) fn is_fixed_by_webhook(self) -> bool {
        matches!(self, Self::FixedAtCreation | Self::FixedAtRollout)
    }

    /// Returns the phrase that reports print for this outcome.
    pub(super) fn description(self) -> &'static str {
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

impl<'a> WebhookForecast<'a> {
    pub(super) fn new(report: &'a SavedReport) -> Self {
        let rollouts = report
            .rollouts
            .as_ref()
            .map(|rollouts| rollouts.iter().map(|rollout| (&rollout.workload, rollout)).collect());
        let safe = report.counted().filter(|finding| has_safe_fix(finding));
        Self {
            rollouts,
            safely_fixable: safe.map(|finding| (&finding.workload, finding.rule.as_str())).collect(),
            adoptable: report
                .sections
                .adoptable
                .iter()
                .map(|adoptable| (&adoptable.workload, adoptable.rules.as_slice()))
                .collect(),
            lowered: report.sections.lowered_requests.iter().collect(),
            refused: report.sections.refusals.iter().flatten().map(|refusal| &refusal.workload).collect(),
            excluded: report
                .sections
                .excluded_namespaces
                .iter()
                .map(|excluded| (excluded.namespace.as_str(), excluded.why.as_str()))
                .collect(),
        }
    }

    /// Returns true if the report is about workloads that run in a cluster.
    pub(super) fn is_for_running_workloads(&self) -> bool {
        self.rollouts.is_some()
    }

    /// Returns the next rollout of a workload; `None` for a manifest or a bare Pod.
    pub(super) fn find_next_rollout(&self, workload: &ObjectRef) -> Option<&'a SavedRollout> {
        self.rollouts.as_ref()?.get(workload).copied()
    }

    /// Returns true if the next rollout of a workload restores the user's memory request, which Plimsoll had raised.
    pub(super) fn will_lower_memory_request(&self, workload: &ObjectRef) -> bool {
        self.lowered.contains(workload)
    }

    /// Returns true if the webhook would deny a running workload if it were created again.
    pub(super) fn would_deny_creation(&self, workload: &ObjectRef) -> bool {
        self.refused.contains(workload)
    }

    /// Returns the reason why the webhook is never called for a workload's namespace; `None` if the webhook is called.
    pub(super) fn find_namespace_exclusion_reason(&self, workload: &ObjectRef) -> Option<&'a str> {
        self.excluded.get(workload.namespace.as_str()).copied()
    }

    /// Returns the predicted outcome of a finding; `None` if the finding is suppressed, an unknown fact, or about an
    /// exception.
    pub(super) fn predict_outcome(&self, finding: &SavedFinding) -> Option<PredictedOutcome> {
        if !finding.counts() || finding.is_unknown() || finding.is_of_exception() {
            return None;
        }
        Some(match self.find_next_rollout(&finding.workload) {
            _ if self.find_namespace_exclusion_reason(&finding.workload).is_some() => PredictedOutcome::Excluded,
            Some(rollout) => self.predict_outcome_at_rollout(finding, rollout),
            None if !self.is_for_running_workloads() && finding.action == Action::Mutate => {
                PredictedOutcome::FixedAtCreation
            }
            None => PredictedOutcome::Stays,
        })
    }

    fn predict_outcome_at_rollout(&self, finding: &SavedFinding, rollout: &SavedRollout) -> PredictedOutcome {
        // A simulated rollout lists rules, not findings. If only some findings of a rule have a safe fix, the rollout
        // fixes only those findings.
        let is_passed_over =
            !has_safe_fix(finding) && self.safely_fixable.contains(&(&finding.workload, finding.rule.as_str()));
        if rollout.denied.contains(&finding.rule) {
            PredictedOutcome::DeniesRollout
        } else if rollout.denied.is_empty() && rollout.patched.contains(&finding.rule) && !is_passed_over {
            PredictedOutcome::FixedAtRollout
        } else if self.adoptable.get(&finding.workload).is_some_and(|rules| rules.contains(&finding.rule)) {
            PredictedOutcome::FixedIfAdopted
        } else {
            PredictedOutcome::Stays
        }
    }

    /// Returns the advice of a finding, followed by its predicted outcome if the advice alone would mislead.
    pub(super) fn format_advice_with_outcome(&self, finding: &SavedFinding) -> Option<String> {
        let advice = finding.advice()?;
        Some(match self.predict_outcome(finding) {
            None | Some(PredictedOutcome::FixedAtCreation) => advice,
            Some(PredictedOutcome::Stays) if finding.action != Action::Mutate => advice,
            Some(outlook) => format!("{advice} (with the policies enforced: {})", outlook.description()),
        })
    }
}

fn has_safe_fix(finding: &SavedFinding) -> bool {
    finding.fix.as_ref().is_some_and(|fix| fix.applicability == Applicability::Safe)
}
