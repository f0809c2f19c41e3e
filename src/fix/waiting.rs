//! Finds the servers that can't be fixed until the user chooses their memory limit.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::selection::FixSelection;
use crate::engine::Judged;
use crate::kubernetes::ObjectRef;
use crate::manifests::{ManifestSet, ManifestWorkload};
use crate::patch::stages::{is_missing_limit, stage_of_finding};
use crate::policy::Policies;
use crate::rules::{self, Applicability, Finding, Fix, GivenMemory, Stage, rule_adds_maxmemory};

/// An arbitrary memory limit (1 GiB), used to test whether giving `--memory` would be enough to fix a server.
const TRIAL_LIMIT_BYTES: u64 = 1 << 30;

/// A server whose fixes wait until the user chooses a memory limit.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ServerAwaitingLimit {
    pub(super) workload: ObjectRef,
    pub(super) file: Arc<str>,
    pub(super) server: String,
    /// The ids of the rules whose fixes need a memory limit.
    pub(super) rules: Vec<String>,
    /// The advice to print if `--memory` would not give this server a limit.
    pub(super) blocker: Option<String>,
    /// True if the user passed `--memory`, but the server still can't get a limit.
    pub(super) ignores_memory_option: bool,
}

pub(crate) fn find_servers_awaiting_memory_limit<'a>(
    sets: impl IntoIterator<Item = &'a ManifestSet>,
    policies: &Policies,
    selection: &FixSelection,
) -> Vec<ServerAwaitingLimit> {
    let with_size = policies.with_given_memory(GivenMemory::FirstLimit(TRIAL_LIMIT_BYTES));
    let (mut waiting, mut listed) = (Vec::new(), BTreeSet::new());
    for set in sets {
        for workload in set.redis_workloads_with_image_aliases(Some(policies)) {
            if workload.workload.servers().all(|server| server.memory.most_bytes().is_some())
                || selection.is_namesake(&workload)
            {
                continue;
            }
            let Some(document) =
                set.find_document_id_for_workload(&workload, workload.name()).and_then(|id| set.document(id))
            else {
                continue;
            };
            let (manual, despite_size) = (
                list_memory_findings_needing_manual_fix(&workload, policies),
                list_memory_findings_needing_manual_fix(&workload, &with_size),
            );
            for limit in manual.iter().filter(|finding| is_missing_limit(finding)) {
                let of_server = manual
                    .iter()
                    .filter(|finding| finding.subject == limit.subject && selection.includes_finding(finding));
                let is_stuck = despite_size.iter().any(|finding| finding.is_same(limit));
                let server = ServerAwaitingLimit {
                    workload: limit.workload.clone(),
                    file: Arc::clone(&document.file),
                    server: limit.subject.clone(),
                    rules: of_server.map(|finding| finding.rule.to_string()).collect(),
                    blocker: if is_stuck { limit.fix.as_ref().map(describe_why_limit_cannot_be_set) } else { None },
                    ignores_memory_option: is_stuck && selection.memory.is_some(),
                };
                if !server.rules.is_empty() && listed.insert(server.clone()) {
                    waiting.push(server);
                }
            }
        }
    }
    waiting
}

fn describe_why_limit_cannot_be_set(fix: &Fix) -> String {
    match &fix.needs {
        Some(needs) => format!("it gets no limit while its maxmemory is unknown ({needs}); {}", fix.description),
        None => fix.description.clone(),
    }
}

/// Lists the unsuppressed findings on limits, requests and maxmemory that only the user can fix.
fn list_memory_findings_needing_manual_fix(workload: &ManifestWorkload, policies: &Policies) -> Vec<Finding> {
    let mut manual = Vec::new();
    for judged in workload.judge(policies) {
        let is_manual = judged.finding.fix.as_ref().is_some_and(|fix| fix.applicability == Applicability::Display);
        let is_of_memory =
            matches!(stage_of_finding(&judged.finding), Some(Stage::Limit | Stage::Request | Stage::Maxmemory));
        // The eviction policy's finding is skipped, because a memory limit would not decide that policy.
        let is_choice = rules::entry(&judged.finding.rule).is_some_and(|entry| entry.info.reported_with.is_some());
        if is_manual && is_of_memory && !is_choice && judged.suppressed_by.is_none() {
            manual.push(judged.finding);
        }
    }
    manual
}

/// Returns true if a selected server lacks a limit or a maxmemory, or the size that `--memory` names for it.
pub(crate) fn has_server_to_bound(set: &ManifestSet, policies: &Policies, selection: &FixSelection) -> bool {
    let workloads = set.redis_workloads_with_image_aliases(Some(policies));
    workloads.iter().filter(|workload| selection.includes_workload(workload)).any(|workload| {
        let mut limits = workload.workload.servers().map(|server| server.memory.limit_bytes());
        let mut findings = workload.judge(policies).into_iter().filter(|judged| judged.suppressed_by.is_none());
        (selection.resizes && limits.any(|limit| limit < selection.memory))
            || findings.any(|Judged { finding, .. }| {
                selection.includes_rule_of(&finding)
                    && (is_missing_limit(&finding) || rule_adds_maxmemory(&finding.rule))
            })
    })
}
