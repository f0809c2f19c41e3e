//! Finds the Helm values files that configure a Redis but that no release in the repository uses, as when a script runs
//! `helm install`.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::command::{diagnostic_with_suggested_command, quote_for_shell};
use super::inventory::{UnrenderedRedisSearch, parse_values_with_template_syntax_masked};
use crate::manifests::base_checkout::make_relative_if_under_working_dir;
use crate::manifests::chart_entry::SettingsChartEntry;
use crate::manifests::files::CHART;
use crate::manifests::render::helm::chart::LocalChart;
use crate::manifests::render::helm::loose_values::{
    UnpairedValues, is_manifest_or_other_tool_config, list_lowercase_stem_and_two_parent_names,
    looks_like_redis_chart_values,
};
use crate::manifests::render::sources::bundled::{
    has_dependency_with_enabled_bundled_redis, has_enabled_bundled_redis, is_public_chart_with_redis,
    read_default_values,
};
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::sources::signs::{RedisLikelihood, is_redis_server_name};
use crate::manifests::render::trace::layer::YamlLayer;
use crate::workload::KnownChart as PublicChart;
use crate::yaml::Diagnostic;

/// The keys that occur in the values of a deployment, but not in the settings of a Redis client.
const DEPLOYMENT_KEYS: [&str; 6] =
    ["architecture:", "commonConfiguration:", "persistence:", "replicaCount:", "resources:", "storageClass:"];
/// The top-level keys in the values of the `argo-cd` chart, whose name is often written as `argocd`.
const ARGO_KEYS: [&str; 3] = ["configs", "repoServer", "server"];

/// Returns a message for each unused values file that may run Redis. If the file's chart is available, a plimsoll.toml
/// entry is added to `suggested_entries`; otherwise the file is added to `files_without_chart`.
pub(super) fn report_unused_redis_values_files(
    context: &UnrenderedRedisSearch,
    files_without_chart: &mut Vec<UnpairedValues>,
    suggested_entries: &mut BTreeMap<Arc<str>, SettingsChartEntry>,
) -> Vec<Diagnostic> {
    let mut diagnostics = Vec::new();
    for file in context.list_unused_values_files() {
        let text = file.read_text().unwrap_or_default();
        let names = list_lowercase_stem_and_two_parent_names(&file.display_path);
        let is_named_values =
            names.iter().any(|name| ["values", "helm", "override"].iter().any(|word| name.contains(word)));
        let may_be_values = is_named_values || DEPLOYMENT_KEYS.iter().any(|key| text.contains(key));
        // A values file inside a chart's folder belongs to that chart.
        if !may_be_values || file.canonical.ancestors().skip(1).any(|folder| folder.join(CHART).is_file()) {
            continue;
        }
        let Some(values) = parse_values_with_template_syntax_masked(file, &text).into_iter().next() else { continue };
        if is_manifest_or_other_tool_config(&values.value) {
            continue;
        }
        let is_of_server = looks_like_redis_chart_values(&values.value, &names, &text)
            || fits_own_redis_chart(context, &values.value, is_named_values);
        if is_of_server || (is_named_values && values_likely_enable_redis(&values, &names)) {
            let charts = if is_of_server {
                PublicChart::list_best_matches_for_values_file(&values.value, &names.join("/"))
            } else {
                Vec::new()
            };
            let chart = find_unique_chart_with_all_value_keys(context, &values.value);
            diagnostics.push(describe_unjudged_values_file(chart.as_ref(), file, &charts));
            if let Some(chart) = chart.filter(|chart| may_chart_run_redis_with_values(chart, &values)) {
                suggested_entries.insert(file.display_name(), make_plimsoll_toml_chart_entry(context, &chart, file));
            } else {
                files_without_chart
                    .push(UnpairedValues { file: file.display_name().trim_start_matches("./").to_owned(), charts });
            }
        }
    }
    diagnostics
}

fn values_likely_enable_redis(values: &YamlLayer, file_stem_and_folder_names: &[String]) -> bool {
    if RedisLikelihood::from_chart_values(&values.value).is_server_likely() {
        return true;
    }
    let is_argo = ARGO_KEYS.iter().any(|key| values.value.get(key).is_some());
    let chart_names = file_stem_and_folder_names
        .iter()
        .take(2)
        .map(|name| name.replace("values", "").trim_matches(['-', '_', '.']).to_owned());
    let chart = chart_names.into_iter().find(|name| !name.is_empty()).unwrap_or_default();
    has_enabled_bundled_redis(
        if is_argo && chart == "argocd" { "argo-cd" } else { &chart },
        std::slice::from_ref(values),
    )
}

/// Returns true if `chart` may run Redis with `values`. A chart that merely has the same keys must not be suggested for
/// plimsoll.toml, because that would hide the real server.
fn may_chart_run_redis_with_values(chart: &LocalChart, values: &YamlLayer) -> bool {
    chart.cached_redis_likelihood().is_server_likely()
        || is_public_chart_with_redis(&chart.name)
        || has_dependency_with_enabled_bundled_redis(chart, std::slice::from_ref(values))
        || (RedisLikelihood::from_chart_values(&values.value) == RedisLikelihood::Server
            && chart.cached_redis_likelihood() >= RedisLikelihood::Mention)
}

fn make_plimsoll_toml_chart_entry(
    context: &UnrenderedRedisSearch,
    chart: &LocalChart,
    values_file: &ReadablePath,
) -> SettingsChartEntry {
    let entry = SettingsChartEntry::new(
        &make_relative_if_under_working_dir(&chart.folder.display_path).to_string_lossy(),
        [values_file.display_name()],
    );
    if context.options.boundary.allows_canonical_path(&chart.folder.canonical) {
        return entry;
    }
    SettingsChartEntry { name: Some(chart.name.clone()), ..entry }
}

fn describe_unjudged_values_file(
    chart: Option<&LocalChart>,
    values_file: &ReadablePath,
    guessed_charts: &[&PublicChart],
) -> Diagnostic {
    let (chart, missing) = match (chart, guessed_charts) {
        (Some(chart), _) => (quote_for_shell(&chart.folder.display_name()), "their chart".to_owned()),
        (None, [chart]) => (
            chart.vendored_folder_path(),
            format!("their chart's folder ({} makes one)", chart.format_helm_pull_command()),
        ),
        (None, _) => ("CHART".to_owned(), "their chart's folder (helm pull --untar makes one)".to_owned()),
    };
    let message = format!("these Helm values may run Redis and are not judged until you name {missing}");
    diagnostic_with_suggested_command(
        &values_file.first_line_location(),
        message,
        &format!("plimsoll check {chart} --values {}", quote_for_shell(&values_file.display_name())),
    )
}

/// Returns true if the values name no other image, and only Redis charts of the repository have most of their keys.
/// A file that is not named like values needs several keys.
fn fits_own_redis_chart(context: &UnrenderedRedisSearch, values: &Value, is_named_values: bool) -> bool {
    let key_count = values.as_object().map_or(0, serde_json::Map::len);
    let image = values.pointer("/image/repository").or(values.get("image")).and_then(Value::as_str);
    if key_count < if is_named_values { 1 } else { 2 } || image.is_some_and(|image| !is_redis_server_name(image)) {
        return false;
    }
    let mut fitting = list_charts_with_value_keys(context.charts, values, 0);
    if fitting.is_empty() {
        fitting = list_charts_with_value_keys(context.charts, values, key_count / 3);
    }
    !fitting.is_empty() && fitting.iter().all(|chart| is_redis_server_name(&chart.name))
}

/// Finds the only chart whose defaults have all top-level keys of `values`: in the repository, or else in the folders
/// of `--charts`.
fn find_unique_chart_with_all_value_keys(context: &UnrenderedRedisSearch, values: &Value) -> Option<LocalChart> {
    let mut fitting = list_charts_with_value_keys(context.charts, values, 0);
    if fitting.is_empty() {
        let stored: Vec<LocalChart> = context
            .options
            .store
            .list_newest_unpacked_folder_of_each_chart()
            .into_iter()
            .map(LocalChart::from_folder)
            .collect();
        fitting = list_charts_with_value_keys(&stored, values, 0);
    }
    if fitting.len() == 1 { fitting.pop() } else { None }
}

fn list_charts_with_value_keys(charts: &[LocalChart], values: &Value, max_unknown_keys: usize) -> Vec<LocalChart> {
    let mut fitting = Vec::new();
    for chart in charts {
        let defaults = read_default_values(chart);
        let keys = values.as_object().into_iter().flat_map(|map| map.keys());
        if keys.filter(|key| defaults.iter().all(|layer| layer.value.get(key).is_none())).count() <= max_unknown_keys {
            fitting.push(chart.clone());
        }
    }
    fitting
}
