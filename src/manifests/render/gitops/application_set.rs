//! Reads the releases of an Argo CD ApplicationSet. A parameter whose value is only known in the cluster becomes a
//! placeholder.

use std::collections::BTreeMap;

use serde_json::Value;

use super::argo::{find_values_path, list_sources, read_application};
use super::expressions::{Parameters, fill, fill_defaults, map_expressions, name_of, split_expression};
use super::fields::list_source_paths;
use super::file_pattern::{Wanted, find_matching, split_pattern};
use super::generators::{Generated, generate};
use super::release::{Installer, Release};
use crate::manifests::files::CHART;
use crate::manifests::render::obstacle::Obstacle;
use crate::manifests::render::sources::signs::Sign;
use crate::manifests::render::trace::layer::{Layer, scalar};

/// The keywords and functions of Go templates that may add or remove whole YAML keys.
const STRUCTURAL: [&str; 11] =
    ["if", "else", "end", "range", "with", "template", "toYaml", "toJson", "indent", "nindent", ":="];
/// The prefixes of template expressions that are meant for the chart's `tpl` function rather than for Argo CD.
const OF_HELM: [&str; 5] = [".Release.", ".Values.", ".Chart.", "include ", "template "];

pub(crate) fn read_application_set(installer: &Installer) -> Vec<Release> {
    let Some(shared) = installer.object.below("spec/template") else { return Vec::new() };
    let mut generators = installer.object.items("spec/generators");
    if generators.is_empty() {
        generators.push(shared.with_value(Value::Null));
    }
    let mut releases = Vec::new();
    for generator in &generators {
        let mut template = (*shared.value).clone();
        for overrides in
            generator.value.as_object().into_iter().flatten().filter_map(|(_, fields)| fields.get("template"))
        {
            merge(&mut template, overrides);
        }
        // Git generators search files only if the template has Helm settings or a chart, because the normal folder
        // search renders the other folders. A generator that names a Redis server always runs, or that server would
        // count as not judged.
        let sources = list_sources(&shared.with_value(template.clone()));
        let searches_files =
            sources.iter().any(|source| source.below("helm").is_some() || source.below("chart").is_some())
                || sign_of_parameters(&generator.value) == Sign::Server;
        let first = releases.len();
        for Generated { parameters, minimum_ruleset: since, is_partial } in
            generate(installer, generator, searches_files)
        {
            let filled = fill(&template, &parameters);
            let has_defaults = !is_partial && installer.object.text("spec/goTemplate") == "true";
            let application =
                shared.with_value(if has_defaults { fill_defaults(&filled, &parameters) } else { filled });
            let known_parameters =
                if parameters.is_empty() { (*generator.value).clone() } else { Value::Object(parameters) };
            for application in fill_from_files(installer, application) {
                for mut release in read_filled(installer, &application, &known_parameters) {
                    release.since = release.since.max(since);
                    releases.push(release);
                }
            }
        }
        // Report findings at each chart's own file. Otherwise the findings of many charts would all point to one
        // ApplicationSet.
        if sources.iter().any(|source| source.text("path").contains("{{")) {
            for invocation in releases.iter_mut().skip(first).filter_map(|release| release.invocation.as_mut().ok()) {
                invocation.anchor = invocation.local_chart().map(|chart| chart.file().start());
            }
        }
    }
    releases
}

/// Reads the releases of one generated Application. `known_parameters` is all that is known about its generator's
/// parameters.
fn read_filled(installer: &Installer, application: &Layer, known_parameters: &Value) -> Vec<Release> {
    let is_go = installer.object.text("spec/goTemplate") == "true";
    let mut unresolved = OpenParts { uses_go_template: is_go, ..OpenParts::default() };
    let mut value = (*application.value).clone();
    for path in list_source_paths(&application.value) {
        if let Some(source) = value.pointer_mut(&format!("/{path}")) {
            unresolved.replace_in_source(source);
        }
    }
    let sources = list_sources(application);
    let names_chart = !sources.iter().any(|source| (source.text("chart") + &source.text("path")).contains("{{"));
    let is_patched = installer.object.below("spec/templatePatch").is_some_and(|patch| {
        // Most patches only set labels or the sync policy.
        patch.value.as_str().is_none_or(|text| ["source", "toYaml", "toJson"].iter().any(|word| text.contains(word)))
    });
    let mut releases = read_application(installer, &application.with_value(value));
    let folder = sources.iter().map(|source| source.text("path")).find(|path| !path.is_empty());
    let mut names = vec![application.text("metadata/name"), folder.unwrap_or_default()];
    names.retain(|name| !name.is_empty() && !name.contains("{{"));
    for release in &mut releases {
        release.application = (!names.is_empty()).then(|| names.join(" in "));
        if is_patched || unresolved.is_structural || !names_chart {
            release.weigh();
            release.invocation = Err(Obstacle::Unsupported("its template is filled in by Argo CD".to_owned()));
        }
        if let Ok(invocation) = &mut release.invocation {
            invocation.placeholders.clone_from(&unresolved.placeholders);
        }
        if !names_chart {
            release.sign = release.sign.max(sign_of_parameters(known_parameters));
        }
    }
    releases
}

/// Creates an Application for each existing file that matches a templated values file name, such as
/// `values-{{env}}.yaml`.
fn fill_from_files(installer: &Installer, application: Layer) -> Vec<Layer> {
    for source in list_sources(&application) {
        for path in source.items("helm/valueFiles").iter().filter_map(|file| scalar(&file.value)) {
            let Some((before, expression, after)) = split_expression(&path) else { continue };
            let pattern = format!("{before}*{after}");
            let Some((folder, rest)) = split_pattern(&pattern).filter(|_| !after.is_empty() && !after.contains("{{"))
            else {
                continue;
            };
            let matching_files =
                find_values_path(installer, &source, folder).map(|folder| find_matching(&folder, rest, Wanted::Files));
            let mut filled = Vec::new();
            for (name, _) in matching_files.into_iter().flatten().filter(|(name, _)| name != CHART) {
                let name = format!("{folder}{name}");
                let Some(value) = name.strip_prefix(before).and_then(|name| name.strip_suffix(after)) else { continue };
                let parameters = Parameters::from_iter([(name_of(expression).to_owned(), Value::from(value))]);
                filled.push(application.with_value(fill(&application.value, &parameters)));
            }
            if !filled.is_empty() {
                return filled;
            }
        }
    }
    vec![application]
}

/// Merges a generator's template over the shared template. Empty values in `overrides` are ignored, because they are
/// only there to satisfy the schema.
fn merge(base: &mut Value, overrides: &Value) {
    match (base, overrides) {
        (Value::Object(base), Value::Object(overrides)) => {
            for (key, value) in overrides {
                merge(base.entry(key).or_insert(Value::Null), value);
            }
        }
        (_, Value::Null) => {}
        (_, Value::String(text)) if text.is_empty() => {}
        (base, overrides) => base.clone_from(overrides),
    }
}

/// The template expressions that remain unresolved in the Helm values of an Application.
#[derive(Default)]
struct OpenParts {
    is_go: bool,
    /// Maps each placeholder to the name of the parameter that it replaces.
    placeholders: BTreeMap<String, String>,
    /// True if an unresolved expression may produce more than a scalar, such as a whole YAML block.
    is_structural: bool,
}

impl OpenParts {
    fn replace_in_source(&mut self, source: &mut Value) {
        for field in ["/helm/values", "/helm/valuesObject", "/helm/parameters"] {
            let Some(value) = source.pointer_mut(field) else { continue };
            // An expression that is alone on a line of YAML stands for a whole block.
            let mut lines = value.as_str().unwrap_or_default().lines().map(str::trim);
            self.is_structural |= lines.any(|line| split_expression(line).is_some_and(|parts| self.is_block(parts)));
            *value = map_expressions(value, &mut |expression| self.replace(expression));
        }
    }

    fn is_block(&self, (before, expression, after): (&str, &str, &str)) -> bool {
        before.is_empty() && after.is_empty() && !self.is_for_helm(expression) && read_literal(expression).is_none()
    }

    fn is_for_helm(&self, expression: &str) -> bool {
        !self.is_go && (expression.contains(' ') || OF_HELM.iter().any(|start| expression.starts_with(start)))
    }

    fn replace(&mut self, expression: &str) -> Option<String> {
        if self.is_for_helm(expression) {
            return None;
        }
        if let Some(literal) = read_literal(expression) {
            return Some(literal.to_owned());
        }
        self.is_structural |= expression.split([' ', '(', '|']).any(|word| STRUCTURAL.contains(&word));
        let first = expression.split([' ', '|']).find(|word| word.starts_with('.')).unwrap_or(expression);
        let words: Vec<&str> =
            first.split(|character: char| !character.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect();
        // A placeholder such as `__NAME__` is a plain scalar anywhere in YAML, and Helm's `tpl` leaves it unchanged.
        let placeholder = format!("__{}__", words.join("_").to_ascii_uppercase());
        self.placeholders.insert(placeholder.clone(), words.join("_"));
        Some(placeholder)
    }
}

/// Returns the text of a template expression that is only a quoted string. Such expressions pass braces on to Helm.
fn read_literal(expression: &str) -> Option<&str> {
    let between =
        |quote: char| expression.strip_prefix(quote)?.strip_suffix(quote).filter(|text| !text.contains(quote));
    between('`').or_else(|| between('"'))
}

fn sign_of_parameters(parameters: &Value) -> Sign {
    match parameters {
        Value::String(text) => Sign::of_name(text),
        Value::Array(items) => items.iter().map(sign_of_parameters).max().unwrap_or_default(),
        Value::Object(fields) => fields.values().map(sign_of_parameters).max().unwrap_or_default(),
        _ => Sign::Absent,
    }
}
