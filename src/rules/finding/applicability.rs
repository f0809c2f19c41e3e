//! How far a fix may be applied without a person.

use serde::{Deserialize, Serialize};

/// The safety level of a fix, which decides whether the fix may be applied automatically.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Applicability {
    /// The webhook may apply the fix. Such a fix changes only what its rule is about, and never endangers existing
    /// data.
    Safe,
    /// The fix may evict data, restart Pods or cost money, so it is applied only if the user asks for it.
    Unsafe,
    /// The fix is only shown; the user has to make the change by hand.
    Display,
}

impl Applicability {
    /// Returns the applicability's lowercase name, as used in every output format.
    #[must_use]
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Safe => "safe",
            Self::Unsafe => "unsafe",
            Self::Display => "display",
        }
    }
}
