//! Parses label selectors in the syntax of `kubectl -l`. They filter a cluster dump, for which no API server does that.

use std::collections::BTreeSet;

use kube::core::{Expression, Selector};

/// The error for a requirement of a label selector that can't be parsed.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a label selector: write KEY=VALUE, KEY!=VALUE, KEY in (A,B), KEY or !KEY")]
pub(crate) struct SelectorError(String);

/// Parses a label selector such as `app=redis,tier!=test,zone in (a,b),owner,!legacy`. An empty text selects
/// everything.
///
/// # Errors
/// Fails with the first requirement that can't be parsed.
pub(crate) fn parse_selector(text: &str) -> Result<Selector, SelectorError> {
    if text.trim().is_empty() {
        return Ok(Selector::default());
    }
    let mut is_in_set = false;
    let requirements = text.split(|character| {
        is_in_set = character == '(' || is_in_set && character != ')';
        character == ',' && !is_in_set
    });
    let mut expressions = Vec::new();
    for requirement in requirements.map(str::trim) {
        let Some(expression) = parse_requirement(requirement) else {
            return Err(SelectorError(requirement.to_owned()));
        };
        expressions.push(expression);
    }
    Ok(expressions.into_iter().collect())
}

fn parse_requirement(text: &str) -> Option<Expression> {
    if let Some((head, values)) = text.strip_suffix(')').and_then(|text| text.split_once('(')) {
        let values: BTreeSet<String> = values.split(',').map(parse_label_value).collect::<Option<_>>()?;
        return match head.trim_end().rsplit_once(' ')? {
            (key, "in") => Some(Expression::In(parse_label_key(key)?, values)),
            (key, "notin") => Some(Expression::NotIn(parse_label_key(key)?, values)),
            _ => None,
        };
    }
    if let Some((key, value)) = text.split_once("!=") {
        return Some(Expression::NotEqual(parse_label_key(key)?, parse_label_value(value)?));
    }
    if let Some((key, value)) = text.split_once("==").or_else(|| text.split_once('=')) {
        return Some(Expression::Equal(parse_label_key(key)?, parse_label_value(value)?));
    }
    match text.strip_prefix('!') {
        Some(key) => parse_label_key(key).map(Expression::DoesNotExist),
        None => parse_label_key(text).map(Expression::Exists),
    }
}

fn parse_label_key(text: &str) -> Option<String> {
    parse_label_value(text).filter(|key| !key.is_empty())
}

fn parse_label_value(text: &str) -> Option<String> {
    let text = text.trim();
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_./".contains(&byte)).then(|| text.to_owned())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use kube::core::SelectorExt as _;

    use super::*;

    #[test]
    fn selects_as_kubectl_does() {
        let labels = BTreeMap::from([("app".to_owned(), "cart".to_owned()), ("a.io/tier".to_owned(), String::new())]);
        let selects = |text| parse_selector(text).unwrap().matches(&labels);
        for text in [
            "",
            "app=cart",
            "app == cart",
            "zone!=a",
            "app in (a, cart),a.io/tier",
            "zone notin(a)",
            "!zone",
            "a.io/tier=",
        ] {
            assert!(selects(text), "{text}");
        }
        for text in ["app=a", "app!=cart", "app=cart,zone", "app notin (a,cart)", "!app", "zone="] {
            assert!(!selects(text), "{text}");
        }
        for text in ["=a", "app=cart,", "app in (a", "app like (a)", "a b", "!app=a"] {
            assert!(parse_selector(text).is_err(), "{text}");
        }
    }
}
