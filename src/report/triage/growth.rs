//! Decides whether anything stops the data of a running workload from outgrowing its memory.

use super::causes::{find_harm_of_rule, list_unsuppressed_known_findings};
use super::incident::{AdoptionState, IncidentKind, WorkloadHistory};
use super::ranking::DataGrowthOutlook;
use crate::next::MemoryShortage;
use crate::report::{CheckedWorkload, Headroom};
use crate::rules::maxmemory::headroom::memory_needed_without_fork;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{self, Harm, Severity, has_no_maxmemory};
use crate::workload::{Container, FactName, LiveServer, Role, Workload};

impl DataGrowthOutlook {
    pub(super) fn for_workload(checked: &CheckedWorkload, history: &WorkloadHistory) -> Self {
        let workload = &checked.workload;
        if workload.replicas.value() == Some(&0) {
            return Self::Bounded;
        }
        let is_measured = list_unsuppressed_known_findings(checked).any(|finding| {
            let is_live = rules::entry(&finding.rule).is_some_and(|entry| entry.info.group == "live");
            is_live && finding.severity == Severity::High && find_harm_of_rule(finding) == Some(Harm::OomKill)
        });
        let incidents = &history.incidents;
        let late_start = history.memory_plan.late_start;
        let starts_unbounded = incidents.iter().any(|incident| incident.kind == IncidentKind::WithoutMaxmemory);
        // No rollout writes the value into an operator's template, so its Pods decide.
        let has_start_values =
            late_start.is_some() && !starts_unbounded && history.adoption == AdoptionState::MaxmemorySet;
        let declared = match checked.worst_memory_headroom() {
            _ if history.lowered_limit.as_ref().is_some_and(|lowered| lowered.is_below_adopted_maxmemory) => {
                Self::MaxmemoryTooLarge
            }
            _ if lacks_maxmemory(workload, history.adoption) && !has_start_values => Self::Unbounded,
            _ if incidents
                .iter()
                .any(|incident| incident.is_kind_with_pods_lacking_maxmemory(IncidentKind::WithoutPlan)) =>
            {
                Self::PodsMissedPlan
            }
            _ if incidents
                .iter()
                .any(|incident| incident.is_kind_with_pods_lacking_maxmemory(IncidentKind::OlderRevision)) =>
            {
                Self::OldPodsUnbounded
            }
            Some(Headroom::Overfull) => Self::MaxmemoryTooLarge,
            _ if history.memory_plan.shortage.is_some() => return Self::MaxmemoryTooLarge,
            _ if is_measured => return Self::RunningServerAtRisk,
            _ if starts_unbounded && late_start.is_some_and(|start| start.is_sent_later) => {
                Self::BoundedUntilRestart(None)
            }
            _ if starts_unbounded => Self::PodsStartUnbounded,
            _ if has_start_values => return Self::Bounded,
            Some(Headroom::Unbounded) => return Self::RunningServerAtRisk,
            _ => return Self::Bounded,
        };
        let queried: Vec<&LiveServer> = list_servers_reporting_maxmemory(workload).collect();
        if queried.is_empty() {
            let is_bounded = history.adoption == AdoptionState::MaxmemorySet && declared != Self::MaxmemoryTooLarge;
            return if is_bounded { Self::BoundedUntilRestart(None) } else { declared };
        }
        let are_all_queried = !workload.unknown.iter().any(|unknown| unknown.fact == FactName::Live)
            || u64::try_from(queried.len()).ok().as_ref() >= workload.replicas.value();
        let bounds: Option<Vec<u64>> =
            queried.iter().map(|server| find_maxmemory_that_fits_limit(workload, server)).collect();
        match bounds.filter(|_| are_all_queried) {
            Some(_) if is_measured => Self::RunningServerAtRisk,
            Some(bounds) => Self::BoundedUntilRestart(bounds.into_iter().max()),
            None => declared,
        }
    }

    /// Returns true if a server will be OOM-killed once its data grows enough.
    pub(in crate::report) fn leads_to_oom_kill(self) -> bool {
        !matches!(self, Self::Bounded | Self::BoundedUntilRestart(_))
    }

    /// Describes the workload's memory problem; empty if there is none.
    pub(super) fn describe_memory_problem(self, workload: &Workload, shortage: Option<MemoryShortage>) -> String {
        let has_limit = workload
            .servers()
            .all(|server| server.memory.most_bytes().is_some() || server.memory.default_unseen.is_some());
        match self {
            Self::Bounded => String::new(),
            Self::BoundedUntilRestart(Some(bytes)) => {
                format!("maxmemory {} is set only on the running servers", size::format_redis_size(bytes))
            }
            Self::BoundedUntilRestart(None) => "`plimsoll adopt` set maxmemory on the running servers".to_owned(),
            Self::Unbounded if has_limit => "no maxmemory".to_owned(),
            Self::Unbounded => "no maxmemory and no memory limit".to_owned(),
            Self::MaxmemoryTooLarge if let Some(shortage) = shortage => shortage.describe(),
            Self::MaxmemoryTooLarge => "maxmemory does not fit the memory limit".to_owned(),
            Self::OldPodsUnbounded => "Pods of an older revision have no maxmemory".to_owned(),
            Self::PodsStartUnbounded => "its Pods start without maxmemory, and may still have none".to_owned(),
            Self::PodsMissedPlan => "Pods started without the maxmemory of their plan".to_owned(),
            Self::RunningServerAtRisk if has_server_without_maxmemory(workload) => {
                "a running server has no maxmemory".to_owned()
            }
            Self::RunningServerAtRisk => "a running server is near its memory limit".to_owned(),
        }
    }
}

/// What `adopt` has measured stands for a configuration that can't be read, until the servers say otherwise.
fn lacks_maxmemory(workload: &Workload, adoption: AdoptionState) -> bool {
    let was_measured_without = match adoption {
        AdoptionState::MaxmemorySet => true,
        AdoptionState::Lost => workload.live.is_empty(),
        AdoptionState::None | AdoptionState::Annotated => false,
    };
    workload.servers().any(|server| has_no_maxmemory(server) || (was_measured_without && has_unknown_maxmemory(server)))
}

pub(super) fn has_server_without_maxmemory(workload: &Workload) -> bool {
    list_servers_reporting_maxmemory(workload).any(|server| server.answers.info.number(MAXMEMORY) == Some(0))
}

pub(super) fn has_unknown_maxmemory(server: &Container) -> bool {
    server.config.as_ref().is_none_or(|config| config.maxmemory.needs().is_some())
}

/// Lists the running servers that reported a maxmemory in `INFO`, which excludes Sentinels.
pub(in crate::report) fn list_servers_reporting_maxmemory(workload: &Workload) -> impl Iterator<Item = &LiveServer> {
    workload.live.iter().filter(|server| {
        server.answers.info.number(MAXMEMORY).is_some()
            && workload.container_of(server).is_none_or(|container| container.role != Role::Sentinel)
    })
}

pub(in crate::report) fn find_server_memory_limit(workload: &Workload, server: &LiveServer) -> Option<u64> {
    server.limit_bytes.or_else(|| workload.container_of(server)?.memory.most_bytes()).filter(|limit| *limit > 0)
}

/// Returns the maxmemory of a running server; `None` if it has none, or if a full server would exceed its memory limit.
fn find_maxmemory_that_fits_limit(workload: &Workload, server: &LiveServer) -> Option<u64> {
    let maxmemory = server.answers.info.number(MAXMEMORY).filter(|bytes| *bytes > 0)?;
    find_server_memory_limit(workload, server)
        .is_none_or(|limit| memory_needed_without_fork(maxmemory) <= limit)
        .then_some(maxmemory)
}

/// Returns the percentage of its memory limit that the fullest running server uses, if that is half or more.
pub(super) fn highest_memory_usage_percent_if_at_least_half(workload: &Workload) -> Option<u64> {
    let fills = list_servers_reporting_maxmemory(workload).filter_map(|server| {
        Some(
            server.answers.info.number("used_memory")?.saturating_mul(100)
                / find_server_memory_limit(workload, server)?,
        )
    });
    fills.max().filter(|fill| *fill >= 50)
}
