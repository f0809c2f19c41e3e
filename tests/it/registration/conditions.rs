//! The named tests of `deploy/registration/conditions.yaml`, and their expansion into CEL, which has no definitions.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use regex::{Captures, Regex};
use serde::Deserialize;

static REFERENCE: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\$([a-z]+(?:-[a-z]+)*)").unwrap());

#[derive(Deserialize)]
#[serde(transparent)]
pub(super) struct Conditions(pub(super) BTreeMap<String, Condition>);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Condition {
    pub(super) about: String,
    pub(super) cel: String,
}

impl Conditions {
    /// Replaces each `$name` by its expression.
    pub(super) fn expand(&self, expression: &str) -> String {
        self.expand_within(expression, &[])
    }

    fn expand_within(&self, expression: &str, parents: &[&str]) -> String {
        let expanded = REFERENCE.replace_all(expression, |reference: &Captures| {
            let name = &reference[1];
            assert!(!parents.contains(&name), "conditions.yaml: `{name}` refers to itself");
            let condition = self.0.get(name).unwrap_or_else(|| panic!("conditions.yaml has no entry `{name}`"));
            let inner = self.expand_within(&condition.cel, &[parents, &[name]].concat());
            let place = reference.get(0).unwrap();
            if needs_parentheses(&expression[..place.start()], &inner, &expression[place.end()..]) {
                format!("({inner})")
            } else {
                inner
            }
        });
        expanded.into_owned()
    }
}

/// Lists the names that an expression refers to.
pub(super) fn references(expression: &str) -> impl Iterator<Item = &str> {
    REFERENCE.find_iter(expression).map(|reference| reference.as_str().trim_start_matches('$'))
}

/// Returns true if an expression with an operator is negated, or if `&&` would meet `||`.
fn needs_parentheses(before: &str, inner: &str, after: &str) -> bool {
    let outline = outline(inner);
    if before.ends_with('!') {
        return outline.contains(' ');
    }
    let is_beside = |operator| before.trim_end().ends_with(operator) || after.trim_start().starts_with(operator);
    if outline.contains("||") { is_beside("&&") } else { outline.contains("&&") && is_beside("||") }
}

/// Returns an expression without its strings and without all that is in brackets.
fn outline(expression: &str) -> String {
    let mut outline = String::new();
    let mut depth = 0;
    for character in expression.split('\'').step_by(2).flat_map(str::chars) {
        match character {
            '(' | '[' => depth += 1,
            ')' | ']' => depth -= 1,
            _ if depth == 0 => outline.push(character),
            _ => {}
        }
    }
    outline
}

#[test]
fn condition_expansion_preserves_cel_operator_precedence() {
    let entries = r#"{either: {about: x, cel: "a || b"}, call: {about: x, cel: "f(')' || b)"}}"#;
    let conditions: Conditions = serde_saphyr::from_str(entries).unwrap();
    for (written, expanded) in [
        ("$either || c", "a || b || c"),
        ("c && $either", "c && (a || b)"),
        ("$either && c", "(a || b) && c"),
        ("!$either", "!(a || b)"),
        ("!$call && c.matches('x$')", "!f(')' || b) && c.matches('x$')"),
    ] {
        assert_eq!(conditions.expand(written), expanded);
    }
}
