//! Finds out what the newest ruleset would do, by judging the workloads concerned again.

use crate::engine::Judged;
use crate::manifests::{ManifestWorkload, map_in_parallel};
use crate::policy::{Action, Policies, ShownAdvice, Target};
use crate::report::{CheckedFinding, NewerRulesetAction};
use crate::rules::Ruleset;

/// Notes on each finding the stronger action that the newest ruleset would give it. `findings` has one list for each
/// workload.
///
/// The workloads are judged again, because the policy's action is not enough: a finding on an assumed fact is never
/// denied, and a fix may not apply.
pub(super) fn note_actions_under_newer_rulesets(
    findings: &mut [Vec<CheckedFinding>],
    workloads: &[ManifestWorkload],
    policies: &Policies,
) {
    let mut concerned: Vec<_> = workloads.iter().zip(findings.iter_mut()).collect();
    concerned.retain(|(_, findings)| findings.iter().any(|finding| find_awaited_ruleset(finding).is_some()));
    if concerned.is_empty() {
        return;
    }
    let raised = policies.with_ruleset_raised_to(Ruleset::CURRENT).with_advice_computed_for(ShownAdvice::None);
    let stronger: Vec<Vec<Option<Action>>> = map_in_parallel(&concerned, |(workload, findings)| {
        let judged = workload.judge(&raised);
        findings.iter().map(|finding| find_stronger_action(finding, &judged)).collect()
    });
    for ((workload, findings), actions) in concerned.into_iter().zip(stronger) {
        let policy = policies.of(&Target::workload(&workload.workload, workload.object()));
        let source = policies.find_setting_that_selects_ruleset(policy);
        for (finding, action) in findings.iter_mut().zip(actions) {
            if let (Some(ruleset), Some(action)) = (find_awaited_ruleset(finding), action) {
                finding.newer_action =
                    Some(NewerRulesetAction { action, ruleset, source, is_pinned: policy.ruleset.is_some() });
            }
        }
    }
}

/// Returns the first ruleset in which the finding's rule acts in full; `None` if it does so already.
fn find_awaited_ruleset(finding: &CheckedFinding) -> Option<Ruleset> {
    finding.detailed.fail_adjustments.ruleset_to_raise
}

/// Returns the action that `finding` has in `under_newer_ruleset`, if it is stronger than the current action.
fn find_stronger_action(finding: &CheckedFinding, under_newer_ruleset: &[Judged]) -> Option<Action> {
    let same = under_newer_ruleset
        .iter()
        .rfind(|judged| judged.finding.is_same(finding.finding()) && judged.action > finding.webhook_action())?;
    Some(same.action)
}
