//! Reads Plimsoll's ignore annotation from the objects that deploy other objects: Helm releases, Argo CD Applications
//! and Flux Kustomizations.

use std::path::{Path, PathBuf};

use serde_json::Value;

use super::deployer::FLUX_GROUP;
use super::fields::list_field_paths_of_argo_sources;
use crate::engine::{self, IGNORE_REASON};
use crate::kubernetes::{ObjectRef, string_in_map};
use crate::manifests::boundary::PathBoundary;
use crate::manifests::document::ManifestDocument;
use crate::manifests::files::{CHART, parent_folder};
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::trace::layer::YamlLayer;
use crate::manifests::render::trace::origin::layer_from_document;
use crate::manifests::set::ManifestSet;
use crate::policy::IgnoredRule;
use crate::rules::IGNORE;
use crate::yaml::Diagnostic;

pub(crate) const DEPLOYING_KINDS: [&str; 5] =
    ["HelmRelease", "HelmChart", "Application", "ApplicationSet", "Kustomization"];

/// The ignore annotations on a project's GitOps objects that deploy folders. The annotation of a Helm release is stored
/// with the release's rendering instead.
#[derive(Default)]
pub(crate) struct DeployerIgnoreAnnotations {
    /// The ignored rules, each limited to the folders that the annotated object deploys.
    pub(crate) ignored: Vec<IgnoredRule>,
    pub(crate) mistakes: Vec<Diagnostic>,
}

impl DeployerIgnoreAnnotations {
    pub(crate) fn from_manifest_sets<'a>(sets: impl Iterator<Item = &'a ManifestSet>, boundary: &PathBoundary) -> Self {
        let mut ignores = Self::default();
        for set in sets {
            for document in DEPLOYING_KINDS.iter().flat_map(|kind| set.documents_of_kind(kind)) {
                if string_in_map(document.load_object(), "/metadata/annotations", IGNORE).is_some() {
                    ignores.add_ignored_rules_and_mistakes_of_object(
                        document,
                        &layer_from_document(document, set.origin()),
                        boundary,
                    );
                }
            }
        }
        ignores
    }

    fn add_ignored_rules_and_mistakes_of_object(
        &mut self,
        document: &ManifestDocument,
        object: &YamlLayer,
        boundary: &PathBoundary,
    ) {
        let location = object.locate_value(&["metadata", "annotations", IGNORE].map(str::to_owned), None);
        for message in list_ignore_annotation_mistakes(&object.value) {
            let diagnostic =
                document.make_diagnostic_at_start(format!("{}: annotation {IGNORE} {message}", document.name));
            self.mistakes.push(match &location {
                Some(location) => diagnostic.with_location(&location.file, location.span),
                None => diagnostic,
            });
        }
        let file = location.as_ref().map_or(&*document.file, |location| &*location.file);
        let paths = list_deployed_non_chart_folders(document, object, file, boundary);
        if !paths.is_empty() {
            let ignored = read_ignored_rules_if_reason_is_given(&object.value).into_iter();
            self.ignored.extend(ignored.map(|ignored| IgnoredRule { paths: paths.clone(), ..ignored }));
        }
    }
}

/// Lists the canonical folders that a Flux or Argo CD object, written in `object_file`, deploys. Helm charts and the
/// repository's root are omitted.
pub(crate) fn list_deployed_non_chart_folders(
    document: &ManifestDocument,
    object: &YamlLayer,
    object_file: &str,
    boundary: &PathBoundary,
) -> Vec<PathBuf> {
    let Some(file_folder) = ReadablePath::new(&parent_folder(Path::new(object_file)), boundary) else {
        return Vec::new();
    };
    let sources = if document.name.group() == FLUX_GROUP {
        vec!["spec".to_owned()]
    } else {
        list_field_paths_of_argo_sources(&object.value)
    };
    let mut paths = Vec::new();
    // Every repository has a root folder, so a path to the root does not show that this repository is meant.
    for path in sources
        .iter()
        .map(|source| object.scalar_text_at(&format!("{source}/path")))
        .filter(|path| !path.trim_matches(['.', '/']).is_empty())
    {
        let folder =
            file_folder.resolve_from_repository_root(&path).filter(|folder| !folder.canonical.join(CHART).is_file());
        paths.extend(folder.map(|folder| folder.canonical));
    }
    paths
}

/// Lists the rules that an object's ignore annotation switches off. The list is empty if the object gives no reason.
pub(crate) fn read_ignored_rules_if_reason_is_given(object: &Value) -> Vec<IgnoredRule> {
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

fn list_ignore_annotation_mistakes(object: &Value) -> Vec<String> {
    let mut mistakes = Vec::new();
    for unknown_rule in engine::unknown_words(object) {
        mistakes.push(format!("names `{unknown_rule}`, which is not a rule; `plimsoll rules` lists them"));
    }
    if engine::read_ignore_reason(object).is_empty() {
        mistakes.push(format!("has no effect without a reason; give one in {IGNORE_REASON}"));
    }
    mistakes
}
