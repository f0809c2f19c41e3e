//! The folders that Argo CD and Flux deploy, with the namespace that an Application gives to objects without one.

use std::path::{Path, PathBuf};

use regex::Regex;

use super::argo::list_application_sources;
use super::deployer::{FLUX_GROUP, is_flux_kustomization_or_application, locate_object_in_original_file};
use super::file_pattern::compile_directory_pattern;
use crate::kubernetes::{ObjectRef, array_at, text_at};
use crate::manifests::boundary::{PathBoundary, find_repository_root};
use crate::manifests::files::parent_folder;
use crate::manifests::remotes::RemoteNames;
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::trace::origin::layer_from_document;
use crate::manifests::set::ManifestSet;

#[derive(Debug, Default)]
pub(crate) struct Destinations(Vec<Destination>);

#[derive(Debug)]
pub(crate) struct Destination {
    pub(crate) deployer: ObjectRef,
    /// The canonical path.
    folder: PathBuf,
    includes_subfolders: bool,
    /// An Application's patterns for the paths of plain manifests below `folder`.
    include: Option<Regex>,
    exclude: Option<Regex>,
    /// Empty for Flux, whose `targetNamespace` is a Kustomize option.
    pub(crate) namespace: String,
    /// True if Argo CD deletes what a commit has removed before it sends the workloads.
    pub(crate) prunes_first: bool,
}

impl Destinations {
    pub(crate) fn read(sets: &[&ManifestSet], boundary: &PathBoundary) -> Self {
        let mut destinations = Vec::new();
        for set in sets {
            let documents = set.documents_of_kind("Kustomization").chain(set.documents_of_kind("Application"));
            for document in documents.filter(|document| is_flux_kustomization_or_application(&document.name)) {
                let file = locate_object_in_original_file(document, set).file;
                let Some(start) = ReadablePath::new(&parent_folder(Path::new(&*file)), boundary) else { continue };
                let (object, is_flux) =
                    (layer_from_document(document, set.origin()), document.name.group() == FLUX_GROUP);
                let sources = if is_flux {
                    Vec::from_iter(object.subtree_at_path("spec"))
                } else {
                    list_application_sources(&object)
                };
                let policy = &object.value["spec"]["syncPolicy"];
                let remotes = find_repository_root(&start.canonical).map(RemoteNames::read).unwrap_or_default();
                for source in sources {
                    // A path to the root does not show that this repository is meant.
                    let path = source.scalar_text_at("path");
                    if path.trim_matches(['.', '/']).is_empty() || remotes.rule_out(&source.scalar_text_at("repoURL")) {
                        continue;
                    }
                    let compile = |pointer: &str| match text_at(&source.value, pointer) {
                        "" => None,
                        pattern => compile_directory_pattern(pattern),
                    };
                    destinations.extend(start.resolve_from_repository_root(&path).map(|folder| Destination {
                        deployer: document.name.clone(),
                        folder: folder.canonical,
                        includes_subfolders: is_flux || source.value["directory"]["recurse"] == true,
                        include: compile("/directory/include"),
                        exclude: compile("/directory/exclude"),
                        namespace: text_at(&object.value, "/spec/destination/namespace").to_owned(),
                        prunes_first: policy["automated"]["prune"] == true
                            && !array_at(policy, "/syncOptions").iter().any(|option| option == "PruneLast=true"),
                    }));
                }
            }
        }
        Self(destinations)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Lists those that deploy exactly this canonical folder.
    pub(crate) fn list_for_folder(&self, folder: &Path) -> Vec<&Destination> {
        self.0.iter().filter(|destination| destination.folder == folder).collect()
    }

    /// Lists those that deploy a plain manifest. Only the nearest deployed folder counts.
    pub(crate) fn list_for_file(&self, file: &Path) -> Vec<&Destination> {
        let Ok(file) = std::fs::canonicalize(file) else { return Vec::new() };
        for (depth, folder) in file.ancestors().skip(1).enumerate() {
            let mut found = self.list_for_folder(folder);
            let path = file.strip_prefix(folder).unwrap_or(&file).to_string_lossy();
            found.retain(|destination| {
                (depth == 0 || destination.includes_subfolders)
                    && destination.include.as_ref().is_none_or(|pattern| pattern.is_match(&path))
                    && destination.exclude.as_ref().is_none_or(|pattern| !pattern.is_match(&path))
            });
            if !found.is_empty() {
                return found;
            }
        }
        Vec::new()
    }
}

/// Returns the namespace that all of `destinations` name.
pub(crate) fn find_common_namespace<'d>(destinations: &[&'d Destination]) -> Option<&'d str> {
    let namespace = destinations.first()?.namespace.as_str();
    (!namespace.is_empty() && destinations.iter().all(|other| other.namespace == namespace)).then_some(namespace)
}
