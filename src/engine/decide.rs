//! From a review to its verdict: whoever is exempt passes, a mutation patches, a validation denies or warns.

use super::mutate::mutate;
use super::request::exempt::is_exempt;
use super::request::review::Review;
use super::validate::validate;
use super::verdict::{Answer, Hook, Verdict};
use crate::policy::Policies;

impl Review<'_> {
    /// The verdict, by what was read. Never denies at [`Hook::Mutate`], never patches at [`Hook::Validate`].
    pub(crate) fn decide(self, policies: &Policies) -> Verdict {
        self.answer(policies).verdict
    }

    pub(super) fn answer(self, policies: &Policies) -> Answer {
        if self.passes || is_exempt(policies, &self) {
            return Answer::default();
        }
        let made_by = if self.new.is_empty() || self.operator.is_some() { None } else { self.maker };
        let mut answer: Answer = match self.hook {
            Hook::Mutate => mutate(policies, self).into(),
            Hook::Validate => validate(policies, &self),
        };
        answer.verdict.made_by = made_by;
        answer
    }
}
