//! The last step from a review to the answer that a door sends.

use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

use super::findings::evaluate::Scope;
use super::request::kind::RequestKind;
use super::request::options::{CachedReads, PriorSource, ReviewOptions};
use super::request::review::Review;
use super::verdict::{Answer, FIXED, Hook, Judged, Request, Verdict};
use super::{message, planned};
use crate::patch::ownership::receipt::{keeps_ownership, receipt_for};
use crate::patch::ownership::{MarkContent, MarkedObject, ParsedMark};
use crate::patch::resource::{exposes_mark, hide_mark};
use crate::patch::{self, plan};
use crate::policy::Policies;
use crate::rules::ruleset;
use crate::workload::Surroundings;

/// Decides a review. Each patch of a marked workload passes here and gets its receipt, whichever way it was made.
pub(super) fn answer_review(policies: &Policies, review: Review, sent: &Arc<Value>) -> Answer {
    if review.hook == Hook::Validate {
        return review.answer(policies);
    }
    let ran_redis = !review.old.is_empty() || review.has_owned_values();
    let is_guarded = review.kind == RequestKind::Workload && !review.is_simulation() && ran_redis;
    let runs_redis = !review.new.is_empty();
    let operator = review.operator;
    let stored = review.past.object.clone().zip(review.prior_mark.clone());
    let is_alone = ruleset::denies_alone(review.answering_policy(policies).ruleset);
    let next = (is_alone && review.kind == RequestKind::Workload).then(|| Validation::after(&review));
    let mut verdict = planned::decide(policies, review, sent);
    // A refused object is not stored, so its sender must not read that it was changed.
    if !verdict.warnings.is_empty() && next.is_some_and(|next| next.refuses(policies, sent, &verdict)) {
        verdict.warnings.clear();
    }
    if is_alone && (!verdict.audit_annotations.contains_key(FIXED) || !runs_redis) {
        message::sign(&mut verdict.warnings); // The list of changes names Plimsoll itself.
    }
    let Some(stored) = stored.as_ref().map(|(object, mark)| mark.on(object)) else { return verdict.into() };
    if !is_guarded || verdict.patch.is_empty() || !stored.has_mark() {
        return verdict.into();
    }
    let mut object = Arc::clone(sent);
    if json_patch::patch(Arc::make_mut(&mut object), &verdict.patch).is_err() {
        return verdict.into();
    }
    write_receipt(stored, &mut object, runs_redis);
    if let Some(operator) = operator
        && !exposes_mark(operator, stored.object)
    {
        hide_mark(operator, Arc::make_mut(&mut object));
    }
    verdict.patch = patch::diff(sent, &object);
    verdict.into()
}

/// Writes the receipt into the patched object of an update. An update that changes no ownership keeps the stored receipt.
fn write_receipt(stored: MarkedObject, patched: &mut Arc<Value>, runs_redis: bool) {
    let mark = ParsedMark::read(patched);
    let keeps_ownership = if plan::has_plan(patched) {
        let unfolded = plan::unfolded(patched);
        keeps_ownership(stored, ParsedMark::read(&unfolded).on(&unfolded))
    } else {
        keeps_ownership(stored, mark.on(patched))
    };
    if !keeps_ownership && !runs_redis {
        return;
    }
    let receipt = if keeps_ownership { stored.mark.content.receipt.clone() } else { Some(receipt_for(stored.object)) };
    if receipt != mark.content.receipt {
        MarkContent { receipt, ..mark.content }.write(Arc::make_mut(patched));
    }
}

/// The validation that follows a mutation.
struct Validation<'a> {
    request: &'a Request,
    surroundings: Surroundings<'a>,
    now: Option<Timestamp>,
    is_dry_run: bool,
}

impl<'a> Validation<'a> {
    fn after(mutation: &Review<'a>) -> Self {
        let Review { request, surroundings, now, is_dry_run, .. } = *mutation;
        Self { request, surroundings, now, is_dry_run }
    }

    /// Returns true if it denies the object with the mutation's patch.
    fn refuses(&self, policies: &Policies, sent: &Value, mutation: &Verdict) -> bool {
        let mut patched = sent.clone();
        if json_patch::patch(&mut patched, &mutation.patch).is_err() {
            return false;
        }
        let request = Request { object: plan::unfolded(&Arc::new(patched)), ..self.request.clone() };
        let options = ReviewOptions {
            scope: Scope::Denying,
            now: self.now,
            is_dry_run: self.is_dry_run,
            is_lone_edit: false,
            prior: PriorSource::Inventory,
        };
        let review = Review::read(Hook::Validate, &request, self.surroundings, options, CachedReads::default());
        review.answer(policies).verdict.judged.iter().any(Judged::is_denied)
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

    /// Returns a manifest in which each bit of `own` takes over one of the values that Plimsoll writes.
    fn manifest(own: u8) -> Value {
        let mut server = json!({
            "name": "redis", "image": "redis:7.4.11", "args": ["--save", ""],
            "resources": {"requests": {"memory": "256Mi"}, "limits": {"memory": "1Gi"}},
            "readinessProbe": {"tcpSocket": {"port": 6379}, "timeoutSeconds": 1},
        });
        if own & 1 != 0 {
            server["args"] = json!(["--save", "", "--maxmemory", "768mb"]);
        }
        if own & 2 != 0 {
            server["resources"]["requests"]["memory"] = json!("1Gi");
        }
        if own & 4 != 0 {
            server["readinessProbe"]["timeoutSeconds"] = json!(5);
        }
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "cart", "namespace": "shop"},
            "spec": {"template": {"spec": {"containers": [server]}}}})
    }

    /// Asks a hook as `kubectl replace` does. Only its field manager tells that the object is a manifest.
    fn ask(policies: &Policies, hook: Hook, object: &Value, stored: Option<&Value>) -> Verdict {
        let sender = Sender { manager: "kubectl-replace".to_owned(), ..Sender::default() };
        let resolution = Resolution::new(policies.clone(), hook, request(object, stored), Snapshot::new());
        resolution.with_sender(Some(Arc::new(sender))).finish(&mut |lookup| Snapshot::complete([]).answer(lookup))
    }

    #[track_caller]
    fn admit(policies: &Policies, own: u8, stored: Option<&Value>) -> Value {
        let mut object = manifest(own);
        let patch = ask(policies, Hook::Mutate, &object, stored).patch;
        json_patch::patch(&mut object, &patch).unwrap();
        assert_eq!(ask(policies, Hook::Validate, &object, stored).denial, None, "{own:03b} over {stored:?}");
        object
    }

    #[test]
    fn any_values_are_taken_over_and_given_back_without_a_restart() {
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
            assert!(ask(&policies, Hook::Validate, &missed, Some(&stored)).denial.unwrap().starts_with("try again"));
        }
    }
}
