//! Defines the actions for a finding, such as `warn` or `deny`, and the modes (`observe`, `warn`, `enforce`) that cap
//! them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::rules::Strongest;

/// The action for a finding. The variants are ordered from weakest to strongest, so `min` applies a cap.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    /// The finding is ignored and not reported.
    Off,
    /// The finding is reported, but causes no admission warning, patch or denial.
    Audit,
    /// The finding is returned to the user as an admission warning, and the request is allowed.
    Warn,
    /// The object is patched if a safe fix exists. A finding that remains gets the policy's `otherwise` action.
    Mutate,
    /// The admission request that has the finding is denied.
    Deny,
}

impl Action {
    /// Returns the action's name in policies and in output.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Audit => "audit",
            Self::Warn => "warn",
            Self::Mutate => "mutate",
            Self::Deny => "deny",
        }
    }
}

impl From<Strongest> for Action {
    fn from(strongest: Strongest) -> Self {
        match strongest {
            Strongest::Never => Self::Off,
            Strongest::Audit => Self::Audit,
            Strongest::Warn => Self::Warn,
            Strongest::Deny => Self::Deny,
        }
    }
}

/// How far a policy, or all of them together (`--mode`), may go.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Mode {
    /// Everything is audited, and nothing new is patched.
    Observe,
    /// Mutate and deny become warn, and nothing new is patched.
    Warn,
    /// As written.
    #[default]
    Enforce,
}

impl Mode {
    /// Returns the mode's name in policies and in output.
    #[must_use]
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Observe => "observe",
            Self::Warn => "warn",
            Self::Enforce => "enforce",
        }
    }

    /// Returns the strongest action that this mode allows, such as `Audit` in `observe` mode.
    #[must_use]
    pub(crate) fn cap(self) -> Action {
        match self {
            Self::Observe => Action::Audit,
            Self::Warn => Action::Warn,
            Self::Enforce => Action::Deny,
        }
    }
}
