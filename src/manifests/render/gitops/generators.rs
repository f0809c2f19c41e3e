//! Computes the parameters that the generators of an Argo CD ApplicationSet produce, as far as the files of this
//! repository determine them.

use serde_json::{Map, Value, json};

use super::expressions::{ApplicationParameters, find_parameter, substitute_parameters};
use super::file_pattern::{
    DirEntryKind, find_entries_matching_glob, find_files_by_git_pathspec, split_glob_into_literal_folder_and_rest,
};
use super::release::ChartInstaller;
use crate::kubernetes::{array_at, selector_matches_labels, text_at};
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::trace::layer::{YamlLayer, scalar_to_string};

/// The maximum number of Applications that a `matrix` or `merge` generator may produce.
const MAX_APPLICATIONS: usize = 1000;

/// The template parameters that an ApplicationSet generates for one Application.
#[derive(Clone, Default)]
pub(crate) struct GeneratedApplication {
    pub(crate) parameters: ApplicationParameters,
    /// True if the cluster or another server supplies further parameters, which are unknown here.
    pub(crate) is_partial: bool,
}

/// A file or folder that the `git` generator of an ApplicationSet finds.
struct GitGeneratorMatch {
    path: String,
    entry: ReadablePath,
}

/// Lists the parameters of each Application that a generator produces. A generator that queries the cluster or another
/// server yields one Application with incomplete parameters.
pub(crate) fn list_application_parameters_of_generator(
    installer: &ChartInstaller,
    generator: &YamlLayer,
    expands_git_generators: bool,
) -> Vec<GeneratedApplication> {
    let generate_child =
        |child: &YamlLayer| list_application_parameters_of_generator(installer, child, expands_git_generators);
    let mut applications = if let [first, second] = generator.list_items_at("matrix/generators").as_slice() {
        expand_matrix_generator(&generate_child(first), second, &generate_child)
    } else if let [base, overrides @ ..] = generator.list_items_at("merge/generators").as_slice() {
        let keys = array_at(&generator.value, "/merge/mergeKeys");
        overrides
            .iter()
            .fold(generate_child(base), |merged, child| expand_merge_generator(merged, &generate_child(child), keys))
    } else {
        let mut listed = expand_list_generator(generator);
        if expands_git_generators && let Some(git) = generator.subtree_at_path("git") {
            listed.extend(expand_git_generator(installer, &git));
        }
        if listed.is_empty() {
            listed.push(GeneratedApplication { is_partial: true, ..GeneratedApplication::default() });
        }
        listed
    };
    let kinds = generator.value.as_object().into_iter().flat_map(Map::values);
    for (name, value) in kinds.filter_map(|fields| fields["values"].as_object()).flatten() {
        for GeneratedApplication { parameters, .. } in &mut applications {
            let filled = substitute_parameters(value, parameters);
            parameters.insert(format!("values.{name}"), filled);
        }
    }
    applications.retain(|generated| generated.may_match_selector(&generator.value["selector"]));
    applications
}

impl GeneratedApplication {
    /// Returns a copy in which the parameters of `overrides` replace those of `self`.
    fn with_parameters_overridden_by(&self, overrides: &Self) -> Self {
        let mut parameters = self.parameters.clone();
        for (name, value) in &overrides.parameters {
            json_patch::merge(parameters.entry(name).or_insert(Value::Null), value);
        }
        Self { parameters, is_partial: self.is_partial || overrides.is_partial }
    }

    fn find_parameter_without_template_expression(&self, name: &str) -> Option<String> {
        find_parameter(&self.parameters, name).and_then(scalar_to_string).filter(|value| !value.contains("{{"))
    }

    /// Returns false if the generator's label selector certainly excludes this Application.
    fn may_match_selector(&self, selector: &Value) -> bool {
        let mut terms = array_at(selector, "/matchExpressions").to_vec();
        for (key, value) in selector["matchLabels"].as_object().into_iter().flatten() {
            terms.push(json!({"key": key, "operator": "In", "values": [scalar_to_string(value)]}));
        }
        terms.iter().all(|term| {
            let key = text_at(term, "/key");
            let value = self.find_parameter_without_template_expression(key);
            let is_unknown = (self.is_partial && value.is_none()) || term.to_string().contains("{{");
            is_unknown
                || selector_matches_labels(Some(&json!({"matchExpressions": [term]})), json!({key: value}).as_object())
        })
    }
}

fn expand_list_generator(generator: &YamlLayer) -> Vec<GeneratedApplication> {
    let in_text = generator
        .subtree_at_path("list/elementsYaml")
        .filter(|text| !text.value.as_str().is_some_and(|text| text.contains("{{")));
    let mut elements = generator.list_items_at("list/elements");
    elements.extend(in_text.iter().flat_map(YamlLayer::parse_embedded_yaml));
    let mut applications = Vec::new();
    for parameters in elements.iter().filter_map(|element| element.value.as_object().cloned()) {
        applications.push(GeneratedApplication { parameters, is_partial: false });
    }
    applications
}

/// Returns every combination of the results of two generators, as Argo CD's `matrix` does. The second generator may use
/// the parameters of the first.
fn expand_matrix_generator(
    first_results: &[GeneratedApplication],
    second_generator: &YamlLayer,
    generate: &dyn Fn(&YamlLayer) -> Vec<GeneratedApplication>,
) -> Vec<GeneratedApplication> {
    let unfilled = generate(second_generator);
    let mut applications = Vec::new();
    for first in first_results {
        let capacity = MAX_APPLICATIONS.saturating_sub(applications.len());
        let filled = second_generator.with_value(substitute_parameters(&second_generator.value, &first.parameters));
        let seconds =
            if filled.value == second_generator.value || capacity == 0 { &unfilled } else { &generate(&filled) };
        for second in seconds.iter().take(capacity) {
            applications.push(second.with_parameters_overridden_by(first));
        }
    }
    applications
}

/// Applies to each base Application the overrides whose merge keys have equal values. If only a server knows a key's
/// value, both the overridden and the unchanged Application are kept.
fn expand_merge_generator(
    bases: Vec<GeneratedApplication>,
    overrides: &[GeneratedApplication],
    merge_keys: &[Value],
) -> Vec<GeneratedApplication> {
    let mut applications = Vec::new();
    for base in bases {
        let mut is_replaced = false;
        for other in overrides {
            let mut pairs: Vec<_> = merge_keys
                .iter()
                .filter_map(Value::as_str)
                .map(|key| {
                    [
                        base.find_parameter_without_template_expression(key),
                        other.find_parameter_without_template_expression(key),
                    ]
                })
                .collect();
            pairs.retain(|[base_value, override_value]| {
                (base_value.is_some() || !base.is_partial) && (override_value.is_some() || !other.is_partial)
            });
            if applications.len() < MAX_APPLICATIONS
                && pairs.iter().all(|[base_value, override_value]| base_value == override_value)
            {
                is_replaced |= pairs.len() == merge_keys.len() || other.parameters.is_empty();
                applications.push(base.with_parameters_overridden_by(other));
            }
        }
        if !is_replaced {
            applications.push(base);
        }
    }
    applications
}

fn expand_git_generator(installer: &ChartInstaller, git_generator: &YamlLayer) -> Vec<GeneratedApplication> {
    let prefix = git_generator.scalar_text_at("pathParamPrefix");
    let name = if prefix.is_empty() { "path".to_owned() } else { format!("{prefix}.path") };
    let mut applications = Vec::new();
    for GitGeneratorMatch { path, .. } in
        find_git_generator_paths(installer, &git_generator.list_items_at("directories"), DirEntryKind::Folders)
    {
        applications.push(GeneratedApplication {
            parameters: build_git_generator_path_parameters(&name, &path),
            is_partial: false,
        });
    }
    for GitGeneratorMatch { path, entry } in
        find_git_generator_paths(installer, &git_generator.list_items_at("files"), DirEntryKind::Files)
    {
        let (folder, file) = path.rsplit_once('/').unwrap_or((".", &path));
        for mut parameters in
            YamlLayer::read_documents(&entry).iter().filter_map(|layer| layer.value.as_object().cloned())
        {
            parameters.extend(build_git_generator_path_parameters(&name, folder));
            parameters.insert(format!("{name}.filename"), file.into());
            parameters.insert(format!("{name}.filenameNormalized"), normalize_to_dns_name(file).into());
            applications.push(GeneratedApplication { parameters, is_partial: false });
        }
    }
    applications
}

/// Lists the paths that match an entry of a `git` generator and that no `exclude` entry matches.
fn find_git_generator_paths(
    installer: &ChartInstaller,
    entries: &[YamlLayer],
    wanted: DirEntryKind,
) -> Vec<GitGeneratorMatch> {
    let mut included = Vec::new();
    let mut excluded = Vec::new();
    for entry in entries {
        let pattern = entry.scalar_text_at("path");
        let paths = if entry.scalar_text_at("exclude") == "true" { &mut excluded } else { &mut included };
        let Some((folder, rest)) = split_glob_into_literal_folder_and_rest(&pattern) else {
            paths.extend(
                installer
                    .find_path_in_repository(&pattern)
                    .map(|entry| GitGeneratorMatch { path: pattern.clone(), entry }),
            );
            continue;
        };
        let Some(above) = installer.find_path_in_repository(folder) else { continue };
        // By default Argo CD lists files with git's pattern rules; an option of its controller switches to globs.
        let by_git = if wanted == DirEntryKind::Files { find_files_by_git_pathspec(&above, rest) } else { Vec::new() };
        for (path, entry) in find_entries_matching_glob(&above, rest, wanted).into_iter().chain(by_git) {
            paths.push(GitGeneratorMatch { path: format!("{folder}{path}"), entry });
        }
    }
    included.sort_by(|first, second| first.path.cmp(&second.path));
    included.dedup_by(|later, earlier| later.path == earlier.path);
    included.retain(|git_path| !excluded.iter().any(|other| git_path.entry.canonical == other.entry.canonical));
    included
}

/// Returns the parameters that a `git` generator sets for a folder, named for both of Argo CD's template syntaxes.
fn build_git_generator_path_parameters(parameter_prefix: &str, folder_path: &str) -> ApplicationParameters {
    let name = folder_path.rsplit('/').next().unwrap_or_default();
    let mut parameters = ApplicationParameters::new();
    for (key, value) in [
        ("", folder_path),
        (".path", folder_path),
        (".basename", name),
        (".basenameNormalized", &normalize_to_dns_name(name)),
    ] {
        parameters.insert(format!("{parameter_prefix}{key}"), json!(value));
    }
    for (index, segment) in folder_path.split('/').enumerate() {
        parameters.insert(format!("{parameter_prefix}[{index}]"), json!(segment));
        parameters.insert(format!("{parameter_prefix}.segments.{index}"), json!(segment));
        parameters.insert(format!("index .{parameter_prefix}.segments {index}"), json!(segment));
    }
    parameters
}

fn normalize_to_dns_name(name: &str) -> String {
    name.to_ascii_lowercase().replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-")
}
