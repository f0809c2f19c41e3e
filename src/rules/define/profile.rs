//! The actions that the built-in profiles take on each rule's findings. `policies/*.yaml` are generated from these.

use crate::rules::finding::fix::Severity;

/// The action that a profile takes on a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProfileAction {
    /// Applies the fix (`mutate`), and denies the request if the finding can't be fixed.
    MutateOrDeny,
    /// Applies the fix (`mutate`), and warns if the finding can't be fixed.
    MutateOrWarn,
    /// Denies the request.
    Deny,
    /// Admits the request with a warning.
    Warn,
    /// Only reports the finding.
    Audit,
    /// Does not run the rule.
    Off,
}

/// The action and the parameters of one rule in one profile.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ProfileSetting {
    /// The action for the rule's findings.
    pub(crate) action: ProfileAction,
    /// The actions that replace the rule's default action for findings of particular severities.
    pub(crate) severities: &'static [(Severity, ProfileAction)],
    /// The rule's parameters, as pairs of a name and a YAML value.
    pub(crate) params: &'static [(&'static str, &'static str)],
}

/// Applies a finding's fix if that is safe, and otherwise denies the request.
pub(crate) const MUTATE_OR_DENY: ProfileSetting = ProfileSetting::new(ProfileAction::MutateOrDeny);
/// Applies a finding's fix if that is safe, and otherwise warns.
pub(crate) const MUTATE_OR_WARN: ProfileSetting = ProfileSetting::new(ProfileAction::MutateOrWarn);
/// Denies a request that has a finding of the rule.
pub(crate) const DENY: ProfileSetting = ProfileSetting::new(ProfileAction::Deny);
/// Warns about a finding of the rule.
pub(crate) const WARN: ProfileSetting = ProfileSetting::new(ProfileAction::Warn);
/// Only reports a finding of the rule.
pub(crate) const AUDIT: ProfileSetting = ProfileSetting::new(ProfileAction::Audit);
/// Turns the rule off.
pub(crate) const OFF: ProfileSetting = ProfileSetting::new(ProfileAction::Off);

impl ProfileSetting {
    const fn new(action: ProfileAction) -> Self {
        Self { action, severities: &[], params: &[] }
    }

    /// Returns this setting with different actions for findings of the given severities.
    #[must_use]
    pub(crate) const fn by_severity(self, severities: &'static [(Severity, ProfileAction)]) -> Self {
        Self { severities, ..self }
    }

    /// Returns this setting with the given rule parameters, as pairs of a name and a YAML value.
    #[must_use]
    pub(crate) const fn params(self, params: &'static [(&'static str, &'static str)]) -> Self {
        Self { params, ..self }
    }
}

/// The settings of one rule in each built-in profile.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Profiles {
    /// The rule's setting in the profile `baseline`, which suits every workload.
    pub(crate) baseline: ProfileSetting,
    /// The rule's setting in the profile `production`, for data that must not be lost.
    pub(crate) production: ProfileSetting,
    /// The rule's setting in the profile `cache`, for data that may be lost.
    pub(crate) cache: ProfileSetting,
}

impl Profiles {
    /// Uses the same setting in all profiles.
    #[must_use]
    pub(crate) const fn all(setting: ProfileSetting) -> Self {
        Self { baseline: setting, production: setting, cache: setting }
    }

    /// Replaces the setting for the profile `production`.
    #[must_use]
    pub(crate) const fn production(self, production: ProfileSetting) -> Self {
        Self { production, ..self }
    }

    /// Replaces the setting for the profile `cache`.
    #[must_use]
    pub(crate) const fn cache(self, cache: ProfileSetting) -> Self {
        Self { cache, ..self }
    }
}
