//! The settings and the failure threshold (gate) of a run. A report stores them to show how its findings were judged.

use serde::{Deserialize, Serialize};

use super::gate::Gate;
use crate::policy::{Action, Mode, Policies, Ruleset};
use crate::rules::Severity;

/// The maximum number of policies that a description of the settings lists by name.
const MAX_LISTED_POLICIES: usize = 5;

/// The profile, ruleset, mode and policies of a run: the field `settings` of the JSON report.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RunSettings {
    profile: String,
    /// The place that set the profile, such as `plimsoll.toml`; `None` for the default.
    pub(crate) profile_from: Option<String>,
    ruleset: Option<String>,
    pub(crate) ruleset_from: Option<String>,
    mode: Mode,
    /// The policies of the run, with the highest priority first.
    policies: Vec<UsedPolicy>,
    /// The options of the cluster's webhook, if the rollout forecast uses them but the findings do not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) forecast_options: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct UsedPolicy {
    name: String,
    ruleset: Option<String>,
    checksum: String,
}

/// The condition that fails a run, either a severity threshold or an action: the field `gate` of the JSON report.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SavedGate {
    threshold: Option<Severity>,
    fail_on: Option<Action>,
    /// True if the run failed for something that it could not read, judge or determine.
    pub(crate) incomplete: bool,
}

impl RunSettings {
    /// Returns the settings of `policies`, with `profile_from` and `ruleset_from` unset.
    pub(crate) fn new(policies: &Policies) -> Self {
        let defaults = policies.installation_defaults();
        let mut used = Vec::new();
        for policy in policies.ranked.iter() {
            let ruleset = Some(Ruleset::in_force(policy.ruleset).to_string());
            used.push(UsedPolicy { name: policy.name.clone(), ruleset, checksum: policy.checksum.clone() });
        }
        Self {
            profile: defaults.profile,
            profile_from: None,
            ruleset: Some(Ruleset::in_force(defaults.ruleset).to_string()),
            ruleset_from: None,
            mode: policies.mode,
            policies: used,
            forecast_options: None,
        }
    }

    /// Lists the rulesets that the profile and the policies name, as they are saved.
    pub(super) fn named_rulesets(&self) -> impl Iterator<Item = &str> {
        self.policies.iter().map(|policy| &policy.ruleset).chain([&self.ruleset]).filter_map(Option::as_deref)
    }

    /// Returns true if only the profile `baseline` applies, which allows unsaved data.
    pub(super) fn can_miss_data_loss_risks(&self) -> bool {
        self.policies.is_empty() && self.profile == "baseline"
    }

    /// Returns the line `Judged by …` that a command prints about these settings.
    pub(crate) fn describe_as_sentence(&self) -> String {
        let options = self.forecast_options.as_ref();
        let forecast = options.map(|options| format!(" The forecast follows the cluster's webhook: {options}."));
        format!("Judged by {}.{}", self.describe_profile_and_policies(), forecast.unwrap_or_default())
    }

    /// Returns a phrase such as `profile resilient and ruleset 0.13 from plimsoll.toml`.
    pub(crate) fn describe_profile_and_policies(&self) -> String {
        let origin = |from: Option<&str>| from.map_or(" by default".to_owned(), |from| format!(" from {from}"));
        let is_shared = self.profile_from == self.ruleset_from;
        let of_profile = if is_shared { String::new() } else { origin(self.profile_from.as_deref()) + "," };
        let (ruleset, of_ruleset) =
            (describe_optional_ruleset(self.ruleset.as_deref()), origin(self.ruleset_from.as_deref()));
        let mode = if self.mode == Mode::Enforce { String::new() } else { format!(", in mode {}", self.mode.name()) };
        let profile = format!("profile {}{of_profile} and {ruleset}{of_ruleset}{mode}", self.profile);
        let mut names = Vec::new();
        for policy in &self.policies {
            names.push(format!("{} ({})", policy.name, describe_optional_ruleset(policy.ruleset.as_deref())));
        }
        match names.len() {
            0 => profile,
            1 => format!("policy {} where it matches, else by {profile}", names.concat()),
            2..=MAX_LISTED_POLICIES => format!("policies {} where they match, else by {profile}", names.join(", ")),
            count => format!("{count} policies where they match, else by {profile}"),
        }
    }

    /// Describes how these settings differ from `earlier`; `None` if they are equal. The place that set them is
    /// ignored.
    pub(super) fn describe_difference_from(&self, earlier: &Self) -> Option<String> {
        let is_same = self.profile == earlier.profile && self.ruleset == earlier.ruleset && self.mode == earlier.mode;
        if is_same && self.policies == earlier.policies {
            return None;
        }
        let edited = self
            .policies
            .iter()
            .find(|now| earlier.policies.iter().any(|before| before.name == now.name && before != *now));
        Some(match edited {
            Some(policy) if is_same => format!("policy {} has changed", policy.name),
            _ => format!(
                "first {}; then {}",
                earlier.describe_profile_and_policies(),
                self.describe_profile_and_policies()
            ),
        })
    }
}

fn describe_optional_ruleset(ruleset: Option<&str>) -> String {
    ruleset.map_or("no ruleset".to_owned(), |ruleset| format!("ruleset {ruleset}"))
}

impl SavedGate {
    pub(crate) fn new(gate: Gate, incomplete: bool) -> Self {
        match gate {
            Gate::Severity(lowest) => Self { threshold: Some(lowest), fail_on: None, incomplete },
            Gate::Action(weakest) => Self { threshold: None, fail_on: Some(weakest), incomplete },
        }
    }

    /// Converts this to a `Gate`. A report that saved no gate was judged by the threshold `low`.
    pub(crate) fn to_gate(self) -> Gate {
        self.fail_on.map_or(Gate::Severity(self.threshold.unwrap_or(Severity::Low)), Gate::Action)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings_with_policy(spec: &str) -> RunSettings {
        let text =
            format!("apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {{name: mine}}\nspec: {spec}\n");
        RunSettings::new(&Policies::parse(&[("mine.yaml".to_owned(), text)]).unwrap())
    }

    #[test]
    fn reports_an_edited_policy_but_not_reordered_keys() {
        let before = settings_with_policy("{extends: production, priority: 1}");
        assert_eq!(settings_with_policy("{priority: 1, extends: production}").describe_difference_from(&before), None);
        assert_eq!(
            settings_with_policy("{extends: cache, priority: 1}").describe_difference_from(&before).unwrap(),
            "policy mine has changed"
        );
    }

    #[test]
    fn describes_the_origin_of_a_profile_but_ignores_it_in_comparisons() {
        let default = RunSettings::new(&Policies::profile("bounded").unwrap());
        let named = RunSettings { profile_from: Some("a.toml".to_owned()), ..default.clone() };
        assert_eq!(default.describe_profile_and_policies(), "profile bounded and ruleset 0.13 by default");
        assert_eq!(named.describe_profile_and_policies(), "profile bounded from a.toml, and ruleset 0.13 by default");
        assert_eq!(named.describe_difference_from(&default), None);
    }
}
