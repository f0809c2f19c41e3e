//! Decides whether `report diff` reuses the threshold of a stored report. A pipeline whose reports name no ruleset, or
//! one below 0.6, relies on the threshold `low`.

use super::sections::Sections;
use crate::report::settings::SavedGate;

/// Returns the saved threshold, if `report diff` reuses it.
pub(super) fn find_gate_for_diff(sections: &Sections) -> Option<SavedGate> {
    let is_reused =
        sections.settings.as_ref()?.named_rulesets().filter_map(parse_number).any(|number| number >= (0, 6));
    if is_reused { sections.gate } else { None }
}

fn parse_number(text: &str) -> Option<(u16, u16)> {
    let (major, minor) = text.split_once('.')?;
    Some((major.parse().ok()?, minor.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn is_gate_reused(of_profile: Option<&str>, of_policy: Option<&str>) -> bool {
        let policy = json!({"name": "mine", "ruleset": of_policy, "checksum": ""});
        is_gate_reused_with(
            &json!({"profile": "baseline", "ruleset": of_profile, "mode": "enforce", "policies": [policy]}),
        )
    }

    fn is_gate_reused_with(settings: &Value) -> bool {
        let sections = json!({"settings": settings, "gate": {"threshold": "high", "incomplete": false}});
        find_gate_for_diff(&serde_json::from_value(sections).unwrap()).is_some()
    }

    #[test]
    fn reuses_a_threshold_only_if_the_report_names_0_6_or_later() {
        assert!(!is_gate_reused_with(&Value::Null));
        assert!(!is_gate_reused(None, None));
        assert!(!is_gate_reused(Some("0.4"), Some("0.2")));
        assert!(is_gate_reused(Some("0.6"), None));
        assert!(is_gate_reused(Some("0.11"), None));
        assert!(is_gate_reused(None, Some("0.9")));
    }
}
