//! The triage of an audit: links incidents to their causes, and sorts the workloads by risk.

mod causes;
mod growth;
mod incident;
mod memory_plan;
mod ranking;
mod risk;

use std::collections::{BTreeSet, HashMap};

pub(super) use self::causes::group_findings_by_cause;
pub(crate) use self::causes::{find_harm_of_rule, find_high_severity_finding, list_unsuppressed_known_findings};
pub(super) use self::growth::{find_server_memory_limit, list_servers_reporting_maxmemory};
pub(super) use self::incident::is_outage;
pub(crate) use self::incident::{
    AdoptionState, FailedProbe, Incident, IncidentKind, ReadinessBlocker, WorkloadHistory,
};
pub(crate) use self::memory_plan::{LoweredLimit, MemoryPlan, MoreMemory};
pub(crate) use self::ranking::{AuditNextStep, DataGrowthOutlook, RiskAssessment, Triage, WorkloadRisk};

use self::causes::flag_findings_unrelated_to_incidents;
use super::rollout::NextRollout;
use crate::diagnosis::ServingState;
use crate::kubernetes::ObjectRef;
use crate::report::page::format_count_with_noun;
use crate::report::{CheckedWorkload, RunReport};
use crate::rules::{self, Stage, rule_adds_limit, rule_adds_maxmemory};

impl RunReport {
    /// Sorts the workloads by risk, and keeps only the findings of `rules` unless that is empty. `histories` is in the
    /// order of the workloads, and may be shorter.
    pub(crate) fn sort_by_risk(&mut self, histories: Vec<WorkloadHistory>, rules: Vec<String>) {
        let admitted = self.rollouts.iter().filter(|rollout| rollout.denied.is_empty());
        let admitted: HashMap<&ObjectRef, &NextRollout> =
            admitted.map(|rollout| (&rollout.workload, rollout)).collect();
        let mut histories = histories.into_iter();
        let mut all = Vec::with_capacity(self.workloads.len());
        for mut checked in std::mem::take(&mut self.workloads) {
            let history = histories.next().unwrap_or_default();
            let rollout =
                admitted.get(&checked.workload.object).filter(|_| history.memory_plan.is_enforced != Some(false));
            let gets_limit = rollout.is_some_and(|rollout| rollout.patched.iter().any(|rule| rule_adds_limit(rule)));
            let rollout = rollout.filter(|rollout| {
                // Over a configuration that can't be read, the adopted value is written without a rule.
                history.memory_plan.overriding_maxmemory.is_some()
                    || rollout.patched.iter().any(|rule| rule_adds_maxmemory(rule))
            });
            let assessment = RiskAssessment { gets_limit, ..RiskAssessment::new(&checked, history, rollout.is_some()) };
            if matches!(assessment.growth, DataGrowthOutlook::BoundedUntilRestart(_)) {
                checked.adopted_maxmemory.clone_from(&assessment.memory_plan.adopted_maxmemory);
            }
            if let Some(rollout) = rollout.filter(|_| assessment.is_adopted) {
                suppress_findings_settled_by_adoption(&mut checked, rollout, gets_limit);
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
        let (workloads, assessments) = all.into_iter().unzip();
        self.workloads = workloads;
        let fixed_by_rollout = self.list_fixes_of_rollouts();
        self.triage = Some(Triage { assessments, steps: Vec::new(), rules, fixed_by_rollout });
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
fn suppress_findings_settled_by_adoption(checked: &mut CheckedWorkload, rollout: &NextRollout, gets_limit: bool) {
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
