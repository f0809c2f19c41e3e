//! The workloads of a cluster that the webhook would deny if they were created again. Their rollouts may still pass.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::page::format_count_with_noun;
use crate::kubernetes::ObjectRef;

/// The maximum number of workloads that are listed by name for one rule.
const MAX_WORKLOADS_PER_LINE: usize = 30;

pub(super) const RECREATION_RISK: &str = "A deployer that deletes one of them first can't create it again: Flux with `force: true`, \
     Argo CD with `Force=true`, or `terraform apply -replace`.";

/// A workload, and the rules that deny its creation.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct DeniedCreation {
    pub(crate) workload: ObjectRef,
    pub(crate) rules: BTreeSet<String>,
}

pub(super) fn describe_denied_creation_total(refusals: &[DeniedCreation], workload_count: usize) -> String {
    format!(
        "Of {}, {} would be refused if created today",
        format_count_with_noun(workload_count, "workload"),
        refusals.len()
    )
}

/// Returns one line for each rule with the workloads that the rule denies, the most common rule first.
pub(super) fn describe_denied_creations_by_rule(refusals: &[DeniedCreation]) -> Vec<String> {
    let mut by_rule: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for DeniedCreation { workload, rules } in refusals {
        for rule in rules {
            let name = format!("{}/{}", workload.namespace, workload.name);
            by_rule.entry(rule).or_default().push(name.trim_start_matches('/').to_owned());
        }
    }
    let mut by_rule = Vec::from_iter(by_rule);
    by_rule.sort_by_key(|(_, names)| Reverse(names.len()));
    let mut lines = Vec::new();
    for (rule, mut names) in by_rule {
        let count = names.len();
        names.sort();
        if count > MAX_WORKLOADS_PER_LINE {
            names = vec!["`-o json` lists them".to_owned()];
        }
        lines.push(format!("{rule} ({count}): {}", names.join(", ")));
    }
    lines
}
