//! The forms in which Helm charts accept directives in their values, such as a redis.conf string, a map or a list of
//! arguments. No code outside this folder distinguishes the forms.

use serde_json::{Value, json};

use crate::redis::format_directive_as_command_line_arguments;

const MAXMEMORY: &str = "maxmemory";
const POLICY: &str = "maxmemory-policy";
const DEFAULT_POLICY: &str = "noeviction";

/// The Helm values key that accepts directives. Each variant is one form of that key's value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum HelmDirectiveKeys {
    /// The Helm values key of a string in the syntax of redis.conf.
    Lines(&'static str),
    /// The Helm values key of a list of redis.conf lines.
    LineList(&'static str),
    /// The Helm values key of a map from directive name to value.
    Map(&'static str),
    /// The Helm values key of a list of maps from directive name to value.
    MapList(&'static str),
    /// The Helm values key of a list of command-line arguments for the server.
    Options(&'static str),
    /// Like `Options`, but the chart writes each argument into its YAML without quotes.
    UnquotedOptions(&'static str),
    /// The chart has one Helm key for maxmemory, one for the eviction policy, and a list of redis.conf lines for the
    /// other directives. Setting the `maxmemory` key makes the chart write the policy too.
    DedicatedKeys { maxmemory: &'static str, policy: &'static str, others: &'static str },
}

/// An edit that sets one directive under a Helm values key, which may contain other directives too.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct DirectiveEdit {
    pub(crate) key: String,
    pub(crate) name: String,
    pub(crate) value: String,
    pub(crate) form: DirectiveForm,
}

/// The form in which a directive is written under its Helm values key.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum DirectiveForm {
    /// The Helm key takes only the directive's value, as in `config.maxMemory: 1gb`.
    Whole,
    /// The directive is one line of a Helm value that contains redis.conf text. The chart drops its `default_lines`
    /// once the user sets that value.
    Line { default_lines: &'static [&'static str] },
    /// The directive is written as these items of a list in the Helm values, such as `--maxmemory` and `1gb`.
    Items(Vec<Value>),
}

impl HelmDirectiveKeys {
    /// Returns the dotted Helm values key under which `directive` is set.
    pub(crate) fn values_key_for_directive(self, directive: &str) -> String {
        match self {
            Self::Map(key) => format!("{key}.{directive}"),
            Self::DedicatedKeys { maxmemory, .. } if directive == MAXMEMORY => maxmemory.to_owned(),
            Self::DedicatedKeys { others: key, .. }
            | Self::Lines(key)
            | Self::LineList(key)
            | Self::MapList(key)
            | Self::Options(key)
            | Self::UnquotedOptions(key) => key.to_owned(),
        }
    }

    /// Returns the Helm values key that contains `directive`. For a map, this is the map's own key (`redis.config`, not
    /// `redis.config.maxmemory`), since the user may spell the entry differently.
    pub(crate) fn values_key_of_directive_or_its_enclosing_map(self, directive: &str) -> String {
        if let Self::Map(key) = self { key.to_owned() } else { self.values_key_for_directive(directive) }
    }

    /// Returns the Helm values key of the list of redis.conf lines, if `directive` is maxmemory and the chart also has
    /// a dedicated key for it; otherwise `None`.
    pub(crate) fn find_config_lines_key_as_alternative_to_maxmemory_key(self, directive: &str) -> Option<&'static str> {
        match self {
            Self::DedicatedKeys { others, .. } if directive == MAXMEMORY => Some(others),
            _ => None,
        }
    }

    /// Returns the chart's list of redis.conf lines as the place for all directives, if the chart has a dedicated
    /// maxmemory key, since setting that key would also turn eviction on. Otherwise returns `self`.
    pub(crate) fn prefer_config_lines_key_to_maxmemory_key(self) -> Self {
        self.find_config_lines_key_as_alternative_to_maxmemory_key(MAXMEMORY).map_or(self, Self::LineList)
    }

    /// Returns the edit of the Helm values that sets one directive. `key_prefix` is prepended to the values key.
    pub(crate) fn build_directive_edit(
        self,
        key_prefix: &str,
        directive: &str,
        value: &str,
        default_lines: &'static [&'static str],
    ) -> DirectiveEdit {
        let form = match self {
            Self::Lines(_) => DirectiveForm::Line { default_lines },
            Self::DedicatedKeys { .. } if directive == MAXMEMORY => DirectiveForm::Whole,
            Self::Map(_) => DirectiveForm::Whole,
            Self::LineList(_) | Self::DedicatedKeys { .. } => {
                DirectiveForm::Items(vec![format!("{directive} {value}").into()])
            }
            Self::MapList(_) => DirectiveForm::Items(vec![json!({directive: value})]),
            Self::Options(_) | Self::UnquotedOptions(_) => {
                DirectiveForm::Items(self.list_arguments(directive, value).into_iter().map(Value::from).collect())
            }
        };
        DirectiveEdit {
            key: format!("{key_prefix}{}", self.values_key_for_directive(directive)),
            name: directive.to_owned(),
            value: value.to_owned(),
            form,
        }
    }

    /// Returns the Helm keys and values that set maxmemory or its policy through the chart's dedicated keys, without
    /// switching to the chart's default policy, which evicts keys. Empty if those keys can't be used.
    /// `values_with_chart_defaults` includes the chart's defaults, and `user_values` does not.
    pub(crate) fn list_dedicated_key_values_that_keep_eviction_policy<'v>(
        self,
        directive: &str,
        value: &'v str,
        values_with_chart_defaults: &Value,
        user_values: &Value,
    ) -> Vec<(&'static str, &'v str)> {
        let Self::DedicatedKeys { maxmemory, policy, .. } = self else { return Vec::new() };
        let is_in_force =
            find_by_dotted_key(values_with_chart_defaults, maxmemory).is_some_and(|size| !size.is_null() && size != "");
        let keeps_choice =
            find_by_dotted_key(user_values, policy).is_none_or(|chosen| chosen.is_null() || chosen == DEFAULT_POLICY);
        match directive {
            MAXMEMORY if is_in_force => vec![(maxmemory, value)],
            MAXMEMORY if keeps_choice => vec![(maxmemory, value), (policy, DEFAULT_POLICY)],
            POLICY if is_in_force => vec![(policy, value)],
            _ => Vec::new(),
        }
    }

    /// Returns the Helm keys and values that set all of `directives` in a new release. If they replace the chart's
    /// default redis.conf text, they repeat those of its `chart_default_config_lines` that set other directives.
    pub(crate) fn list_keys_and_values_that_set_directives(
        self,
        directives: &[(&str, String)],
        chart_default_config_lines: &[&str],
    ) -> Vec<(&'static str, Value)> {
        let mut lines: Vec<String> = directives.iter().map(|(name, value)| format!("{name} {value}")).collect();
        let value_of = |wanted: &str| directives.iter().find(|(name, _)| *name == wanted).map(|(_, value)| value);
        let all = directives.iter();
        match self {
            Self::Lines(key) => {
                let mut kept = chart_default_config_lines.to_vec();
                kept.retain(|line| line.split(' ').next().and_then(value_of).is_none());
                kept.extend(lines.iter().map(String::as_str));
                vec![(key, (kept.join("\n") + "\n").into())]
            }
            Self::LineList(key) => vec![(key, lines.into())],
            Self::Map(key) => vec![(key, all.cloned().collect())],
            Self::MapList(key) => {
                vec![(
                    key,
                    all.map(|(name, value)| json!({*name: to_json_word_list_or_unquoted_string(value)})).collect(),
                )]
            }
            Self::Options(key) => {
                let words = all.flat_map(|(name, value)| [format!("--{name}"), value.trim_matches('"').to_owned()]);
                vec![(key, words.collect())]
            }
            Self::UnquotedOptions(key) => {
                vec![(key, all.flat_map(|(name, value)| self.list_arguments(name, value)).collect())]
            }
            Self::DedicatedKeys { maxmemory, policy, others } => {
                lines.retain(|line| !line.starts_with(MAXMEMORY));
                vec![(maxmemory, json!(value_of(MAXMEMORY))), (policy, json!(value_of(POLICY))), (others, lines.into())]
            }
        }
    }

    /// Formats a directive's Helm key and value as the text that follows "set" in advice. `key_prefix` is prepended to
    /// each key.
    pub(crate) fn format_assignment_for_advice(self, key_prefix: &str, directive: &str, value: &str) -> String {
        let key = format!("{key_prefix}{}", self.values_key_for_directive(directive));
        match self {
            Self::Lines(_) => format!("`{directive} {value}` in {key}"),
            // The advice quotes `yes`, `no` and `""`, which YAML would otherwise read as a boolean or an empty string.
            Self::Map(map) if matches!(value, "yes" | "no" | "\"\"") => {
                format!("`{{{directive}: '{value}'}}` in {key_prefix}{map}")
            }
            Self::Map(map) if directive.contains(' ') || value.contains([' ', '"']) => {
                format!("`{{{directive}: {value}}}` in {key_prefix}{map}")
            }
            Self::Map(_) => format!("{key} to {value}"),
            Self::DedicatedKeys { policy, .. } if directive == MAXMEMORY => {
                format!("{key} to {value} and choose {key_prefix}{policy}")
            }
            Self::LineList(_) | Self::DedicatedKeys { .. } => format!("`[{directive} {value}]` in {key}"),
            Self::MapList(_) => format!("`[{directive}: {value}]` in {key}"),
            // Each argument must be a separate list item, quoted so that YAML reads it as a string.
            Self::Options(_) | Self::UnquotedOptions(_)
                if value.contains([' ', '"']) || value.parse::<u64>().is_ok() || matches!(value, "yes" | "no") =>
            {
                format!("`{:?}` in {key}", self.list_arguments(directive, value))
            }
            Self::Options(_) | Self::UnquotedOptions(_) => format!("`[--{directive}, {value}]` in {key}"),
        }
    }

    /// Returns a directive as items of a list of arguments. The API server refuses an argument that is no string, so
    /// an item brings its own quotes if the chart adds none.
    fn list_arguments(self, directive: &str, value: &str) -> Vec<String> {
        let mut arguments = format_directive_as_command_line_arguments(directive, value);
        if let Self::UnquotedOptions(_) = self {
            for argument in &mut arguments {
                if matches!(argument.as_str(), "" | "yes" | "no") || argument.parse::<f64>().is_ok() {
                    *argument = format!("'{argument}'");
                }
            }
        }
        arguments
    }
}

/// Converts a directive's value into a Helm value: a list if it has several words, since the chart passes a string as a
/// single argument.
fn to_json_word_list_or_unquoted_string(value: &str) -> Value {
    if value.contains(' ') { value.split(' ').collect() } else { value.trim_matches('"').into() }
}

/// Returns the Helm value at a dotted key such as `master.resources`.
pub(super) fn find_by_dotted_key<'a>(values: &'a Value, key: &str) -> Option<&'a Value> {
    key.split('.').try_fold(values, |value, name| value.get(name))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::HelmDirectiveKeys;

    const NAMED: HelmDirectiveKeys =
        HelmDirectiveKeys::DedicatedKeys { maxmemory: "size", policy: "policy", others: "lines" };

    #[test]
    fn setting_the_maxmemory_key_does_not_enable_eviction() {
        let set = |merged, given| {
            NAMED.list_dedicated_key_values_that_keep_eviction_policy("maxmemory", "1gb", &merged, &given)
        };
        let defaults = json!({"size": "", "policy": "allkeys-lru"});
        assert_eq!(set(defaults.clone(), json!({})), [("size", "1gb"), ("policy", "noeviction")]);
        assert_eq!(set(defaults, json!({"policy": "volatile-lru"})), []);
        assert_eq!(set(json!({"size": "2gb"}), json!({"size": "2gb"})), [("size", "1gb")]);
        assert_eq!(NAMED.prefer_config_lines_key_to_maxmemory_key().values_key_for_directive("maxmemory"), "lines");
    }

    #[test]
    fn a_new_release_keeps_the_default_lines_that_it_does_not_set() {
        let set = HelmDirectiveKeys::Lines("conf").list_keys_and_values_that_set_directives(
            &[("save", "60 1".to_owned())],
            &["save \"\"", "loglevel notice"],
        );
        assert_eq!(set, [("conf", json!("loglevel notice\nsave 60 1\n"))]);
    }

    #[test]
    fn arguments_stay_strings_in_a_chart_that_does_not_quote_them() {
        let keys = HelmDirectiveKeys::UnquotedOptions("args");
        for (name, value, expected) in [
            ("appendonly", "no", json!(["--appendonly", "'no'"])),
            ("save", "\"\"", json!(["--save", "''"])),
            ("save", "60 1", json!(["--save", "'60'", "'1'"])),
            ("maxmemory", "1gb", json!(["--maxmemory", "1gb"])),
        ] {
            let items = expected.as_array().unwrap().clone();
            assert_eq!(keys.build_directive_edit("", name, value, &[]).form, super::DirectiveForm::Items(items));
            assert_eq!(
                keys.list_keys_and_values_that_set_directives(&[(name, value.to_owned())], &[]),
                [("args", expected)]
            );
        }
    }
}
