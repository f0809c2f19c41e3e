//! Computes the parameters that the generators of an Argo CD ApplicationSet produce, as far as the files of this
//! repository determine them.

use serde_json::{Map, Value, json};

use super::expressions::{Parameters, fill, find_parameter};
use super::file_pattern::{Wanted, find_by_pathspec, find_matching, split_pattern};
use super::release::Installer;
use crate::kubernetes::{array_at, selector_matches_labels, text_at};
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::trace::layer::{Layer, scalar};
use crate::rules::Ruleset;

/// The maximum number of Applications that a `matrix` or `merge` generator may produce.
const MAX_APPLICATIONS: usize = 1000;

/// The template parameters that an ApplicationSet generates for one Application.
#[derive(Clone, Default)]
pub(crate) struct Generated {
    pub(crate) parameters: Parameters,
    /// True if the cluster or another server supplies further parameters, which are unknown here.
    pub(crate) is_partial: bool,
    /// The ruleset that the user must name before this Application can fail a run.
    pub(crate) since: Option<Ruleset>,
}

/// A file or folder that the `git` generator of an ApplicationSet finds.
struct GitPath {
    path: String,
    entry: Named,
    /// True if the path matches its pattern only because a wildcard matched a `/`.
    is_nested: bool,
}

/// Lists the parameters of each Application that a generator produces. A generator that queries the cluster or another
/// server yields one Application with incomplete parameters.
pub(crate) fn generate(installer: &Installer, generator: &Layer, expands_git_generators: bool) -> Vec<Generated> {
    let generate_child = |child: &Layer| generate(installer, child, expands_git_generators);
    let mut applications = if let [first, second] = generator.items("matrix/generators").as_slice() {
        multiply(&generate_child(first), second, &generate_child)
    } else if let [base, overrides @ ..] = generator.items("merge/generators").as_slice() {
        let keys = array_at(&generator.value, "/merge/mergeKeys");
        overrides.iter().fold(generate_child(base), |merged, child| merge(merged, &generate_child(child), keys))
    } else {
        let mut listed = list_elements(generator);
        if expands_git_generators && let Some(git) = generator.below("git") {
            listed.extend(search_git(installer, &git));
        }
        if listed.is_empty() {
            listed.push(Generated { is_partial: true, ..Generated::default() });
        }
        listed
    };
    let kinds = generator.value.as_object().into_iter().flat_map(Map::values);
    for (name, value) in kinds.filter_map(|fields| fields["values"].as_object()).flatten() {
        for Generated { parameters, .. } in &mut applications {
            let filled = fill(value, parameters);
            parameters.insert(format!("values.{name}"), filled);
        }
    }
    applications.retain(|generated| generated.may_match(&generator.value["selector"]));
    applications
}

impl Generated {
    /// Returns a copy in which the parameters of `other` override those of `self`.
    fn overridden_by(&self, other: &Self) -> Self {
        let mut parameters = self.parameters.clone();
        for (name, value) in &other.parameters {
            json_patch::merge(parameters.entry(name).or_insert(Value::Null), value);
        }
        Self { parameters, is_partial: self.is_partial || other.is_partial, since: self.since.max(other.since) }
    }

    fn find(&self, name: &str) -> Option<String> {
        find_parameter(&self.parameters, name).and_then(scalar).filter(|value| !value.contains("{{"))
    }

    /// Returns false if the generator's label selector certainly excludes this Application.
    fn may_match(&self, selector: &Value) -> bool {
        let mut terms = array_at(selector, "/matchExpressions").to_vec();
        for (key, value) in selector["matchLabels"].as_object().into_iter().flatten() {
            terms.push(json!({"key": key, "operator": "In", "values": [scalar(value)]}));
        }
        terms.iter().all(|term| {
            let key = text_at(term, "/key");
            let value = self.find(key);
            let is_unknown = (self.is_partial && value.is_none()) || term.to_string().contains("{{");
            is_unknown
                || selector_matches_labels(Some(&json!({"matchExpressions": [term]})), json!({key: value}).as_object())
        })
    }
}

fn list_elements(generator: &Layer) -> Vec<Generated> {
    let in_text = generator
        .below("list/elementsYaml")
        .filter(|text| !text.value.as_str().is_some_and(|text| text.contains("{{")));
    let mut applications = Vec::new();
    for (elements, since) in [
        (generator.items("list/elements"), None),
        (in_text.iter().flat_map(Layer::embedded).collect(), Some(Ruleset::V0_4)),
    ] {
        for parameters in elements.iter().filter_map(|element| element.value.as_object().cloned()) {
            applications.push(Generated { parameters, is_partial: false, since });
        }
    }
    applications
}

/// Returns every combination of the results of two generators, as Argo CD's `matrix` does. The second generator may use
/// the parameters of the first.
fn multiply(
    first_results: &[Generated],
    second_generator: &Layer,
    generate: &dyn Fn(&Layer) -> Vec<Generated>,
) -> Vec<Generated> {
    let unfilled = generate(second_generator);
    let mut applications = Vec::new();
    for first in first_results {
        let capacity = MAX_APPLICATIONS.saturating_sub(applications.len());
        let filled = second_generator.with_value(fill(&second_generator.value, &first.parameters));
        let seconds =
            if filled.value == second_generator.value || capacity == 0 { &unfilled } else { &generate(&filled) };
        for second in seconds.iter().take(capacity) {
            let mut combined = second.overridden_by(first);
            if !second.is_partial && unfilled.iter().all(|generated| generated.is_partial) {
                combined.since = combined.since.max(Some(Ruleset::V0_4));
            }
            applications.push(combined);
        }
    }
    applications
}

/// Applies to each base Application the overrides whose merge keys have equal values. If only a server knows a key's
/// value, both the overridden and the unchanged Application are kept.
fn merge(bases: Vec<Generated>, overrides: &[Generated], merge_keys: &[Value]) -> Vec<Generated> {
    let mut applications = Vec::new();
    for mut base in bases {
        if !base.is_partial {
            base.since = base.since.max(Some(Ruleset::V0_4));
        }
        let mut is_replaced = false;
        for other in overrides {
            let mut pairs: Vec<_> =
                merge_keys.iter().filter_map(Value::as_str).map(|key| [base.find(key), other.find(key)]).collect();
            pairs.retain(|[base_value, override_value]| {
                (base_value.is_some() || !base.is_partial) && (override_value.is_some() || !other.is_partial)
            });
            if applications.len() < MAX_APPLICATIONS
                && pairs.iter().all(|[base_value, override_value]| base_value == override_value)
            {
                is_replaced |= pairs.len() == merge_keys.len() || other.parameters.is_empty();
                applications.push(Generated {
                    since: base.since.max(other.since).max(Some(Ruleset::V0_4)),
                    ..base.overridden_by(other)
                });
            }
        }
        if !is_replaced {
            applications.push(base);
        }
    }
    applications
}

fn search_git(installer: &Installer, git_generator: &Layer) -> Vec<Generated> {
    let prefix = git_generator.text("pathParamPrefix");
    let has_prefix = !prefix.is_empty();
    let since = if has_prefix { Some(Ruleset::V0_4) } else { None };
    let name = if has_prefix { format!("{prefix}.path") } else { "path".to_owned() };
    let mut applications = Vec::new();
    for GitPath { path, .. } in find_paths(installer, &git_generator.items("directories"), Wanted::Folders) {
        applications.push(Generated { parameters: describe_folder(&name, &path), is_partial: false, since });
    }
    for GitPath { path, entry, is_nested } in find_paths(installer, &git_generator.items("files"), Wanted::Files) {
        let since = if is_nested { Some(Ruleset::V0_4) } else { since };
        let (folder, file) = path.rsplit_once('/').unwrap_or((".", &path));
        for mut parameters in Layer::of_file(&entry).iter().filter_map(|layer| layer.value.as_object().cloned()) {
            parameters.extend(describe_folder(&name, folder));
            parameters.insert(format!("{name}.filename"), file.into());
            parameters.insert(format!("{name}.filenameNormalized"), normalize(file).into());
            applications.push(Generated { parameters, is_partial: false, since });
        }
    }
    applications
}

/// Lists the paths that match an entry of a `git` generator and that no `exclude` entry matches.
fn find_paths(installer: &Installer, entries: &[Layer], wanted: Wanted) -> Vec<GitPath> {
    let mut included = Vec::new();
    let mut excluded = Vec::new();
    for entry in entries {
        let pattern = entry.text("path");
        let paths = if entry.text("exclude") == "true" { &mut excluded } else { &mut included };
        let Some((folder, rest)) = split_pattern(&pattern) else {
            paths.extend(installer.find_path(&pattern).map(|entry| GitPath {
                path: pattern.clone(),
                entry,
                is_nested: false,
            }));
            continue;
        };
        let Some(above) = installer.find_path(folder) else { continue };
        // By default Argo CD lists files with git's pattern rules; an option of its controller switches to globs.
        let by_git = if wanted == Wanted::Files { find_by_pathspec(&above, rest) } else { Vec::new() };
        for (matching, is_nested) in [(find_matching(&above, rest, wanted), false), (by_git, true)] {
            paths.extend(matching.into_iter().map(|(path, entry)| GitPath {
                path: format!("{folder}{path}"),
                entry,
                is_nested,
            }));
        }
    }
    included.sort_by_key(|git_path| (git_path.path.clone(), git_path.is_nested));
    included.dedup_by(|later, earlier| later.path == earlier.path);
    included.retain(|git_path| !excluded.iter().any(|other| git_path.entry.real == other.entry.real));
    included
}

/// Returns the parameters that a `git` generator sets for a folder, named for both of Argo CD's template syntaxes.
fn describe_folder(parameter_prefix: &str, folder_path: &str) -> Parameters {
    let name = folder_path.rsplit('/').next().unwrap_or_default();
    let mut parameters = Parameters::new();
    for (key, value) in
        [("", folder_path), (".path", folder_path), (".basename", name), (".basenameNormalized", &normalize(name))]
    {
        parameters.insert(format!("{parameter_prefix}{key}"), json!(value));
    }
    for (index, segment) in folder_path.split('/').enumerate() {
        parameters.insert(format!("{parameter_prefix}[{index}]"), json!(segment));
        parameters.insert(format!("{parameter_prefix}.segments.{index}"), json!(segment));
        parameters.insert(format!("index .{parameter_prefix}.segments {index}"), json!(segment));
    }
    parameters
}

fn normalize(name: &str) -> String {
    name.to_ascii_lowercase().replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-")
}
