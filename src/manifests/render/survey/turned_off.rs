//! Finds the charts that render no Redis, although other values would enable one. Those values are tried with Helm, so
//! that a setting which only configures a client is not reported.

use std::path::Path;

use serde_json::Value;

use super::command::{diagnostic_with_suggested_command, quote_for_shell};
use super::inventory::{UnrenderedRedisSearch, has_redis_workload_or_unjudged_object};
use crate::manifests::chart_entry::SettingsChartEntry;
use crate::manifests::render::helm::chart::{ChartSource, LocalChart, read_declared_dependency_entries};
use crate::manifests::render::helm::helm_invocation::{HelmInvocation, ValuesArgument};
use crate::manifests::render::helm::left_out::OmittedDependency;
use crate::manifests::render::helm::template::list_helm_value_paths_in_template;
use crate::manifests::render::sources::bundled::read_default_values;
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::sources::signs::{RedisLikelihood, is_redis_server_name};
use crate::manifests::render::tools::command::RenderTools;
use crate::manifests::render::tools::vetted_copy::ChartFiles;
use crate::manifests::render::trace::layer::{YamlLayer, find_value_by_keys};
use crate::manifests::set::ManifestSet;
use crate::manifests::unjudged_inputs::UnjudgedInput;
use crate::yaml::Diagnostic;

/// The maximum number of values files, and separately of `--set` keys, that are tried for one chart.
const MAX_TRIES: usize = 3;
/// The names of folders with sample values, which are not deployed.
const SAMPLE_FOLDERS: [&str; 5] = ["ci", "example", "examples", "test", "tests"];

/// The result of rendering a chart with extra values, to see if they enable a Redis server.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RedisRenderOutcome {
    Redis,
    NoRedis,
    Failed,
}

/// The evidence that a chart defines a Redis server, and the value keys that may enable the server.
#[derive(Default)]
struct ChartRedisEvidence {
    /// True if a dependency is a Redis chart, or a workload's template is named after a Redis server.
    clearly_defines_redis: bool,
    /// The key paths of the chart values that may decide whether the server is rendered.
    enabling_keys: Vec<Vec<String>>,
}

pub(super) fn report_charts_with_redis_off_by_default(context: &UnrenderedRedisSearch) -> Vec<UnjudgedInput> {
    let options = context.options;
    let mut inputs = Vec::new();
    for chart in context.charts.iter().filter(|chart| {
        !chart.is_library
            && (options.renders_all || options.is_path_changed_or_changes_unknown(&chart.folder.canonical))
    }) {
        // If the user gave values for the chart, those values describe what is deployed.
        let has_values = !options.command_line_values.files.is_empty()
            || !options.command_line_values.set.is_empty()
            || options.charts.iter().any(|(folder, _)| *folder == chart.folder.canonical);
        let is_vendored = options.vendored.iter().any(|folder| chart.folder.canonical.starts_with(folder));
        if !has_values
            && !is_vendored
            && !context.project.unjudged.is_file_reported(&chart.chart_yaml_file().display_name())
        {
            inputs.extend(report_chart_if_redis_is_off_by_default(context, &context.project.releases.tools, chart));
        }
    }
    inputs
}

fn report_chart_if_redis_is_off_by_default(
    context: &UnrenderedRedisSearch,
    tools: &RenderTools,
    chart: &LocalChart,
) -> Option<UnjudgedInput> {
    let to_input = |diagnostic: Diagnostic, entry: Option<SettingsChartEntry>| UnjudgedInput {
        entry,
        ..UnjudgedInput::for_redis_in_unsupported_format(diagnostic)
    };
    let renderings = context.list_renderings(chart);
    // An unrendered Redis chart is skipped: its release is already reported, and only a rendering can show that Redis
    // is disabled.
    let is_unrendered = renderings.is_empty() && chart.cached_redis_likelihood() == RedisLikelihood::Server;
    if is_unrendered || renderings.iter().copied().any(has_redis_workload_or_unjudged_object) {
        return None;
    }
    let (location, definition) = (chart.chart_yaml_file().first_line_location(), ChartRedisEvidence::from_chart(chart));
    let command = format!("plimsoll check {}", quote_for_shell(&chart.folder.display_name()));
    let is_found = |outcome: RedisRenderOutcome| {
        outcome == RedisRenderOutcome::Redis
            || (outcome == RedisRenderOutcome::Failed && definition.clearly_defines_redis)
    };
    let files = list_values_files_that_enable_redis(context, chart, &definition);
    if let Some(file) = files.iter().take(MAX_TRIES).find(|file| {
        is_found(check_if_values_render_redis(tools, chart, ValuesArgument::File(ReadablePath::clone(file))))
    }) {
        let names: Vec<String> =
            files.iter().map(|file| path_relative_to_chart(chart, file).display().to_string()).collect();
        let verb = if names.len() == 1 { "turns" } else { "turn" };
        let message =
            format!("the chart has a Redis that is off by default and not judged: {} {verb} it on", names.join(", "));
        let diagnostic = diagnostic_with_suggested_command(
            &location,
            message,
            &format!("{command} --values {}", quote_for_shell(&file.display_name())),
        );
        return Some(to_input(
            diagnostic,
            Some(SettingsChartEntry::new(&chart.folder.display_name(), [file.display_name()])),
        ));
    }
    // If the chart is rendered only through releases that keep Redis disabled, no Redis runs.
    if !renderings.iter().filter_map(|set| set.origin()).any(|origin| *origin.anchor() == location) {
        return None;
    }
    let message = "the chart has a Redis that is off by default and not judged".to_owned();
    let defaults = read_default_values(chart);
    for keys in definition.enabling_keys.iter().take(MAX_TRIES) {
        let is_set = defaults.iter().any(|layer| find_value_by_keys(&layer.value, keys) == Some(&Value::Bool(true)));
        let assignment = format!("{}={}", keys.join("."), !is_set);
        if is_found(check_if_values_render_redis(tools, chart, ValuesArgument::from_set_flag(&assignment))) {
            let diagnostic = diagnostic_with_suggested_command(
                &location,
                message,
                &format!("{command} --set {}", quote_for_shell(&assignment)),
            );
            let entry = SettingsChartEntry {
                set: vec![assignment],
                ..SettingsChartEntry::new(&chart.folder.display_name(), None)
            };
            return Some(to_input(diagnostic, Some(entry)));
        }
    }
    let help = format!("run `{command}` with the --values or --set that turn it on");
    definition
        .clearly_defines_redis
        .then(|| to_input(diagnostic_with_suggested_command(&location, message, "").with_help(help), None))
}

/// Lists the unused values files in a chart's folder that seem to enable Redis. Files for production come first.
fn list_values_files_that_enable_redis<'a>(
    context: &'a UnrenderedRedisSearch,
    chart: &LocalChart,
    definition: &ChartRedisEvidence,
) -> Vec<&'a ReadablePath> {
    let mut files = Vec::new();
    for file in context.list_unused_values_files().filter(|file| file.canonical.starts_with(&chart.folder.canonical)) {
        if path_relative_to_chart(chart, file)
            .iter()
            .any(|folder| SAMPLE_FOLDERS.iter().any(|sample| folder == *sample))
        {
            continue;
        }
        let turns_on = YamlLayer::read_documents(file).iter().any(|layer| {
            RedisLikelihood::from_chart_values(&layer.value).is_server_likely()
                || definition
                    .enabling_keys
                    .iter()
                    .any(|keys| find_value_by_keys(&layer.value, keys) == Some(&Value::Bool(true)))
        });
        if turns_on {
            files.push(file);
        }
    }
    files.sort_by_key(|file| !path_relative_to_chart(chart, file).to_string_lossy().contains("prod"));
    files
}

fn path_relative_to_chart<'a>(chart: &LocalChart, file: &'a ReadablePath) -> &'a Path {
    file.display_path.strip_prefix(&chart.folder.display_path).unwrap_or(&file.display_path)
}

fn check_if_values_render_redis(tools: &RenderTools, chart: &LocalChart, values: ValuesArgument) -> RedisRenderOutcome {
    let mut invocation = HelmInvocation::new(ChartSource::Local(chart.clone()), &chart.name, "");
    invocation.values.push(values);
    let Ok(text) = invocation.run_helm_template(tools) else { return RedisRenderOutcome::Failed };
    let set = ManifestSet::from_text("", &text, Some(&invocation.namespace));
    let mut releases =
        ["Application", "ApplicationSet", "HelmRelease"].into_iter().flat_map(|kind| set.objects_of_kind(kind));
    let lacks_server = OmittedDependency::list_in_rendering(&text)
        .iter()
        .any(|dependency| dependency.redis_evidence.is_server_likely());
    if has_redis_workload_or_unjudged_object(&set) || lacks_server || releases.any(release_likely_installs_redis) {
        RedisRenderOutcome::Redis
    } else {
        RedisRenderOutcome::NoRedis
    }
}

/// Returns true if the chart or the values of a release object suggest a Redis server. The values may be a string of
/// YAML.
fn release_likely_installs_redis(release: &Value) -> bool {
    let Some(fields) = release.as_object() else {
        return release.as_array().is_some_and(|items| items.iter().any(release_likely_installs_redis));
    };
    fields.iter().any(|(key, value)| match (key.as_str(), value.as_str()) {
        ("chart", Some(chart)) => is_redis_server_name(chart),
        ("values", Some(text)) => YamlLayer::parse_documents(text, "".into())
            .iter()
            .any(|layer| RedisLikelihood::from_chart_values(&layer.value).is_server_likely()),
        ("values" | "valuesObject", None) => RedisLikelihood::from_chart_values(value).is_server_likely(),
        _ => release_likely_installs_redis(value),
    })
}

impl ChartRedisEvidence {
    fn from_chart(chart: &LocalChart) -> Self {
        let mut definition = Self::default();
        for dependency in read_declared_dependency_entries(chart)
            .iter()
            .filter(|dependency| is_redis_server_name(&dependency.scalar_text_at("name")))
        {
            definition.clearly_defines_redis = true;
            let condition = dependency.scalar_text_at("condition");
            let first = condition.split(',').next().filter(|path| !path.is_empty());
            definition
                .enabling_keys
                .extend(first.map(|path| path.trim().split('.').map(str::to_owned).collect::<Vec<_>>()));
        }
        let mut templates = ChartFiles::list_in_chart(&chart.folder, &["templates"]).files;
        templates.sort_by(|first, second| first.path.cmp(&second.path));
        for template in templates.iter().filter(|template| !template.path.starts_with("templates/tests")) {
            let text = template.file.read_text().unwrap_or_default();
            let is_named = is_redis_server_name(&template.path.to_string_lossy().to_ascii_lowercase());
            let is_workload = text.lines().any(is_workload_kind_line);
            if !is_workload || !(is_named || RedisLikelihood::from_text(&text) == RedisLikelihood::Server) {
                continue;
            }
            definition.clearly_defines_redis |= is_named && text.contains("containers:");
            // A template condition around a whole object comes before the object's `kind:` line.
            let mut conditions = Vec::new();
            for line in text.lines() {
                if line.starts_with("{{") && line.contains("if ") {
                    conditions.extend(list_helm_value_paths_in_template(line));
                } else if is_workload_kind_line(line) {
                    definition.enabling_keys.append(&mut conditions);
                } else if line.starts_with("kind:") {
                    conditions.retain(|keys| keys.iter().any(|key| is_redis_server_name(&key.to_ascii_lowercase())));
                }
            }
        }
        definition
            .enabling_keys
            .sort_by_key(|keys| (!is_redis_server_name(&keys.join(".").to_ascii_lowercase()), keys.clone()));
        definition.enabling_keys.dedup();
        definition
    }
}

/// Returns true for a line such as `kind: StatefulSet` or `kind: RedisReplication`.
fn is_workload_kind_line(line: &str) -> bool {
    let Some(kind) = line.strip_prefix("kind:") else { return false };
    ["Deployment", "StatefulSet", "Redis", "Valkey", "{{"].iter().any(|word| kind.contains(word))
}
