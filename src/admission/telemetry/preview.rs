//! The result that `enforce` would have given a request which ran in a lower mode. It only goes to the log and the metrics.

use super::findings::RuleActions;
use super::outcome::Outcome;
use crate::engine::{Request, Verdict};

/// A verdict, with its preview if one was made.
pub(crate) struct VerdictWithPreview {
    pub(crate) verdict: Verdict,
    pub(crate) preview: Option<Preview>,
}

impl From<Verdict> for VerdictWithPreview {
    fn from(verdict: Verdict) -> Self {
        Self { verdict, preview: None }
    }
}

/// The combined result of both hooks under `enforce`.
#[derive(Debug)]
pub(crate) struct Preview {
    pub(crate) outcome: Outcome,
    pub(crate) found: RuleActions,
}

impl Preview {
    /// All outcomes that a preview can have.
    pub(crate) const OUTCOMES: [Outcome; 5] =
        [Outcome::Allowed, Outcome::Warned, Outcome::Patched, Outcome::Denied, Outcome::Failed];

    /// Combines the mutation with the validation of the patched object.
    pub(crate) fn new(mutated: &Verdict, validated: &Verdict) -> Self {
        let outcome = match Outcome::from_verdict(validated) {
            Outcome::Denied => Outcome::Denied,
            _ if !mutated.patch.is_empty() => Outcome::Patched,
            outcome => outcome,
        };
        Self { outcome, found: RuleActions::of(mutated).with(RuleActions::of(validated)) }
    }

    /// A preview that ran out of time or failed.
    pub(crate) fn failed() -> Self {
        Self { outcome: Outcome::Failed, found: RuleActions::default() }
    }

    /// Returns true if a validation has findings of its own. The Pods and claims that a controller makes repeat those of
    /// their workload, and `enforce` would neither patch nor deny them.
    pub(crate) fn is_wanted(request: &Request, verdict: &Verdict) -> bool {
        let is_derived = verdict.made_by.is_some() || request.target.kind == "PersistentVolumeClaim";
        !is_derived && !verdict.judged.is_empty() && verdict.denial.is_none()
    }
}
