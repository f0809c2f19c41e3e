//! The preview: the result that a request under the mode `observe` or `warn` would have had under `enforce`. A preview
//! goes only to the log and the metrics.

use super::findings::RuleActions;
use super::outcome::Outcome;
use crate::engine::{Request, Verdict};

/// A verdict, with the preview of the result under `enforce` if a preview was computed.
pub(crate) struct VerdictWithPreview {
    pub(crate) verdict: Verdict,
    pub(crate) preview: Option<Preview>,
}

impl From<Verdict> for VerdictWithPreview {
    fn from(verdict: Verdict) -> Self {
        Self { verdict, preview: None }
    }
}

/// The combined result that the mutating and the validating webhook would give in the mode `enforce`.
#[derive(Debug)]
pub(crate) struct Preview {
    pub(crate) outcome: Outcome,
    pub(crate) rule_actions: RuleActions,
}

impl Preview {
    /// All outcomes that a preview can have.
    pub(crate) const OUTCOMES: [Outcome; 5] =
        [Outcome::Allowed, Outcome::Warned, Outcome::Patched, Outcome::Denied, Outcome::Failed];

    /// Combines the verdict of the mutation with the verdict of validating the patched object.
    pub(crate) fn new(mutating_verdict: &Verdict, validating_verdict: &Verdict) -> Self {
        let outcome = match Outcome::from_verdict(validating_verdict) {
            Outcome::Denied => Outcome::Denied,
            _ if !mutating_verdict.patch.is_empty() => Outcome::Patched,
            outcome => outcome,
        };
        Self {
            outcome,
            rule_actions: RuleActions::from_verdict(mutating_verdict)
                .merged_with(RuleActions::from_verdict(validating_verdict)),
        }
    }

    /// Returns the result of a preview that timed out or failed.
    pub(crate) fn failed() -> Self {
        Self { outcome: Outcome::Failed, rule_actions: RuleActions::default() }
    }

    /// Returns true if a request needs a preview: it was allowed, and has findings of its own. The Pods and volume
    /// claims that a controller creates only repeat their workload's findings, and `enforce` would neither patch nor
    /// deny them.
    pub(crate) fn is_needed_for_request(request: &Request, verdict: &Verdict) -> bool {
        let is_derived = verdict.made_by.is_some() || request.target.kind == "PersistentVolumeClaim";
        !is_derived && !verdict.judged.is_empty() && verdict.denial.is_none()
    }
}
