//! Finds out what newer rulesets would do, by judging the workloads concerned again.

use crate::engine::{Judged, WeighedFinding};
use crate::manifests::{ManifestWorkload, map_in_parallel};
use crate::policy::{Action, Policies, Target};
use crate::report::{NewerAction, NewerActions};
use crate::rules::{Finding, Ruleset};

/// Collects the findings whose action the ruleset of their rule would raise. `decisions` holds the findings of each workload.
///
/// The policy's action alone does not tell: an assumed fact is never denied, and a fix may not apply.
pub(crate) fn add_newer_actions(
    actions: &mut NewerActions,
    policies: &Policies,
    workloads: &[ManifestWorkload],
    decisions: &[Vec<WeighedFinding>],
) {
    for ruleset in Ruleset::AFTER_FIRST {
        let mut concerned: Vec<_> = workloads.iter().zip(decisions).collect();
        concerned.retain(|(_, decisions)| {
            decisions.iter().any(|decision| decision.weight.ruleset_to_raise == Some(ruleset))
        });
        if concerned.is_empty() {
            continue;
        }
        let raised = policies.with_ruleset(ruleset);
        let stronger = map_in_parallel(&concerned, |(workload, decisions)| {
            find_stronger(&workload.judge(&raised), decisions, ruleset)
        });
        for ((workload, _), stronger) in concerned.iter().zip(stronger) {
            let policy = policies.of(&Target::workload(&workload.workload, workload.object()));
            let source = policies.ruleset_source(policy);
            for (finding, action) in stronger {
                actions.insert(finding, NewerAction { action, ruleset, source, is_pinned: policy.ruleset.is_some() });
            }
        }
    }
}

/// Lists the findings that wait for a ruleset and have a stronger action among `raised`, each with that action.
fn find_stronger<'a>(
    raised: &[Judged],
    decisions: &'a [WeighedFinding],
    ruleset: Ruleset,
) -> Vec<(&'a Finding, Action)> {
    let mut stronger = Vec::new();
    for then in raised {
        let mut waiting = decisions.iter().filter(|decision| decision.weight.ruleset_to_raise == Some(ruleset));
        if let Some(now) =
            waiting.find(|now| now.judged.finding.is_same(&then.finding) && now.judged.action < then.action)
        {
            stronger.push((&now.judged.finding, then.action));
        }
    }
    stronger
}
