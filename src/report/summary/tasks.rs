//! Chooses the few most useful tasks for a summary: first those that resolve a concern, such as an outage, then those
//! for the worst and most common other findings.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::concern::Concern;
use super::standing::{WorkloadSummary, format_first_workload_names};
use crate::report::page::format_count_with_noun;
use crate::report::saved::SavedFinding;
use crate::report::triage::WorkloadRisk;
use crate::rules::{self, Harm, Rank, Severity};

const MAX_TASKS: usize = 4;

/// One task of the summary, which may cover several workloads.
pub(in crate::report) struct Task<'a> {
    pub(in crate::report) subject: TaskSubject<'a>,
    pub(in crate::report) sentence: String,
    /// The names of the first few affected workloads.
    pub(in crate::report) workload_names: String,
}

/// The problem that a task resolves: a concern, or the findings of one rule.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::report) enum TaskSubject<'a> {
    Concern(Concern),
    Rule(Rank, &'a str),
}

pub(in crate::report) fn choose_most_useful_tasks<'a>(summaries: &[&WorkloadSummary<'a>]) -> Vec<Task<'a>> {
    let mut affected: BTreeMap<TaskSubject, Vec<&WorkloadSummary>> = BTreeMap::new();
    let mut denied = BTreeSet::new();
    for summary in summaries.iter().filter(|summary| summary.risk_level() != WorkloadRisk::Idle) {
        let mut subjects: BTreeSet<TaskSubject> = summary.concerns.iter().copied().map(TaskSubject::Concern).collect();
        for finding in summary.list_unsuppressed_known_findings() {
            if finding.is_denied() {
                denied.insert(finding.rule.as_str());
            }
            if (finding.severity >= Severity::Medium || finding.is_denied())
                && !is_covered_by_concern_task(summary, finding)
            {
                subjects.insert(TaskSubject::Rule(finding.rank(), &finding.rule));
            }
        }
        for subject in subjects {
            affected.entry(subject).or_default().push(summary);
        }
    }
    let mut affected = Vec::from_iter(affected);
    affected.sort_by_key(|(subject, summaries)| match subject {
        TaskSubject::Concern(_) => None,
        TaskSubject::Rule(rank, rule) => Some((*rank, !denied.contains(rule), Reverse(summaries.len()))),
    });
    let mut tasks = Vec::new();
    for (subject, summaries) in affected.into_iter().take(MAX_TASKS) {
        tasks.push(Task {
            subject,
            sentence: subject.describe_task(summaries.len()),
            workload_names: format_first_workload_names(&summaries),
        });
    }
    tasks
}

/// Returns true if the task for one of the workload's concerns also resolves `finding`.
fn is_covered_by_concern_task(summary: &WorkloadSummary, finding: &SavedFinding) -> bool {
    let harm = rules::entry(&finding.rule).and_then(|entry| entry.info.harm);
    Concern::for_finding(&finding.rule, finding.severity).is_some_and(|concern| summary.concerns.contains(&concern))
        || (harm == Some(Harm::OomKill) && (summary.is_adopted() || summary.concerns.contains(&Concern::OutOfMemory)))
        || (finding.is_fatal() && summary.concerns.contains(&Concern::CannotServe))
}

impl TaskSubject<'_> {
    fn describe_task(self, workload_count: usize) -> String {
        let workloads = format_count_with_noun(workload_count, "workload");
        match self {
            Self::Concern(Concern::Down) => format!("Bring {workloads} back up"),
            Self::Concern(Concern::CannotServe) => format!("Repair {workloads} that would not start or be reached"),
            Self::Concern(Concern::OpenToOutside) => format!("Close {workloads} to the outside"),
            Self::Concern(Concern::OutOfMemory) => format!("Give {workloads} a memory cap that fits"),
            Self::Concern(Concern::AwaitsRollout) => {
                format!("Roll out the memory cap of {workloads}, so that it survives a restart")
            }
            Self::Concern(Concern::DataLoss) => format!("Keep {workloads} from losing data"),
            Self::Concern(Concern::NoPassword) => format!("Set a password on {workloads}"),
            Self::Rule(_, rule) => {
                let summary = rules::entry(rule).map_or(rule, |entry| entry.info.summary.trim());
                format!("Fix in {workloads}: {}", summary.replace('`', ""))
            }
        }
    }
}
