//! Reads Plimsoll's ignore annotation from the objects that deploy other objects: Helm releases, Argo CD Applications
//! and Flux Kustomizations.

use std::path::{Path, PathBuf};

use serde_json::Value;

use super::deployer::FLUX_GROUP;
use super::fields::list_source_paths;
use crate::engine::{self, IGNORE, IGNORE_REASON};
use crate::kubernetes::{ObjectRef, string_in_map};
use crate::manifests::boundary::Boundary;
use crate::manifests::document::Document;
use crate::manifests::files::{CHART, folder_of};
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::trace::layer::Layer;
use crate::manifests::render::trace::origin::layer_of;
use crate::manifests::set::ManifestSet;
use crate::policy::IgnoredRule;
use crate::yaml::Diagnostic;

pub(crate) const KINDS: [&str; 5] = ["HelmRelease", "HelmChart", "Application", "ApplicationSet", "Kustomization"];

/// The ignore annotations on a project's GitOps objects that deploy folders. The annotation of a Helm release is stored
/// with the release's rendering instead.
#[derive(Default)]
pub(crate) struct DeployedIgnores {
    /// The ignored rules, each limited to the folders that the annotated object deploys.
    pub(crate) ignored: Vec<IgnoredRule>,
    pub(crate) mistakes: Vec<Diagnostic>,
}

impl DeployedIgnores {
    pub(crate) fn read<'a>(sets: impl Iterator<Item = &'a ManifestSet>, boundary: &Boundary) -> Self {
        let mut ignores = Self::default();
        for set in sets {
            for document in KINDS.iter().flat_map(|kind| set.documents_of_kind(kind)) {
                if string_in_map(document.value(), "/metadata/annotations", IGNORE).is_some() {
                    ignores.add(document, &layer_of(document, set.origin()), boundary);
                }
            }
        }
        ignores
    }

    fn add(&mut self, document: &Document, object: &Layer, boundary: &Boundary) {
        let location = object.locate(&["metadata", "annotations", IGNORE].map(str::to_owned), None);
        for message in list_mistakes(&object.value) {
            let diagnostic = document.diagnostic(format!("{}: annotation {IGNORE} {message}", document.name));
            self.mistakes.push(match &location {
                Some(location) => diagnostic.with_location(&location.file, location.span),
                None => diagnostic,
            });
        }
        let file = location.as_ref().map_or(&*document.file, |location| &*location.file);
        let paths = list_deployed_folders(document, object, file, boundary);
        if !paths.is_empty() {
            let ignored = read_ignored(&object.value).into_iter();
            self.ignored.extend(ignored.map(|ignored| IgnoredRule { paths: paths.clone(), ..ignored }));
        }
    }
}

/// Lists the canonical paths of the manifest folders that a Flux or Argo CD object in `file` deploys.
pub(crate) fn list_deployed_folders(
    document: &Document,
    object: &Layer,
    file: &str,
    boundary: &Boundary,
) -> Vec<PathBuf> {
    let Some(file_folder) = Named::new(&folder_of(Path::new(file)), boundary) else { return Vec::new() };
    let sources =
        if document.name.group() == FLUX_GROUP { vec!["spec".to_owned()] } else { list_source_paths(&object.value) };
    let mut paths = Vec::new();
    // Every repository has a root folder, so a path to the root does not show that this repository is meant.
    for path in sources
        .iter()
        .map(|source| object.text(&format!("{source}/path")))
        .filter(|path| !path.trim_matches(['.', '/']).is_empty())
    {
        let folder = file_folder.find_in_repository(&path).filter(|folder| !folder.real.join(CHART).is_file());
        paths.extend(folder.map(|folder| folder.real));
    }
    paths
}

/// Lists the rules that an object's ignore annotation switches off. The list is empty if the object gives no reason.
pub(crate) fn read_ignored(object: &Value) -> Vec<IgnoredRule> {
    let reason = engine::read_ignore_reason(object);
    if reason.is_empty() {
        return Vec::new();
    }
    let by = format!("annotation {IGNORE} of {}: {reason}", ObjectRef::of(object));
    let rules = engine::read_ignored_rule_ids(object);
    rules
        .map(|rule| IgnoredRule {
            rule: rule.to_owned(),
            origin_and_reason: by.clone(),
            paths: Vec::new(),
            matches_finding_files: false,
        })
        .collect()
}

fn list_mistakes(object: &Value) -> Vec<String> {
    let mut mistakes = Vec::new();
    for unknown_rule in engine::unknown_words(object) {
        mistakes.push(format!("names `{unknown_rule}`, which is not a rule; `plimsoll rules` lists them"));
    }
    if engine::read_ignore_reason(object).is_empty() {
        mistakes.push(format!("has no effect without a reason; give one in {IGNORE_REASON}"));
    }
    mistakes
}
