//! The last step of a review: fits a mutation's warnings to the coming validation, and adds the receipt.

use std::sync::Arc;

use serde_json::Value;

use super::findings::evaluate::Scope;
use super::request::kind::RequestKind;
use super::request::options::{CachedReads, PriorSource, ReviewOptions};
use super::request::review::Review;
use super::validate::unbounded::warn_of_unbounded_servers;
use super::verdict::{Hook, Judged, Request, Verdict};
use super::{message, planned};
use crate::patch::ownership::receipt::{compute_receipt_for_update, is_template_and_mark_unchanged};
use crate::patch::ownership::{MarkContent, MarkedObject, ParsedMark, mark_text};
use crate::patch::resource::{copies_mark_to_pod_templates, exclude_mark_from_pod_templates};
use crate::patch::{self, MARK_ANNOTATION, plan};
use crate::policy::Policies;

/// Decides a review. Every patch of a workload that has a mark passes through this function, which adds the receipt.
pub(super) fn decide_review_and_add_receipt(
    policies: &Policies,
    review: Review,
    object_as_sent: &Arc<Value>,
) -> Verdict {
    if review.hook == Hook::Validate {
        return review.decide(policies);
    }
    let ran_redis = !review.old.is_empty() || review.has_owned_values();
    let needs_receipt = review.kind == RequestKind::Workload && !review.is_simulation() && ran_redis;
    let runs_redis = !review.new.is_empty();
    let Review { request, surroundings, kind, operator, now, is_dry_run, client, .. } = review;
    let stored = review.prior.object.clone().zip(review.prior_mark.clone());
    let mut verdict = planned::decide_mutation_and_store_plan(policies, review, object_as_sent);
    if kind == RequestKind::Workload
        && !verdict.warnings.is_empty()
        && let Some(patched) = verdict.apply_to(object_as_sent).map(Arc::new)
    {
        let request = Request { object: plan::expand_plan_if_present(&patched), ..request.clone() };
        let options =
            ReviewOptions { scope: Scope::FirstWarnings, now, is_dry_run, client, prior: PriorSource::Inventory };
        let validation = Review::read(Hook::Validate, &request, surroundings, options, CachedReads::default());
        fit_warnings_to_validation(policies, &validation, &mut verdict.warnings);
    }
    if verdict.fixed.is_empty() || !runs_redis {
        message::prefix_with_plimsoll_name(&mut verdict.warnings); // Otherwise the list of fixes already names Plimsoll.
    }
    let Some(stored) = stored.as_ref().map(|(object, mark)| mark.with_object(object)) else { return verdict };
    if !needs_receipt || verdict.patch.is_empty() || !stored.has_mark() {
        return verdict;
    }
    let Some(mut object) = verdict.apply_to(object_as_sent).map(Arc::new) else { return verdict };
    write_receipt(stored, &mut object, runs_redis);
    if let Some(operator) = operator
        && !copies_mark_to_pod_templates(operator, stored.object)
    {
        exclude_mark_from_pod_templates(operator, Arc::make_mut(&mut object));
    }
    verdict.patch = patch::diff(object_as_sent, &object);
    verdict
}

/// Writes the receipt into the patched object of an update. If the update leaves ownership unchanged, the stored
/// receipt is kept.
fn write_receipt(stored: MarkedObject, patched: &mut Arc<Value>, runs_redis: bool) {
    let mark = ParsedMark::read(patched);
    let keeps_ownership = if plan::has_plan(patched) {
        let expanded = plan::expand_plan_if_present(patched);
        is_template_and_mark_unchanged(stored, ParsedMark::read(&expanded).with_object(&expanded))
    } else {
        is_template_and_mark_unchanged(stored, mark.with_object(patched))
    };
    if !keeps_ownership && !runs_redis {
        return;
    }
    let receipt = if keeps_ownership {
        stored.mark.content.receipt.clone()
    } else {
        Some(compute_receipt_for_update(stored.object))
    };
    let is_new_receipt = receipt != mark.content.receipt;
    let content = MarkContent { receipt, ..mark.content };
    if keeps_ownership && content == stored.mark.content && mark_text(patched).is_some() {
        // An earlier version may have written the same mark as another text.
        Arc::make_mut(patched)["metadata"]["annotations"][MARK_ANNOTATION] = mark_text(stored.object).into();
    } else if is_new_receipt {
        content.write_to_object(Arc::make_mut(patched));
    }
}

/// Fits the warnings of a mutation to the answer that the patched object will get.
fn fit_warnings_to_validation(policies: &Policies, validation: &Review, warnings: &mut Vec<String>) {
    let judged = validation.list_validated_findings(policies);
    if judged.iter().any(Judged::is_denied) {
        warnings.clear(); // A denied object is not stored, so nothing was changed.
    } else {
        // This must be the first warning. The API server drops the validation's copy of it.
        warnings.splice(..0, warn_of_unbounded_servers(policies, validation, &judged));
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::engine::request::sender::Sender;
    use crate::engine::resolve::Resolution;
    use crate::engine::testing::request;
    use crate::kubernetes::{Inventory as _, Snapshot};

    /// Returns a manifest in which each bit of `user_set_bits` makes the user set a value that Plimsoll would write.
    fn manifest(user_set_bits: u8) -> Value {
        let mut server = json!({
            "name": "redis", "image": "redis:7.4.11", "args": ["--save", "", "--requirepass", "$(PASSWORD)"],
            "env": [{"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "cart", "key": "password"}}}],
            "resources": {"requests": {"memory": "256Mi"}, "limits": {"memory": "1Gi"}},
            "readinessProbe": {"tcpSocket": {"port": 6379}, "timeoutSeconds": 1},
        });
        if user_set_bits & 1 != 0 {
            server["args"] = json!(["--save", "", "--requirepass", "$(PASSWORD)", "--maxmemory", "768mb"]);
        }
        if user_set_bits & 2 != 0 {
            server["resources"]["requests"]["memory"] = json!("1Gi");
        }
        if user_set_bits & 4 != 0 {
            server["readinessProbe"]["timeoutSeconds"] = json!(5);
        }
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "cart", "namespace": "shop"},
            "spec": {"template": {"spec": {"containers": [server]}}}})
    }

    /// Calls a webhook as `kubectl replace` does. Only the field manager shows that the object is a user's manifest.
    fn call_webhook(policies: &Policies, hook: Hook, object: &Value, stored: Option<&Value>) -> Verdict {
        let sender = Sender { manager: "kubectl-replace".to_owned(), ..Sender::default() };
        let mut resolution = Resolution::new(policies.clone(), hook, request(object, stored), Snapshot::new());
        resolution.sender = Some(Arc::new(sender));
        resolution.finish(&mut |lookup| Snapshot::complete([]).answer(lookup))
    }

    #[track_caller]
    fn admit(policies: &Policies, user_set_bits: u8, stored: Option<&Value>) -> Value {
        let mut object = manifest(user_set_bits);
        let patch = call_webhook(policies, Hook::Mutate, &object, stored).patch;
        json_patch::patch(&mut object, &patch).unwrap();
        assert_eq!(
            call_webhook(policies, Hook::Validate, &object, stored).denial,
            None,
            "{user_set_bits:03b} over {stored:?}"
        );
        object
    }

    #[test]
    fn user_takes_over_and_releases_any_values_without_a_restart() {
        let policies = Policies::profile("production").unwrap();
        let created = admit(&policies, 0, None);
        for first in 0..7 {
            let stored = admit(&policies, first, Some(&created));
            for second in 0..8 {
                let updated = admit(&policies, second, Some(&stored));
                assert_eq!(updated["spec"], created["spec"], "{first:03b}, then {second:03b}");
                assert_eq!(admit(&policies, second, Some(&updated)), updated, "{first:03b}, then {second:03b} twice");
            }
            let mut missed = manifest(0);
            missed["metadata"] = stored["metadata"].clone();
            assert!(
                call_webhook(&policies, Hook::Validate, &missed, Some(&stored))
                    .denial
                    .unwrap()
                    .starts_with("try again")
            );
        }
    }
}
