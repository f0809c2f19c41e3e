//! The findings that a newer ruleset would treat more strictly.

use std::collections::BTreeMap;

use crate::policy::{Action, RulesetSource};
use crate::rules::{Finding, Ruleset};

/// The action on a finding under the ruleset of its rule.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NewerAction {
    pub(crate) action: Action,
    pub(crate) ruleset: Ruleset,
    pub(crate) source: RulesetSource,
    /// Whether the user has named an older ruleset, and so has chosen to do without the rule.
    pub(crate) is_pinned: bool,
}

/// The newer actions of a report's findings.
#[derive(Debug, Default)]
pub(crate) struct NewerActions(BTreeMap<(String, String), NewerAction>);

impl NewerActions {
    pub(crate) fn insert(&mut self, finding: &Finding, newer: NewerAction) {
        self.0.insert(to_key(finding), newer);
    }

    pub(super) fn get(&self, finding: &Finding) -> Option<NewerAction> {
        if self.0.is_empty() {
            return None;
        }
        self.0.get(&to_key(finding)).copied()
    }
}

/// Two environments may hold a workload of one name, so the message is part of the key.
fn to_key(finding: &Finding) -> (String, String) {
    (finding.fingerprint(), finding.message.clone())
}
