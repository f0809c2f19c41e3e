//! Recognises the public Helm charts that bundle a Redis unless their values disable it. The result only decides which
//! inputs are reported as not judged, and never a finding.

use serde_json::Value;

use super::signs::{RedisLikelihood, has_nonempty_host_or_url_key, is_redis_section_disabled};
use crate::manifests::render::helm::chart::{LocalChart, read_declared_dependency_entries};
use crate::manifests::render::kustomize::kustomization::{InputRole, KustomizationScan};
use crate::manifests::render::trace::layer::YamlLayer;

const CHARTS_WITH_BUNDLED_REDIS: [&str; 22] = [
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
const BUNDLED_REDIS_KEYS: [&str; 4] = ["redis", "valkey", "redis-cluster", "valkey-cluster"];

/// Returns the chart name in a chart's address, such as `redis` in `https://charts.example/redis-17.3.8.tgz`.
pub(crate) fn parse_chart_name(chart_address: &str) -> &str {
    let chart_address = chart_address.split('?').next().unwrap_or_default().trim_end_matches('/');
    let last = chart_address.rsplit(['/', '@']).find(|part| !part.starts_with("sha256:")).unwrap_or_default();
    let last = last.split(':').next().unwrap_or_default();
    let Some(archive) = last.strip_suffix(".tgz") else { return last };
    let is_version = |rest: &str| rest.trim_start_matches(['-', 'v']).starts_with(|first: char| first.is_ascii_digit());
    let version = archive.match_indices('-').find(|(at, _)| is_version(&archive[*at..]));
    version.map_or(archive, |(at, _)| &archive[..at])
}

/// Returns true if the chart at `chart_address` bundles a Redis that none of the `values` disables.
pub(crate) fn has_enabled_bundled_redis(chart_address: &str, values: &[YamlLayer]) -> bool {
    CHARTS_WITH_BUNDLED_REDIS.contains(&parse_chart_name(chart_address))
        && !values.iter().any(|layer| values_disable_or_replace_bundled_redis(&layer.value))
}

/// Returns true if a dependency of `chart` bundles a Redis that neither the defaults nor `values` disable.
pub(crate) fn has_dependency_with_enabled_bundled_redis(chart: &LocalChart, values: &[YamlLayer]) -> bool {
    for dependency in read_declared_dependency_entries(chart) {
        let (name, alias) = (dependency.scalar_text_at("name"), dependency.scalar_text_at("alias"));
        if !CHARTS_WITH_BUNDLED_REDIS.contains(&name.as_str()) {
            continue;
        }
        let defaults = read_default_values(chart);
        let key = if alias.is_empty() { &name } else { &alias };
        let dependency_values: Vec<YamlLayer> =
            defaults.iter().chain(values).filter_map(|layer| layer.subtree_at_path(key)).collect();
        if has_enabled_bundled_redis(&name, &dependency_values)
            && !dependency_values.iter().any(|layer| is_redis_section_disabled(&layer.value))
        {
            return true;
        }
    }
    false
}

/// Returns true if an overlay's `helmCharts` or remote bases bundle a Redis server, or if the chart values enable one.
pub(crate) fn overlay_likely_deploys_redis(scan: &KustomizationScan) -> bool {
    if scan.remote.iter().any(|base| remote_base_bundles_redis(base)) {
        return true;
    }
    let read = |role: InputRole| {
        scan.inputs
            .iter()
            .filter(move |input| input.role == role)
            .flat_map(|input| YamlLayer::read_documents(&input.file))
    };
    let charts: Vec<YamlLayer> =
        read(InputRole::Kustomization).flat_map(|fields| fields.list_items_at("helmCharts")).collect();
    let values: Vec<YamlLayer> = read(InputRole::Values)
        .chain(charts.iter().filter_map(|chart| chart.subtree_at_path("valuesInline")))
        .collect();
    charts.iter().any(|chart| has_enabled_bundled_redis(&chart.scalar_text_at("name"), &values))
        || values.iter().any(|layer| RedisLikelihood::from_chart_values(&layer.value).is_server_likely())
}

pub(crate) fn remote_base_bundles_redis(base_url: &str) -> bool {
    base_url.contains("argoproj/argo-cd/") && !base_url.contains("crds")
}

/// Returns true if `chart_name` is the name of a public chart that runs or bundles Redis.
pub(crate) fn is_public_chart_with_redis(chart_name: &str) -> bool {
    CHARTS_WITH_BUNDLED_REDIS.contains(&chart_name)
        || RedisLikelihood::from_chart_or_image_name(chart_name) == RedisLikelihood::Server
}

pub(crate) fn read_default_values(chart: &LocalChart) -> Vec<YamlLayer> {
    chart.folder.join_existing("values.yaml").map(|file| YamlLayer::read_documents(&file)).unwrap_or_default()
}

/// Returns true if chart values disable the bundled Redis, or configure an external Redis.
pub(crate) fn values_disable_or_replace_bundled_redis(values: &Value) -> bool {
    BUNDLED_REDIS_KEYS.iter().filter_map(|key| values.get(key)).any(is_redis_section_disabled)
        || values.get("externalRedis").is_some_and(has_nonempty_host_or_url_key)
}
