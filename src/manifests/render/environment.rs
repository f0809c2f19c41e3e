//! The environments of a chart of Applications: the values files beside it, if nothing says which ones are deployed.

use serde_json::Value;

use super::bundled::read_defaults;
use super::chart::Chart;
use super::file_pattern::{Wanted, find_matching};
use super::layer::Layer;
use super::paths::Named;

const PATTERNS: [&str; 3] = [
    "*values*.{yaml,yml}",
    "{values,env,envs,environments,clusters}/*.{yaml,yml}",
    "{values,env,envs,environments,clusters}/*/values.{yaml,yml}",
];

/// Words in the names of files that every environment gets first.
const SHARED: [&str; 6] = ["base", "common", "default", "defaults", "global", "shared"];

/// Words in the names of files that are no environment.
const OTHERS: [&str; 9] = ["ci", "enc", "example", "lint", "sample", "schema", "secret", "secrets", "sops"];

/// A guess at the values that a chart of Applications is deployed with.
#[derive(Clone)]
pub(super) struct Environment {
    pub(super) chart: Named,
    /// Empty for the chart's defaults.
    pub(super) files: Vec<Named>,
}

impl Environment {
    /// Lists the environments of a chart. Its defaults are one if `keeps_defaults`, or if they may be deployed as they are.
    pub(super) fn list(chart: &Chart, keeps_defaults: bool) -> Vec<Self> {
        let mut files: Vec<(String, Named)> =
            PATTERNS.iter().flat_map(|pattern| find_matching(&chart.folder, pattern, Wanted::Files)).collect();
        files.retain(|(path, _)| path != "values.yaml" && !has_word(path, &OTHERS));
        let shared: Vec<Named> =
            files.extract_if(.., |(path, _)| has_word(path, &SHARED)).map(|(_, file)| file).collect();
        let has_production = files.iter().any(|(path, _)| has_word(path, &["prod", "production", "prd"]));
        let mut all = Vec::new();
        if keeps_defaults || !(has_production || fill_blank(chart, &files)) {
            all.push(Self { chart: chart.folder.clone(), files: Vec::new() });
        }
        for (_, file) in files {
            all.push(Self { chart: chart.folder.clone(), files: [shared.clone(), vec![file]].concat() });
        }
        all
    }

    /// Returns the settings that replace the guess, as advice.
    pub(super) fn advise(&self) -> String {
        let quote = |file: &Named| Value::from(file.label().trim_start_matches("./"));
        let mut files: Vec<Value> = self.files.iter().map(quote).collect();
        files.push("FILE".into());
        format!(
            "name the values of each environment in plimsoll.toml, with the lines `[[chart]]`, `path = {}` and \
             `values = {}`",
            quote(&self.chart),
            Value::from(files)
        )
    }
}

fn has_word(path: &str, words: &[&str]) -> bool {
    path.split(['-', '_', '.', '/']).any(|word| words.contains(&word))
}

/// Returns true if all files set a text that the chart's defaults leave blank, such as the name of the environment.
fn fill_blank(chart: &Chart, files: &[(String, Named)]) -> bool {
    let defaults = read_defaults(chart);
    let layers: Vec<Layer> = files.iter().flat_map(|(_, file)| Layer::of_file(file)).collect();
    let mut fields = defaults.iter().filter_map(|layer| layer.value.as_object()).flatten();
    !layers.is_empty()
        && fields.any(|(key, value)| {
            (value.is_null() || value == "") && layers.iter().all(|layer| !layer.text(key).is_empty())
        })
}
