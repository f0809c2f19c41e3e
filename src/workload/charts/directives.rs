//! The forms in which charts take directives. No code outside this folder tells them apart.

use serde_json::{Value, json};

use crate::redis::to_arguments;

const MAXMEMORY: &str = "maxmemory";
const POLICY: &str = "maxmemory-policy";
const DEFAULT_POLICY: &str = "noeviction";

/// A key that takes directives, by the form of its value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Directives {
    /// Text in the syntax of redis.conf.
    Lines(&'static str),
    /// A list of such lines.
    LineList(&'static str),
    /// A map from directive to value.
    Map(&'static str),
    /// A list of maps from directive to value.
    MapList(&'static str),
    /// A list of command-line words.
    Options(&'static str),
    /// A key for maxmemory that also writes the eviction policy of `policy`, and a list of lines for the rest.
    Named { maxmemory: &'static str, policy: &'static str, others: &'static str },
}

/// A directive, for a key that may hold others too.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct DirectiveEdit {
    pub(crate) key: String,
    pub(crate) name: String,
    pub(crate) value: String,
    pub(crate) form: DirectiveForm,
}

/// The way in which a directive stands in the value of its key.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum DirectiveForm {
    /// As the whole value.
    Whole,
    /// As a line of a text. The chart drops its default lines once the key has a value.
    Line { default_lines: &'static [&'static str] },
    /// As these items of a list.
    Items(Vec<Value>),
}

impl Directives {
    /// Returns the key that takes this directive.
    pub(crate) fn key(self, directive: &str) -> String {
        match self {
            Self::Map(key) => format!("{key}.{directive}"),
            Self::Named { maxmemory, .. } if directive == MAXMEMORY => maxmemory.to_owned(),
            Self::Named { others: key, .. }
            | Self::Lines(key)
            | Self::LineList(key)
            | Self::MapList(key)
            | Self::Options(key) => key.to_owned(),
        }
    }

    /// Returns the key under which the user finds a directive, however it is spelled.
    pub(crate) fn holder(self, directive: &str) -> String {
        if let Self::Map(key) = self { key.to_owned() } else { self.key(directive) }
    }

    /// Returns the list that may hold a directive in place of its own key.
    pub(crate) fn other_key(self, directive: &str) -> Option<&'static str> {
        match self {
            Self::Named { others, .. } if directive == MAXMEMORY => Some(others),
            _ => None,
        }
    }

    /// Leaves out a key for maxmemory that would also turn eviction on.
    pub(crate) fn without_eviction(self) -> Self {
        self.other_key(MAXMEMORY).map_or(self, Self::LineList)
    }

    /// Returns the edit that sets one directive. `prefix` comes before its key.
    pub(crate) fn to_edit(
        self,
        prefix: &str,
        name: &str,
        value: &str,
        default_lines: &'static [&'static str],
    ) -> DirectiveEdit {
        let form = match self {
            Self::Lines(_) => DirectiveForm::Line { default_lines },
            Self::Named { .. } if name == MAXMEMORY => DirectiveForm::Whole,
            Self::Map(_) => DirectiveForm::Whole,
            Self::LineList(_) | Self::Named { .. } => DirectiveForm::Items(vec![format!("{name} {value}").into()]),
            Self::MapList(_) => DirectiveForm::Items(vec![json!({name: value})]),
            Self::Options(_) => DirectiveForm::Items(to_arguments(name, value).into_iter().map(Value::from).collect()),
        };
        DirectiveEdit {
            key: format!("{prefix}{}", self.key(name)),
            name: name.to_owned(),
            value: value.to_owned(),
            form,
        }
    }

    /// Returns the keys and values that set a directive where maxmemory has a key of its own. The server keeps its policy,
    /// since the chart's default would evict keys. `given` holds the chart's values without the defaults of `merged`.
    pub(crate) fn set_named<'v>(
        self,
        name: &str,
        value: &'v str,
        merged: &Value,
        given: &Value,
    ) -> Vec<(&'static str, &'v str)> {
        let Self::Named { maxmemory, policy, .. } = self else { return Vec::new() };
        let is_in_force = find(merged, maxmemory).is_some_and(|size| !size.is_null() && size != "");
        let keeps_choice = find(given, policy).is_none_or(|chosen| chosen.is_null() || chosen == DEFAULT_POLICY);
        match name {
            MAXMEMORY if is_in_force => vec![(maxmemory, value)],
            MAXMEMORY if keeps_choice => vec![(maxmemory, value), (policy, DEFAULT_POLICY)],
            POLICY if is_in_force => vec![(policy, value)],
            _ => Vec::new(),
        }
    }

    /// Returns the keys and values that give a new release all these directives.
    pub(crate) fn set_all(self, directives: &[(&str, String)], default_lines: &[&str]) -> Vec<(&'static str, Value)> {
        let mut lines: Vec<String> = directives.iter().map(|(name, value)| format!("{name} {value}")).collect();
        let value_of = |wanted: &str| directives.iter().find(|(name, _)| *name == wanted).map(|(_, value)| value);
        let all = directives.iter();
        match self {
            Self::Lines(key) => {
                let mut kept = default_lines.to_vec();
                kept.retain(|line| line.split(' ').next().and_then(value_of).is_none());
                kept.extend(lines.iter().map(String::as_str));
                vec![(key, (kept.join("\n") + "\n").into())]
            }
            Self::LineList(key) => vec![(key, lines.into())],
            Self::Map(key) => vec![(key, all.cloned().collect())],
            Self::MapList(key) => vec![(key, all.map(|(name, value)| json!({*name: split_words(value)})).collect())],
            Self::Options(key) => {
                let words = all.flat_map(|(name, value)| [format!("--{name}"), value.trim_matches('"').to_owned()]);
                vec![(key, words.collect())]
            }
            Self::Named { maxmemory, policy, others } => {
                lines.retain(|line| !line.starts_with(MAXMEMORY));
                vec![(maxmemory, json!(value_of(MAXMEMORY))), (policy, json!(value_of(POLICY))), (others, lines.into())]
            }
        }
    }

    /// Returns the key and the value that set a directive, as the object of "set". `prefix` comes before each key.
    pub(crate) fn assignment(self, prefix: &str, name: &str, value: &str) -> String {
        let key = format!("{prefix}{}", self.key(name));
        match self {
            Self::Lines(_) => format!("`{name} {value}` in {key}"),
            // YAML would read these as a boolean, or as an empty text.
            Self::Map(map) if matches!(value, "yes" | "no" | "\"\"") => {
                format!("`{{{name}: '{value}'}}` in {prefix}{map}")
            }
            Self::Map(map) if name.contains(' ') || value.contains([' ', '"']) => {
                format!("`{{{name}: {value}}}` in {prefix}{map}")
            }
            Self::Map(_) => format!("{key} to {value}"),
            Self::Named { policy, .. } if name == MAXMEMORY => {
                format!("{key} to {value} and choose {prefix}{policy}")
            }
            Self::LineList(_) | Self::Named { .. } => format!("`[{name} {value}]` in {key}"),
            Self::MapList(_) => format!("`[{name}: {value}]` in {key}"),
            // An argument is one word, and YAML must not take it for a number.
            Self::Options(_)
                if value.contains([' ', '"']) || value.parse::<u64>().is_ok() || matches!(value, "yes" | "no") =>
            {
                format!("`{:?}` in {key}", to_arguments(name, value))
            }
            Self::Options(_) => format!("`[--{name}, {value}]` in {key}"),
        }
    }
}

/// Returns a list for several words, since the chart makes one argument of a text.
fn split_words(value: &str) -> Value {
    if value.contains(' ') { value.split(' ').collect() } else { value.trim_matches('"').into() }
}

/// Finds the value of a dotted key.
pub(super) fn find<'a>(values: &'a Value, key: &str) -> Option<&'a Value> {
    key.split('.').try_fold(values, |value, name| value.get(name))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::Directives;

    const NAMED: Directives = Directives::Named { maxmemory: "size", policy: "policy", others: "lines" };

    #[test]
    fn a_key_for_maxmemory_never_turns_eviction_on() {
        let set = |merged, given| NAMED.set_named("maxmemory", "1gb", &merged, &given);
        let defaults = json!({"size": "", "policy": "allkeys-lru"});
        assert_eq!(set(defaults.clone(), json!({})), [("size", "1gb"), ("policy", "noeviction")]);
        assert_eq!(set(defaults, json!({"policy": "volatile-lru"})), []);
        assert_eq!(set(json!({"size": "2gb"}), json!({"size": "2gb"})), [("size", "1gb")]);
        assert_eq!(NAMED.without_eviction().key("maxmemory"), "lines");
    }

    #[test]
    fn a_new_release_keeps_the_default_lines_that_it_does_not_set() {
        let set = Directives::Lines("conf").set_all(&[("save", "60 1".to_owned())], &["save \"\"", "loglevel notice"]);
        assert_eq!(set, [("conf", json!("loglevel notice\nsave 60 1\n"))]);
    }
}
