//! The changes that may lose the keys of a declared queue or store, and are admitted all the same.

use serde_json::Value;

use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::withhold_reason::WithholdReason;
use crate::engine::judge::ignore::{has_same_ignore_annotations, read_ignored_rule_ids};
use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::policy::Policies;
use crate::rules::{FIRST_BOUND_RULE, RESTART_RULE};

/// Lets a rollback pass, and a change whose object accepts the loss in the same update. A rollout also passes if the
/// ConfigMap that brings the setting has accepted it.
pub(super) fn waive_accepted_losses(policies: &Policies, review: &Review, assessments: &mut [Assessment]) {
    let (new, Some(old)) = (&*review.request.object, review.request.old.as_deref()) else { return };
    for assessment in assessments.iter_mut().filter(|assessment| assessment.finding.rule.as_str() == RESTART_RULE) {
        let finding = &assessment.finding;
        let is_accepted_by = |object: &Value| {
            // `fix` asks for the other rule's annotation before it writes a maxmemory that starts evictions.
            read_ignored_rule_ids(object)
                .any(|id| id == RESTART_RULE || (id == FIRST_BOUND_RULE && finding.needs_consent))
        };
        let is_waived = (is_accepted_by(new) && !has_same_ignore_annotations(old, new))
            || (review.kind == RequestKind::Workload
                && (review.find_rollback(policies).is_some()
                    || (finding.at.object.kind == "ConfigMap"
                        && review
                            .surroundings
                            .inventory
                            .object(&finding.at.object)
                            .found()
                            .is_some_and(is_accepted_by))));
        if is_waived {
            assessment.add_withhold_reason(WithholdReason::ExistingData);
        }
    }
}
