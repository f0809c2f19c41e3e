//! Finds out what newer rulesets would do, by judging the workloads concerned again.

use crate::engine::{Decision, Judged};
use crate::manifests::ManifestWorkload;
use crate::policy::{Policies, Target};
use crate::report::{NewerAction, NewerActions};
use crate::rules::Ruleset;

/// Collects the findings whose action the ruleset of their rule would raise. `decisions` holds the findings of each workload.
///
/// The policy's action alone does not tell: an assumed fact is never denied, and a fix may not apply.
pub(crate) fn find_newer_actions(
    policies: &Policies,
    workloads: &[ManifestWorkload],
    decisions: &[Vec<Decision>],
) -> NewerActions {
    let mut actions = NewerActions::default();
    for ruleset in Ruleset::AFTER_FIRST {
        let raised = policies.with_ruleset(ruleset);
        for (workload, decisions) in workloads.iter().zip(decisions) {
            let policy = policies.of(&Target::workload(&workload.workload, workload.object()));
            let mut held_back: Vec<&Judged> = Vec::new();
            for decision in decisions {
                if decision.weight.ruleset_to_raise == Some(ruleset) {
                    held_back.push(&decision.judged);
                }
            }
            if held_back.is_empty() {
                continue;
            }
            let (source, is_pinned) = (policies.ruleset_source(policy), policy.ruleset.is_some());
            for Judged { finding, action, .. } in workload.judge(&raised) {
                if let Some(now) = held_back.iter().find(|now| now.finding.is_same(&finding) && now.action < action) {
                    actions.insert(&now.finding, NewerAction { action, ruleset, source, is_pinned });
                }
            }
        }
    }
    actions
}
