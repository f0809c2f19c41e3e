//! Pairs the values files that lie outside any chart, and that no release names, with the charts of the repository.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::chart::{LocalChart, read_declared_dependency_entries};
use super::environment::{
    is_example_test_or_secret_path, is_named_like_shared_base_values_file, is_path_word_that_names_no_application,
    is_shared_base_values_file_of_environment, mentions_environment_like_prod_or_dev, split_path_into_words,
};
use crate::manifests::boundary::PathBoundary;
use crate::manifests::files::CHART;
use crate::manifests::render::sources::bundled::read_default_values;
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::sources::signs::is_redis_server_name;
use crate::manifests::render::tools::vetted_copy::ChartFiles;
use crate::manifests::render::trace::layer::YamlLayer;
use crate::workload::KnownChart as PublicChart;

/// Top-level keys that identify the files of other tools: Compose, CI, Spring, helm-unittest, API descriptions,
/// Prometheus, Ansible and Skaffold.
const FOREIGN_KEYS: [&str; 10] =
    ["services", "jobs", "stages", "steps", "spring", "suite", "openapi", "groups", "hosts", "apiVersion"];
/// Top-level keys that are typical of the values of Redis charts.
const CHART_KEYS: [&str; 16] = [
    "architecture",
    "auth",
    "cluster",
    "commonConfiguration",
    "haproxy",
    "image",
    "master",
    "metrics",
    "persistence",
    "primary",
    "replica",
    "replicas",
    "resources",
    "sentinel",
    "slave",
    "usePassword",
];
/// The maximum size of a values file. A larger YAML file is assumed to contain data rather than Helm values.
const MAX_BYTES: usize = 1 << 18;

/// Values files, by the canonical folder of their chart.
pub(crate) type ValuesFilesByChart = BTreeMap<PathBuf, Vec<ReadablePath>>;

/// A Helm values file that may configure a Redis, and that matches no chart in the repository.
pub(crate) struct UnpairedValues {
    pub(crate) file: String,
    /// The well-known public Helm charts whose values best match the keys of this values file.
    pub(crate) charts: Vec<&'static PublicChart>,
}

/// Assigns each values file outside a chart to the chart that it fits best. `paths` are the files without manifests,
/// and `used_by_releases` the canonical paths of the files that releases already read.
pub(crate) fn pair_values_files_with_charts(
    paths: &[PathBuf],
    used_by_releases: &BTreeSet<PathBuf>,
    charts: &[LocalChart],
    boundary: &PathBoundary,
) -> ValuesFilesByChart {
    let mut pairs = ValuesFilesByChart::new();
    if charts.is_empty() {
        return pairs;
    }
    let mut tool_texts = String::new();
    for path in paths.iter().filter(|path| path.extension().is_some_and(|ending| ending != "json")) {
        let Some(file) = ReadablePath::new(path, boundary).filter(|file| !used_by_releases.contains(&file.canonical))
        else {
            continue;
        };
        if file.canonical.ancestors().skip(1).any(|folder| folder.join(CHART).is_file()) {
            continue;
        }
        let text = file.read_text().unwrap_or_default();
        if text.contains("\"helm_release\"") || text.lines().any(|line| line.starts_with("releases:")) {
            tool_texts.push_str(&text);
        } else if let Some(chart) = find_best_chart_for_values_file(&file, &text, charts) {
            pairs.entry(chart.folder.canonical.clone()).or_default().push(file);
        }
    }
    for chart in charts.iter().filter(|chart| !is_redis_server_name(&chart.name)) {
        if let Some(files) = pairs.get_mut(&chart.folder.canonical) {
            keep_only_values_environment_or_shared_files(files, chart);
        }
    }
    pairs.retain(|_, files| !files.is_empty());
    // A chart that helmfile or Terraform mentions is dropped, because those tools add values that are unknown here.
    pairs.retain(|folder, _| !tool_texts.contains(&*folder.file_name().unwrap_or_default().to_string_lossy()));
    pairs
}

/// Drops a values file, such as `common/shop.yaml`, unless its path contains `values` or an environment such as `prod`,
/// or it is the shared base of another of the files.
fn keep_only_values_environment_or_shared_files(files: &mut Vec<ReadablePath>, chart: &LocalChart) {
    let name = |file: &ReadablePath| chart.folder.relative_path_to(file).to_ascii_lowercase();
    let paths: Vec<String> = files.iter().map(name).collect();
    files.retain(|file| {
        let path = name(file);
        path.contains("values")
            || mentions_environment_like_prod_or_dev(&path)
            || paths.iter().any(|other| is_shared_base_values_file_of_environment(&path, other))
    });
}

/// Finds the chart that fits a values file best: by the fewest keys unknown to the chart, then by the chart's name in
/// the file's path, then by the nearest folder. Returns `None` if no chart fits or two charts tie.
fn find_best_chart_for_values_file<'a>(
    file: &ReadablePath,
    text: &str,
    charts: &'a [LocalChart],
) -> Option<&'a LocalChart> {
    if text.len() > MAX_BYTES
        || !file.display_path.extension().is_some_and(|ending| ending == "yaml" || ending == "yml")
    {
        return None;
    }
    let values = YamlLayer::parse_documents(text, file.display_name())
        .pop()
        .filter(|layer| !is_manifest_or_other_tool_config(&layer.value))?
        .value;
    let keys = values.as_object().map(serde_json::Map::len).filter(|keys| *keys > 0)?;
    let is_of_server =
        looks_like_redis_chart_values(&values, &list_lowercase_stem_and_two_parent_names(&file.display_path), text);
    let mut ranked = Vec::new();
    for chart in charts.iter().filter(|chart| !chart.is_library) {
        let path = chart.folder.relative_path_to(file).to_ascii_lowercase();
        let is_server_pair = is_of_server && is_redis_server_name(&chart.name);
        if is_example_test_or_secret_path(&path) || !(is_server_pair || is_named_like_values_of_chart(&path, chart)) {
            continue;
        }
        // Up to a quarter of the keys may be unknown, because values files often keep keys from an older chart version.
        let unknown = count_keys_unknown_to_chart(chart, &values);
        if unknown * 4 <= keys {
            ranked.push(((unknown, !path.contains(&chart.name), path.matches("..").count()), chart));
        }
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    match ranked.as_slice() {
        [(best, _), (second, _), ..] if best == second => None,
        _ => ranked.first().map(|(_, chart)| *chart),
    }
}

/// Returns true if a file's path relative to the chart mentions values, a deployment stage or a common file, and names
/// no application other than the chart.
fn is_named_like_values_of_chart(relative_path: &str, chart: &LocalChart) -> bool {
    let names = format!("{}/{}", chart.name, chart.folder.canonical.file_name().unwrap_or_default().display());
    (relative_path.contains("values")
        || mentions_environment_like_prod_or_dev(relative_path)
        || is_named_like_shared_base_values_file(relative_path))
        && split_path_into_words(relative_path).all(|word| {
            is_path_word_that_names_no_application(word)
                || split_path_into_words(&names).any(|chart_word| chart_word == word)
        })
}

/// Counts the top-level keys of `values` that appear in neither the chart's defaults, its dependencies nor its
/// templates.
pub(crate) fn count_keys_unknown_to_chart(chart: &LocalChart, values: &Value) -> usize {
    let mut keys: Vec<&String> = values.as_object().into_iter().flat_map(|map| map.keys()).collect();
    keys.retain(|key| *key != "global");
    for defaults in read_default_values(chart) {
        keys.retain(|key| defaults.value.get(key).is_none());
    }
    for dependency in read_declared_dependency_entries(chart) {
        keys.retain(|key| **key != dependency.scalar_text_at("name") && **key != dependency.scalar_text_at("alias"));
    }
    for template in ChartFiles::list_in_chart(&chart.folder, &["templates"]).files {
        let text = template.file.read_text().unwrap_or_default();
        keys.retain(|key| !text.contains(&format!(".Values.{key}")));
    }
    keys.len()
}

/// Returns true if the YAML is a Kubernetes manifest or another tool's configuration, rather than Helm values.
pub(crate) fn is_manifest_or_other_tool_config(values: &Value) -> bool {
    FOREIGN_KEYS.iter().chain(&["kind"]).any(|key| values.get(key).is_some())
}

/// Lists the stem of a file's name, then the names of its two parent folders, all in lower case.
pub(crate) fn list_lowercase_stem_and_two_parent_names(path: &Path) -> Vec<String> {
    let path = path.with_extension("");
    path.iter().rev().take(3).map(|name| name.to_string_lossy().to_ascii_lowercase()).collect()
}

pub(crate) fn looks_like_redis_chart_values(values: &Value, path_names: &[String], text: &str) -> bool {
    if PublicChart::values_have_keys_unique_to_redis_charts(values) {
        return true;
    }
    if !CHART_KEYS.iter().any(|key| values.get(key).is_some()) {
        return false;
    }
    let sets_maxmemory = text.lines().any(|line| line.split('#').next().is_some_and(|line| line.contains("maxmemory")));
    let has_sentinel = values.pointer("/sentinel/enabled").is_some() && values.get("replica").is_some();
    let has_master = values.get("architecture").is_some() && values.get("master").is_some();
    // A Redis-like path is not enough: `redis/exporter-values.yaml` configures no server, and `redis/web-values.yaml`
    // may not.
    let has_other_image =
        values.pointer("/image/repository").and_then(Value::as_str).is_some_and(|image| !is_redis_server_name(image));
    let is_named =
        !has_other_image && is_redis_server_name(&path_names.iter().take(2).cloned().collect::<Vec<_>>().join("/"));
    sets_maxmemory || has_sentinel || has_master || is_named
}
