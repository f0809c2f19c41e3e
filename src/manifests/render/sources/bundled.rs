//! Public charts that run a Redis of their own unless their values turn it off. Like a sign, this only decides what is named.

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
/// The keys under which they keep its values.
const SECTIONS: [&str; 4] = ["redis", "valkey", "redis-cluster", "valkey-cluster"];

/// Returns the name in the address of a chart, such as `redis` in `https://charts.example/redis-17.3.8.tgz`.
pub(crate) fn name_chart(address: &str) -> &str {
    let address = address.split('?').next().unwrap_or_default().trim_end_matches('/');
    let last = address.rsplit(['/', '@']).find(|part| !part.starts_with("sha256:")).unwrap_or_default();
    let last = last.split(':').next().unwrap_or_default();
    let Some(archive) = last.strip_suffix(".tgz") else { return last };
    let is_version = |rest: &str| rest.trim_start_matches(['-', 'v']).starts_with(|first: char| first.is_ascii_digit());
    let version = archive.match_indices('-').find(|(at, _)| is_version(&archive[*at..]));
    version.map_or(archive, |(at, _)| &archive[..at])
}

/// Returns true if the chart at an address bundles a Redis that none of the values turns off.
pub(crate) fn bundles_server(address: &str, values: &[Layer]) -> bool {
    CHARTS.contains(&name_chart(address)) && !values.iter().any(|layer| turns_off(&layer.value))
}

/// Returns true if a dependency of a chart does.
pub(crate) fn depends_on_bundle(chart: &Chart, values: &[Layer]) -> bool {
    for dependency in list_dependencies(chart) {
        let (name, alias) = (dependency.text("name"), dependency.text("alias"));
        if !CHARTS.contains(&name.as_str()) {
            continue;
        }
        let defaults = read_defaults(chart);
        let key = if alias.is_empty() { &name } else { &alias };
        let own: Vec<Layer> = defaults.iter().chain(values).filter_map(|layer| layer.below(key)).collect();
        if bundles_server(&name, &own) && !own.iter().any(|layer| is_turned_off(&layer.value)) {
            return true;
        }
    }
    false
}

/// Returns true if a kustomization's `helmCharts` or remote bases bundle a server, or their values turn one on.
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

pub(crate) fn base_implies_server(address: &str) -> bool {
    address.contains("argoproj/argo-cd/") && !address.contains("crds")
}

/// Returns true if public charts with a Redis have this name.
pub(crate) fn is_public_name(name: &str) -> bool {
    CHARTS.contains(&name) || Sign::of_name(name) == Sign::Server
}

pub(crate) fn read_defaults(chart: &Chart) -> Vec<Layer> {
    chart.folder.join("values.yaml").map(|file| Layer::of_file(&file)).unwrap_or_default()
}

/// Returns true if values turn off a chart's own Redis, or name another.
pub(crate) fn turns_off(values: &Value) -> bool {
    SECTIONS.iter().filter_map(|key| values.get(key)).any(is_turned_off)
        || values.get("externalRedis").is_some_and(has_address)
}
