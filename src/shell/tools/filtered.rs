//! The result of a simulated command: its output and its exit status.

use crate::needs::Needs;
use crate::shell::text::{PartialText, TextShape};
use crate::shell::tools::unseen::make_unknown_text;

/// The standard output and the exit status of a simulated command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CommandOutput {
    pub(crate) output: PartialText,
    /// True if the exit status is 0; `None` if it is unknown.
    pub(crate) status: Option<bool>,
}

impl CommandOutput {
    /// Returns the result of a command that prints `output` and succeeds.
    pub(super) fn success(output: impl Into<PartialText>) -> Self {
        Self { output: output.into(), status: Some(true) }
    }

    /// Returns the result of a command that fails and prints nothing.
    pub(super) fn failure() -> Self {
        Self { output: PartialText::default(), status: Some(false) }
    }

    /// Returns the result of a command whose output and exit status are unknown.
    pub(super) fn unknown(needs: &Needs) -> Self {
        Self { output: make_unknown_text(TextShape::Any, needs), status: None }
    }
}
