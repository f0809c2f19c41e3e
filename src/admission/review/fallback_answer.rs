//! Answers a request that could not be checked, according to the policy's `onError` and `onBudget`.

use serde_json::value::RawValue;

use super::no_verdict::{ExhaustedResource, NoVerdict};
use super::policy_review::is_for_policy_or_exception;
use crate::admission::decode::outline::{is_pod_template_unchanged, is_update_during_deletion};
use crate::admission::envelope::{self, AdmissionRequest};
use crate::admission::limits::memory::MemoryBudget;
use crate::engine::{Hook, Verdict, has_sign_of_redis};
use crate::kubernetes::estimate_parsed_json_bytes;
use crate::policy::{OnBudget, OnError, Policies};

/// The measured memory of a review, as a multiple of the size of the parsed object. A review keeps the received object,
/// the patched object and the model.
pub(crate) const OBJECT_MEMORY_FACTOR: usize = 12;
/// The memory of a policy's review, as a multiple of the size of the parsed policy. The factor is lower than for other
/// objects, because a policy is never patched and has no model.
const POLICY_MEMORY_FACTOR: usize = 3;

/// A request that could not be checked.
pub(crate) struct UncheckedRequest<'a> {
    pub(crate) hook: Hook,
    pub(crate) request: &'a AdmissionRequest<'a>,
    pub(crate) policies: &'a Policies,
    pub(crate) memory: &'a MemoryBudget,
}

/// Estimates the bytes of memory that a review needs for the received and the stored object.
pub(crate) fn estimate_review_memory(request: &AdmissionRequest<'_>) -> usize {
    let objects = [request.object, request.old_object].into_iter().flatten();
    let factor = if is_for_policy_or_exception(request) { POLICY_MEMORY_FACTOR } else { OBJECT_MEMORY_FACTOR };
    objects.map(|raw| estimate_parsed_json_bytes(raw.get())).sum::<usize>().saturating_mul(factor)
}

impl UncheckedRequest<'_> {
    /// Serializes the response for a request without a verdict. The mutating webhook always allows such a request,
    /// because the validating webhook runs afterwards and can still deny it. An object without a sign of Redis is
    /// never denied.
    pub(crate) fn serialize_fallback_response(&self, error: &NoVerdict) -> Result<Vec<u8>, serde_json::Error> {
        let uid = &self.request.uid;
        let is_denied = match error {
            NoVerdict::OverBudget(_) => self.should_deny_request_over_budget(),
            _ => self.policies.on_error(&self.request.namespace) == OnError::Deny,
        };
        if self.hook == Hook::Mutate || !is_denied || !self.shows_redis() {
            let warnings = vec![format!("{error}: it was not checked")];
            return envelope::write_verdict(uid, &Verdict { warnings, ..Verdict::default() });
        }
        match error {
            NoVerdict::OverBudget(resource) => {
                let must_retry = *resource == ExhaustedResource::Time;
                let advice = if must_retry { "; the webhook may be busy, so try again" } else { "" };
                let denial = Some(format!("{error} (onBudget: deny){advice}"));
                envelope::write_verdict(uid, &Verdict { denial, must_retry, ..Verdict::default() })
            }
            _ => envelope::write_internal_error(uid, &format!("{error} (onError: deny)")),
        }
    }

    /// Returns true if a request that exceeds the budget must be denied under `onBudget: deny`.
    ///
    /// A request that is not at fault is allowed: the stored object is already too large, the object is being deleted,
    /// or the Pod template is unchanged. The last case requires that the received object fits the budget, so that an
    /// object can't grow to a size at which it is never checked again.
    fn should_deny_request_over_budget(&self) -> bool {
        self.policies.on_budget(&self.request.namespace) == OnBudget::Deny
            && self.fits_memory_budget(self.request.old_object)
            && !is_update_during_deletion(self.request)
            && !(is_pod_template_unchanged(self.request) && self.fits_memory_budget(self.request.object))
    }

    fn shows_redis(&self) -> bool {
        let kind = &self.request.kind;
        self.request.object.is_some_and(|object| has_sign_of_redis(&kind.group, &kind.kind, object))
    }

    fn fits_memory_budget(&self, object: Option<&RawValue>) -> bool {
        object.is_none_or(|object| {
            self.memory
                .fits_namespace_limit(estimate_parsed_json_bytes(object.get()).saturating_mul(OBJECT_MEMORY_FACTOR))
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::admission::review::no_verdict::ExhaustedResource;

    /// Returns the response of `hook` to a request that failed with `error`, under a policy with `spec`.
    fn fallback_response(error: &NoVerdict, spec: &str, hook: Hook, body: &str) -> Value {
        let policy =
            format!("apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {{name: mine}}\nspec: {spec}\n");
        let policies = Policies::parse(&[("mine.yaml".to_owned(), policy)]).unwrap();
        let request = AdmissionRequest::read(body.as_bytes()).unwrap();
        let memory = MemoryBudget::new(64 << 20);
        let unchecked = UncheckedRequest { hook, request: &request, policies: &policies, memory: &memory };
        serde_json::from_slice::<Value>(&unchecked.serialize_fallback_response(error).unwrap()).unwrap()["response"]
            .clone()
    }

    /// Returns the AdmissionReview of an update from `old` to `object`. Its kind is a sign of Redis.
    fn update_body(object: &str, old: &str) -> String {
        let head =
            r#"{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","request":{"uid":"u-1","namespace":"shop""#;
        let kind = r#"{"group":"valkey.io","version":"v1alpha1","kind":"ValkeyCluster"}"#;
        format!(r#"{head},"kind":{kind},"operation":"UPDATE","object":{object},"oldObject":{old}}}}}"#)
    }

    #[test]
    fn an_internal_error_follows_on_error_and_never_denies_at_mutation() {
        let after_panic = |policy, hook| fallback_response(&NoVerdict::Panic, policy, hook, &update_body("{}", "null"));
        let allowed = after_panic("{onError: allow}", Hook::Validate);
        assert_eq!(allowed["allowed"], true);
        assert!(allowed["warnings"][0].as_str().unwrap().contains("was not checked"), "{allowed}");
        let denied = after_panic("{onError: deny}", Hook::Validate);
        assert_eq!((&denied["allowed"], &denied["status"]["code"]), (&false.into(), &500.into()));
        assert_eq!(after_panic("{onError: deny}", Hook::Mutate)["allowed"], true);
    }

    #[test]
    fn a_refusal_for_lack_of_time_says_to_try_again() {
        let body = update_body(r#"{"spec":{"template":{}}}"#, "null");
        let late = NoVerdict::OverBudget(ExhaustedResource::Time);
        let status = &fallback_response(&late, "{onBudget: deny}", Hook::Validate, &body)["status"];
        assert!(status["code"] == 429 && status["message"].as_str().unwrap().ends_with("try again"), "{status}");
    }

    #[test]
    fn denies_an_over_budget_request_only_if_its_change_is_at_fault() {
        let denies = |policy, hook, object: &str, old: &str| {
            let answer = fallback_response(
                &NoVerdict::OverBudget(ExhaustedResource::Memory),
                policy,
                hook,
                &update_body(object, old),
            );
            answer["allowed"] == false && answer["status"]["code"] == 403
        };
        let (small, other) = (r#"{"spec":{"template":{}}}"#, r#"{"spec":{"template":{"spec":{}}}}"#);
        let huge = format!(r#"{{"spec":{{"template":[{}0]}}}}"#, "0,".repeat(1_000_000));
        let deny = "{onBudget: deny}";
        assert!(denies(deny, Hook::Validate, other, "null"));
        assert!(denies(deny, Hook::Validate, other, small));
        assert!(!denies(deny, Hook::Validate, small, small), "its Pods stay as they are");
        assert!(!denies(deny, Hook::Validate, other, &huge), "what is stored takes too much as well");
        let padded = huge.replace("template", r#"template":{},"padding"#);
        assert!(denies(deny, Hook::Validate, &padded, small), "the next update would pass unchecked");
        let deleted = padded.replacen('{', r#"{"metadata":{"deletionTimestamp":"2027-01-01T00:00:00Z"},"#, 1);
        assert!(!denies(deny, Hook::Validate, &deleted, other));
        assert!(!denies(deny, Hook::Mutate, other, small));
        assert!(!denies("{onBudget: deny, mode: warn}", Hook::Validate, other, small));
        assert!(!denies("{onError: deny, onBudget: warn}", Hook::Validate, other, small));
    }
}
