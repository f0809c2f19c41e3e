//! Finds the servers that can't be fixed until a person chooses their memory limit.

use std::sync::Arc;

use super::selection::Selection;
use crate::kubernetes::ObjectRef;
use crate::manifests::{ManifestSet, ManifestWorkload};
use crate::patch::stages::stage_of_finding;
use crate::policy::Policies;
use crate::rules::{self, Applicability, Finding, Fix, Stage};

/// Any size tells whether a size is all that is missing.
const SOME_LIMIT: u64 = 1 << 30;

/// A server without a memory limit.
#[derive(PartialEq, Eq)]
pub(crate) struct Waiting {
    pub(super) workload: ObjectRef,
    pub(super) file: Arc<str>,
    pub(super) server: String,
    /// The rules whose fixes need the limit.
    pub(super) rules: Vec<String>,
    /// The advice for a server that `--memory` does not help.
    pub(super) obstacle: Option<String>,
    /// True if the user has given a size, which that obstacle holds back.
    pub(super) refuses_size: bool,
}

pub(crate) fn find_waiting<'a>(
    sets: impl IntoIterator<Item = &'a ManifestSet>,
    policies: &Policies,
    selection: &Selection,
) -> Vec<Waiting> {
    let with_size = policies.with_first_limit(SOME_LIMIT);
    let mut waiting = Vec::new();
    for set in sets {
        for workload in set.workloads_under(Some(policies)) {
            if workload.workload.servers().all(|server| server.memory.most_bytes().is_some()) {
                continue;
            }
            let Some(document) = set.find_id(&workload, workload.name()).and_then(|id| set.document(id)) else {
                continue;
            };
            let (manual, despite_size) = (list_manual(&workload, policies), list_manual(&workload, &with_size));
            for limit in manual.iter().filter(|finding| stage_of_finding(finding) == Some(Stage::Limit)) {
                let of_server = manual.iter().filter(|one| one.subject == limit.subject && selection.includes(one));
                let is_stuck = despite_size.iter().any(|finding| finding.is_same(limit));
                let server = Waiting {
                    workload: limit.workload.clone(),
                    file: Arc::clone(&document.file),
                    server: limit.subject.clone(),
                    rules: of_server.map(|finding| finding.rule.to_string()).collect(),
                    obstacle: if is_stuck { limit.fix.as_ref().map(describe_obstacle) } else { None },
                    refuses_size: is_stuck && selection.memory.is_some(),
                };
                if !server.rules.is_empty() && !waiting.contains(&server) {
                    waiting.push(server);
                }
            }
        }
    }
    waiting
}

fn describe_obstacle(fix: &Fix) -> String {
    match &fix.needs {
        Some(needs) => format!("it gets no limit while its maxmemory is unknown ({needs}); {}", fix.description),
        None => fix.description.clone(),
    }
}

/// Lists the findings on limits, requests and maxmemory that count, and that a person has to fix.
fn list_manual(workload: &ManifestWorkload, policies: &Policies) -> Vec<Finding> {
    let mut manual = Vec::new();
    for judged in workload.judge(policies) {
        let is_manual = judged.finding.fix.as_ref().is_some_and(|fix| fix.applicability == Applicability::Display);
        let is_of_memory =
            matches!(stage_of_finding(&judged.finding), Some(Stage::Limit | Stage::Request | Stage::Maxmemory));
        // An eviction policy is a choice that no limit makes.
        let is_choice = rules::entry(&judged.finding.rule).is_some_and(|entry| entry.info.reported_with.is_some());
        if is_manual && is_of_memory && !is_choice && judged.suppressed_by.is_none() {
            manual.push(judged.finding);
        }
    }
    manual
}
