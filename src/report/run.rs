//! The result of one run of `check` or `audit`. Every format is made from it.

use std::collections::{BTreeMap, BTreeSet};

use super::changes::Comparison;
use super::checked::{CheckedFinding, CheckedWorkload, NewerAction};
use super::excerpt::Excerpts;
use super::gate::Gate;
use super::numbered::{Numbered, number};
use super::refusals::Refusal;
use super::repair::Repair;
use super::rollout::NextRollout;
use super::settings::{RunSettings, SavedGate};
use super::triage::Triage;
use crate::impact::{Creation, NamespaceMemory, NamespaceMode, SideEffects};
use crate::kubernetes::ObjectRef;
use crate::kubernetes::capacity::NodeMemory;
use crate::manifests::UnjudgedInput;
use crate::policy::{Policies, Reach};
use crate::rules::{Ruleset, Severity, ruleset};
use crate::yaml::Diagnostic;

/// Everything that a door found.
#[derive(Debug, Default)]
pub(crate) struct RunReport {
    /// How many Kubernetes objects were read.
    pub(crate) objects: usize,
    /// The files, documents or kinds that could not be read.
    pub(crate) unreadable: Vec<Diagnostic>,
    /// How many of the `unreadable`, from the first, may hold Redis: they fail the run.
    pub(crate) unread_redis: usize,
    /// How many objects may run Redis and are not judged, such as the resources of operators.
    pub(crate) passed_over: usize,
    /// Those objects, each with the reason.
    pub(crate) unjudged: Vec<UnjudgedInput>,
    /// The command that judges those that wait for a download.
    pub(crate) download_command: Option<String>,
    /// The one namespace of a cluster that was audited; nothing where there is no such bound.
    pub(crate) namespace: Option<String>,
    /// The other options that chose what was audited, for people.
    pub(crate) selection: Vec<String>,
    /// The name of the cluster that was audited.
    pub(crate) cluster: Option<String>,
    /// For `check --before`, the effect of the change on each Redis.
    pub(crate) comparison: Option<Comparison>,
    /// For an audit, the risks and the next steps.
    pub(crate) triage: Option<Triage>,
    /// The Redis workloads among them.
    pub(crate) workloads: Vec<CheckedWorkload>,
    /// What has become of the exceptions.
    pub(crate) exceptions: Vec<CheckedFinding>,
    /// For a cluster, what enforcing the policies would do.
    pub(crate) rollouts: Vec<NextRollout>,
    /// For a cluster, the workloads that could not be created anew.
    pub(crate) refusals: Option<Vec<Refusal>>,
    /// For a cluster, the rules that would deny or patch each workload if it were created anew.
    pub(crate) creations: BTreeMap<ObjectRef, Creation>,
    /// What the API server says to the fixes, the safest first; empty where it was not asked.
    pub(crate) repairs: Vec<Repair>,
    /// The amounts that fixes add to the memory requests of namespaces: at the next rollouts, or when the manifests are created.
    pub(crate) namespaces: Vec<NamespaceMemory>,
    /// For a cluster, the rules that the annotation `plimsoll.dev/adopt` would let the next rollout of a workload fix.
    pub(crate) adoptable: BTreeMap<ObjectRef, Vec<String>>,
    /// For a cluster, the workloads whose next rollout gives back a raised memory request.
    pub(crate) lowered: BTreeSet<ObjectRef>,
    /// For a cluster, the workloads whose next rollout drifts or loses values.
    pub(crate) side_effects: BTreeMap<ObjectRef, SideEffects>,
    /// For a cluster, the mode of each namespace and its denials under `enforce`.
    pub(crate) namespace_modes: Vec<NamespaceMode>,
    /// The namespaces of workloads for which the webhook is never called, each with the reason.
    pub(crate) excluded: BTreeMap<String, &'static str>,
    /// The memory of the nodes, where it is known.
    pub(crate) nodes: Option<NodeMemory>,
    /// The source lines of the findings; empty unless the text is printed.
    pub(crate) excerpts: Excerpts,
    /// True if a purpose is declared under a ruleset that ignores it.
    pub(crate) has_idle_purpose: bool,
    /// `None` for the report of a library's caller.
    pub(crate) settings: Option<RunSettings>,
    pub(crate) gate: Option<SavedGate>,
    /// The newest ruleset that is named.
    pub(crate) ruleset: Option<Ruleset>,
    /// The arguments with which `plimsoll fix` reads and judges the same. Each starts with a space.
    pub(crate) fix_arguments: String,
    /// `None` unless `fix` was rehearsed.
    pub(crate) rehearsal: Option<Rehearsal>,
}

impl RunReport {
    /// Returns true if the text leaves out details that nobody asked for.
    pub(crate) fn is_brief(&self) -> bool {
        ruleset::prints_briefly(self.ruleset)
    }

    /// Adds what could not be read, of which the first `of_redis` may hold Redis.
    pub(crate) fn add_unread(&mut self, diagnostics: &[Diagnostic], of_redis: usize) {
        let (first, others) = diagnostics.split_at(of_redis.min(diagnostics.len()));
        self.unreadable.splice(self.unread_redis..self.unread_redis, first.iter().cloned());
        self.unreadable.extend_from_slice(others);
        self.unread_redis += first.len();
    }

    /// Returns what a newer ruleset would do about a finding, if that is more than is done now.
    pub(super) fn newer_action(&self, found: &CheckedFinding) -> Option<NewerAction> {
        let finding = found.finding();
        if !found.counts() || self.excluded.contains_key(&finding.workload.namespace) {
            return None;
        }
        found.newer
    }

    /// Finds the namespaces for which the webhook is never called.
    pub(crate) fn find_excluded(&mut self, policies: &Policies, reach: &Reach) {
        for reported in &self.workloads {
            let namespace = &reported.workload.object.namespace;
            if let Some(why) = reach.why_excluded(policies, namespace) {
                self.excluded.insert(namespace.clone(), why);
            }
        }
    }

    /// Finds out which fixes restart the Pods of workloads that run.
    pub(crate) fn find_restarts(&mut self) {
        for CheckedWorkload { workload, findings, .. } in &mut self.workloads {
            for found in findings {
                found.restarts = found.weighed.judged.patches.iter().any(|patch| patch.restarts(workload));
            }
        }
    }

    /// Puts the workloads with a fatal finding first and those without Pods last, and keeps their order otherwise.
    pub(crate) fn put_fatal_first(&mut self) {
        self.workloads.sort_by_cached_key(|reported| (reported.is_scaled_to_zero(), reported.find_fatal().is_none()));
    }

    /// All findings: those on workloads, then those on exceptions.
    pub(crate) fn all(&self) -> impl Iterator<Item = &CheckedFinding> {
        self.workloads.iter().flat_map(|reported| &reported.findings).chain(&self.exceptions)
    }

    /// Lists each workload with its findings, numbered by their positions in [`Self::all`].
    pub(super) fn number_findings(&self) -> Vec<(&CheckedWorkload, Vec<Numbered<'_, CheckedFinding>>)> {
        let mut numbered = Vec::with_capacity(self.workloads.len());
        let mut first = 0;
        for workload in &self.workloads {
            numbered.push((workload, number(&workload.findings, first)));
            first += workload.findings.len();
        }
        numbered
    }

    /// Returns the highest severity among the findings that fail the run.
    pub(crate) fn find_highest(&self, gate: Gate) -> Option<Severity> {
        self.all().filter(|found| found.fails(gate)).map(|found| found.finding().severity).max()
    }

    /// All findings that nobody suppressed.
    pub(crate) fn counted(&self) -> impl Iterator<Item = &CheckedFinding> {
        self.all().filter(|found| found.counts())
    }

    /// How many of them say that something could not be seen.
    pub(crate) fn unknown(&self) -> usize {
        self.counted().filter(|found| found.is_unknown()).count()
    }

    /// How many findings are suppressed.
    pub(crate) fn suppressed(&self) -> usize {
        self.all().filter(|found| !found.counts()).count()
    }
}

/// The findings that `plimsoll fix` repairs.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Rehearsal {
    pub(crate) count: usize,
    /// True if it takes `--suggested`.
    pub(crate) are_suggested: bool,
}
