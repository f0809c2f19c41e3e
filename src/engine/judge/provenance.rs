//! Describes where a manifest comes from, such as a Helm release, and how that origin affects its findings.

use serde_json::Value;

use super::ignore::ignore_item_matches_rule;
use crate::engine::verdict::Judged;
use crate::policy::{Action, IgnoredRule};
use crate::workload::{ModelCache, ParentChart, RenderingFacts};

/// The origin of a manifest. An object from a cluster has `Provenance::default()`.
#[derive(Clone, Copy, Default)]
pub(crate) struct Provenance<'a> {
    /// The `apiVersion` that the manifest has to use, if API servers do not serve its current `apiVersion`.
    pub(crate) needed_version: Option<&'a str>,
    /// The assumptions under which the manifest was rendered, as a clause for messages.
    pub(crate) assuming: Option<&'a str>,
    /// The rules that the settings of the manifest's Helm release or repository ignore.
    pub(crate) ignored: &'a [&'a IgnoredRule],
    /// The chart that the user installs, if one of its subcharts rendered the manifest.
    pub(crate) parent_chart: Option<&'a ParentChart>,
    /// The Helm values with which the manifest's release was rendered.
    pub(crate) values: Option<&'a Value>,
    /// The top-level keys of the Helm values that look like settings for a server, but have no effect on any server.
    pub(crate) unread_keys: &'a [&'static str],
    pub(crate) rendering: Option<&'a RenderingFacts>,
    /// The models that were read for other manifests.
    pub(crate) models: Option<&'a ModelCache>,
}

impl Provenance<'_> {
    /// Lowers `Mutate` to `Warn` if the manifest's `apiVersion` is not served, since the webhook never receives such an
    /// object. Lowers `Deny` to `Warn` if the manifest was rendered under assumptions, which prove nothing.
    pub(super) fn cap_action_if_unserved_or_assumed(&self, action: Action) -> Action {
        match action {
            Action::Mutate if self.needed_version.is_some() => Action::Warn,
            Action::Deny if self.assuming.is_some() => Action::Warn,
            _ => action,
        }
    }

    /// Finds the ignore setting that matches `rule_id`.
    pub(super) fn find_ignore_setting(&self, rule_id: &str) -> Option<&IgnoredRule> {
        self.ignored.iter().copied().find(|ignored| ignore_item_matches_rule(&ignored.rule, rule_id))
    }

    /// Suppresses a finding whose rule the settings ignore, unless the finding is already suppressed.
    pub(super) fn suppress_if_ignored(&self, judged: &mut Judged) {
        if judged.suppressed_by.is_none() {
            judged.suppressed_by =
                self.find_ignore_setting(&judged.finding.rule).map(|ignored| ignored.origin_and_reason.clone());
        }
    }
}
