//! The answer to a request that could not be checked: what `onError` and `onBudget` say.

use serde_json::value::RawValue;

use super::no_verdict::NoVerdict;
use super::policy_review::is_policy_object;
use crate::admission::decode::outline::{is_deletion, leaves_pods_alone};
use crate::admission::envelope::{self, AdmissionRequest};
use crate::admission::limits::memory::MemoryBudget;
use crate::engine::{Hook, Verdict};
use crate::kubernetes::tree_bytes;
use crate::policy::{OnBudget, OnError, Policies};

/// A review holds an object as received, as it would be patched, and what was understood of it: measured, as much as this many
/// trees.
pub(crate) const TREES_PER_OBJECT: usize = 12;
/// A policy is never patched, and has no model.
const TREES_PER_POLICY: usize = 3;

/// A request that could not be checked.
pub(crate) struct Fallback<'a> {
    pub(crate) hook: Hook,
    pub(crate) request: &'a AdmissionRequest<'a>,
    pub(crate) policies: &'a Policies,
    pub(crate) memory: &'a MemoryBudget,
}

/// The bytes that a review takes for the trees of its objects.
pub(crate) fn review_bytes(request: &AdmissionRequest<'_>) -> usize {
    let objects = [request.object, request.old_object].into_iter().flatten();
    let trees = if is_policy_object(request) { TREES_PER_POLICY } else { TREES_PER_OBJECT };
    objects.map(|raw| tree_bytes(raw.get())).sum::<usize>().saturating_mul(trees)
}

impl Fallback<'_> {
    /// Mutation never denies: validation catches what it skipped.
    pub(crate) fn answer(&self, error: &NoVerdict) -> Result<Vec<u8>, serde_json::Error> {
        let uid = &self.request.uid;
        let is_denied = match error {
            NoVerdict::OverBudget(_) => self.is_denied_over_budget(),
            _ => self.policies.on_error(&self.request.namespace) == OnError::Deny,
        };
        if self.hook == Hook::Mutate || !is_denied {
            let warnings = vec![format!("{error}: it was not checked")];
            return envelope::write_verdict(uid, &Verdict { warnings, ..Verdict::default() });
        }
        match error {
            NoVerdict::OverBudget(_) => {
                let denial = Some(format!("{error} (onBudget: deny)"));
                envelope::write_verdict(uid, &Verdict { denial, ..Verdict::default() })
            }
            _ => envelope::write_internal_error(uid, &format!("{error} (onError: deny)")),
        }
    }

    /// Whether an object that takes too much is refused. Who can't help it is not: what is stored takes too much as well, or
    /// the Pods stay as they are. But no object grows into one that is never checked again.
    fn is_denied_over_budget(&self) -> bool {
        self.policies.on_budget(&self.request.namespace) == OnBudget::Deny
            && self.fits_alone(self.request.old_object)
            && !is_deletion(self.request)
            && !(leaves_pods_alone(self.request) && self.fits_alone(self.request.object))
    }

    fn fits_alone(&self, object: Option<&RawValue>) -> bool {
        object.is_none_or(|object| self.memory.holds(tree_bytes(object.get()).saturating_mul(TREES_PER_OBJECT)))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::admission::review::no_verdict::Spent;

    /// The response where there is no verdict for this reason.
    fn answer(error: &NoVerdict, spec: &str, hook: Hook, body: &str) -> Value {
        let policy =
            format!("apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {{name: mine}}\nspec: {spec}\n");
        let policies = Policies::parse(&[("mine.yaml".to_owned(), policy)]).unwrap();
        let request = AdmissionRequest::read(body.as_bytes()).unwrap();
        let memory = MemoryBudget::new(64 << 20);
        let unchecked = Fallback { hook, request: &request, policies: &policies, memory: &memory };
        serde_json::from_slice::<Value>(&unchecked.answer(error).unwrap()).unwrap()["response"].clone()
    }

    /// A review of an object, and of what is stored.
    fn body(object: &str, old: &str) -> String {
        let head =
            r#"{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","request":{"uid":"u-1","namespace":"shop""#;
        format!(r#"{head},"operation":"UPDATE","object":{object},"oldObject":{old}}}}}"#)
    }

    #[test]
    fn an_internal_error_follows_on_error_and_never_denies_at_mutation() {
        let after_panic = |policy, hook| answer(&NoVerdict::Panic, policy, hook, &body("{}", "null"));
        let allowed = after_panic("{onError: allow}", Hook::Validate);
        assert_eq!(allowed["allowed"], true);
        assert!(allowed["warnings"][0].as_str().unwrap().contains("was not checked"), "{allowed}");
        let denied = after_panic("{onError: deny}", Hook::Validate);
        assert_eq!((&denied["allowed"], &denied["status"]["code"]), (&false.into(), &500.into()));
        assert_eq!(after_panic("{onError: deny}", Hook::Mutate)["allowed"], true);
    }

    #[test]
    fn who_takes_too_much_is_denied_only_for_what_he_changed() {
        let denies = |policy, hook, object: &str, old: &str| {
            let answer = answer(&NoVerdict::OverBudget(Spent::Memory), policy, hook, &body(object, old));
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
        assert!(!denies("{onError: deny}", Hook::Validate, other, small));
    }
}
