//! Pairs the values files that lie outside any chart, and that no release names, with the charts of the repository.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::chart::{Chart, list_dependencies};
use super::environment::{is_sample, is_shared, is_shared_by, is_usual_word, names_stage, split_words};
use crate::manifests::boundary::Boundary;
use crate::manifests::files::CHART;
use crate::manifests::render::sources::bundled::read_defaults;
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::sources::signs::is_server;
use crate::manifests::render::tools::vetted_copy::ChartFiles;
use crate::manifests::render::trace::layer::Layer;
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
pub(crate) type Pairs = BTreeMap<PathBuf, Vec<Named>>;

/// A Helm values file that may configure a Redis, and that matches no chart in the repository.
pub(crate) struct UnpairedValues {
    pub(crate) file: String,
    /// The well-known public charts that best match the keys of the file.
    pub(crate) charts: Vec<&'static PublicChart>,
}

/// Assigns each values file outside a chart to the chart that it fits best. `paths` are the files without manifests,
/// and `used_by_releases` the canonical paths of the files that releases already read.
pub(crate) fn pair_with_charts(
    paths: &[PathBuf],
    used_by_releases: &BTreeSet<PathBuf>,
    charts: &[Chart],
    boundary: &Boundary,
) -> Pairs {
    let mut pairs = Pairs::new();
    if charts.is_empty() {
        return pairs;
    }
    let mut tool_texts = String::new();
    for path in paths.iter().filter(|path| path.extension().is_some_and(|ending| ending != "json")) {
        let Some(file) = Named::new(path, boundary).filter(|file| !used_by_releases.contains(&file.real)) else {
            continue;
        };
        if file.real.ancestors().skip(1).any(|folder| folder.join(CHART).is_file()) {
            continue;
        }
        let text = file.read().unwrap_or_default();
        if text.contains("\"helm_release\"") || text.lines().any(|line| line.starts_with("releases:")) {
            tool_texts.push_str(&text);
        } else if let Some(chart) = find_chart(&file, &text, charts) {
            pairs.entry(chart.folder.real.clone()).or_default().push(file);
        }
    }
    for chart in charts.iter().filter(|chart| !is_server(&chart.name)) {
        if let Some(files) = pairs.get_mut(&chart.folder.real) {
            drop_unshared(files, chart);
        }
    }
    pairs.retain(|_, files| !files.is_empty());
    // A chart that helmfile or Terraform mentions is dropped, because those tools add values that are unknown here.
    pairs.retain(|folder, _| !tool_texts.contains(&*folder.file_name().unwrap_or_default().to_string_lossy()));
    pairs
}

/// Drops the values files, such as `common/shop.yaml`, that neither describe an environment nor are shared by one.
fn drop_unshared(files: &mut Vec<Named>, chart: &Chart) {
    let name = |file: &Named| chart.folder.path_to(file).to_ascii_lowercase();
    let paths: Vec<String> = files.iter().map(name).collect();
    files.retain(|file| {
        let path = name(file);
        path.contains("values") || names_stage(&path) || paths.iter().any(|other| is_shared_by(&path, other))
    });
}

/// Finds the chart that fits a values file best, ranked by keys, then by name, then by distance; `None` if two charts
/// tie.
fn find_chart<'a>(file: &Named, text: &str, charts: &'a [Chart]) -> Option<&'a Chart> {
    if text.len() > MAX_BYTES || !file.name.extension().is_some_and(|ending| ending == "yaml" || ending == "yml") {
        return None;
    }
    let values = Layer::of_text(text, file.label()).pop().filter(|layer| !is_foreign(&layer.value))?.value;
    let keys = values.as_object().map(serde_json::Map::len).filter(|keys| *keys > 0)?;
    let is_of_server = is_of_server_chart(&values, &list_names(&file.name), text);
    let mut ranked = Vec::new();
    for chart in charts.iter().filter(|chart| !chart.is_library) {
        let path = chart.folder.path_to(file).to_ascii_lowercase();
        let is_server_pair = is_of_server && is_server(&chart.name);
        if is_sample(&path) || !(is_server_pair || is_named_for(&path, chart)) {
            continue;
        }
        // Up to a quarter of the keys may be unknown, because values files often keep keys from an older chart version.
        let unknown = count_unknown_keys(chart, &values);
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
fn is_named_for(relative_path: &str, chart: &Chart) -> bool {
    let names = format!("{}/{}", chart.name, chart.folder.real.file_name().unwrap_or_default().display());
    (relative_path.contains("values") || names_stage(relative_path) || is_shared(relative_path))
        && split_words(relative_path)
            .all(|word| is_usual_word(word) || split_words(&names).any(|chart_word| chart_word == word))
}

/// Counts the top-level keys of `values` that appear in neither the chart's defaults, its dependencies nor its
/// templates.
pub(crate) fn count_unknown_keys(chart: &Chart, values: &Value) -> usize {
    let mut keys: Vec<&String> = values.as_object().into_iter().flat_map(|map| map.keys()).collect();
    keys.retain(|key| *key != "global");
    for defaults in read_defaults(chart) {
        keys.retain(|key| defaults.value.get(key).is_none());
    }
    for dependency in list_dependencies(chart) {
        keys.retain(|key| **key != dependency.text("name") && **key != dependency.text("alias"));
    }
    for template in ChartFiles::list(&chart.folder, &["templates"]).files {
        let text = template.file.read().unwrap_or_default();
        keys.retain(|key| !text.contains(&format!(".Values.{key}")));
    }
    keys.len()
}

/// Returns true if the YAML is a Kubernetes manifest or another tool's configuration, rather than Helm values.
pub(crate) fn is_foreign(values: &Value) -> bool {
    FOREIGN_KEYS.iter().chain(&["kind"]).any(|key| values.get(key).is_some())
}

/// Lists the stem of a file's name, then the names of its two parent folders, all in lower case.
pub(crate) fn list_names(path: &Path) -> Vec<String> {
    let path = path.with_extension("");
    path.iter().rev().take(3).map(|name| name.to_string_lossy().to_ascii_lowercase()).collect()
}

pub(crate) fn is_of_server_chart(values: &Value, path_names: &[String], text: &str) -> bool {
    if PublicChart::has_conclusive_redis_chart_keys(values) {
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
        values.pointer("/image/repository").and_then(Value::as_str).is_some_and(|image| !is_server(image));
    let is_named = !has_other_image && is_server(&path_names.iter().take(2).cloned().collect::<Vec<_>>().join("/"));
    sets_maxmemory || has_sentinel || has_master || is_named
}
