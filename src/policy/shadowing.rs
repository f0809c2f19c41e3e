//! Warns when a higher-priority policy turns off another policy's custom rules, since only one policy applies to a
//! workload.

use super::action::Action;
use super::model::Policy;
use crate::yaml::{Diagnostic, Path};

/// Returns a warning if `winner` takes precedence over `shadowed` for some workloads, and lacks an enabled custom rule
/// of `shadowed`.
pub(super) fn build_warning_if_custom_rules_are_shadowed(winner: &Policy, shadowed: &Policy) -> Option<Diagnostic> {
    if winner.priority <= shadowed.priority || winner.name == shadowed.name {
        return None;
    }
    let mut lost = Vec::new();
    for rule in shadowed.custom.iter().filter(|rule| rule.action() != Action::Off) {
        if !winner.custom.iter().any(|own| own.name == rule.name) {
            lost.push(rule.name.as_str());
        }
    }
    if lost.is_empty() {
        return None;
    }
    let namespaces = winner.matches.find_namespaces_where_both_may_match(&shadowed.matches)?;
    let place = match namespaces.as_slice() {
        [] => "where both match".to_owned(),
        [name] => format!("in namespace {name}"),
        names => format!("in namespaces {}", names.join(", ")),
    };
    let (winner, shadowed, lost) = (&winner.name, &shadowed.name, lost.join(", "));
    let message = format!(
        "policy {winner} replaces policy {shadowed} {place}, which turns off {lost}; copy its customRules into {winner}"
    );
    Some(Diagnostic::new(Path::root("spec").key("priority"), message))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::policy::set::Policies;

    const RULES: &str = "customRules: [{name: owner-label, expression: 'true', message: m}]";

    fn find_shadowing_warning(winner: &str, other: &str) -> String {
        let head = "apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata:";
        let text = format!(
            "{head} {{name: a}}\nspec: {{priority: 2, {winner}}}\n---\n{head} {{name: b}}\nspec: {{{RULES}, match: {other}}}\n"
        );
        let policies = Policies::parse(&[("both.yaml".to_owned(), text)]).unwrap();
        let [winner, other] = &*policies.ranked else { panic!("two policies") };
        assert!(build_warning_if_custom_rules_are_shadowed(other, winner).is_none());
        build_warning_if_custom_rules_are_shadowed(winner, other).map(|warning| warning.message).unwrap_or_default()
    }

    #[test]
    fn a_rule_is_lost_only_where_both_policies_match() {
        let (pay, web) = ("{selector: {matchLabels: {team: pay}}}", "{selector: {matchLabels: {team: web}}}");
        for (winner, other, place) in [
            ("{namespaces: [pay]}", "{}", Some("in namespace pay,")),
            ("{}", "{namespaces: [pay, web]}", Some("in namespaces pay, web,")),
            ("{namespaces: [pay, dev]}", "{namespaces: [pay, web]}", Some("in namespace pay,")),
            (pay, "{}", Some("where both match")),
            (pay, web, None),
            ("{namespaces: [pay]}", "{namespaces: [web]}", None),
            ("{topologies: [cluster]}", "{topologies: [sentinel]}", None),
        ] {
            let warning = find_shadowing_warning(&format!("match: {winner}"), other);
            assert!(place.map_or(warning.is_empty(), |place| warning.contains(place)), "{winner} {other}: {warning}");
        }
        assert_eq!(find_shadowing_warning(RULES, "{}"), "");
    }
}
