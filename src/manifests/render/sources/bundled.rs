//! Recognises the public Helm charts that bundle a Redis unless their values disable it. The result only decides which
//! inputs are reported as not judged, and never a finding.

use serde_json::Value;

use super::signs::{Sign, has_address, is_turned_off};
use crate::manifests::render::helm::chart::{Chart, list_dependencies};
use crate::manifests::render::kustomize::kustomization::{Role, Scan};
use crate::manifests::render::trace::layer::Layer;

const CHARTS: [&str; 22] = [
    "airflow",
    "appsmith",
    "argo-cd",
    "budibase",
    "chatwoot",
    "defectdojo",
    "dify",
    "discourse",
    "edge-stack",
    "gitea",
    "gitlab",
    "harbor",
    "langfuse",
    "mailu",
    "mastodon",
    "matrix-synapse",
    "netbox",
    "redash",
    "sentry",
    "superset",
    "weblate",
    "zammad",
];
/// The keys under which charts keep the values of a bundled Redis.
const SECTIONS: [&str; 4] = ["redis", "valkey", "redis-cluster", "valkey-cluster"];

/// Returns the chart name in a chart's address, such as `redis` in `https://charts.example/redis-17.3.8.tgz`.
pub(crate) fn name_chart(chart_address: &str) -> &str {
    let chart_address = chart_address.split('?').next().unwrap_or_default().trim_end_matches('/');
    let last = chart_address.rsplit(['/', '@']).find(|part| !part.starts_with("sha256:")).unwrap_or_default();
    let last = last.split(':').next().unwrap_or_default();
    let Some(archive) = last.strip_suffix(".tgz") else { return last };
    let is_version = |rest: &str| rest.trim_start_matches(['-', 'v']).starts_with(|first: char| first.is_ascii_digit());
    let version = archive.match_indices('-').find(|(at, _)| is_version(&archive[*at..]));
    version.map_or(archive, |(at, _)| &archive[..at])
}

/// Returns true if the chart at `chart_address` bundles a Redis that none of the `values` disables.
pub(crate) fn bundles_server(chart_address: &str, values: &[Layer]) -> bool {
    CHARTS.contains(&name_chart(chart_address)) && !values.iter().any(|layer| turns_off(&layer.value))
}

/// Returns true if a dependency of `chart` bundles a Redis that neither the defaults nor `values` disable.
pub(crate) fn depends_on_bundle(chart: &Chart, values: &[Layer]) -> bool {
    for dependency in list_dependencies(chart) {
        let (name, alias) = (dependency.text("name"), dependency.text("alias"));
        if !CHARTS.contains(&name.as_str()) {
            continue;
        }
        let defaults = read_defaults(chart);
        let key = if alias.is_empty() { &name } else { &alias };
        let dependency_values: Vec<Layer> =
            defaults.iter().chain(values).filter_map(|layer| layer.below(key)).collect();
        if bundles_server(&name, &dependency_values)
            && !dependency_values.iter().any(|layer| is_turned_off(&layer.value))
        {
            return true;
        }
    }
    false
}

/// Returns true if an overlay's `helmCharts` or remote bases bundle a Redis server, or if the chart values enable one.
pub(crate) fn overlay_implies_server(scan: &Scan) -> bool {
    if scan.remote.iter().any(|base| base_implies_server(base)) {
        return true;
    }
    let read = |role: Role| {
        scan.inputs.iter().filter(move |input| input.role == role).flat_map(|input| Layer::of_file(&input.file))
    };
    let charts: Vec<Layer> = read(Role::Kustomization).flat_map(|fields| fields.items("helmCharts")).collect();
    let values: Vec<Layer> =
        read(Role::Values).chain(charts.iter().filter_map(|chart| chart.below("valuesInline"))).collect();
    charts.iter().any(|chart| bundles_server(&chart.text("name"), &values))
        || values.iter().any(|layer| Sign::of_values(&layer.value).is_likely())
}

pub(crate) fn base_implies_server(base_url: &str) -> bool {
    base_url.contains("argoproj/argo-cd/") && !base_url.contains("crds")
}

/// Returns true if `chart_name` is the name of a public chart that runs or bundles Redis.
pub(crate) fn is_public_name(chart_name: &str) -> bool {
    CHARTS.contains(&chart_name) || Sign::of_name(chart_name) == Sign::Server
}

pub(crate) fn read_defaults(chart: &Chart) -> Vec<Layer> {
    chart.folder.join("values.yaml").map(|file| Layer::of_file(&file)).unwrap_or_default()
}

/// Returns true if chart values disable the bundled Redis, or configure an external Redis.
pub(crate) fn turns_off(values: &Value) -> bool {
    SECTIONS.iter().filter_map(|key| values.get(key)).any(is_turned_off)
        || values.get("externalRedis").is_some_and(has_address)
}
