//! The values that `fix` writes suit the release as it is installed: in any cluster, under any name, with any limit.

use std::fs;

use serde_json::{Value, json};

use super::values;
use crate::support::repository::Repository;

const SETTINGS: &str = "profile = 'production'\n[[chart]]\npath = 'vendor/redis'\nvalues = ['values.yaml']\n";

/// A chart with the signs and the keys of groundhog2k's.
const TEMPLATE: &str = "\
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: {{ .Release.Name }}, labels: {helm.sh/chart: redis-2.4.4}}
spec:
  replicas: 3
  selector: {matchLabels: &labels {app.kubernetes.io/name: redis, app.kubernetes.io/instance: {{ .Release.Name }}}}
  template:
    metadata: {labels: *labels}
    spec:
      affinity: {{ toJson .Values.affinity }}
      initContainers: [{name: redis-init, image: busybox, command: [/scripts/init.sh]}]
      containers:
        - {name: redis-server, image: 'redis:8.2.9', args: [--cluster-enabled, 'yes']}
{{- if .Values.metrics.enabled }}
        - {name: metrics, image: 'oliver006/redis_exporter:v1.62.0'}
{{- end }}
{{- if or .Values.otherMonitor (and .Values.metrics.enabled .Values.metrics.serviceMonitor.enabled) }}
---
{apiVersion: monitoring.coreos.com/v1, kind: ServiceMonitor, metadata: {name: redis}}
{{- end }}
";

fn open(settings: &str, values: &str) -> Option<Repository> {
    let files = [
        ("plimsoll.toml", settings),
        ("values.yaml", values),
        ("vendor/redis/Chart.yaml", "apiVersion: v2\nname: redis\nversion: 2.4.4\n"),
        ("vendor/redis/values.yaml", "affinity: {}\nmetrics: {enabled: false, serviceMonitor: {enabled: true}}\n"),
        ("vendor/redis/templates/all.yaml", TEMPLATE),
    ];
    Repository::with_tools("fix::installs", &files)
}

/// Returns the values after `fix`.
fn fix_values(settings: &str, values: &str, options: &str) -> Option<Value> {
    let repository = open(settings, values)?;
    repository.plimsoll(&format!("fix . {options}"));
    Some(serde_saphyr::from_str(&fs::read_to_string(repository.root().join("values.yaml")).unwrap()).unwrap())
}

#[test]
fn printed_exporter_disables_the_service_monitor_unless_the_release_has_one() {
    for (values, monitor) in [
        ("other: 1\n", json!({"enabled": false})),
        ("otherMonitor: true\n", Value::Null),
        ("metrics:\n  serviceMonitor:\n    enabled: true\n", Value::Null),
    ] {
        let Some(repository) = open(SETTINGS, values) else { return };
        let said = repository.plimsoll("fix . --suggested --new --details --rule exporter-missing").out;
        let (_, rest) = said.split_once("Merge into the release's values:\n").expect(&said);
        let lines: Vec<&str> = rest.lines().map_while(|line| line.strip_prefix("      ")).collect();
        let printed: Value = serde_saphyr::from_str(&lines.join("\n")).unwrap();
        assert_eq!(printed["metrics"]["enabled"], true, "{said}");
        assert_eq!(printed["metrics"]["serviceMonitor"], monitor, "{said}");
    }
}

#[test]
fn anti_affinity_selector_includes_the_release_name_only_if_known() {
    let named = format!("{SETTINGS}release-name = 'cart'\n");
    for (settings, options, instance) in [
        (SETTINGS, "--suggested", None),
        (SETTINGS, "--suggested --unsafe", None),
        (named.as_str(), "--suggested", Some("cart")),
    ] {
        let Some(fixed) = fix_values(settings, "other: 1\n", &format!("{options} --new --rule spread-missing")) else {
            return;
        };
        let term = &fixed["affinity"]["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"][0];
        let labels = &term["podAffinityTerm"]["labelSelector"]["matchLabels"];
        assert_eq!(labels["app.kubernetes.io/name"], "redis", "{options}: {fixed}");
        assert_eq!(labels["app.kubernetes.io/instance"].as_str(), instance, "{options}: {fixed}");
    }
}

#[test]
fn the_defaults_of_a_published_chart_get_no_fixed_maxmemory() {
    for (fields, is_published) in
        [("", false), ("home: https://shop.example\n", true), ("maintainers: [{name: shop}]\n", true)]
    {
        let chart = format!(
            "apiVersion: v2\nname: shop\nversion: 1.0.0\n{fields}dependencies: [{{name: redis, version: 20.3.0}}]\n"
        );
        let files = [
            ("Chart.yaml", chart.as_str()),
            ("values.yaml", "redis:\n  architecture: standalone\n"),
            ("charts/redis/Chart.yaml", values::CHART),
            ("charts/redis/values.yaml", values::DEFAULTS),
            ("charts/redis/templates/all.yaml", values::TEMPLATE),
        ];
        let Some(repository) = Repository::with_tools("fix::installs", &files) else { return };
        for options in ["--new", "--new --unsafe", "--suggested --new --profile resilient"] {
            let answer = repository.plimsoll(&format!("fix . {options}"));
            let defaults = fs::read_to_string(repository.root().join("values.yaml")).unwrap();
            assert_eq!(defaults.contains("maxmemory "), !is_published, "{options}: {defaults}{}", answer.out);
            let said = answer.out + &answer.err;
            assert!(!is_published || said.contains("values can change the memory limit"), "{options}: {said}");
        }
    }
}

#[test]
fn the_advice_names_the_charts_own_network_policy() {
    let Some(repository) = super::suggested::release("fix::installs", "deployment", "other: 1\n") else { return };
    let advice = |repository: &Repository| {
        let report = repository.check(". -o json").json();
        let finding = report["findings"].as_array().unwrap().iter().find(|it| it["rule"] == "network-policy-missing");
        finding.map(|finding| finding["fix"]["description"].as_str().unwrap().to_owned())
    };
    let said = advice(&repository).unwrap();
    let ingress = said.split_once("set networkPolicy.ingress to `").unwrap().1.split('`').next().unwrap();
    repository.write("values.yaml", &format!("networkPolicy: {{ingress: {ingress}}}\n"));
    assert_eq!(advice(&repository), None, "{said}");
}
