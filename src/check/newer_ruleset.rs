//! Finds out what newer rulesets would do, by judging the workloads concerned again.

use crate::engine::Judged;
use crate::manifests::{ManifestWorkload, map_in_parallel};
use crate::policy::{Action, Policies, ShownAdvice, Target};
use crate::report::{CheckedFinding, NewerAction};
use crate::rules::Ruleset;

/// Notes on each finding the stronger action that the ruleset of its rule would give it. `findings` holds those of each workload.
///
/// The policy's action alone does not tell: an assumed fact is never denied, and a fix may not apply.
pub(super) fn add_newer_actions(
    findings: &mut [Vec<CheckedFinding>],
    workloads: &[ManifestWorkload],
    policies: &Policies,
) {
    for ruleset in Ruleset::AFTER_FIRST {
        let mut concerned: Vec<_> = workloads.iter().zip(findings.iter_mut()).collect();
        concerned.retain(|(_, findings)| findings.iter().any(|found| waits_for(found, ruleset)));
        if concerned.is_empty() {
            continue;
        }
        let raised = policies.with_ruleset(ruleset).showing(ShownAdvice::None);
        let stronger: Vec<Vec<Option<Action>>> = map_in_parallel(&concerned, |(workload, findings)| {
            let judged = workload.judge(&raised);
            findings.iter().map(|found| find_stronger(found, &judged)).collect()
        });
        for ((workload, findings), actions) in concerned.into_iter().zip(stronger) {
            let policy = policies.of(&Target::workload(&workload.workload, workload.object()));
            let source = policies.ruleset_source(policy);
            for (found, action) in findings.iter_mut().zip(actions) {
                if waits_for(found, ruleset)
                    && let Some(action) = action
                {
                    found.newer = Some(NewerAction { action, ruleset, source, is_pinned: policy.ruleset.is_some() });
                }
            }
        }
    }
}

fn waits_for(found: &CheckedFinding, ruleset: Ruleset) -> bool {
    found.weighed.fail_adjustments.ruleset_to_raise == Some(ruleset)
}

/// Returns the action of the same finding among `raised`, if that is stronger.
fn find_stronger(found: &CheckedFinding, raised: &[Judged]) -> Option<Action> {
    let same =
        raised.iter().rfind(|judged| judged.finding.is_same(found.finding()) && judged.action > found.action())?;
    Some(same.action)
}
