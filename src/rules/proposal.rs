//! [`ProposedFix`], which extends the public [`Fix`] with data that is internal to the engine.

use super::finding::{Applicability, Fix};
use super::remark::Remark;
use super::remedy::{Remedy, word_remedies};
use super::step::{Step, word_steps};

/// A fix that a rule proposes, with its steps, advice options and remarks still as data.
#[derive(Debug, Clone)]
pub(crate) struct Proposal {
    pub(crate) fix: Fix,
    /// The changes that the fix makes or describes; empty if the advice options contain them.
    pub(super) steps: Vec<Step>,
    /// The options that the fix's description offers; empty if the fix's edits are the only option, or if the fix is a
    /// single decision for the user.
    pub(super) remedies: Vec<Remedy>,
    pub(super) remarks: Vec<Remark>,
}

impl Proposal {
    /// Returns a manual fix that lists options from which the user has to choose.
    pub(crate) fn by_hand(options: Vec<Remedy>) -> Self {
        let fix = Fix::display(&word_remedies(&options, None));
        Self { remedies: options, ..fix.into() }
    }

    /// Returns a fix that consists of one step and is described by that step's text.
    pub(super) fn of_step(applicability: Applicability, step: Step) -> Self {
        Self::from(Fix::new(applicability, &word_steps(std::slice::from_ref(&step), None))).adding(step)
    }

    /// Adds a step that replaces no value that the user wrote. The step's edits are added to the public [`Fix`] too,
    /// unless the fix is manual.
    pub(super) fn adding(mut self, step: Step) -> Self {
        if self.fix.applicability != Applicability::Display {
            self.fix = step.list_own_edits().into_iter().flatten().fold(self.fix, Fix::edit);
        }
        self.steps.push(step);
        self
    }

    /// Sets whether the fix replaces a value that the user wrote.
    pub(super) fn replacing(mut self, replaces_user_value: bool) -> Self {
        self.fix.replaces = replaces_user_value;
        self
    }

    /// Replaces the fix's description with a list of options, of which the fix's edits implement the first.
    pub(crate) fn offering(mut self, options: Vec<Remedy>) -> Self {
        self.fix = self.fix.described(&word_remedies(&options, None));
        self.steps.clear();
        self.remedies = options;
        self.remarks.retain(|remark| remark.cost().is_some());
        self
    }

    pub(crate) fn remark(mut self, remark: Remark) -> Self {
        self.remarks.push(remark);
        self
    }
}

impl Fix {
    /// Converts the fix into a [`ProposedFix`] that has the edits of `step`.
    pub(super) fn taking(self, step: Step) -> Proposal {
        Proposal::from(self).adding(step)
    }
}

impl From<Fix> for Proposal {
    fn from(fix: Fix) -> Self {
        Self { fix, steps: Vec::new(), remedies: Vec::new(), remarks: Vec::new() }
    }
}

impl<R: Into<Remedy>> From<R> for Proposal {
    fn from(option: R) -> Self {
        Self::by_hand(vec![option.into()])
    }
}
