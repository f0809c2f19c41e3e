//! The id by which findings, policies and reports refer to a rule.

use std::borrow::Cow;
use std::fmt;
use std::ops::Deref;

use serde::Serialize;

/// The id of a built-in rule, or `custom/<policy>/<name>` for a rule that a policy defines. Dereferences to `str`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct RuleId(Cow<'static, str>);

impl RuleId {
    const CUSTOM: &'static str = "custom/";

    /// Returns the id of the custom rule `name` that the policy `policy` defines.
    #[must_use]
    pub(crate) fn custom(policy: &str, name: &str) -> Self {
        Self(Cow::Owned(format!("{}{policy}/{name}", Self::CUSTOM)))
    }

    /// Returns true if a policy defines the rule. `plimsoll explain` has no page for such a rule.
    #[must_use]
    pub(crate) fn is_custom(&self) -> bool {
        self.0.starts_with(Self::CUSTOM)
    }

    /// Returns the id as a string slice.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl From<&'static str> for RuleId {
    fn from(id: &'static str) -> Self {
        Self(Cow::Borrowed(id))
    }
}

impl Deref for RuleId {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for RuleId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(&self.0)
    }
}

impl PartialEq<str> for RuleId {
    fn eq(&self, other: &str) -> bool {
        *self.0 == *other
    }
}

impl PartialEq<&str> for RuleId {
    fn eq(&self, other: &&str) -> bool {
        *self.0 == **other
    }
}

impl PartialEq<RuleId> for String {
    fn eq(&self, other: &RuleId) -> bool {
        *self.as_str() == *other.0
    }
}
