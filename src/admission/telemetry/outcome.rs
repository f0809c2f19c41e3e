//! The outcome of a review.

use crate::engine::Verdict;

/// The outcome of a review, as reported in the metrics and the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The request was allowed without running the engine, for example because it does not concern Redis.
    Skipped,
    Allowed,
    Warned,
    Patched,
    Denied,
    /// The review had an internal error or exceeded its budget, so `onError` or `onBudget` decided the response.
    Failed,
}

impl Outcome {
    pub(crate) fn from_verdict(verdict: &Verdict) -> Self {
        if verdict.denial.is_some() {
            Self::Denied
        } else if !verdict.patch.is_empty() {
            Self::Patched
        } else if !verdict.warnings.is_empty() {
            Self::Warned
        } else {
            Self::Allowed
        }
    }

    /// Returns the value of the metric label `result`.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Skipped => "skipped",
            Self::Allowed => "allowed",
            Self::Warned => "warned",
            Self::Patched => "patched",
            Self::Denied => "denied",
            Self::Failed => "error",
        }
    }
}
