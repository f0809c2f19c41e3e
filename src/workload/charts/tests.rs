use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::table::CHARTS;
use super::{ChartRelease, ChartSection, KnownChart, RequiredHelmValue, parse_major_and_minor_from_chart_label};

const PAGE: &str = include_str!("../../../docs/reference/helm-values.md");

fn build_workload(chart: &str, component: &str, image: &str) -> Value {
    json!({
        "kind": "StatefulSet",
        "metadata": {"name": "cart", "labels": {"helm.sh/chart": chart, "app.kubernetes.io/component": component}},
        "spec": {"template": {"spec": {"containers": [{"name": "redis", "image": image}]}}},
    })
}

fn find_disruption_budget_key(chart: &str, component: &str, image: &str) -> Option<&'static str> {
    match ChartRelease::recognise_from_workload(&build_workload(chart, component, image), "redis")?
        .server
        .disruption_budget?
    {
        [RequiredHelmValue::To(switch, "true"), ..] => Some(switch),
        _ => None,
    }
}

#[test]
fn selects_keys_by_chart_version_and_component() {
    let key = |chart, component| find_disruption_budget_key(chart, component, "bitnami/redis:7.4");
    assert_eq!(key("redis-19.5.0", "master"), Some("master.pdb.create"));
    assert_eq!(key("redis-100.0.0-rc.1", "node"), Some("replica.pdb.create"));
    assert_eq!(key("redis-19.4.9", "node"), Some("pdb.create"));
    assert_eq!(key("valkey-4.0.2", "primary"), Some("primary.pdb.create"));
}

#[test]
fn does_not_recognise_another_chart_with_the_same_name() {
    assert_eq!(find_disruption_budget_key("redis-20.1.0", "master", "redis:7.4"), None);
    for chart in ["redis-0.1.0", "redis", "redis-", "redis-x.1", "redis-stack-20.1.0", "my-redis-20.1.0", ""] {
        assert_eq!(find_disruption_budget_key(chart, "master", "bitnami/redis:7.4"), None, "{chart}");
    }
}

#[test]
fn detects_a_config_map_that_replaces_the_charts_own() {
    let release =
        ChartRelease::recognise_from_workload(&build_workload("redis-23.1.1", "master", "bitnami/redis:8"), "redis")
            .unwrap();
    assert!(release.is_config_map_presumably_rendered_by_chart("cart-redis-master", "cart-redis-configuration"));
    assert!(!release.is_config_map_presumably_rendered_by_chart("cart-redis-master", "cart-redis-custom"));
    assert!(!release.is_config_map_presumably_rendered_by_chart("cart-redis-master", "our-configuration"));
}

fn cells(row: &str) -> Vec<&str> {
    row.trim_matches('|').split('|').map(str::trim).collect()
}

/// Returns the cell under `heading` in the manual's row for `CHARTS[index]`. The rows are in the order of `CHARTS`.
fn read_manual_cell(index: usize, heading: &str) -> &'static str {
    let mut rows = PAGE.lines().filter(|line| line.starts_with("| ")).map(cells);
    let column = rows.next().unwrap().iter().position(|cell| *cell == heading).unwrap();
    rows.nth(index).unwrap_or_else(|| panic!("docs/reference/helm-values.md has no row for {}", CHARTS[index].id))
        [column]
}

fn assert_manual_lists_keys(index: usize, heading: &str, key_of: fn(&ChartSection) -> Option<String>) {
    let chart = &CHARTS[index];
    let shown: BTreeSet<String> =
        read_manual_cell(index, heading).split('`').skip(1).step_by(2).map(str::to_owned).collect();
    let keys: BTreeSet<String> = chart.servers.iter().chain(&chart.sentinel).filter_map(key_of).collect();
    assert_eq!(shown, keys, "docs/reference/helm-values.md: {heading} of {}", chart.id);
}

/// Lists the Helm values keys of a chart that have no column of their own in the manual's table.
fn list_other_keys(chart: &KnownChart) -> BTreeSet<String> {
    let mut texts = vec![chart.quorum, chart.sentinel_pods, chart.exporter, chart.service_monitor];
    let password = chart.list_values_that_enable_password();
    let mut settings = vec![password.as_deref(), chart.failover];
    let mut keys: BTreeSet<String> = chart.images.iter().map(|(_, key)| (*key).to_owned()).collect();
    for section in chart.servers {
        texts.extend([section.shared_lines, section.later_lines, section.options]);
        settings.push(section.disruption_budget);
        texts.extend(section.persistence.unwrap_or_default().iter().copied().map(Some));
        texts.extend([section.claim_size, section.strategy, section.network_policy]);
        keys.extend(section.directives.map(|keys| keys.values_key_for_directive("save").replace(".save", "")));
    }
    keys.extend(texts.into_iter().flatten().map(str::to_owned));
    for RequiredHelmValue::To(key, _) | RequiredHelmValue::Chosen(key, _) | RequiredHelmValue::With(_, key) in
        settings.into_iter().flatten().flatten()
    {
        keys.insert((*key).to_owned());
    }
    for key in chart.servers.iter().filter_map(|section| section.directives) {
        keys.remove(&key.values_key_for_directive("maxmemory").replace(".maxmemory", ""));
    }
    keys
}

#[test]
fn the_manual_matches_the_table_of_charts() {
    for (index, chart) in CHARTS.iter().enumerate().filter(|(_, chart)| chart.id != "tidepool") {
        let title = read_manual_cell(index, "chart").split(',').next().unwrap();
        assert_eq!(title.to_lowercase().replace(' ', "-"), chart.id, "row {index} of docs/reference/helm-values.md");
        for version in read_manual_cell(index, "versions tried").split(", ") {
            assert!(
                parse_major_and_minor_from_chart_label(&format!("-{version}"), "") >= Some(chart.since),
                "{title} {version}"
            );
        }
        assert_manual_lists_keys(index, "value for maxmemory", |section| {
            Some(section.directives?.values_key_for_directive("maxmemory"))
        });
        assert_manual_lists_keys(index, "value for the limit", |section| Some(section.resources.to_owned()));
        let others: BTreeSet<String> =
            read_manual_cell(index, "other values").split('`').skip(1).step_by(2).map(str::to_owned).collect();
        assert_eq!(others, list_other_keys(chart), "other values of {}", chart.id);
        assert_manual_lists_keys(index, "value for probes", |section| {
            Some(format!("{}livenessProbe", section.probes?))
        });
    }
}
