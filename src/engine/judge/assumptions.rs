//! Splits the assumptions from a finding's message.

use crate::rules::{Violation, ViolationRemark};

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
