//! Guesses the environments of a chart, such as production and staging, from the values files beside it. The guess is
//! used if no release or setting names the deployed files.

use std::collections::BTreeSet;

use super::chart::LocalChart;
use super::public_charts::is_third_party_chart;
use crate::manifests::chart_entry::SettingsChartEntry;
use crate::manifests::render::gitops::file_pattern::{DirEntryKind, find_entries_matching_glob};
use crate::manifests::render::sources::bundled::read_default_values;
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::sources::signs::is_redis_server_name;
use crate::manifests::render::trace::layer::YamlLayer;

const APP_OF_APPS_PATTERNS: [&str; 3] = [
    "*values*.{yaml,yml}",
    "{values,env,envs,environments,clusters}/*.{yaml,yml}",
    "{values,env,envs,environments,clusters}/*/values.{yaml,yml}",
];

/// Words in the name of a values file which mean that every environment applies this file first.
const COMMON_FILE_WORDS: [&str; 6] = ["base", "common", "default", "defaults", "global", "shared"];

/// Words in the name of a values file which mean that the file describes no environment.
const NON_ENVIRONMENT_WORDS: [&str; 9] =
    ["ci", "enc", "example", "lint", "sample", "schema", "secret", "secrets", "sops"];
/// Words in the path of a values file that mark it as a sample, template or test rather than an environment. They are
/// not checked for an "app of apps" chart.
const SAMPLE_WORDS: [&str; 8] = ["dist", "docs", "e2e", "examples", "samples", "template", "tests", "tpl"];
const PRODUCTION: [&str; 4] = ["live", "prd", "prod", "production"];
const STAGES: [&str; 19] = [
    "acc",
    "acceptance",
    "beta",
    "canary",
    "demo",
    "dev",
    "develop",
    "development",
    "int",
    "integration",
    "nonprod",
    "preprod",
    "preview",
    "qa",
    "sandbox",
    "stage",
    "staging",
    "stg",
    "uat",
];
/// Words that name an environment only if another values file is named after a deployment stage, such as `prod`.
const AMBIGUOUS_ENVIRONMENT_WORDS: [&str; 10] =
    ["ap", "asia", "dr", "east", "eu", "test", "testing", "uk", "us", "west"];
/// Words that are common in the paths of values files and identify no particular application.
const GENERIC_WORDS: [&str; 25] = [
    "apps",
    "cache",
    "chart",
    "charts",
    "clusters",
    "config",
    "custom",
    "deploy",
    "deployment",
    "deployments",
    "env",
    "environments",
    "envs",
    "helm",
    "k8s",
    "kubernetes",
    "my",
    "override",
    "overrides",
    "queue",
    "releases",
    "sessions",
    "values",
    "yaml",
    "yml",
];
const ORDINARY_CHART_PATTERNS: [&str; 3] = [
    "*.{yaml,yml}",
    "{values,env,envs,environments,clusters,overrides}/*.{yaml,yml}",
    "{values,env,envs,environments,clusters,overrides}/*/values.{yaml,yml}",
];

/// A guess at the values files that a chart is deployed with in one environment.
#[derive(Clone)]
pub(crate) struct GuessedEnvironment {
    pub(crate) chart: ReadablePath,
    /// The values files in the order in which Helm applies them; empty for the chart's default values.
    pub(crate) files: Vec<ReadablePath>,
    pub(crate) kind: ChartKind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ChartKind {
    /// The chart renders Argo CD Application or Flux HelmRelease objects.
    AppOfApps,
    UserChart,
    /// The chart is a copy of a third party's chart, so it is deployed only with the user's values and never with its
    /// defaults alone.
    ThirdPartyCopy,
}

impl GuessedEnvironment {
    /// Lists the environments of an "app of apps" chart. The chart's default values count as an environment if they
    /// may be deployed unchanged.
    pub(crate) fn list_for_app_of_apps_chart(chart: &LocalChart) -> Vec<Self> {
        let mut files = find_candidate_environment_files_by_glob(chart, &APP_OF_APPS_PATTERNS);
        let shared: Vec<ReadablePath> = files
            .extract_if(.., |(path, _)| path_contains_any_word(path, &COMMON_FILE_WORDS))
            .map(|(_, file)| file)
            .collect();
        let new = |files| Self { chart: chart.folder.clone(), files, kind: ChartKind::AppOfApps };
        let mut environments = Vec::new();
        if !seems_never_deployed_with_defaults_alone(chart, &files) {
            environments.push(new(Vec::new()));
        }
        for (_, file) in files {
            environments.push(new([shared.clone(), vec![file]].concat()));
        }
        environments
    }

    /// Lists the environments of a chart that renders no GitOps releases, from the values files that clearly describe
    /// an environment. `external_files` are the values files outside the chart that were paired with it.
    pub(crate) fn list_for_non_app_of_apps_chart(chart: &LocalChart, external_files: &[ReadablePath]) -> Vec<Self> {
        let is_copy = !external_files.is_empty() && (is_third_party_chart(chart) || is_redis_server_name(&chart.name));
        let kind = if is_copy { ChartKind::ThirdPartyCopy } else { ChartKind::UserChart };
        let mut candidates = if is_copy { Vec::new() } else { find_environment_values_files(chart) };
        candidates.extend(external_files.iter().map(|file| (chart.folder.relative_path_to(file), file.clone())));
        candidates.sort_by_key(|(path, _)| (path.len(), path.clone()));
        let mut files = candidates.clone();
        files.retain(|(path, _)| {
            !candidates.iter().any(|(other, _)| is_shared_base_values_file_of_environment(path, other))
        });
        files.sort_by(|(first, _), (second, _)| first.cmp(second));
        let new = |files| Self { chart: chart.folder.clone(), files, kind };
        let mut environments = Vec::new();
        if !files.is_empty() && !is_copy && !seems_never_deployed_with_defaults_alone(chart, &files) {
            environments.push(new(Vec::new()));
        }
        for (path, file) in files {
            let shared = candidates.iter().filter(|(other, _)| is_shared_base_values_file_of_environment(other, &path));
            let stages =
                candidates.iter().filter(|(other, _)| is_variant_named_as_refinement_of_stage_file(other, &path));
            environments.push(new(shared.chain(stages).map(|(_, file)| file.clone()).chain([file]).collect()));
        }
        environments
    }

    /// Returns a note that states which values files the chart is assumed to be deployed with, to be shown on the last
    /// file. Returns `None` for an "app of apps" chart, and if there is no file.
    pub(crate) fn format_note_on_assumed_values_files(&self) -> Option<String> {
        if self.kind == ChartKind::AppOfApps {
            return None;
        }
        let (_, shared) = self.files.split_last()?;
        let names: Vec<_> = shared.iter().map(ReadablePath::display_name).collect();
        let base = if names.is_empty() { String::new() } else { format!(" on top of {}", names.join(", ")) };
        Some(format!(
            "it is judged assuming that {} is deployed with this file{base}; [[chart]] in plimsoll.toml replaces this guess",
            self.chart.display_name()
        ))
    }

    /// Returns the advice to replace the guessed environment with a `[[chart]]` entry in plimsoll.toml.
    pub(crate) fn format_advice_to_name_values_files_in_settings(&self) -> String {
        let files = self.files.iter().map(ReadablePath::display_name).chain(["FILE".into()]);
        format!(
            "name the values of each environment: {}",
            SettingsChartEntry::new(&self.chart.display_name(), files).format_advice_to_add_entry()
        )
    }
}

fn find_candidate_environment_files_by_glob(chart: &LocalChart, patterns: &[&str]) -> Vec<(String, ReadablePath)> {
    let mut files: Vec<(String, ReadablePath)> = patterns
        .iter()
        .flat_map(|pattern| find_entries_matching_glob(&chart.folder, pattern, DirEntryKind::Files))
        .collect();
    files.retain(|(path, _)| path != "values.yaml" && !path_contains_any_word(path, &NON_ENVIRONMENT_WORDS));
    files
}

/// Lists the values files in a chart's folder that describe an environment, and the files that all environments share.
fn find_environment_values_files(chart: &LocalChart) -> Vec<(String, ReadablePath)> {
    let mut files = find_candidate_environment_files_by_glob(chart, &ORDINARY_CHART_PATTERNS);
    files.retain(|(path, _)| {
        !is_example_test_or_secret_path(path)
            && (path.contains('/')
                || path.contains("values")
                || split_path_into_words(path).all(is_path_word_that_names_no_application))
    });
    files.retain(|(_, file)| !file.read_text().unwrap_or_default().lines().any(|line| line.starts_with("apiVersion:")));
    let has_stage = files.iter().any(|(path, _)| mentions_environment_like_prod_or_dev(path));
    // Files such as `values/redis.yaml` and `values/ingress.yaml` together configure a single environment.
    let are_parts = !has_stage && files.len() > 1 && !any_two_files_share_a_top_level_key(&files);
    files.retain(|(path, _)| {
        (path.contains('/') && !are_parts)
            || mentions_environment_like_prod_or_dev(path)
            || path_contains_any_word(path, &COMMON_FILE_WORDS)
            || (has_stage && path_contains_any_word(path, &AMBIGUOUS_ENVIRONMENT_WORDS))
    });
    if files.iter().all(|(path, _)| path_contains_any_word(path, &COMMON_FILE_WORDS)) { Vec::new() } else { files }
}

fn any_two_files_share_a_top_level_key(files: &[(String, ReadablePath)]) -> bool {
    let layers: Vec<YamlLayer> = files.iter().flat_map(|(_, file)| YamlLayer::read_documents(file)).collect();
    let mut seen = BTreeSet::new();
    layers.iter().filter_map(|layer| layer.value.as_object()).flatten().any(|(key, _)| !seen.insert(key))
}

/// Returns true if the values file `base_path` is applied before `environment_path`, as `values-common.yaml` or
/// `redis.yaml` is before `redis-prod.yaml`.
pub(crate) fn is_shared_base_values_file_of_environment(base_path: &str, environment_path: &str) -> bool {
    let mut specific_words = split_path_into_words(base_path)
        .filter(|word| !COMMON_FILE_WORDS.contains(word) && !["values", "yaml", "yml"].contains(word));
    let is_wider = if path_contains_any_word(base_path, &COMMON_FILE_WORDS) {
        !path_contains_any_word(environment_path, &COMMON_FILE_WORDS)
    } else {
        !mentions_environment_like_prod_or_dev(base_path) && mentions_environment_like_prod_or_dev(environment_path)
    };
    is_wider && specific_words.all(|word| path_contains_any_word(environment_path, &[word]))
}

/// Returns true if `variant_path` refines the deployment stage of `stage_path`, as `values-prod-eu.yaml` refines
/// `values-prod.yaml`.
fn is_variant_named_as_refinement_of_stage_file(stage_path: &str, variant_path: &str) -> bool {
    let added: Vec<&str> =
        split_path_into_words(variant_path).filter(|word| !path_contains_any_word(stage_path, &[word])).collect();
    mentions_environment_like_prod_or_dev(stage_path)
        && !is_named_like_shared_base_values_file(stage_path)
        && split_path_into_words(stage_path).all(|word| path_contains_any_word(variant_path, &[word]))
        && added.iter().any(|word| !GENERIC_WORDS.contains(word))
        && !added.iter().any(|word| mentions_environment_like_prod_or_dev(word) || ["non", "pre"].contains(word))
}

pub(crate) fn is_named_like_shared_base_values_file(path: &str) -> bool {
    path_contains_any_word(path, &COMMON_FILE_WORDS)
}

pub(crate) fn split_path_into_words(path: &str) -> impl Iterator<Item = &str> {
    path.split(['-', '_', '.', '/']).filter(|word| !word.is_empty())
}

fn path_contains_any_word(path: &str, words: &[&str]) -> bool {
    split_path_into_words(path).any(|word| words.contains(&word))
}

pub(crate) fn is_example_test_or_secret_path(path: &str) -> bool {
    path_contains_any_word(path, &NON_ENVIRONMENT_WORDS) || path_contains_any_word(path, &SAMPLE_WORDS)
}

/// Returns true if a path contains the name of a deployment stage, such as `prod`, `staging2` or `euprod`.
pub(crate) fn mentions_environment_like_prod_or_dev(path: &str) -> bool {
    let mut words = split_path_into_words(path).map(|word| word.trim_end_matches(char::is_numeric));
    words.any(|word| STAGES.contains(&word) || PRODUCTION.contains(&word) || word.ends_with("prod"))
}

/// Returns true for a word that the values files of any application may have in their paths.
pub(crate) fn is_path_word_that_names_no_application(word: &str) -> bool {
    mentions_environment_like_prod_or_dev(word)
        || word.chars().all(char::is_numeric)
        || [GENERIC_WORDS.as_slice(), &COMMON_FILE_WORDS, &AMBIGUOUS_ENVIRONMENT_WORDS]
            .iter()
            .any(|words| words.contains(&word))
}

/// Returns true if the chart seems to be deployed only with these values files, and never with its default values
/// alone.
fn seems_never_deployed_with_defaults_alone(chart: &LocalChart, files: &[(String, ReadablePath)]) -> bool {
    files.iter().any(|(path, _)| path_contains_any_word(path, &PRODUCTION))
        || all_files_set_a_key_that_defaults_leave_blank(chart, files)
}

/// Returns true if all `files` set a top-level value that the chart's defaults leave blank, such as the name of the
/// environment.
fn all_files_set_a_key_that_defaults_leave_blank(chart: &LocalChart, files: &[(String, ReadablePath)]) -> bool {
    let defaults = read_default_values(chart);
    let layers: Vec<YamlLayer> = files.iter().flat_map(|(_, file)| YamlLayer::read_documents(file)).collect();
    let mut fields = defaults.iter().filter_map(|layer| layer.value.as_object()).flatten();
    !layers.is_empty()
        && fields.any(|(key, value)| {
            (value.is_null() || value == "") && layers.iter().all(|layer| !layer.scalar_text_at(key).is_empty())
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn regional_file_extends_only_the_file_of_its_own_stage() {
        assert!(is_variant_named_as_refinement_of_stage_file("values-prod.yaml", "values-prod-eu.yaml"));
        for other in ["values-prod.yaml", "values-dev-eu.yaml", "values-pre-prod.yaml", "envs/prod/values.yaml"] {
            assert!(!is_variant_named_as_refinement_of_stage_file("values-prod.yaml", other), "{other}");
        }
    }

    #[test]
    fn common_file_applies_only_to_environments_that_match_its_name() {
        assert!(is_shared_base_values_file_of_environment("values-common.yaml", "envs/oslo.yaml"));
        assert!(is_shared_base_values_file_of_environment("./../redis.yaml", "./../redis-prod.yaml"));
        assert!(is_shared_base_values_file_of_environment("values-prod-common.yaml", "values-prod-eu.yaml"));
        assert!(!is_shared_base_values_file_of_environment("values-prod-common.yaml", "values-dev.yaml"));
        assert!(!is_shared_base_values_file_of_environment("./../cache.yaml", "./../queue-prod.yaml"));
        assert!(!is_shared_base_values_file_of_environment("values-prod.yaml", "values-prod.yaml"));
    }
}
