//! The order of an audit: what has happened to each workload, its risk, and the next steps.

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
    /// Orders the workloads by risk, keeps only the findings of `rules` if there are any, and chooses the next steps.
    /// `histories` are those of the first workloads.
    pub(crate) fn triage(&mut self, histories: Vec<History>, rules: Vec<String>, commands: &Commands) {
        let patched = self
            .rollouts
            .iter()
            .filter(|rollout| rollout.denied.is_empty() && rollout.patched.iter().any(|rule| adds_maxmemory(rule)));
        let patched: HashSet<&ObjectRef> = patched.map(|rollout| &rollout.workload).collect();
        let mut histories = histories.into_iter();
        let mut all = Vec::with_capacity(self.workloads.len());
        for mut reported in std::mem::take(&mut self.workloads) {
            let is_patched = patched.contains(&reported.workload.object);
            let mut assessed = Assessed::new(&reported, histories.next().unwrap_or_default(), is_patched);
            for incident in &mut assessed.incidents {
                incident.log_command = commands.logs(incident);
            }
            if rules.is_empty() {
                set_aside(&mut reported, &assessed.incidents);
            }
            all.push((reported, assessed));
        }
        all.sort_by_cached_key(|(reported, assessed)| assessed.rank(reported));
        if !rules.is_empty() {
            let is_asked_for = |rule: &str| rules.iter().any(|one| one == rule);
            self.exceptions.retain(|found| is_asked_for(&found.finding().rule));
            for (reported, assessed) in &mut all {
                // An unknown fact may hide a finding of these rules.
                reported.findings.retain(|found| found.is_unknown() || is_asked_for(&found.finding().rule));
                assessed.is_shown = list_known(reported).next().is_some();
            }
        }
        let shown = all.iter().filter(|(_, assessed)| assessed.is_shown);
        let subjects: Vec<Subject> = shown.map(|(reported, assessed)| Subject { reported, assessed }).collect();
        let steps = choose_steps(&subjects, commands);
        let (workloads, assessed) = all.into_iter().unzip();
        self.workloads = workloads;
        self.triage = Some(Triage { assessed, steps, rules });
    }

    pub(crate) fn has_outage(&self) -> bool {
        self.assessed().any(|(reported, assessed)| assessed.has_outage(reported))
    }

    /// Counts the sets of servers with the verdict `unknown`; `None` if there is none.
    pub(crate) fn describe_unknown_sets(&self) -> Option<String> {
        let verdicts = self.assessed().filter_map(|(_, assessed)| assessed.verdict.as_ref());
        let states: Vec<ServingState> = verdicts.map(|verdict| verdict.diagnosis.state).collect();
        let unknown = states.iter().filter(|state| **state == ServingState::Unknown).count();
        (unknown > 0).then(|| format!("{unknown} of {} of servers could not be judged", counted(states.len(), "set")))
    }

    /// Lists the workloads of an audit with their risks, worst first; none for manifests.
    pub(super) fn assessed(&self) -> impl Iterator<Item = (&CheckedWorkload, &Assessed)> {
        self.workloads.iter().zip(self.triage.iter().flat_map(|triage| &triage.assessed))
    }
}

pub(super) fn adds_maxmemory(rule: &str) -> bool {
    rules::entry(rule).is_some_and(|entry| entry.info.adds_directive == Some("maxmemory"))
}
