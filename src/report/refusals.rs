//! The workloads of a cluster that the webhook would refuse if they were created anew. They may still be rolled out.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::page::counted;
use crate::kubernetes::ObjectRef;
use crate::rules;

/// The most workloads that the line of a rule names.
const MAX_NAMED: usize = 30;

/// A workload, and the rules that deny its creation.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Refusal {
    pub(crate) workload: ObjectRef,
    pub(crate) rules: BTreeSet<String>,
}

pub(super) fn describe_total(refusals: &[Refusal], workloads: usize) -> String {
    format!("Of {}, {} would be refused if created today", counted(workloads, "workload"), refusals.len())
}

/// Names the profile `bounded`, if it only warns of a rule that refuses workloads.
pub(super) fn offer_bounded(refusals: &[Refusal]) -> Option<String> {
    let is_lowered = |rule: &String| rules::entry(rule).is_some_and(|entry| !entry.traits.is_essential);
    if !refusals.iter().flat_map(|refusal| &refusal.rules).any(is_lowered) {
        return None;
    }
    let left = match refusals.iter().filter(|refusal| !refusal.rules.iter().all(is_lowered)).count() {
        0 => "none of them".to_owned(),
        left => format!("at most {left} of them"),
    };
    Some(format!(
        "The profile bounded is the step between: it writes the values of resilient, only warns of a missing password or \
         volume, and would refuse {left}. Try `--profile bounded --default-memory 512Mi`."
    ))
}

/// Returns a line for each rule with its workloads, the most common rule first.
pub(super) fn describe_by_rule(refusals: &[Refusal]) -> Vec<String> {
    let mut by_rule: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for Refusal { workload, rules } in refusals {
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
        if count > MAX_NAMED {
            names = vec!["`-o json` lists them".to_owned()];
        }
        lines.push(format!("{rule} ({count}): {}", names.join(", ")));
    }
    lines
}
