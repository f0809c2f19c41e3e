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

pub(super) use self::causes::group_findings_by_cause;
pub(super) use self::commands::kubectl_short_kind;
pub(crate) use self::commands::{LocalPasswordSource, SuggestedCommandBuilder};
pub(super) use self::growth::{find_server_memory_limit, list_servers_reporting_maxmemory};
pub(super) use self::incident::is_outage;
pub(crate) use self::incident::{AdoptionState, Incident, IncidentKind, ReadinessBlocker, WorkloadHistory};
pub(super) use self::ranking::{AuditNextStep, DataGrowthOutlook, RiskAssessment, Triage, WorkloadRisk};

use self::causes::{flag_findings_unrelated_to_incidents, list_unsuppressed_known_findings};
use self::steps::{TriagedWorkload, choose_next_steps};
use crate::diagnosis::ServingState;
use crate::kubernetes::ObjectRef;
use crate::report::page::format_count_with_noun;
use crate::report::{CheckedWorkload, RunReport};
use crate::rules;

impl RunReport {
    /// Sorts the workloads by risk, keeps only the findings of `rules` unless that is empty, and chooses the next
    /// steps. `histories` is in the order of the workloads, and may be shorter.
    pub(crate) fn sort_by_risk_and_choose_next_steps(
        &mut self,
        histories: Vec<WorkloadHistory>,
        rules: Vec<String>,
        commands: &SuggestedCommandBuilder,
    ) {
        let patched = self.rollouts.iter().filter(|rollout| {
            rollout.denied.is_empty() && rollout.patched.iter().any(|rule| rule_adds_maxmemory(rule))
        });
        let patched: HashSet<&ObjectRef> = patched.map(|rollout| &rollout.workload).collect();
        let mut histories = histories.into_iter();
        let mut all = Vec::with_capacity(self.workloads.len());
        for mut checked in std::mem::take(&mut self.workloads) {
            let is_patched = patched.contains(&checked.workload.object);
            let mut assessment = RiskAssessment::new(&checked, histories.next().unwrap_or_default(), is_patched);
            for incident in &mut assessment.incidents {
                incident.log_command = commands.format_kubectl_logs_command(incident);
            }
            if rules.is_empty() {
                flag_findings_unrelated_to_incidents(&mut checked, &assessment.incidents);
            }
            all.push((checked, assessment));
        }
        all.sort_by_cached_key(|(checked, assessment)| assessment.most_urgent_first_sort_key(checked));
        if !rules.is_empty() {
            let is_selected = |rule: &str| rules.iter().any(|selected| selected == rule);
            self.exceptions.retain(|finding| is_selected(&finding.finding().rule));
            for (checked, assessment) in &mut all {
                // Unknown facts are kept, since they may hide a finding of the selected rules.
                checked.findings.retain(|finding| finding.is_unknown_fact() || is_selected(&finding.finding().rule));
                assessment.is_shown = list_unsuppressed_known_findings(checked).next().is_some();
            }
        }
        let shown = all.iter().filter(|(_, assessment)| assessment.is_shown);
        let triaged: Vec<TriagedWorkload> =
            shown.map(|(checked, assessment)| TriagedWorkload { checked, assessment }).collect();
        let steps = choose_next_steps(&triaged, commands);
        let (workloads, assessments) = all.into_iter().unzip();
        self.workloads = workloads;
        self.triage = Some(Triage { assessments, steps, rules });
    }

    pub(crate) fn has_outage(&self) -> bool {
        self.list_workloads_with_risk().any(|(checked, assessment)| assessment.has_outage(checked))
    }

    /// Returns a message that counts the sets of servers with the verdict `unknown`; `None` if there is no such set.
    pub(crate) fn describe_unjudged_server_sets(&self) -> Option<String> {
        let verdicts = self.list_workloads_with_risk().filter_map(|(_, assessment)| assessment.verdict.as_ref());
        let states: Vec<ServingState> = verdicts.map(|verdict| verdict.diagnosis.state).collect();
        let unknown = states.iter().filter(|state| **state == ServingState::Unknown).count();
        (unknown > 0).then(|| {
            format!("{unknown} of {} of servers could not be judged", format_count_with_noun(states.len(), "set"))
        })
    }

    /// Lists the workloads of an audit with their risk assessments, the worst first. The list is empty for manifests.
    pub(super) fn list_workloads_with_risk(&self) -> impl Iterator<Item = (&CheckedWorkload, &RiskAssessment)> {
        self.workloads.iter().zip(self.triage.iter().flat_map(|triage| &triage.assessments))
    }
}

pub(super) fn rule_adds_maxmemory(rule_id: &str) -> bool {
    rules::entry(rule_id).is_some_and(|entry| entry.info.adds_directive == Some("maxmemory"))
}
