//! The risk of one running workload, from its incidents, its findings and its memory.

use std::cmp::Reverse;

use super::causes::{find_high_severity_finding, find_likely_cause, list_unsuppressed_known_findings};
use super::growth::{
    has_server_without_maxmemory, has_unknown_maxmemory, highest_memory_usage_percent_if_at_least_half,
};
use super::incident::{AdoptionState, Incident, IncidentKind, WorkloadHistory, is_outage};
use super::ranking::{DataGrowthOutlook, RiskAssessment, WorkloadRisk};
use crate::diagnosis::Diagnosis;
use crate::next::ServerCount;
use crate::report::CheckedWorkload;
use crate::rules::{self, Harm, Severity};
use crate::workload::Workload;

impl WorkloadRisk {
    /// Returns this risk, raised if `findings` (rule id and severity) include a high one. Both audits and manifest
    /// checks use this.
    pub(in crate::report) fn raise_for_high_severity_findings<'a>(
        self,
        findings: impl Iterator<Item = (&'a str, Severity)>,
    ) -> Self {
        let mut risk = self;
        for (rule, _) in findings.filter(|(_, severity)| *severity == Severity::High && self != Self::Idle) {
            let is_open = rules::entry(rule).is_some_and(|entry| entry.info.harm == Some(Harm::Intrusion));
            risk = risk.min(if is_open { Self::Open } else { Self::Endangered });
        }
        risk
    }
}

/// A container that has ended this often in each Pod did not end by chance.
const REPEATED_RESTARTS: u64 = 3;

/// Returns true if a workload fails at this moment.
fn is_failing(checked: &CheckedWorkload, incidents: &[Incident]) -> bool {
    incidents.iter().any(|incident| incident.is_outage_or_recent_crash() && !incident.has_recovered())
        || find_high_severity_finding(checked, Harm::Outage).is_some()
}

/// Returns true for a container that runs again, but keeps ending, or will be OOMKilled as it was.
fn will_end_again(incident: &Incident, growth: DataGrowthOutlook) -> bool {
    let is_repeated = incident.restarts >= REPEATED_RESTARTS * incident.pods.len().max(1) as u64;
    incident.is_outage_or_recent_crash()
        && (is_repeated || (incident.is_current_oom_kill() && growth.leads_to_oom_kill()))
}

fn choose_risk(checked: &CheckedWorkload, incidents: &[Incident], growth: DataGrowthOutlook) -> WorkloadRisk {
    let workload = &checked.workload;
    let is_unseen = (workload.redis_containers().next().is_none() && !workload.is_dragonfly())
        || (workload.is_dragonfly() && !workload.unknown.is_empty())
        || workload.servers().any(has_unknown_maxmemory);
    if is_failing(checked, incidents) || incidents.iter().any(|incident| will_end_again(incident, growth)) {
        WorkloadRisk::Dying
    } else if workload.replicas.value() == Some(&0) {
        WorkloadRisk::Idle
    } else if growth.leads_to_oom_kill() {
        WorkloadRisk::WillDie
    } else if growth != DataGrowthOutlook::Bounded {
        WorkloadRisk::UntilRestart
    } else if !incidents.is_empty() {
        WorkloadRisk::Endangered
    } else if is_unseen {
        WorkloadRisk::Unknown
    } else {
        WorkloadRisk::Low
    }
}

impl RiskAssessment {
    /// Assesses the risk of a workload. `rollout_adds_maxmemory` is true if its next rollout adds a maxmemory.
    pub(super) fn new(checked: &CheckedWorkload, history: WorkloadHistory, rollout_adds_maxmemory: bool) -> Self {
        let workload = &checked.workload;
        let (growth, fill) = (
            DataGrowthOutlook::for_workload(checked, &history),
            highest_memory_usage_percent_if_at_least_half(workload),
        );
        let WorkloadHistory { mut incidents, adoption, lowered_limit, memory_plan, mut verdict } = history;
        let is_bounded = matches!(growth, DataGrowthOutlook::BoundedUntilRestart(_));
        // The deploys of these tools may get no patch, but their Pods do.
        let reaches_pods = (memory_plan.situation.as_ref().is_some_and(|server| server.owner.is_some())
            || memory_plan.late_start.is_some_and(|start| start.reaches_new_pods))
            && memory_plan.is_enforced == Some(true);
        let is_adopted =
            is_bounded && (rollout_adds_maxmemory || reaches_pods) && !memory_plan.adopted_maxmemory.is_empty();
        // The audit connects by another route than clients do, so a finding that blocks clients makes the verdict
        // worse.
        if let (Some(verdict), Some(finding)) = (&mut verdict, find_high_severity_finding(checked, Harm::Unreachable)) {
            verdict.replace_diagnosis_if_worse(&Diagnosis::unknown(format!(
                "it takes writes, but clients may not get through: see {}",
                finding.rule
            )));
        }
        for incident in &mut incidents {
            incident.likely_cause = find_likely_cause(checked, incident);
        }
        let counts = [Severity::High, Severity::Medium, Severity::Low].map(|severity| {
            list_unsuppressed_known_findings(checked).filter(|finding| finding.severity == severity).count()
        });
        let risk = choose_risk(checked, &incidents, growth).raise_for_high_severity_findings(
            list_unsuppressed_known_findings(checked).map(|finding| (finding.rule.as_str(), finding.severity)),
        );
        let has_lost_bound = match growth {
            DataGrowthOutlook::Unbounded => adoption == AdoptionState::Lost,
            DataGrowthOutlook::RunningServerAtRisk => {
                adoption != AdoptionState::None && has_server_without_maxmemory(workload)
            }
            _ => false,
        };
        let mut assessment = Self {
            is_failing: is_failing(checked, &incidents),
            has_lost_bound,
            risk,
            incidents,
            verdict,
            growth,
            is_adopted,
            gets_limit: false,
            lowered_limit,
            memory_plan,
            memory_usage_percent: fill,
            memory_problem: String::new(),
            is_shown: true,
            finding_counts: counts,
        };
        assessment.memory_problem = assessment.describe_memory(workload, adoption, rollout_adds_maxmemory);
        assessment
    }

    fn describe_memory(&self, workload: &Workload, adoption: AdoptionState, rollout_adds_maxmemory: bool) -> String {
        let Self { growth, has_lost_bound, is_adopted, memory_usage_percent: fill, .. } = *self;
        let (memory_plan, is_bounded) =
            (&self.memory_plan, matches!(growth, DataGrowthOutlook::BoundedUntilRestart(_)));
        let mut memory = growth.describe_memory_problem(workload, memory_plan.shortage);
        if has_lost_bound && adoption == AdoptionState::Lost {
            memory = format!("{memory}, since a restart has taken the value that `plimsoll adopt` set");
        }
        if let Some(fill) = fill
            && growth.leads_to_oom_kill()
        {
            memory = format!("{memory}; {fill}% of the limit is used");
        }
        if let Some(lowered) = self.lowered_limit.as_ref().filter(|_| growth.leads_to_oom_kill()) {
            memory = format!("{memory}; {}", lowered.describe());
        }
        if is_bounded && memory_plan.late_start.is_some() && memory_plan.adopted_maxmemory.is_empty() {
            "only the running servers have a maxmemory; a server that restarts runs without, until its operator sends one"
                .clone_into(&mut memory);
        } else if is_adopted {
            memory.push_str("; a new Pod gets it too, but a container that restarts in an older Pod loses it");
        } else {
            memory.push_str(describe_effect_of_restart_on_maxmemory(growth, adoption, rollout_adds_maxmemory));
        }
        memory
    }

    pub(in crate::report) fn count_servers(&self) -> ServerCount {
        let servers = self.memory_plan.servers;
        let is_filling = self.growth == DataGrowthOutlook::RunningServerAtRisk;
        if self.growth == DataGrowthOutlook::Bounded || is_filling { servers } else { servers.with_none_bounded() }
    }

    fn has_not_serving_incident(&self) -> bool {
        self.incidents.iter().any(|incident| incident.kind == IncidentKind::NotServing)
    }

    /// Returns true if the workload's servers do not serve, or if none of its Pods works.
    pub(in crate::report) fn has_outage(&self, checked: &CheckedWorkload) -> bool {
        is_outage(&self.incidents, self.verdict.as_ref(), checked.workload.replicas.value().copied())
    }

    /// Returns a sort key that is lowest for the most urgent workload.
    pub(super) fn most_urgent_first_sort_key(&self, checked: &CheckedWorkload) -> impl Ord + use<> {
        let is_fatal = self.risk == WorkloadRisk::Dying
            || self.incidents.iter().any(|incident| incident.is_current && !incident.has_recovered())
            || (self.risk != WorkloadRisk::Idle && checked.find_fatal_finding().is_some());
        let is_down = self.incidents.iter().any(|incident| incident.is_down);
        let was_oom_killed = self.incidents.iter().any(|incident| incident.kind == IncidentKind::OomKilled);
        let restarts = self.incidents.iter().map(|incident| incident.restarts).max();
        let fill = self.memory_usage_percent.filter(|_| self.growth.leads_to_oom_kill());
        (
            !self.is_failing,
            self.is_failing || !self.has_lost_bound,
            !is_fatal,
            self.risk,
            Reverse((self.has_not_serving_incident(), is_down, was_oom_killed, fill, restarts, self.finding_counts)),
        )
    }
}

/// Returns a clause on how a restart and a rollout affect a workload's maxmemory; empty if neither matters.
fn describe_effect_of_restart_on_maxmemory(
    growth: DataGrowthOutlook,
    adoption: AdoptionState,
    rollout_adds_maxmemory: bool,
) -> &'static str {
    match growth {
        DataGrowthOutlook::BoundedUntilRestart(_) if rollout_adds_maxmemory => {
            "; a Pod that restarts loses it, until the next rollout through the webhook writes it into the template"
        }
        DataGrowthOutlook::BoundedUntilRestart(_) => {
            "; a Pod that restarts loses it, unless the Pod's configuration has it"
        }
        DataGrowthOutlook::Unbounded if rollout_adds_maxmemory && adoption != AdoptionState::None => {
            "; it is adopted, so its next rollout through the webhook sets one, but a restart of its container does not"
        }
        _ => "",
    }
}
