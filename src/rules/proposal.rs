//! [`ProposedFix`], which extends the public [`Fix`] with data that is internal to the engine.

use super::finding::{Applicability, Fix};
use super::remark::ViolationRemark;
use super::remedy::{AdviceOption, format_advice_options};
use super::step::{AdviceStep, format_steps_as_sentence};

/// A fix that a rule proposes, with its steps, advice options and remarks still as data.
#[derive(Debug, Clone)]
pub(crate) struct ProposedFix {
    pub(crate) fix: Fix,
    /// The changes that the fix makes or describes; empty if the advice options contain them.
    pub(super) steps: Vec<AdviceStep>,
    /// The options that the fix's description offers; empty if the fix's edits are the only option, or if the fix is a
    /// single decision for the user.
    pub(super) options: Vec<AdviceOption>,
    pub(super) remarks: Vec<ViolationRemark>,
}

impl ProposedFix {
    /// Returns a manual fix that lists options from which the user has to choose.
    pub(crate) fn manual_from_options(options: Vec<AdviceOption>) -> Self {
        let fix = Fix::display(&format_advice_options(&options, None));
        Self { options, ..fix.into() }
    }

    /// Returns a fix that consists of one step and is described by that step's text.
    pub(super) fn from_step(applicability: Applicability, step: AdviceStep) -> Self {
        Self::from(Fix::new(applicability, &format_steps_as_sentence(std::slice::from_ref(&step), None)))
            .with_step(step)
    }

    /// Adds a step that replaces no value that the user wrote. The step's edits are added to the public [`Fix`] too,
    /// unless the fix is manual.
    pub(super) fn with_step(mut self, step: AdviceStep) -> Self {
        if self.fix.applicability != Applicability::Display {
            self.fix = step.to_edits_if_self_contained().into_iter().flatten().fold(self.fix, Fix::edit);
        }
        self.steps.push(step);
        self
    }

    /// Sets whether the fix replaces a value that the user wrote.
    pub(super) fn with_replaces_user_value(mut self, replaces_user_value: bool) -> Self {
        self.fix.replaces = replaces_user_value;
        self
    }

    /// Replaces the fix's description with a list of options, of which the fix's edits implement the first.
    pub(crate) fn with_advice_options(mut self, options: Vec<AdviceOption>) -> Self {
        self.fix = self.fix.described(&format_advice_options(&options, None));
        self.steps.clear();
        self.options = options;
        self.remarks.retain(|remark| remark.as_cost().is_some());
        self
    }

    pub(crate) fn with_remark(mut self, remark: ViolationRemark) -> Self {
        self.remarks.push(remark);
        self
    }
}

impl Fix {
    /// Converts the fix into a [`ProposedFix`] that has the edits of `step`.
    pub(super) fn with_step(self, step: AdviceStep) -> ProposedFix {
        ProposedFix::from(self).with_step(step)
    }
}

impl From<Fix> for ProposedFix {
    fn from(fix: Fix) -> Self {
        Self { fix, steps: Vec::new(), options: Vec::new(), remarks: Vec::new() }
    }
}

impl<R: Into<AdviceOption>> From<R> for ProposedFix {
    fn from(option: R) -> Self {
        Self::manual_from_options(vec![option.into()])
    }
}
