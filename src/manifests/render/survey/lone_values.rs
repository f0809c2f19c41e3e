//! Finds the Helm values files that configure a Redis but that no release in the repository uses, as when a script runs
//! `helm install`.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::command::{describe, quote};
use super::inventory::{Inventory, parse_values};
use crate::manifests::base_checkout::name_from_here;
use crate::manifests::chart_entry::ChartEntry;
use crate::manifests::files::CHART;
use crate::manifests::render::helm::chart::Chart;
use crate::manifests::render::helm::loose_values::{UnpairedValues, is_foreign, is_of_server_chart, list_names};
use crate::manifests::render::sources::bundled::{bundles_server, depends_on_bundle, is_public_name, read_defaults};
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::sources::signs::Sign;
use crate::manifests::render::trace::layer::Layer;
use crate::workload::KnownChart as PublicChart;
use crate::yaml::Diagnostic;

/// The keys that occur in the values of a deployment, but not in the settings of a Redis client.
const DEPLOYMENT_KEYS: [&str; 6] =
    ["architecture:", "commonConfiguration:", "persistence:", "replicaCount:", "resources:", "storageClass:"];
/// The top-level keys in the values of the `argo-cd` chart, whose name is often written as `argocd`.
const ARGO_KEYS: [&str; 3] = ["configs", "repoServer", "server"];

/// Returns a message for each unused values file that may run Redis. If the file's chart is available, a plimsoll.toml
/// entry is added to `entries`; otherwise the file is added to `unpaired`.
pub(super) fn name_files(
    context: &Inventory,
    unpaired: &mut Vec<UnpairedValues>,
    entries: &mut BTreeMap<Arc<str>, ChartEntry>,
) -> Vec<Diagnostic> {
    let mut diagnostics = Vec::new();
    for file in context.list_unused() {
        let text = file.read().unwrap_or_default();
        let names = list_names(&file.name);
        let is_named_values =
            names.iter().any(|name| ["values", "helm", "override"].iter().any(|word| name.contains(word)));
        let may_be_values = is_named_values || DEPLOYMENT_KEYS.iter().any(|key| text.contains(key));
        // A values file inside a chart's folder belongs to that chart.
        if !may_be_values || file.real.ancestors().skip(1).any(|folder| folder.join(CHART).is_file()) {
            continue;
        }
        let Some(values) = parse_values(file, &text).into_iter().next() else { continue };
        if is_foreign(&values.value) {
            continue;
        }
        let is_of_server = is_of_server_chart(&values.value, &names, &text);
        if is_of_server || (is_named_values && turns_on_server(&values, &names)) {
            let charts = if is_of_server {
                PublicChart::guess_from_values_file(&values.value, &names.join("/"))
            } else {
                Vec::new()
            };
            let chart = find_chart(context, &values.value);
            diagnostics.push(ask_for_chart(chart.as_ref(), file, &charts));
            if let Some(chart) = chart.filter(|chart| may_run_server(chart, &values)) {
                entries.insert(file.label(), write_entry(context, &chart, file));
            } else {
                unpaired.push(UnpairedValues { file: file.label().trim_start_matches("./").to_owned(), charts });
            }
        }
    }
    diagnostics
}

fn turns_on_server(values: &Layer, path_names: &[String]) -> bool {
    if Sign::of_values(&values.value).is_likely() {
        return true;
    }
    let is_argo = ARGO_KEYS.iter().any(|key| values.value.get(key).is_some());
    let chart_names =
        path_names.iter().take(2).map(|name| name.replace("values", "").trim_matches(['-', '_', '.']).to_owned());
    let chart = chart_names.into_iter().find(|name| !name.is_empty()).unwrap_or_default();
    bundles_server(if is_argo && chart == "argocd" { "argo-cd" } else { &chart }, std::slice::from_ref(values))
}

/// Returns false for a chart that merely has the same keys as `values`. A plimsoll.toml entry with that chart would
/// hide the real server.
fn may_run_server(chart: &Chart, values: &Layer) -> bool {
    chart.sign().is_likely()
        || is_public_name(&chart.name)
        || depends_on_bundle(chart, std::slice::from_ref(values))
        || (Sign::of_values(&values.value) == Sign::Server && chart.sign() >= Sign::Mention)
}

fn write_entry(context: &Inventory, chart: &Chart, values_file: &Named) -> ChartEntry {
    let entry = ChartEntry::new(&name_from_here(&chart.folder.name).to_string_lossy(), [values_file.label()]);
    if context.options.boundary.holds(&chart.folder.real) {
        return entry;
    }
    ChartEntry { name: Some(chart.name.clone()), ..entry }
}

fn ask_for_chart(chart: Option<&Chart>, values_file: &Named, guessed_charts: &[&PublicChart]) -> Diagnostic {
    let (chart, missing) = match (chart, guessed_charts) {
        (Some(chart), _) => (quote(&chart.folder.label()), "their chart".to_owned()),
        (None, [chart]) => (
            chart.vendored_folder_path(),
            format!("their chart's folder ({} makes one)", chart.format_helm_pull_command()),
        ),
        (None, _) => ("CHART".to_owned(), "their chart's folder (helm pull --untar makes one)".to_owned()),
    };
    let message = format!("these Helm values may run Redis and are not judged until you name {missing}");
    describe(&values_file.start(), message, &format!("plimsoll check {chart} --values {}", quote(&values_file.label())))
}

/// Finds the only chart whose defaults have all top-level keys of `values`: in the repository, or else in the folders
/// of `--charts`.
fn find_chart(context: &Inventory, values: &Value) -> Option<Chart> {
    let mut fitting = list_fitting(context.charts, values);
    if fitting.is_empty() {
        let stored: Vec<Chart> = context.options.store.list_newest_folders().into_iter().map(Chart::read).collect();
        fitting = list_fitting(&stored, values);
    }
    if fitting.len() == 1 { fitting.pop() } else { None }
}

fn list_fitting(charts: &[Chart], values: &Value) -> Vec<Chart> {
    let mut fitting = Vec::new();
    for chart in charts {
        let defaults = read_defaults(chart);
        let mut keys = values.as_object().into_iter().flat_map(|map| map.keys());
        if keys.all(|key| defaults.iter().any(|layer| layer.value.get(key).is_some())) {
            fitting.push(chart.clone());
        }
    }
    fitting
}
