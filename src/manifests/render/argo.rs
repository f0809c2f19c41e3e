//! Reads Argo CD's Application and ApplicationSet. Of the generators, only `list` can be expanded without a cluster.

use serde_json::Value;

use super::chart::ChartSource;
use super::layer::{Layer, scalar};
use super::obstacle::Obstacle;
use super::plan::{Plan, Values};
use super::release::{Installer, Release};
use super::signs::Sign;
use super::tools::RemoteChart;
use crate::manifests::files::CHART;

/// Returns a release for each source that is a chart, or is elsewhere and may be one.
pub(super) fn read_application(installer: &Installer, application: &Layer) -> Vec<Release> {
    let mut releases = Vec::new();
    for source in list_sources(application) {
        let (chart, path) = (source.text("chart"), source.text("path"));
        let is_whole_artifact = source.text("repoURL").starts_with("oci://") && chart.is_empty();
        // Plain manifests and overlays of this repository are found by the search.
        let is_searched = installer.find_path(&path).is_some_and(|folder| !folder.real.join(CHART).is_file());
        if chart.is_empty() && !is_whole_artifact && (path.is_empty() || is_searched) {
            continue;
        }
        let name = match (chart.as_str(), is_whole_artifact) {
            (_, true) => source.text("repoURL"),
            // `redis/overlays/prod` is named by more than its last part.
            ("", false) => path.replace('/', " "),
            (chart, false) => chart.to_owned(),
        };
        let values: Vec<Layer> = inline_values(&source).into_iter().collect();
        let mut release = Release::new(&name, &values, plan_source(installer, application, &source));
        // A release whose values can't be read is named by what its chart holds.
        if release.plan.is_err()
            && let Ok(ChartSource::Local(chart)) = installer.find_chart(&path)
        {
            release.sign = release.sign.max(chart.sign());
        }
        releases.push(release);
    }
    releases
}

pub(super) fn read_application_set(installer: &Installer) -> Vec<Release> {
    let Some(template) = installer.object.below("spec/template") else { return Vec::new() };
    let generators = installer.object.items("spec/generators");
    let is_patched = installer.object.below("spec/templatePatch").is_some();
    let mut applications = Vec::new();
    let mut has_other_generators = generators.is_empty();
    for generator in &generators {
        let elements = generator.items("list/elements");
        has_other_generators |= elements.is_empty();
        applications.extend(elements.iter().map(|element| (fill(&template.value, &element.value), element.clone())));
    }
    if has_other_generators {
        let all = installer.object.below("spec/generators").unwrap_or_else(|| template.clone());
        applications.push(((*template.value).clone(), all));
    }
    let mut releases = Vec::new();
    for (application, parameters) in applications {
        let application = template.with_value(application);
        let sources = list_sources(&application);
        let is_open = is_patched || sources.iter().any(|source| has_parameter(&source.value));
        let names_chart = !sources.iter().any(|source| (source.text("chart") + &source.text("path")).contains("{{"));
        for mut release in read_application(installer, &application) {
            if is_open {
                release.plan = Err(Obstacle::Unsupported("its template is filled in by Argo CD".to_owned()));
            }
            if !names_chart {
                release.sign = release.sign.max(sign_of_parameters(&parameters.value));
            }
            releases.push(release);
        }
    }
    releases
}

/// `sources` replaces `source`.
fn list_sources(application: &Layer) -> Vec<Layer> {
    let sources = application.items("spec/sources");
    if sources.is_empty() { application.below("spec/source").into_iter().collect() } else { sources }
}

/// `valuesObject` replaces `values`.
fn inline_values(source: &Layer) -> Option<Layer> {
    source.below("helm/valuesObject").or_else(|| source.below("helm/values"))
}

fn plan_source(installer: &Installer, application: &Layer, source: &Layer) -> Result<Plan, Obstacle> {
    if source.below("plugin").is_some() || source.below("helm/fileParameters").is_some() {
        return Err(Obstacle::Unsupported("plugins and fileParameters are not supported".to_owned()));
    }
    let (repository, name) = (source.text("repoURL"), source.text("chart"));
    let chart = if name.is_empty() && !repository.starts_with("oci://") {
        installer.find_chart(&source.text("path"))?
    } else {
        let version = source.text("targetRevision");
        ChartSource::Remote(RemoteChart { repository, name, version, is_plain_http: false })
    };
    let names = [source.text("helm/releaseName"), application.text("metadata/name"), installer.name.name.clone()];
    let release = names.into_iter().find(|name| is_written(name)).unwrap_or_default();
    let namespace = Some(application.text("spec/destination/namespace")).filter(|name| is_written(name));
    let mut plan = Plan::new(chart, &release, &namespace.unwrap_or_default());
    let is_optional = source.text("helm/ignoreMissingValueFiles") == "true";
    for file in source.items("helm/valueFiles") {
        let path = file.value.as_str().unwrap_or_default();
        let found = match (path.strip_prefix('$').and_then(|path| path.split_once('/')), plan.local_chart()) {
            // `$values/…` starts at the top of another source, which is usually this repository.
            (Some((_, path)), _) => installer.find_path(path),
            (None, Some(_)) if path.starts_with('/') => installer.find_path(path),
            (None, Some(_)) => installer.find_path(&format!("{}/{path}", source.text("path"))),
            (None, None) if path.contains("://") => None,
            (None, None) => {
                plan.values.push(Values::InChart(path.to_owned(), is_optional));
                continue;
            }
        };
        match found {
            Some(file) => plan.values.push(Values::File(file)),
            None if is_optional && !path.contains("://") => {}
            None => {
                let name = path.rsplit('@').next().unwrap_or_default();
                return Err(Obstacle::Unsupported(format!("the values file {name} is not in this repository")));
            }
        }
    }
    plan.values.extend(inline_values(source).map(Values::Inline));
    for parameter in source.items("helm/parameters") {
        let is_string = parameter.text("forceString") == "true";
        let value = parameter.below("value");
        plan.values.extend(value.map(|value| Values::assignment(&parameter.text("name"), value, is_string)));
    }
    Ok(plan)
}

fn is_written(name: &str) -> bool {
    !name.is_empty() && !name.contains("{{")
}

fn has_parameter(value: &Value) -> bool {
    match value {
        Value::String(text) => text.contains("{{"),
        Value::Array(items) => items.iter().any(has_parameter),
        Value::Object(fields) => fields.values().any(has_parameter),
        _ => false,
    }
}

fn sign_of_parameters(value: &Value) -> Sign {
    match value {
        Value::String(text) => Sign::of_name(text),
        Value::Array(items) => items.iter().map(sign_of_parameters).max().unwrap_or_default(),
        Value::Object(fields) => fields.values().map(sign_of_parameters).max().unwrap_or_default(),
        _ => Sign::Absent,
    }
}

/// Replaces `{{name}}` and `{{ .name }}` by the parameters of one element. Other expressions stay.
fn fill(template: &Value, element: &Value) -> Value {
    match template {
        Value::String(text) => Value::String(fill_text(text, element)),
        Value::Array(items) => items.iter().map(|item| fill(item, element)).collect(),
        Value::Object(fields) => fields.iter().map(|(key, value)| (key.clone(), fill(value, element))).collect(),
        other => other.clone(),
    }
}

fn fill_text(mut text: &str, element: &Value) -> String {
    let mut filled = String::new();
    while let Some((before, rest)) = text.split_once("{{")
        && let Some((expression, after)) = rest.split_once("}}")
    {
        let name = expression.trim().trim_start_matches('.');
        let value = element.get(name).or_else(|| element.pointer(&format!("/{}", name.replace('.', "/"))));
        filled.push_str(before);
        filled.push_str(&value.and_then(scalar).unwrap_or_else(|| ["{{", expression, "}}"].concat()));
        text = after;
    }
    filled + text
}
