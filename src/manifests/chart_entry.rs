//! A `[[chart]]` entry for plimsoll.toml.

use std::sync::Arc;

use serde_json::Value;

/// A `[[chart]]` entry for plimsoll.toml: a Helm chart with its values files and `set` values.
#[derive(Debug, Clone, Default)]
pub(crate) struct SettingsChartEntry {
    pub(crate) path: String,
    /// The chart's name, if the chart comes from `--charts` and lies outside the repository. The entry then has the
    /// name instead of the path.
    pub(crate) name: Option<String>,
    pub(crate) values: Vec<String>,
    pub(crate) set: Vec<String>,
}

impl SettingsChartEntry {
    pub(super) fn new(chart_path: &str, values_files: impl IntoIterator<Item = Arc<str>>) -> Self {
        let name = |label: &str| label.trim_start_matches("./").to_owned();
        Self {
            path: name(chart_path),
            values: values_files.into_iter().map(|file| name(&file)).collect(),
            ..Self::default()
        }
    }

    pub(crate) fn to_toml_lines(&self) -> Vec<String> {
        let chart = match &self.name {
            Some(name) => format!("name = {}", quote_toml_string(name)),
            None => format!("path = {}", quote_toml_string(&self.path)),
        };
        let mut lines = vec!["[[chart]]".to_owned(), chart];
        for (key, texts) in [("values", &self.values), ("set", &self.set)] {
            if !texts.is_empty() {
                let quoted: Vec<String> = texts.iter().map(|text| quote_toml_string(text)).collect();
                lines.push(format!("{key} = [{}]", quoted.join(", ")));
            }
        }
        lines
    }

    pub(crate) fn format_advice_to_add_entry(&self) -> String {
        format!("write the lines `{}` in plimsoll.toml", self.to_toml_lines().join("`, `"))
    }
}

/// Quotes a string for TOML and YAML. Both accept JSON's string syntax, except for an unescaped DEL character.
pub(crate) fn quote_toml_string(text: &str) -> String {
    Value::from(text).to_string().replace('\x7f', "\\u007f")
}
