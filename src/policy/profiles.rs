//! The shipped profiles. The head of each file is written by hand. `make bless` generates the part below the marker
//! comment from the action that each rule declares for the profile.

use super::memory_size::MemorySize;

/// The profile that applies unless a setting names another.
pub(crate) const DEFAULT_PROFILE: &str = "bounded";

pub(crate) const PROFILES: [(&str, &str); 5] = [
    ("baseline", include_str!("../../policies/baseline.yaml")),
    ("production", include_str!("../../policies/production.yaml")),
    ("cache", include_str!("../../policies/cache.yaml")),
    ("resilient", include_str!("../../policies/resilient.yaml")),
    ("bounded", include_str!("../../policies/bounded.yaml")),
];

/// The names of all shipped profiles.
pub const PROFILE_NAMES: [&str; 5] = ["baseline", "production", "cache", "resilient", "bounded"];

/// Returns the memory limit that a profile gives a new server that names none, unless `--default-memory` is given.
pub(super) fn default_memory_of_profile(profile: &str) -> Option<MemorySize> {
    matches!(profile, "bounded" | "resilient").then_some(MemorySize::DEFAULT)
}

#[cfg(test)]
mod tests {
    use std::fmt::Write as _;
    use std::fs;
    use std::path::Path;

    use super::*;
    use crate::rules::{self, ProfileAction, ProfileSetting, Profiles};

    /// The comment that separates the hand-written part of a profile's file from the generated part.
    const MARKER: &str = "  # From here on written from the rules by `make bless`\n";

    /// Returns a rule's setting in a profile; `None` if the profile inherits the same setting from `baseline`.
    fn find_own_setting(profiles: &Profiles, profile: &str) -> Option<ProfileSetting> {
        let setting = match profile {
            "baseline" => return Some(profiles.baseline),
            "production" => profiles.production,
            "cache" => profiles.cache,
            other => panic!("there is no profile {other}"),
        };
        (setting != profiles.baseline).then_some(setting)
    }

    fn format_action(action: ProfileAction) -> &'static str {
        match action {
            ProfileAction::MutateOrDeny => "{action: mutate, otherwise: deny}",
            ProfileAction::MutateOrWarn => "{action: mutate, otherwise: warn}",
            ProfileAction::Deny => "deny",
            ProfileAction::Warn => "warn",
            ProfileAction::Audit => "audit",
            ProfileAction::Off => "off",
        }
    }

    fn format_setting(setting: &ProfileSetting) -> String {
        let first = format_action(setting.action);
        if setting.severities.is_empty() && setting.params.is_empty() {
            return first.to_owned();
        }
        let mut line = match first.strip_suffix('}') {
            Some(open) => open.to_owned(),
            None => format!("{{action: {first}"),
        };
        let mut map = |name: &str, pairs: Vec<String>| {
            if !pairs.is_empty() {
                write!(line, ", {name}: {{{}}}", pairs.join(", ")).unwrap();
            }
        };
        let severities = setting.severities.iter();
        map(
            "severities",
            severities.map(|(severity, set)| format!("{}: {}", severity.name(), format_action(*set))).collect(),
        );
        map("params", setting.params.iter().map(|(name, value)| format!("{name}: {value}")).collect());
        line + "}"
    }

    /// Formats the `rules` of the profile `bounded`: each denial of `production` becomes a warning, unless the rule is
    /// essential.
    fn list_lowered_rules() -> String {
        let mut text = "  rules:\n".to_owned();
        for entry in rules::entries().filter(|entry| !entry.info.is_essential) {
            // The parameters are omitted, because `bounded` inherits them.
            let strict = format_setting(&entry.info.profiles.production.params(&[]));
            if strict.contains("deny") {
                writeln!(text, "    {}: {}", entry.info.id, strict.replace("deny", "warn")).unwrap();
            }
        }
        text.replace("{action: warn, severities: {high: warn}}", "warn")
            .replace("{action: warn, severities: {low: warn}}", "warn")
    }

    fn format_rules(profile: &str) -> String {
        if profile == "bounded" {
            return list_lowered_rules();
        }
        let mut text = "  rules:\n".to_owned();
        for info in rules::all() {
            if let Some(setting) = find_own_setting(&info.profiles, profile) {
                writeln!(text, "    {}: {}", info.id, format_setting(&setting)).unwrap();
            }
        }
        text
    }

    #[test]
    fn profile_files_match_the_settings_that_rules_declare() {
        for (name, text) in PROFILES.into_iter().filter(|(name, _)| *name != "resilient") {
            let (head, _) = text.split_once(MARKER).unwrap_or_else(|| panic!("{name} has no line {MARKER}"));
            let expected = format!("{head}{MARKER}{}", format_rules(name));
            if std::env::var_os("PLIMSOLL_BLESS").is_some() {
                let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("policies/{name}.yaml"));
                fs::write(file, &expected).unwrap();
            } else {
                assert_eq!(text, expected, "{name} is out of date: {}", MARKER.trim());
            }
        }
    }

    #[test]
    fn each_profile_is_a_valid_policy() {
        for (name, text) in PROFILES {
            let parsed = crate::policy::Policies::parse(&[(name.to_owned(), text.to_owned())]);
            assert_eq!(parsed.err().map(|errors| errors.to_string()), None);
        }
    }

    #[test]
    fn bounded_denies_all_that_baseline_denies() {
        for entry in rules::entries().filter(|entry| format_setting(&entry.info.profiles.baseline).contains("deny")) {
            assert!(entry.info.is_essential, "{}", entry.info.id);
        }
    }

    #[test]
    fn profile_names_match_the_embedded_files() {
        assert_eq!(PROFILES.map(|(name, _)| name), PROFILE_NAMES);
    }

    #[test]
    fn formats_a_setting_in_policy_syntax() {
        const HIGH: ProfileSetting = ProfileSetting {
            action: ProfileAction::MutateOrDeny,
            severities: &[(rules::Severity::Low, ProfileAction::Audit)],
            params: &[("minimum", "5"), ("other", "true")],
        };
        let expected = "{action: mutate, otherwise: deny, severities: {low: audit}, params: {minimum: 5, other: true}}";
        assert_eq!(format_setting(&HIGH), expected);
    }
}
