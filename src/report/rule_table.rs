//! The list of all rules and the page of one rule, with the action that each built-in profile gives a rule.

use crate::policy::Policies;
use crate::rules::RuleInfo;

/// The table of all rules, with their actions in the built-in profiles.
#[derive(Debug)]
pub(crate) struct RuleTable {
    /// The rules, in the order of the rule registry.
    pub(crate) rules: Vec<RuleInfo>,
    /// The built-in profiles, each with its name.
    pub(crate) profiles: Vec<(&'static str, Policies)>,
}

/// The documentation page of one rule.
#[derive(Debug)]
pub(crate) struct RulePage {
    /// The rule.
    pub(crate) rule: &'static RuleInfo,
    /// The built-in profiles, each with its name.
    pub(crate) profiles: Vec<(&'static str, Policies)>,
}
