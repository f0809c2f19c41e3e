//! Decides which findings fail a run: those with a minimum severity, or those with a minimum admission action.

use crate::policy::Action;
use crate::rules::Severity;

/// The threshold at which a finding fails a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Gate {
    /// A finding fails the run if it has at least this severity.
    Severity(Severity),
    /// A finding fails the run if the webhook's action on it is at least this strong.
    Action(Action),
}

impl Default for Gate {
    fn default() -> Self {
        Self::Severity(Severity::Medium)
    }
}

impl Gate {
    /// Returns true if an unsuppressed finding with this severity and action fails a run.
    #[must_use]
    pub(crate) fn fails(self, severity: Severity, action: Action) -> bool {
        match self {
            Self::Severity(lowest) => severity >= lowest,
            Self::Action(weakest) => action >= weakest,
        }
    }
}
