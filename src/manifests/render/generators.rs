//! The parameters that the generators of an ApplicationSet give, as far as this repository tells them.

use serde_json::{Map, Value, json};

use super::file_pattern::{Wanted, find_matching, split_pattern};
use super::layer::Layer;
use super::paths::Named;
use super::release::Installer;

/// Bounds the product of a `matrix` generator.
const MAX_APPLICATIONS: usize = 1000;

pub(super) type Parameters = Map<String, Value>;

/// Lists the parameters of each Application. A generator that asks the cluster or another server gives one empty set.
pub(super) fn generate(installer: &Installer, generator: &Layer, searches_files: bool) -> Vec<Parameters> {
    let mut all: Vec<Parameters> = Vec::new();
    all.extend(generator.items("list/elements").iter().filter_map(|element| element.value.as_object().cloned()));
    if let Some(git) = generator.below("git").filter(|git| searches_files && git.below("pathParamPrefix").is_none()) {
        for (path, _) in find_paths(installer, &git.items("directories"), Wanted::Folders) {
            all.push(describe_folder(&path));
        }
        for (path, file) in find_paths(installer, &git.items("files"), Wanted::Files) {
            let (folder, name) = path.rsplit_once('/').unwrap_or((".", &path));
            for mut parameters in Layer::of_file(&file).iter().filter_map(|layer| layer.value.as_object().cloned()) {
                parameters.extend(describe_folder(folder));
                parameters.insert("path.filename".to_owned(), name.into());
                all.push(parameters);
            }
        }
    }
    if let [first, second] = generator.items("matrix/generators").as_slice() {
        let others = generate(installer, second, searches_files);
        for one in generate(installer, first, searches_files) {
            let room = MAX_APPLICATIONS.saturating_sub(all.len());
            all.extend(others.iter().take(room).map(|other| other.clone().into_iter().chain(one.clone()).collect()));
        }
    }
    if all.is_empty() {
        all.push(Parameters::new());
    }
    all
}

/// Lists the paths that one of the entries matches, and none excludes.
fn find_paths(installer: &Installer, entries: &[Layer], wanted: Wanted) -> Vec<(String, Named)> {
    let (mut included, mut excluded) = (Vec::new(), Vec::new());
    for entry in entries {
        let pattern = entry.text("path");
        let found = if entry.text("exclude") == "true" { &mut excluded } else { &mut included };
        let Some((folder, rest)) = split_pattern(&pattern) else {
            found.extend(installer.find_path(&pattern).map(|named| (pattern.clone(), named)));
            continue;
        };
        let matching = installer.find_path(folder).map(|above| find_matching(&above, rest, wanted));
        found.extend(matching.into_iter().flatten().map(|(path, named)| (format!("{folder}{path}"), named)));
    }
    included.retain(|(_, one)| !excluded.iter().any(|(_, other)| one.real == other.real));
    included
}

/// Returns the parameters for a folder, under the names of both template languages.
fn describe_folder(path: &str) -> Parameters {
    let name = path.rsplit('/').next().unwrap_or_default();
    let normalized = name.to_ascii_lowercase().replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-");
    let mut parameters = Parameters::new();
    for (key, value) in [("", path), (".path", path), (".basename", name), (".basenameNormalized", &normalized)] {
        parameters.insert(format!("path{key}"), json!(value));
    }
    for (index, segment) in path.split('/').enumerate() {
        parameters.insert(format!("path[{index}]"), json!(segment));
        parameters.insert(format!("index .path.segments {index}"), json!(segment));
    }
    parameters
}
