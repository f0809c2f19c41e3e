//! Finds the values files of a Redis that no release among the files uses, as when a script runs `helm install`.

use std::path::Path;

use serde_json::Value;

use super::command::{describe, quote};
use super::inventory::{Inventory, parse_values};
use crate::manifests::files::CHART;
use crate::manifests::render::bundled::{bundles_server, read_defaults};
use crate::manifests::render::chart::Chart;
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
            found.push(ask_for_chart(inventory, file, &values.value));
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

fn ask_for_chart(inventory: &Inventory, file: &Named, values: &Value) -> Diagnostic {
    let (chart, missing) = match find_chart(inventory, values) {
        Some(folder) => (quote(&folder.label()), "their chart"),
        None => ("CHART".to_owned(), "their chart's folder (helm pull --untar makes one)"),
    };
    let message = format!("these Helm values may run Redis and are not judged until you name {missing}");
    describe(&file.start(), message, &format!("plimsoll check {chart} --values {}", quote(&file.label())))
}

/// Finds the only chart that has all top keys of the values: in the repository, or else in the folders of `--charts`.
fn find_chart(inventory: &Inventory, values: &Value) -> Option<Named> {
    let mut folders = list_fitting(inventory.charts, values);
    if folders.is_empty() {
        let stored: Vec<Chart> = inventory.options.store.list_newest_folders().into_iter().map(Chart::read).collect();
        folders = list_fitting(&stored, values);
    }
    if folders.len() == 1 { folders.pop() } else { None }
}

fn list_fitting(charts: &[Chart], values: &Value) -> Vec<Named> {
    let mut folders = Vec::new();
    for chart in charts {
        let defaults = read_defaults(chart);
        let mut keys = values.as_object().into_iter().flat_map(|map| map.keys());
        if keys.all(|key| defaults.iter().any(|layer| layer.value.get(key).is_some())) {
            folders.push(chart.folder.clone());
        }
    }
    folders
}
