//! Finds the values files of a Redis that no release among the files uses, as when a script runs `helm install`.

use std::path::Path;

use serde_json::Value;

use super::command::{PIPE, describe, quote};
use super::inventory::{Inventory, parse_values};
use crate::manifests::files::CHART;
use crate::manifests::render::bundled::{bundles_server, read_defaults};
use crate::manifests::render::layer::Layer;
use crate::manifests::render::paths::Named;
use crate::manifests::render::signs::{Sign, is_server};
use crate::yaml::Diagnostic;

/// Top keys of other tools' files: Compose, CI, Spring, helm-unittest, API descriptions, Prometheus, Ansible and Skaffold.
const FOREIGN_KEYS: [&str; 10] =
    ["services", "jobs", "stages", "steps", "spring", "suite", "openapi", "groups", "hosts", "apiVersion"];
/// Top keys of the values of Redis charts.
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
/// Keys that the settings of a client don't have.
const DEPLOYMENT_KEYS: [&str; 6] =
    ["architecture:", "commonConfiguration:", "persistence:", "replicaCount:", "resources:", "storageClass:"];
/// Top keys of the values of Argo CD's chart, whose name is often written without its hyphen.
const ARGO_KEYS: [&str; 3] = ["configs", "repoServer", "server"];

pub(super) fn name_files(inventory: &Inventory) -> Vec<Diagnostic> {
    let mut found = Vec::new();
    for file in inventory.list_unused().filter(|file| inventory.options.is_changed(&file.real)) {
        let text = file.read().unwrap_or_default();
        let names = list_names(&file.name);
        let is_named_values =
            names.iter().any(|name| ["values", "helm", "override"].iter().any(|word| name.contains(word)));
        let may_be_values = is_named_values || DEPLOYMENT_KEYS.iter().any(|key| text.contains(key));
        // The values in a chart's folder are that chart's.
        if !may_be_values || file.real.ancestors().skip(1).any(|folder| folder.join(CHART).is_file()) {
            continue;
        }
        let Some(values) = parse_values(file, &text).into_iter().next() else { continue };
        if FOREIGN_KEYS.iter().any(|key| values.value.get(key).is_some()) || values.value.get("kind").is_some() {
            continue;
        }
        if is_of_server_chart(&values.value, &names, &text) || (is_named_values && turns_on_server(&values, &names)) {
            let message =
                "these Helm values may run Redis and are not judged: no Redis release among the files uses them";
            found.push(describe(&file.start(), message.to_owned(), &write_command(inventory, file, &values.value)));
        }
    }
    found
}

/// Lists the stem of a file's name, then the two folders above it, in lower case.
fn list_names(path: &Path) -> Vec<String> {
    let path = path.with_extension("");
    path.iter().rev().take(3).map(|name| name.to_string_lossy().to_ascii_lowercase()).collect()
}

fn is_of_server_chart(values: &Value, names: &[String], text: &str) -> bool {
    if !CHART_KEYS.iter().any(|key| values.get(key).is_some()) {
        return false;
    }
    let sets_maxmemory = text.lines().any(|line| line.split('#').next().is_some_and(|line| line.contains("maxmemory")));
    let has_sentinel = values.pointer("/sentinel/enabled").is_some() && values.get("replica").is_some();
    let has_master = values.get("architecture").is_some() && values.get("master").is_some();
    // `redis/exporter-values.yaml` is no server's, and `redis/web-values.yaml` may not be.
    let has_other_image =
        values.pointer("/image/repository").and_then(Value::as_str).is_some_and(|image| !is_server(image));
    let is_named = !has_other_image && is_server(&names.iter().take(2).cloned().collect::<Vec<_>>().join("/"));
    sets_maxmemory || has_sentinel || has_master || is_named
}

fn turns_on_server(values: &Layer, names: &[String]) -> bool {
    if Sign::of_values(&values.value).is_likely() {
        return true;
    }
    let is_argo = ARGO_KEYS.iter().any(|key| values.value.get(key).is_some());
    let own = names.iter().take(2).map(|name| name.replace("values", "").trim_matches(['-', '_', '.']).to_owned());
    let chart = own.into_iter().find(|name| !name.is_empty()).unwrap_or_default();
    bundles_server(if is_argo && chart == "argocd" { "argo-cd" } else { &chart }, std::slice::from_ref(values))
}

/// Names the chart if exactly one of the repository has all the file's top keys.
fn write_command(inventory: &Inventory, file: &Named, values: &Value) -> String {
    let mut charts = inventory.charts.iter().filter(|chart| {
        let defaults = read_defaults(chart);
        let mut keys = values.as_object().into_iter().flat_map(|map| map.keys());
        keys.all(|key| defaults.iter().any(|layer| layer.value.get(key).is_some()))
    });
    let file = quote(&file.label());
    match (charts.next(), charts.next()) {
        (Some(chart), None) => format!("plimsoll check {} --values {file}", quote(&chart.folder.label())),
        _ => format!("helm template CHART -f {file} {PIPE}"),
    }
}
