//! Turns a review into its verdict. An exempt user's request is allowed, a mutation patches, and a validation denies or
//! warns.

use super::mutate::mutate;
use super::request::exempt::is_user_exempt;
use super::request::review::Review;
use super::validate::validate;
use super::verdict::{Hook, Judged, Verdict};
use crate::policy::Policies;

impl Review<'_> {
    /// Returns the verdict, based on the objects read so far. [`Hook::Mutate`] never denies, and [`Hook::Validate`]
    /// never patches.
    pub(crate) fn decide(self, policies: &Policies) -> Verdict {
        if self.is_exempt(policies) {
            return Verdict::default();
        }
        let made_by = if self.new.is_empty() || self.operator.is_some() { None } else { self.maker };
        let verdict = match self.hook {
            Hook::Mutate if self.must_stay_as_sent() => mutate(&policies.without_new_fixes(), self),
            Hook::Mutate => mutate(policies, self),
            Hook::Validate => validate(policies, &self),
        };
        Verdict { made_by, ..verdict }
    }

    /// Returns the findings of a validation with their actions.
    pub(super) fn list_validated_findings(&self, policies: &Policies) -> Vec<Judged> {
        if self.is_exempt(policies) { Vec::new() } else { validate(policies, self).judged }
    }

    fn is_exempt(&self, policies: &Policies) -> bool {
        self.is_allowed_unchanged || is_user_exempt(policies, self)
    }
}
