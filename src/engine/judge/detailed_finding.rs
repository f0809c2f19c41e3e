//! The engine's complete result for a finding on a manifest or a stored object.

use crate::engine::assess::assessment::Assessment;
use crate::engine::verdict::Judged;
use crate::policy::{Action, Policies};
use crate::rules::{BriefText, Ruleset, Violation, ViolationRemark};

/// A judged finding, with the details for which the public [`Judged`] has no field.
#[derive(Debug, Clone)]
pub(crate) struct DetailedFinding {
    pub(crate) judged: Judged,
    pub(crate) fail_adjustments: FailAdjustments,
    pub(crate) assumed: Option<MessageWithAssumptions>,
    /// The short form of the finding's text.
    pub(crate) brief: BriefText,
}

impl From<Judged> for DetailedFinding {
    fn from(judged: Judged) -> Self {
        Self { judged, fail_adjustments: FailAdjustments::default(), assumed: None, brief: BriefText::default() }
    }
}

impl DetailedFinding {
    /// Lowers the finding's action to `audit`, for a namespace in which the webhook is never called.
    pub(crate) fn lower_action_to_audit(&mut self) {
        self.judged.cap_action_at_audit();
        self.fail_adjustments.counted_action = None;
    }
}

/// A finding's message, split into the problem and the assumptions that follow it. A report prints the assumptions only
/// once for findings that it groups together.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct MessageWithAssumptions {
    pub(crate) fault: String,
    /// The short message without the assumption under which the manifest was rendered; `None` if there is no such
    /// assumption.
    pub(crate) without_caveat: Option<String>,
    pub(crate) assumptions: Vec<ViolationRemark>,
}

impl MessageWithAssumptions {
    /// Adds `rendering_assumption`, the assumption under which the manifest was rendered, to the remarks of `violation`. Returns
    /// the split message; `None` if the violation has no assumptions.
    pub(super) fn add_rendering_assumption(
        violation: &mut Violation,
        rendering_assumption: Option<&str>,
    ) -> Option<Self> {
        let Some(assuming) = rendering_assumption else { return Self::from_violation(violation) };
        let brief = violation.format_brief_text().message.unwrap_or_else(|| violation.clone().into_finding().message);
        violation.remarks.push(ViolationRemark::Assumption(assuming.to_owned()));
        Some(Self { without_caveat: Some(brief), ..Self::from_violation(violation)? })
    }

    pub(super) fn from_violation(violation: &Violation) -> Option<Self> {
        let is_assumption = |remark: &ViolationRemark| matches!(remark, ViolationRemark::Assumption(_));
        if !violation.remarks.iter().any(is_assumption) {
            return None;
        }
        let mut without_assumptions = violation.clone();
        let assumptions = without_assumptions.remarks.extract_if(.., |remark| is_assumption(remark)).collect();
        Some(Self { without_caveat: None, fault: without_assumptions.into_finding().message, assumptions })
    }
}

/// The adjustments that decide if a finding fails a run, beyond its severity and the webhook's action.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct FailAdjustments {
    /// The action that `--fail-on` uses instead of the webhook's action.
    pub(crate) counted_action: Option<Action>,
    /// The minimum ruleset that the policy has to select before the finding fails a run.
    pub(crate) ruleset_to_count: Option<Ruleset>,
    /// The ruleset under which the policy would take a stronger action for the finding.
    pub(crate) ruleset_to_raise: Option<Ruleset>,
}

impl FailAdjustments {
    /// Computes the adjustments for a finding for which the webhook takes `action`.
    pub(super) fn for_finding(policies: &Policies, assessment: &Assessment, action: Action) -> Self {
        let Assessment { policy, violation, .. } = assessment;
        let is_proven = violation.needs.is_none() && assessment.assumed_fact.is_none();
        let is_denied = policy.action_and_fallback_for(violation).0 == Action::Deny
            && policies.effective_mode_of_policy(policy).cap() == Action::Deny;
        Self {
            counted_action: (is_denied && is_proven && action != Action::Mutate).then_some(Action::Deny),
            ..Self::default()
        }
    }
}
