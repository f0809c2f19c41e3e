//! A fix with the facts for which the released [`Fix`] has no field.

use super::finding::{Applicability, Fix};
use super::remark::Remark;
use super::remedy::{Remedy, word_remedies};
use super::step::{Step, word_steps};

/// A fix as a rule proposes it.
#[derive(Debug, Clone)]
pub(crate) struct Proposal {
    pub(crate) fix: Fix,
    /// The change that the fix makes or describes; empty if the remedies hold it.
    pub(super) steps: Vec<Step>,
    /// The choices that its description offers; empty if the fix's edits are the only one, or if it is one decision.
    pub(super) remedies: Vec<Remedy>,
    pub(super) remarks: Vec<Remark>,
}

impl Proposal {
    /// Returns remedies among which a person has to choose.
    pub(crate) fn by_hand(remedies: Vec<Remedy>) -> Self {
        let fix = Fix::display(&word_remedies(&remedies, None));
        Self { remedies, ..fix.into() }
    }

    /// Returns a fix that takes one step, in that step's words.
    pub(super) fn of_step(trust: Applicability, step: Step) -> Self {
        Self::from(Fix::new(trust, &word_steps(std::slice::from_ref(&step), None))).adding(step)
    }

    /// Adds a step that replaces no value of the user's. The released edits are derived from it, unless the fix is manual.
    pub(super) fn adding(mut self, step: Step) -> Self {
        if self.fix.applicability != Applicability::Display {
            self.fix = step.list_own_edits().into_iter().flatten().fold(self.fix, Fix::edit);
        }
        self.steps.push(step);
        self
    }

    /// Says whether its steps replace a value that the user wrote.
    pub(super) fn replacing(mut self, replaces: bool) -> Self {
        self.fix.replaces = replaces;
        self
    }

    /// Describes it by remedies, of which its edits apply the first.
    pub(crate) fn offering(mut self, remedies: Vec<Remedy>) -> Self {
        self.fix = self.fix.described(&word_remedies(&remedies, None));
        self.steps.clear();
        self.remedies = remedies;
        self.remarks.retain(|remark| remark.cost().is_some());
        self
    }

    pub(crate) fn remark(mut self, remark: Remark) -> Self {
        self.remarks.push(remark);
        self
    }
}

impl Fix {
    /// Gives it the edits of a step.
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
    fn from(remedy: R) -> Self {
        Self::by_hand(vec![remedy.into()])
    }
}
