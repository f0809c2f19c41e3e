//! Decides whether anything stops the data of a running workload from outgrowing its memory.

use super::causes::{harm_of, list_known};
use super::incident::{Adoption, History, IncidentKind};
use super::ranking::Growth;
use crate::report::{CheckedWorkload, Headroom};
use crate::rules::maxmemory::headroom::memory_needed_without_fork;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{self, Harm, Severity, has_no_maxmemory};
use crate::workload::{FactName, LiveServer, Role, Workload};

impl Growth {
    pub(super) fn of(checked: &CheckedWorkload, history: &History) -> Self {
        let workload = &checked.workload;
        if workload.replicas.value() == Some(&0) {
            return Self::Stops;
        }
        let is_measured = list_known(checked).any(|finding| {
            let is_live = rules::entry(&finding.rule).is_some_and(|entry| entry.info.group == "live");
            is_live && finding.severity == Severity::High && harm_of(finding) == Some(Harm::OomKill)
        });
        let incidents = &history.incidents;
        let declared = match checked.headroom() {
            _ if workload.servers().any(has_no_maxmemory) => Self::Unbounded,
            _ if incidents.iter().any(|incident| incident.has_unbounded_pods(IncidentKind::WithoutPlan)) => {
                Self::UnplannedPods
            }
            _ if incidents.iter().any(|incident| incident.has_unbounded_pods(IncidentKind::OlderRevision)) => {
                Self::OldPods
            }
            Some(Headroom::Overfull) => Self::Overfull,
            _ if is_measured => return Self::Measured,
            Some(Headroom::Unbounded) => return Self::Measured,
            _ => return Self::Stops,
        };
        let queried: Vec<&LiveServer> = list_asked(workload).collect();
        if queried.is_empty() {
            let is_bounded = history.adoption == Adoption::Bounded && declared != Self::Overfull;
            return if is_bounded { Self::StopsUntilRestart(None) } else { declared };
        }
        let are_all_queried = !workload.unknown.iter().any(|unknown| unknown.fact == FactName::Live)
            || u64::try_from(queried.len()).ok().as_ref() >= workload.replicas.value();
        let bounds: Option<Vec<u64>> = queried.iter().map(|server| find_fitting_bound(workload, server)).collect();
        match bounds.filter(|_| are_all_queried) {
            Some(_) if is_measured => Self::Measured,
            Some(bounds) => Self::StopsUntilRestart(bounds.into_iter().max()),
            None => declared,
        }
    }

    /// Returns true if a server will be OOM-killed once its data grows enough.
    pub(in crate::report) fn is_deadly(self) -> bool {
        !matches!(self, Self::Stops | Self::StopsUntilRestart(_))
    }

    /// Describes the workload's memory problem; empty if there is none.
    pub(super) fn describe(self, workload: &Workload) -> String {
        let has_limit = workload
            .servers()
            .all(|server| server.memory.most_bytes().is_some() || server.memory.default_unseen.is_some());
        match self {
            Self::Stops => String::new(),
            Self::StopsUntilRestart(Some(bytes)) => {
                format!("maxmemory {} is set only on the running servers", size::format_redis_size(bytes))
            }
            Self::StopsUntilRestart(None) => "`plimsoll adopt` set maxmemory on the running servers".to_owned(),
            Self::Unbounded if has_limit => "no maxmemory".to_owned(),
            Self::Unbounded => "no maxmemory and no memory limit".to_owned(),
            Self::Overfull => "maxmemory does not fit the memory limit".to_owned(),
            Self::OldPods => "Pods of an older revision have no maxmemory".to_owned(),
            Self::UnplannedPods => "Pods started without the maxmemory of their plan".to_owned(),
            Self::Measured if list_asked(workload).any(|server| server.answers.info.number(MAXMEMORY) == Some(0)) => {
                "a running server has no maxmemory".to_owned()
            }
            Self::Measured => "a running server is near its memory limit".to_owned(),
        }
    }
}

/// Lists the running servers that reported a maxmemory in `INFO`, which excludes Sentinels.
pub(in crate::report) fn list_asked(workload: &Workload) -> impl Iterator<Item = &LiveServer> {
    workload.live.iter().filter(|server| {
        server.answers.info.number(MAXMEMORY).is_some()
            && workload.container_of(server).is_none_or(|container| container.role != Role::Sentinel)
    })
}

pub(in crate::report) fn limit_of(workload: &Workload, server: &LiveServer) -> Option<u64> {
    server.limit_bytes.or_else(|| workload.container_of(server)?.memory.most_bytes()).filter(|limit| *limit > 0)
}

/// Returns the maxmemory of a running server; `None` if it has none, or if a full server would exceed its memory limit.
fn find_fitting_bound(workload: &Workload, server: &LiveServer) -> Option<u64> {
    let maxmemory = server.answers.info.number(MAXMEMORY).filter(|bytes| *bytes > 0)?;
    limit_of(workload, server).is_none_or(|limit| memory_needed_without_fork(maxmemory) <= limit).then_some(maxmemory)
}

/// Returns the percentage of its memory limit that the fullest running server uses, if that is half or more.
pub(super) fn measure_fill(workload: &Workload) -> Option<u64> {
    let fills = list_asked(workload).filter_map(|server| {
        Some(server.answers.info.number("used_memory")?.saturating_mul(100) / limit_of(workload, server)?)
    });
    fills.max().filter(|fill| *fill >= 50)
}
