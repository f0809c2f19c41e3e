//! The result of one run of `check` or `audit`, from which every output format is made.

use std::collections::{BTreeMap, BTreeSet};

use super::changes::Comparison;
use super::checked::{CheckedFinding, CheckedWorkload};
use super::excerpt::Excerpts;
use super::gate::Gate;
use super::numbered::{Numbered, attach_positions};
use super::refusals::DeniedCreation;
use super::repair::Repair;
use super::rollout::NextRollout;
use super::settings::{RunSettings, SavedGate};
use super::triage::Triage;
use crate::impact::{CreationOutcome, NamespaceMemoryImpact, NamespaceMode, OwnedValueSideEffects};
use crate::kubernetes::ObjectRef;
use crate::kubernetes::capacity::NodeMemory;
use crate::manifests::UnjudgedInput;
use crate::policy::{Action, Policies, WebhookNamespaceSelectors};
use crate::rules::Severity;
use crate::yaml::Diagnostic;

/// The workloads, findings and other results of one run of `check` or `audit`.
#[derive(Debug, Default)]
pub(crate) struct RunReport {
    /// The number of Kubernetes objects that were read.
    pub(crate) objects: usize,
    /// The files, documents or kinds that could not be read.
    pub(crate) unreadable: Vec<Diagnostic>,
    /// The number of entries at the start of `unreadable` that may contain Redis. These inputs fail the run.
    pub(crate) unread_redis: usize,
    /// The number of objects that may run Redis but are not judged, such as the resources of operators.
    pub(crate) passed_over: usize,
    /// The objects that may run Redis but are not judged, each with the reason.
    pub(crate) unjudged: Vec<UnjudgedInput>,
    /// The command line that would also judge the inputs that must be downloaded first.
    pub(crate) download_command: Option<String>,
    /// The namespace to which the audit was restricted; `None` if there was no such restriction.
    pub(crate) namespace: Option<String>,
    /// Descriptions of the options, other than the namespace, that restricted the audit.
    pub(crate) selection: Vec<String>,
    /// True if the user named the workloads to audit.
    pub(crate) has_named_workloads: bool,
    /// The name of the cluster that was audited.
    pub(crate) cluster: Option<String>,
    /// For `check --before`, the effect of the change on each Redis.
    pub(crate) comparison: Option<Comparison>,
    /// For an audit, the risks and the next steps.
    pub(crate) triage: Option<Triage>,
    /// The Redis workloads among the objects that were read.
    pub(crate) workloads: Vec<CheckedWorkload>,
    /// The findings on exceptions, such as an expired or unused exception.
    pub(crate) exceptions: Vec<CheckedFinding>,
    /// For a cluster, the predicted next rollout of each workload if the policies are enforced.
    pub(crate) rollouts: Vec<NextRollout>,
    /// For a cluster, the workloads that the webhook would deny if they were created again.
    pub(crate) refusals: Option<Vec<DeniedCreation>>,
    /// For a cluster, the rules that would deny or patch each workload if it were created anew.
    pub(crate) creations: BTreeMap<ObjectRef, CreationOutcome>,
    /// The API server's answers to dry runs of the fixes, the safest fix first; empty if no dry run was made.
    pub(crate) repairs: Vec<Repair>,
    /// The memory that fixes add to each namespace's requests, at the next rollouts or when the manifests are applied.
    pub(crate) namespaces: Vec<NamespaceMemoryImpact>,
    /// For a cluster, the rules whose findings a workload's next rollout would fix if the workload had the annotation
    /// `plimsoll.dev/adopt`.
    pub(crate) adoptable: BTreeMap<ObjectRef, Vec<String>>,
    /// For a cluster, the workloads whose next rollout restores the user's memory request, which Plimsoll had raised.
    pub(crate) lowered: BTreeSet<ObjectRef>,
    /// For a cluster, the workloads whose next rollout drifts or loses values.
    pub(crate) side_effects: BTreeMap<ObjectRef, OwnedValueSideEffects>,
    /// For a cluster, each namespace's policy mode, and the denials that the mode `enforce` would cause there.
    pub(crate) namespace_modes: Vec<NamespaceMode>,
    /// The namespaces of workloads for which the webhook is never called, each with the reason.
    pub(crate) excluded: BTreeMap<String, &'static str>,
    /// The allocatable and the requested memory of the cluster's nodes; `None` if it is unknown.
    pub(crate) nodes: Option<NodeMemory>,
    /// The source lines of the findings; empty unless the text is printed.
    pub(crate) excerpts: Excerpts,
    pub(crate) settings: RunSettings,
    pub(crate) gate: SavedGate,
    /// The arguments that make `plimsoll fix` read the same inputs and policies as this run. Each starts with a space.
    pub(crate) fix_arguments: String,
    /// The result of a dry run of `plimsoll fix`; `None` if no dry run was made.
    pub(crate) rehearsal: Option<FixDryRun>,
}

impl RunReport {
    pub(crate) fn is_unwritten_by_fix(&self, finding: &crate::rules::Finding) -> bool {
        self.rehearsal.as_ref().is_some_and(|rehearsal| rehearsal.unwritten.contains(&finding.fingerprint()))
    }

    /// Adds inputs that could not be read. The first `redis_input_count` of `diagnostics` may contain Redis.
    pub(crate) fn add_unreadable_inputs(&mut self, diagnostics: &[Diagnostic], redis_input_count: usize) {
        let (redis_inputs, others) = diagnostics.split_at(redis_input_count.min(diagnostics.len()));
        self.unreadable.splice(self.unread_redis..self.unread_redis, redis_inputs.iter().cloned());
        self.unreadable.extend_from_slice(others);
        self.unread_redis += redis_inputs.len();
    }

    /// Returns a note that lists the rules whose findings fail `--fail-on deny` although the webhook would admit them.
    pub(crate) fn explain_failures_that_webhook_would_admit(&self, gate: Gate) -> Option<String> {
        if gate != Gate::Action(Action::Deny) {
            return None;
        }
        let raised =
            self.unsuppressed_findings().filter(|checked| checked.action_for_fail_on() > checked.webhook_action());
        let rules: BTreeSet<&str> = raised.map(|checked| checked.finding().rule.as_str()).collect();
        let rules = Vec::from_iter(rules).join(", ");
        (!rules.is_empty())
            .then(|| format!("the policy denies {rules}, so that counts although the webhook would let it pass"))
    }

    /// Records the namespaces of workloads for which the webhook is never called.
    pub(crate) fn record_excluded_namespaces(
        &mut self,
        policies: &Policies,
        webhook_reach: &WebhookNamespaceSelectors,
    ) {
        for reported in &self.workloads {
            let namespace = &reported.workload.object.namespace;
            if let Some(reason) = webhook_reach.explain_why_webhook_skips_namespace(policies, namespace) {
                self.excluded.insert(namespace.clone(), reason);
            }
        }
    }

    /// Sets `restarts` on each finding whose fix restarts the Pods of its running workload.
    pub(crate) fn flag_fixes_that_restart_pods(&mut self) {
        for CheckedWorkload { workload, findings, .. } in &mut self.workloads {
            for finding in findings {
                finding.restarts = finding.judged.patches.iter().any(|patch| patch.restarts(workload));
            }
        }
    }

    /// Sorts workloads with a fatal finding first and workloads that are scaled to zero last. The sort is stable.
    pub(crate) fn sort_workloads_with_fatal_findings_first(&mut self) {
        self.workloads
            .sort_by_cached_key(|reported| (reported.is_scaled_to_zero(), reported.find_fatal_finding().is_none()));
    }

    /// Returns all findings: first the findings on workloads, then the findings on exceptions.
    pub(crate) fn all_findings(&self) -> impl Iterator<Item = &CheckedFinding> {
        self.workloads.iter().flat_map(|reported| &reported.findings).chain(&self.exceptions)
    }

    /// Lists each workload with its findings, numbered by their positions in [`Self::all_findings`].
    pub(super) fn list_numbered_findings_by_workload(
        &self,
    ) -> Vec<(&CheckedWorkload, Vec<Numbered<'_, CheckedFinding>>)> {
        let mut numbered = Vec::with_capacity(self.workloads.len());
        let mut first = 0;
        for workload in &self.workloads {
            numbered.push((workload, attach_positions(&workload.findings, first)));
            first += workload.findings.len();
        }
        numbered
    }

    /// Returns the highest severity among the findings that fail the run.
    pub(crate) fn find_highest_failing_severity(&self, gate: Gate) -> Option<Severity> {
        self.all_findings().filter(|finding| finding.fails_run(gate)).map(|finding| finding.finding().severity).max()
    }

    pub(crate) fn unsuppressed_findings(&self) -> impl Iterator<Item = &CheckedFinding> {
        self.all_findings().filter(|finding| finding.is_unsuppressed())
    }

    /// Returns the number of unsuppressed findings that only report an unknown fact.
    pub(crate) fn count_unknown_facts(&self) -> usize {
        self.unsuppressed_findings().filter(|finding| finding.is_unknown_fact()).count()
    }

    pub(crate) fn count_suppressed_findings(&self) -> usize {
        self.all_findings().filter(|finding| !finding.is_unsuppressed()).count()
    }
}

/// The result of a dry run of `plimsoll fix`: the number of findings that the command would fix.
#[derive(Debug, Clone)]
pub(crate) struct FixDryRun {
    pub(crate) count: usize,
    /// True if `plimsoll fix` needs `--suggested` to fix these findings.
    pub(crate) needs_suggested_flag: bool,
    /// The effect of deploying the fixes, for each workload that would lose data.
    pub(crate) data_losses: BTreeMap<ObjectRef, String>,
    /// The fingerprints of the findings whose safe fix `plimsoll fix` can't write into a chart or an overlay.
    pub(crate) unwritten: Vec<String>,
}
