//! Reads the releases of an Argo CD ApplicationSet. A parameter whose value is only known in the cluster becomes a
//! placeholder.

use std::collections::BTreeMap;

use serde_json::Value;

use super::argo::{
    list_application_sources, read_helm_releases_of_application, resolve_value_files_path_in_repository,
};
use super::expressions::{
    ApplicationParameters, replace_template_expressions, split_around_first_template_expression, strip_leading_dots,
    substitute_default_and_dig_calls, substitute_parameters,
};
use super::fields::list_field_paths_of_argo_sources;
use super::file_pattern::{DirEntryKind, find_entries_matching_glob, split_glob_into_literal_folder_and_rest};
use super::generators::{GeneratedApplication, list_application_parameters_of_generator};
use super::release::{ChartInstaller, DeclaredRelease};
use crate::manifests::files::CHART;
use crate::manifests::render::obstacle::RenderError;
use crate::manifests::render::sources::signs::RedisLikelihood;
use crate::manifests::render::trace::layer::{YamlLayer, scalar_to_string};

/// The keywords and functions of Go templates that may add or remove whole YAML keys.
const STRUCTURAL_KEYWORDS: [&str; 11] =
    ["if", "else", "end", "range", "with", "template", "toYaml", "toJson", "indent", "nindent", ":="];
/// The prefixes of template expressions that are meant for the chart's `tpl` function rather than for Argo CD.
const HELM_EXPRESSION_PREFIXES: [&str; 5] = [".Release.", ".Values.", ".Chart.", "include ", "template "];

pub(crate) fn read_helm_releases_of_application_set(installer: &ChartInstaller) -> Vec<DeclaredRelease> {
    let Some(shared) = installer.object.subtree_at_path("spec/template") else { return Vec::new() };
    let mut generators = installer.object.list_items_at("spec/generators");
    if generators.is_empty() {
        generators.push(shared.with_value(Value::Null));
    }
    let mut releases = Vec::new();
    for generator in &generators {
        let mut template = (*shared.value).clone();
        for overrides in
            generator.value.as_object().into_iter().flatten().filter_map(|(_, fields)| fields.get("template"))
        {
            merge_non_empty_values(&mut template, overrides);
        }
        // A `git` generator is expanded only if the template has Helm settings or a chart, because the search for
        // manifests already finds folders that are not charts. A generator that names a Redis server is always
        // expanded, or that server would be reported as not judged.
        let sources = list_application_sources(&shared.with_value(template.clone()));
        let searches_files = sources
            .iter()
            .any(|source| source.subtree_at_path("helm").is_some() || source.subtree_at_path("chart").is_some())
            || estimate_redis_likelihood_from_parameters(&generator.value) == RedisLikelihood::Server;
        let first = releases.len();
        for GeneratedApplication { parameters, is_partial } in
            list_application_parameters_of_generator(installer, generator, searches_files)
        {
            let filled = substitute_parameters(&template, &parameters);
            let has_defaults = !is_partial && installer.object.scalar_text_at("spec/goTemplate") == "true";
            let application = shared.with_value(if has_defaults {
                substitute_default_and_dig_calls(&filled, &parameters)
            } else {
                filled
            });
            let known_parameters =
                if parameters.is_empty() { (*generator.value).clone() } else { Value::Object(parameters) };
            for application in copy_application_per_file_matching_templated_name(installer, application) {
                releases.extend(read_helm_releases_of_generated_application(
                    installer,
                    &application,
                    &known_parameters,
                ));
            }
        }
        // Report findings at each chart's own file. Otherwise the findings of many charts would all point to one
        // ApplicationSet.
        if sources.iter().any(|source| source.scalar_text_at("path").contains("{{")) {
            for invocation in releases.iter_mut().skip(first).filter_map(|release| release.invocation.as_mut().ok()) {
                invocation.fallback_location =
                    invocation.local_chart().map(|chart| chart.chart_yaml_file().first_line_location());
            }
        }
    }
    releases
}

/// Reads the Helm releases of one Application that an ApplicationSet generates. `known_parameters` holds the
/// Application's parameters, or the generator's own YAML if no parameter is known.
fn read_helm_releases_of_generated_application(
    installer: &ChartInstaller,
    application: &YamlLayer,
    known_parameters: &Value,
) -> Vec<DeclaredRelease> {
    let is_go = installer.object.scalar_text_at("spec/goTemplate") == "true";
    let mut unresolved = UnresolvedExpressions { uses_go_template: is_go, ..UnresolvedExpressions::default() };
    let mut value = (*application.value).clone();
    for path in list_field_paths_of_argo_sources(&application.value) {
        if let Some(source) = value.pointer_mut(&format!("/{path}")) {
            unresolved.insert_placeholders_into_helm_values(source);
        }
    }
    let sources = list_application_sources(application);
    let names_chart =
        !sources.iter().any(|source| (source.scalar_text_at("chart") + &source.scalar_text_at("path")).contains("{{"));
    let is_patched = installer.object.subtree_at_path("spec/templatePatch").is_some_and(|patch| {
        // Most `templatePatch`es only set labels or the sync policy, so a patch counts only if it may change a source.
        patch.value.as_str().is_none_or(|text| ["source", "toYaml", "toJson"].iter().any(|word| text.contains(word)))
    });
    let mut releases = read_helm_releases_of_application(installer, &application.with_value(value));
    let folder = sources.iter().map(|source| source.scalar_text_at("path")).find(|path| !path.is_empty());
    let mut names = vec![application.scalar_text_at("metadata/name"), folder.unwrap_or_default()];
    names.retain(|name| !name.is_empty() && !name.contains("{{"));
    for release in &mut releases {
        release.application = (!names.is_empty()).then(|| names.join(" in "));
        if is_patched || unresolved.is_structural || !names_chart {
            release.compute_and_cache_redis_likelihood();
            release.invocation = Err(RenderError::Unsupported("its template is filled in by Argo CD".to_owned()));
        }
        if let Ok(invocation) = &mut release.invocation {
            invocation.placeholders.clone_from(&unresolved.placeholders);
        }
        if !names_chart {
            release.redis_evidence =
                release.redis_evidence.max(estimate_redis_likelihood_from_parameters(known_parameters));
        }
    }
    releases
}

/// Creates an Application for each existing file that matches a templated values file name, such as
/// `values-{{env}}.yaml`. Returns only the unchanged `application` if no file matches.
fn copy_application_per_file_matching_templated_name(
    installer: &ChartInstaller,
    application: YamlLayer,
) -> Vec<YamlLayer> {
    for source in list_application_sources(&application) {
        for path in source.list_items_at("helm/valueFiles").iter().filter_map(|file| scalar_to_string(&file.value)) {
            let Some((before, expression, after)) = split_around_first_template_expression(&path) else { continue };
            let pattern = format!("{before}*{after}");
            let Some((folder, rest)) = split_glob_into_literal_folder_and_rest(&pattern)
                .filter(|_| !after.is_empty() && !after.contains("{{"))
            else {
                continue;
            };
            let matching_files = resolve_value_files_path_in_repository(installer, &source, folder)
                .map(|folder| find_entries_matching_glob(&folder, rest, DirEntryKind::Files));
            let mut filled = Vec::new();
            for (name, _) in matching_files.into_iter().flatten().filter(|(name, _)| name != CHART) {
                let name = format!("{folder}{name}");
                let Some(value) = name.strip_prefix(before).and_then(|name| name.strip_suffix(after)) else { continue };
                let parameters =
                    ApplicationParameters::from_iter([(strip_leading_dots(expression).to_owned(), Value::from(value))]);
                filled.push(application.with_value(substitute_parameters(&application.value, &parameters)));
            }
            if !filled.is_empty() {
                return filled;
            }
        }
    }
    vec![application]
}

/// Merges the template of an ApplicationSet generator, `overrides`, into the set's shared template, `base`. Nulls and
/// empty strings in `overrides` are ignored, because they are only there to satisfy the schema.
fn merge_non_empty_values(base: &mut Value, overrides: &Value) {
    match (base, overrides) {
        (Value::Object(base), Value::Object(overrides)) => {
            for (key, value) in overrides {
                merge_non_empty_values(base.entry(key).or_insert(Value::Null), value);
            }
        }
        (_, Value::Null) => {}
        (_, Value::String(text)) if text.is_empty() => {}
        (base, overrides) => base.clone_from(overrides),
    }
}

/// The template expressions that remain unresolved in the Helm values of an Application.
#[derive(Default)]
struct UnresolvedExpressions {
    uses_go_template: bool,
    /// Maps each placeholder to the name of the parameter that it replaces.
    placeholders: BTreeMap<String, String>,
    /// True if an unresolved expression may produce more than a scalar, such as a whole YAML block.
    is_structural: bool,
}

impl UnresolvedExpressions {
    fn insert_placeholders_into_helm_values(&mut self, source: &mut Value) {
        for field in ["/helm/values", "/helm/valuesObject", "/helm/parameters"] {
            let Some(value) = source.pointer_mut(field) else { continue };
            // An expression that is alone on a line of YAML stands for a whole block.
            let mut lines = value.as_str().unwrap_or_default().lines().map(str::trim);
            self.is_structural |= lines.any(|line| {
                split_around_first_template_expression(line)
                    .is_some_and(|parts| self.is_expression_a_whole_yaml_block(parts))
            });
            *value = replace_template_expressions(value, &mut |expression| {
                self.record_and_return_placeholder_for_expression(expression)
            });
        }
    }

    fn is_expression_a_whole_yaml_block(&self, (before, expression, after): (&str, &str, &str)) -> bool {
        before.is_empty()
            && after.is_empty()
            && !self.is_expression_meant_for_helm(expression)
            && parse_quoted_string(expression).is_none()
    }

    fn is_expression_meant_for_helm(&self, expression: &str) -> bool {
        !self.uses_go_template
            && (expression.contains(' ') || HELM_EXPRESSION_PREFIXES.iter().any(|start| expression.starts_with(start)))
    }

    fn record_and_return_placeholder_for_expression(&mut self, expression: &str) -> Option<String> {
        if self.is_expression_meant_for_helm(expression) {
            return None;
        }
        if let Some(literal) = parse_quoted_string(expression) {
            return Some(literal.to_owned());
        }
        self.is_structural |= expression.split([' ', '(', '|']).any(|word| STRUCTURAL_KEYWORDS.contains(&word));
        let first = expression.split([' ', '|']).find(|word| word.starts_with('.')).unwrap_or(expression);
        let words: Vec<&str> =
            first.split(|character: char| !character.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect();
        // A placeholder such as `__NAME__` is a plain scalar anywhere in YAML, and Helm's `tpl` leaves it unchanged.
        let placeholder = format!("__{}__", words.join("_").to_ascii_uppercase());
        self.placeholders.insert(placeholder.clone(), words.join("_"));
        Some(placeholder)
    }
}

/// Returns the contents of a Go template expression that is only a quoted string; `None` for any other expression.
/// ApplicationSets use such strings to pass `{{ … }}` on to Helm.
fn parse_quoted_string(expression: &str) -> Option<&str> {
    let between =
        |quote: char| expression.strip_prefix(quote)?.strip_suffix(quote).filter(|text| !text.contains(quote));
    between('`').or_else(|| between('"'))
}

fn estimate_redis_likelihood_from_parameters(parameters: &Value) -> RedisLikelihood {
    match parameters {
        Value::String(text) => RedisLikelihood::from_chart_or_image_name(text),
        Value::Array(items) => items.iter().map(estimate_redis_likelihood_from_parameters).max().unwrap_or_default(),
        Value::Object(fields) => {
            fields.values().map(estimate_redis_likelihood_from_parameters).max().unwrap_or_default()
        }
        _ => RedisLikelihood::Absent,
    }
}
