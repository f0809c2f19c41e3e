//! The facts about a manifest that only its door knows, and their effect on its findings.

use serde_json::Value;

use super::ignore::names_rule;
use crate::engine::verdict::Judged;
use crate::policy::{Action, Ignored};
use crate::rules::Ruleset;
use crate::workload::{ParentChart, RenderingFacts};

/// The origin of a manifest. A stored object has the default.
#[derive(Clone, Copy, Default)]
pub(crate) struct Provenance<'a> {
    /// The apiVersion that it needs, if no API server serves its own.
    pub(crate) needed_version: Option<&'a str>,
    /// The assumptions under which it was rendered, as a clause.
    pub(crate) assuming: Option<&'a str>,
    /// The rules that its release or its repository switches off.
    pub(crate) ignored: &'a [&'a Ignored],
    /// The chart that the user installs, if a subchart has made it.
    pub(crate) parent_chart: Option<&'a ParentChart>,
    /// The values that its release was rendered with.
    pub(crate) values: Option<&'a Value>,
    /// The top keys of the values that may be meant for a server, and reach none.
    pub(crate) unread_keys: &'a [&'static str],
    pub(crate) rendering: Option<&'a RenderingFacts>,
    /// The ruleset that has to be named before its findings fail a run.
    pub(crate) since: Option<Ruleset>,
}

impl Provenance<'_> {
    /// Lowers the action of the webhook: it never sees an object that is not served, and an assumption proves nothing.
    pub(super) fn cap(&self, action: Action) -> Action {
        match action {
            Action::Mutate if self.needed_version.is_some() => Action::Warn,
            Action::Deny if self.assuming.is_some() => Action::Warn,
            _ => action,
        }
    }

    /// Finds the setting that switches a rule off.
    pub(super) fn find_ignored(&self, rule: &str) -> Option<&Ignored> {
        self.ignored.iter().copied().find(|ignored| names_rule(&ignored.rule, rule))
    }

    /// Suppresses a finding whose rule is switched off, unless something else suppresses it already.
    pub(super) fn suppress(&self, judged: &mut Judged) {
        if judged.suppressed_by.is_none() {
            judged.suppressed_by = self.find_ignored(&judged.finding.rule).map(|ignored| ignored.by.clone());
        }
    }
}
