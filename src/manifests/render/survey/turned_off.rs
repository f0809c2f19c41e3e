//! Finds the charts that render no Redis, although other values would enable one. Those values are tried with Helm, so
//! that a setting which only configures a client is not reported.

use std::path::Path;

use serde_json::Value;

use super::command::{describe, quote};
use super::inventory::{Inventory, holds_redis};
use crate::manifests::chart_entry::ChartEntry;
use crate::manifests::render::helm::chart::{Chart, ChartSource, list_dependencies};
use crate::manifests::render::helm::helm_invocation::{HelmInvocation, Values};
use crate::manifests::render::helm::left_out::LeftOut;
use crate::manifests::render::helm::template::list_value_keys;
use crate::manifests::render::sources::bundled::read_defaults;
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::sources::signs::{Sign, is_server};
use crate::manifests::render::tools::command::Tools;
use crate::manifests::render::tools::vetted_copy::ChartFiles;
use crate::manifests::render::trace::layer::{Layer, find};
use crate::manifests::set::ManifestSet;
use crate::manifests::unjudged_inputs::UnjudgedInput;
use crate::rules::Ruleset;
use crate::yaml::Diagnostic;

/// The maximum number of values files, and separately of `--set` keys, that are tried for one chart.
const MAX_TRIES: usize = 3;
/// The names of folders with sample values, which are not deployed.
const SAMPLES: [&str; 5] = ["ci", "example", "examples", "test", "tests"];

/// The result of rendering a chart with trial values.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Redis,
    NoRedis,
    Failed,
}

/// The evidence that a chart defines a Redis server, and the value keys that may enable the server.
#[derive(Default)]
struct Definition {
    /// True if a dependency is a Redis chart, or a workload's template is named after a Redis server.
    is_clear: bool,
    /// The key paths of the chart values that may decide whether the server is rendered.
    switches: Vec<Vec<String>>,
}

pub(super) fn name_charts(context: &Inventory) -> Vec<UnjudgedInput> {
    let options = context.options;
    let mut inputs = Vec::new();
    for chart in context
        .charts
        .iter()
        .filter(|chart| !chart.is_library && (options.renders_all || options.is_changed(&chart.folder.real)))
    {
        // If the user gave values for the chart, those values describe what is deployed.
        let has_values = !options.typed.files.is_empty()
            || !options.typed.set.is_empty()
            || options.charts.iter().any(|(folder, _)| *folder == chart.folder.real);
        let is_vendored = options.vendored.iter().any(|folder| chart.folder.real.starts_with(folder));
        if !has_values && !is_vendored && !context.project.unjudged.names(&chart.file().label()) {
            inputs.extend(name_chart(context, &context.project.releases.tools, chart));
        }
    }
    inputs
}

fn name_chart(context: &Inventory, tools: &Tools, chart: &Chart) -> Option<UnjudgedInput> {
    let to_input = |diagnostic: Diagnostic, entry: Option<ChartEntry>| UnjudgedInput {
        entry,
        ..UnjudgedInput::unsupported(diagnostic, Ruleset::V0_3)
    };
    let renderings = context.list_renderings(chart);
    // Without a rendering there is no evidence that Redis is disabled, and the chart's release is already reported.
    let is_unrendered = renderings.is_empty() && chart.sign() == Sign::Server;
    if is_unrendered || renderings.iter().copied().any(holds_redis) {
        return None;
    }
    let (location, definition) = (chart.file().start(), Definition::read(chart));
    let command = format!("plimsoll check {}", quote(&chart.folder.label()));
    let is_found = |outcome: Outcome| outcome == Outcome::Redis || (outcome == Outcome::Failed && definition.is_clear);
    let files = list_values_files(context, chart, &definition);
    if let Some(file) =
        files.iter().take(MAX_TRIES).find(|file| is_found(try_values(tools, chart, Values::File(Named::clone(file)))))
    {
        let names: Vec<String> = files.iter().map(|file| name_in_chart(chart, file).display().to_string()).collect();
        let verb = if names.len() == 1 { "turns" } else { "turn" };
        let message =
            format!("the chart has a Redis that is off by default and not judged: {} {verb} it on", names.join(", "));
        let diagnostic = describe(&location, message, &format!("{command} --values {}", quote(&file.label())));
        return Some(to_input(diagnostic, Some(ChartEntry::new(&chart.folder.label(), [file.label()]))));
    }
    // If the chart is rendered only through releases that keep Redis disabled, no Redis runs.
    if !renderings.iter().filter_map(|set| set.origin()).any(|origin| *origin.anchor() == location) {
        return None;
    }
    let message = "the chart has a Redis that is off by default and not judged".to_owned();
    let defaults = read_defaults(chart);
    for keys in definition.switches.iter().take(MAX_TRIES) {
        let is_set = defaults.iter().any(|layer| find(&layer.value, keys) == Some(&Value::Bool(true)));
        let assignment = format!("{}={}", keys.join("."), !is_set);
        if is_found(try_values(tools, chart, Values::of_flag(&assignment))) {
            let diagnostic = describe(&location, message, &format!("{command} --set {}", quote(&assignment)));
            let entry = ChartEntry { set: vec![assignment], ..ChartEntry::new(&chart.folder.label(), None) };
            return Some(to_input(diagnostic, Some(entry)));
        }
    }
    let help = format!("run `{command}` with the --values or --set that turn it on");
    definition.is_clear.then(|| to_input(describe(&location, message, "").with_help(help), None))
}

/// Lists the unused values files in a chart's folder that seem to enable Redis. Files for production come first.
fn list_values_files<'a>(context: &'a Inventory, chart: &Chart, definition: &Definition) -> Vec<&'a Named> {
    let mut files = Vec::new();
    for file in context.list_unused().filter(|file| file.real.starts_with(&chart.folder.real)) {
        if name_in_chart(chart, file).iter().any(|folder| SAMPLES.iter().any(|sample| folder == *sample)) {
            continue;
        }
        let turns_on = Layer::of_file(file).iter().any(|layer| {
            Sign::of_values(&layer.value).is_likely()
                || definition.switches.iter().any(|keys| find(&layer.value, keys) == Some(&Value::Bool(true)))
        });
        if turns_on {
            files.push(file);
        }
    }
    files.sort_by_key(|file| !name_in_chart(chart, file).to_string_lossy().contains("prod"));
    files
}

fn name_in_chart<'a>(chart: &Chart, file: &'a Named) -> &'a Path {
    file.name.strip_prefix(&chart.folder.name).unwrap_or(&file.name)
}

fn try_values(tools: &Tools, chart: &Chart, values: Values) -> Outcome {
    let mut invocation = HelmInvocation::new(ChartSource::Local(chart.clone()), &chart.name, "");
    invocation.values.push(values);
    let Ok(text) = invocation.render(tools) else { return Outcome::Failed };
    let set = ManifestSet::from_text("", &text, Some(&invocation.namespace));
    let mut releases = ["Application", "ApplicationSet", "HelmRelease"].into_iter().flat_map(|kind| set.of_kind(kind));
    let lacks_server = LeftOut::list(&text).iter().any(|dependency| dependency.sign.is_likely());
    if holds_redis(&set) || lacks_server || releases.any(installs_server) { Outcome::Redis } else { Outcome::NoRedis }
}

/// Returns true if the chart or the values of a release object suggest a Redis server. The values may be a string of
/// YAML.
fn installs_server(release: &Value) -> bool {
    let Some(fields) = release.as_object() else {
        return release.as_array().is_some_and(|items| items.iter().any(installs_server));
    };
    fields.iter().any(|(key, value)| match (key.as_str(), value.as_str()) {
        ("chart", Some(chart)) => is_server(chart),
        ("values", Some(text)) => {
            Layer::of_text(text, "".into()).iter().any(|layer| Sign::of_values(&layer.value).is_likely())
        }
        ("values" | "valuesObject", None) => Sign::of_values(value).is_likely(),
        _ => installs_server(value),
    })
}

impl Definition {
    fn read(chart: &Chart) -> Self {
        let mut definition = Self::default();
        for dependency in list_dependencies(chart).iter().filter(|dependency| is_server(&dependency.text("name"))) {
            definition.is_clear = true;
            let condition = dependency.text("condition");
            let first = condition.split(',').next().filter(|path| !path.is_empty());
            definition.switches.extend(first.map(|path| path.trim().split('.').map(str::to_owned).collect::<Vec<_>>()));
        }
        let mut templates = ChartFiles::list(&chart.folder, &["templates"]).files;
        templates.sort_by(|first, second| first.path.cmp(&second.path));
        for template in templates.iter().filter(|template| !template.path.starts_with("templates/tests")) {
            let text = template.file.read().unwrap_or_default();
            let is_named = is_server(&template.path.to_string_lossy().to_ascii_lowercase());
            let is_workload = text.lines().any(names_server_kind);
            if !is_workload || !(is_named || Sign::from_text(&text) == Sign::Server) {
                continue;
            }
            definition.is_clear |= is_named && text.contains("containers:");
            // A template condition around a whole object comes before the object's `kind:` line.
            let mut conditions = Vec::new();
            for line in text.lines() {
                if line.starts_with("{{") && line.contains("if ") {
                    conditions.extend(list_value_keys(line));
                } else if names_server_kind(line) {
                    definition.switches.append(&mut conditions);
                } else if line.starts_with("kind:") {
                    conditions.retain(|keys| keys.iter().any(|key| is_server(&key.to_ascii_lowercase())));
                }
            }
        }
        definition.switches.sort_by_key(|keys| (!is_server(&keys.join(".").to_ascii_lowercase()), keys.clone()));
        definition.switches.dedup();
        definition
    }
}

/// Returns true for a line such as `kind: StatefulSet` or `kind: RedisReplication`.
fn names_server_kind(line: &str) -> bool {
    let Some(kind) = line.strip_prefix("kind:") else { return false };
    ["Deployment", "StatefulSet", "Redis", "Valkey", "{{"].iter().any(|word| kind.contains(word))
}
