//! The triage of an audit: links incidents to their causes, sorts the workloads by risk, and chooses the next steps.

mod causes;
mod commands;
mod cures;
mod growth;
mod incident;
mod memory_plan;
mod memory_steps;
mod ranking;
mod risk;
mod steps;
mod workload;

use std::collections::{BTreeSet, HashMap};

pub(super) use self::causes::group_findings_by_cause;
pub(crate) use self::commands::kubectl_short_kind;
pub(crate) use self::commands::{LocalPasswordSource, SuggestedCommandBuilder};
pub(super) use self::growth::{find_server_memory_limit, list_servers_reporting_maxmemory};
pub(super) use self::incident::is_outage;
pub(crate) use self::incident::{
    AdoptionState, FailedProbe, Incident, IncidentKind, ReadinessBlocker, WorkloadHistory,
};
pub(crate) use self::memory_plan::{LoweredLimit, MemoryPlan, MoreMemory};
pub(super) use self::ranking::{AuditNextStep, DataGrowthOutlook, RiskAssessment, Triage, WorkloadRisk};

use self::causes::{flag_findings_unrelated_to_incidents, list_unsuppressed_known_findings};
use self::steps::choose_next_steps;
use self::workload::TriagedWorkload;
use super::rollout::NextRollout;
use crate::diagnosis::ServingState;
use crate::kubernetes::ObjectRef;
use crate::report::page::format_count_with_noun;
use crate::report::{CheckedWorkload, RunReport};
use crate::rules::{self, Stage, rule_adds_maxmemory};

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
        let patched: HashMap<&ObjectRef, &NextRollout> = patched.map(|rollout| (&rollout.workload, rollout)).collect();
        let mut histories = histories.into_iter();
        let mut all = Vec::with_capacity(self.workloads.len());
        for mut checked in std::mem::take(&mut self.workloads) {
            let history = histories.next().unwrap_or_default();
            let rollout =
                patched.get(&checked.workload.object).filter(|_| history.memory_plan.is_enforced != Some(false));
            let mut assessment = RiskAssessment::new(&checked, history, rollout.is_some());
            if matches!(assessment.growth, DataGrowthOutlook::BoundedUntilRestart(_)) {
                checked.adopted_maxmemory.clone_from(&assessment.memory_plan.adopted_maxmemory);
            }
            if let Some(rollout) = rollout.filter(|_| assessment.is_adopted) {
                suppress_findings_settled_by_adoption(&mut checked, rollout);
            }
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
        let mut steps = choose_next_steps(&triaged, commands);
        for step in steps.iter_mut().filter(|step| commands.would_repeat_audit(step, &rules)) {
            step.command.clear();
        }
        let (workloads, assessments) = all.into_iter().unzip();
        self.workloads = workloads;
        self.triage = Some(Triage { assessments, steps, rules, fixed_by_rollout: self.list_fixes_of_rollouts() });
    }

    fn list_fixes_of_rollouts(&self) -> BTreeSet<(ObjectRef, String)> {
        let mut fixes = BTreeSet::new();
        for rollout in &self.rollouts {
            fixes.extend(rollout.patched.iter().map(|rule| (rollout.workload.clone(), rule.clone())));
        }
        fixes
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

/// Suppresses the findings on the memory of an adopted workload that its next rollout repairs.
fn suppress_findings_settled_by_adoption(checked: &mut CheckedWorkload, rollout: &NextRollout) {
    let is_limit = |rule: &str| rules::entry(rule).is_some_and(|entry| entry.info.with_first_limit.is_some());
    let gets_limit = rollout.patched.iter().any(|rule| is_limit(rule));
    for finding in &mut checked.findings {
        let judged = &mut finding.judged;
        let Some(entry) = rules::entry(&judged.finding.rule) else { continue };
        let is_request =
            entry.info.stage == Some(Stage::Request) && checked.adopted_maxmemory.contains_key(&judged.finding.subject);
        let is_patched = rollout.patched.iter().any(|rule| rule == entry.info.id);
        if entry.info.group == "memory" && (is_patched || (is_request && gets_limit)) {
            judged.suppressed_by.get_or_insert_with(|| "plimsoll adopt, until the next rollout".to_owned());
        }
    }
}
