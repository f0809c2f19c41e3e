//! The triage of an audit: links incidents to their causes, sorts the workloads by risk, and chooses the next steps.

mod causes;
mod commands;
mod cures;
mod growth;
mod incident;
mod ranking;
mod risk;
mod steps;

use std::collections::HashSet;

pub(super) use self::causes::fold_findings;
pub(super) use self::commands::short_kind;
pub(crate) use self::commands::{Commands, OwnPassword};
pub(super) use self::growth::{limit_of, list_asked};
pub(super) use self::incident::is_outage;
pub(crate) use self::incident::{Adoption, History, Incident, IncidentKind, Obstacle};
pub(super) use self::ranking::{Assessed, Growth, NextStep, Risk, Triage};

use self::causes::{list_known, set_aside};
use self::steps::{Subject, choose_steps};
use crate::diagnosis::ServingState;
use crate::kubernetes::ObjectRef;
use crate::report::page::counted;
use crate::report::{CheckedWorkload, RunReport};
use crate::rules;

impl RunReport {
    /// Sorts the workloads by risk, keeps only the findings of `rules` unless that is empty, and chooses the next
    /// steps. `histories` is in the order of the workloads, and may be shorter.
    pub(crate) fn triage(&mut self, histories: Vec<History>, rules: Vec<String>, commands: &Commands) {
        let patched = self
            .rollouts
            .iter()
            .filter(|rollout| rollout.denied.is_empty() && rollout.patched.iter().any(|rule| adds_maxmemory(rule)));
        let patched: HashSet<&ObjectRef> = patched.map(|rollout| &rollout.workload).collect();
        let mut histories = histories.into_iter();
        let mut all = Vec::with_capacity(self.workloads.len());
        for mut checked in std::mem::take(&mut self.workloads) {
            let is_patched = patched.contains(&checked.workload.object);
            let mut assessment = Assessed::new(&checked, histories.next().unwrap_or_default(), is_patched);
            for incident in &mut assessment.incidents {
                incident.log_command = commands.logs(incident);
            }
            if rules.is_empty() {
                set_aside(&mut checked, &assessment.incidents);
            }
            all.push((checked, assessment));
        }
        all.sort_by_cached_key(|(checked, assessment)| assessment.rank(checked));
        if !rules.is_empty() {
            let is_selected = |rule: &str| rules.iter().any(|selected| selected == rule);
            self.exceptions.retain(|finding| is_selected(&finding.finding().rule));
            for (checked, assessment) in &mut all {
                // Unknown facts are kept, since they may hide a finding of the selected rules.
                checked.findings.retain(|finding| finding.is_unknown() || is_selected(&finding.finding().rule));
                assessment.is_shown = list_known(checked).next().is_some();
            }
        }
        let shown = all.iter().filter(|(_, assessment)| assessment.is_shown);
        let triaged: Vec<Subject> = shown.map(|(checked, assessment)| Subject { checked, assessment }).collect();
        let steps = choose_steps(&triaged, commands);
        let (workloads, assessments) = all.into_iter().unzip();
        self.workloads = workloads;
        self.triage = Some(Triage { assessments, steps, rules });
    }

    pub(crate) fn has_outage(&self) -> bool {
        self.assessed().any(|(checked, assessment)| assessment.has_outage(checked))
    }

    /// Returns a message that counts the sets of servers with the verdict `unknown`; `None` if there is no such set.
    pub(crate) fn describe_unknown_sets(&self) -> Option<String> {
        let verdicts = self.assessed().filter_map(|(_, assessment)| assessment.verdict.as_ref());
        let states: Vec<ServingState> = verdicts.map(|verdict| verdict.diagnosis.state).collect();
        let unknown = states.iter().filter(|state| **state == ServingState::Unknown).count();
        (unknown > 0).then(|| format!("{unknown} of {} of servers could not be judged", counted(states.len(), "set")))
    }

    /// Lists the workloads of an audit with their risk assessments, the worst first. The list is empty for manifests.
    pub(super) fn assessed(&self) -> impl Iterator<Item = (&CheckedWorkload, &Assessed)> {
        self.workloads.iter().zip(self.triage.iter().flat_map(|triage| &triage.assessed))
    }
}

pub(super) fn adds_maxmemory(rule_id: &str) -> bool {
    rules::entry(rule_id).is_some_and(|entry| entry.info.adds_directive == Some("maxmemory"))
}
