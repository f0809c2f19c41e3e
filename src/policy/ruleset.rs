//! The version of Plimsoll whose rules a policy was written for.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use crate::rules;

/// Major and minor of a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ruleset(pub(crate) (u16, u16));

impl Ruleset {
    /// The rules of the first release, which a policy without a ruleset enforces.
    pub(crate) const FIRST: Self = Self((0, 1));
    /// The rules of this version.
    pub(crate) const CURRENT: Self = Self((0, 3));
    /// The default of the Helm chart.
    pub(crate) const CHART: Self = Self((0, 2));
    /// The newest ruleset whose findings count for the exit code although nobody named it.
    pub(crate) const LAST_COUNTED: Self = Self((0, 2));

    /// Lists the rulesets that have to be named before their rules deny or patch, oldest first.
    pub(crate) fn after_first() -> BTreeSet<Self> {
        rules::entries().map(|entry| Self(entry.info.since)).filter(|ruleset| *ruleset > Self::FIRST).collect()
    }
}

/// The place where the ruleset of a workload is named.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RulesetSource {
    /// `--ruleset`, since the workload gets the profile.
    Flag,
    /// `spec.ruleset` of the workload's policy.
    Policy,
    /// Nowhere: no policy of `--policy` matches the workload, and that option excludes `--ruleset`.
    Unmatched,
}

/// A ruleset that is not written as a version.
#[derive(Debug, thiserror::Error)]
#[error("write a version as 0.1")]
pub(crate) struct BadRuleset;

impl FromStr for Ruleset {
    type Err = BadRuleset;

    fn from_str(text: &str) -> Result<Self, BadRuleset> {
        let (major, minor) = text.split_once('.').ok_or(BadRuleset)?;
        Ok(Self((parse_number(major).ok_or(BadRuleset)?, parse_number(minor).ok_or(BadRuleset)?)))
    }
}

fn parse_number(text: &str) -> Option<u16> {
    text.parse().ok().filter(|_| text.len() <= 4 && text.bytes().all(|byte| byte.is_ascii_digit()))
}

impl fmt::Display for Ruleset {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.0.0, self.0.1)
    }
}

impl serde::Serialize for Ruleset {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}
