//! The risk of one running workload, from its incidents, its findings and its memory.

use std::cmp::Reverse;

use super::causes::{find_cause, find_high, list_known};
use super::growth::measure_fill;
use super::incident::{Adoption, History, Incident, IncidentKind, is_outage};
use super::ranking::{Assessed, Growth, Risk};
use crate::diagnosis::Diagnosis;
use crate::report::CheckedWorkload;
use crate::rules::{self, Harm, Severity};

impl Risk {
    /// Returns this risk, raised if `findings` (rule id and severity) include a high one. Both audits and manifest
    /// checks use this.
    pub(in crate::report) fn with_findings<'a>(self, findings: impl Iterator<Item = (&'a str, Severity)>) -> Self {
        let mut risk = self;
        for (rule, _) in findings.filter(|(_, severity)| *severity == Severity::High && self != Self::Idle) {
            let is_open = rules::entry(rule).is_some_and(|entry| entry.traits.harm == Some(Harm::Intrusion));
            risk = risk.min(if is_open { Self::Open } else { Self::Endangered });
        }
        risk
    }
}

impl Assessed {
    /// Assesses the risk of a workload. `rollout_adds_maxmemory` is true if its next rollout adds a maxmemory.
    pub(super) fn new(checked: &CheckedWorkload, history: History, rollout_adds_maxmemory: bool) -> Self {
        let workload = &checked.workload;
        let (growth, fill) = (Growth::of(checked, &history), measure_fill(workload));
        let History { mut incidents, adoption, mut verdict } = history;
        // The audit connects by another route than clients do, so a finding that blocks clients makes the verdict
        // worse.
        if let (Some(verdict), Some(finding)) = (&mut verdict, find_high(checked, Harm::Unreachable)) {
            verdict.worsen(&Diagnosis::unknown(format!(
                "it takes writes, but clients may not get through: see {}",
                finding.rule
            )));
        }
        for incident in &mut incidents {
            incident.likely_cause = find_cause(checked, incident);
        }
        let counts = [Severity::High, Severity::Medium, Severity::Low]
            .map(|severity| list_known(checked).filter(|finding| finding.severity == severity).count());
        let is_unseen = (workload.redis_containers().next().is_none() && !workload.is_dragonfly())
            || (workload.is_dragonfly() && !workload.unknown.is_empty())
            || workload
                .servers()
                .any(|server| server.config.as_ref().is_none_or(|config| config.maxmemory.needs().is_some()));
        let risk = if incidents.iter().any(Incident::is_deadly) || find_high(checked, Harm::Outage).is_some() {
            Risk::Dying
        } else if workload.replicas.value() == Some(&0) {
            Risk::Idle
        } else if growth.is_deadly() {
            Risk::WillDie
        } else if growth != Growth::Stops {
            Risk::UntilRestart
        } else if !incidents.is_empty() {
            Risk::Endangered
        } else if is_unseen {
            Risk::Unknown
        } else {
            Risk::Low
        };
        let risk = risk.with_findings(list_known(checked).map(|finding| (finding.rule.as_str(), finding.severity)));
        let mut memory = growth.describe(workload);
        if let Some(fill) = fill
            && growth.is_deadly()
        {
            memory = format!("{memory}; {fill}% of the limit is used");
        }
        memory.push_str(describe_future(growth, adoption, rollout_adds_maxmemory));
        Self { risk, incidents, verdict, growth, fill, memory_problem: memory, is_shown: true, counts }
    }

    fn is_not_serving(&self) -> bool {
        self.incidents.iter().any(|incident| incident.kind == IncidentKind::NotServing)
    }

    /// Returns true if the workload's servers do not serve, or if none of its Pods works.
    pub(in crate::report) fn has_outage(&self, checked: &CheckedWorkload) -> bool {
        is_outage(&self.incidents, self.verdict.as_ref(), checked.workload.replicas.value().copied())
    }

    /// Returns a sort key that is lowest for the most urgent workload.
    pub(super) fn rank(&self, checked: &CheckedWorkload) -> impl Ord + use<> {
        let is_fatal = self.risk == Risk::Dying
            || self.incidents.iter().any(|incident| incident.is_current)
            || (self.risk != Risk::Idle && checked.find_fatal().is_some());
        let is_down = self.incidents.iter().any(|incident| incident.is_down);
        let was_oom_killed = self.incidents.iter().any(|incident| incident.kind == IncidentKind::OomKilled);
        let restarts = self.incidents.iter().map(|incident| incident.restarts).max();
        let fill = self.fill.filter(|_| self.growth.is_deadly());
        (!is_fatal, self.risk, Reverse((self.is_not_serving(), is_down, was_oom_killed, fill, restarts, self.counts)))
    }
}

/// Returns a clause on how a restart and a rollout affect a workload's maxmemory; empty if neither matters.
fn describe_future(growth: Growth, adoption: Adoption, rollout_adds_maxmemory: bool) -> &'static str {
    match growth {
        Growth::StopsUntilRestart(_) if rollout_adds_maxmemory => {
            "; a Pod that restarts loses it, until the next rollout through the webhook writes it into the template"
        }
        Growth::StopsUntilRestart(_) => "; a Pod that restarts loses it, unless the Pod's configuration has it",
        Growth::Unbounded if rollout_adds_maxmemory && adoption != Adoption::None => {
            "; it is adopted, so its next rollout through the webhook sets one, but a restart of a Pod does not"
        }
        _ => "",
    }
}
