//! Finds the objects that deploy a set of manifests or a file: Helm releases, Flux Kustomizations and Argo CD
//! Applications.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::Value;

use super::deployer::{FLUX_GROUP, FolderDeployer};
use super::ignores::{DEPLOYING_KINDS, list_deployed_non_chart_folders};
use crate::kubernetes::may_be_same_namespace;
use crate::manifests::boundary::PathBoundary;
use crate::manifests::document::ManifestDocument;
use crate::manifests::render::helm::rendered_again::{HelmRelease, InstalledRelease};
use crate::manifests::render::kustomize::built::ProjectOverlays;
use crate::manifests::render::project::Project;
use crate::manifests::render::sources::signs::is_gitops_release_source_or_deployer_kind;
use crate::manifests::render::trace::origin::layer_from_document;
use crate::manifests::set::ManifestSet;

/// The maximum number of chains listed for one file, where a chain is a Flux or Argo CD object that deploys the file,
/// that object's own deployer, and so on. A limit is needed because such objects may deploy each other.
const MAX_CHAINS: usize = 1024;

/// All Flux and Argo CD objects of a project that deploy other objects.
pub(crate) struct DeployingObjects<'a> {
    overlays: &'a ProjectOverlays,
    releases: &'a [HelmRelease],
    all: Vec<DeployingObject<'a>>,
    /// The objects that deploy each folder of manifests, by the folder's canonical path.
    by_folder: BTreeMap<PathBuf, Vec<DeployingObject<'a>>>,
    /// The files that the kustomization of each folder reads. A folder is present only if all of those files are known.
    files_by_kustomization: BTreeMap<&'a Path, BTreeSet<&'a Path>>,
    /// For each file, the folders of the kustomizations that read the file and did not need to be built.
    unbuilt_kustomizations_by_file: BTreeMap<&'a Path, BTreeSet<&'a Path>>,
}

#[derive(Clone, Copy)]
pub(crate) struct DeployingObject<'a> {
    pub(crate) document: &'a ManifestDocument,
    set: &'a ManifestSet,
    /// True if the object is known to deploy a folder of manifests.
    pub(crate) has_folder: bool,
}

impl<'a> DeployingObject<'a> {
    pub(crate) fn object(self) -> &'a Value {
        self.document.load_object()
    }

    pub(crate) fn has_same_kind_and_name(self, other: DeployingObject) -> bool {
        let (own, other) = (&self.document.name, &other.document.name);
        own.kind == other.kind && own.name == other.name && may_be_same_namespace(&own.namespace, &other.namespace)
    }
}

impl PartialEq for DeployingObject<'_> {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self.document, other.document)
    }
}

impl<'a> DeployingObjects<'a> {
    pub(crate) fn from_project(project: &'a Project) -> Self {
        let sets: Vec<&ManifestSet> = project.manifest_sets().collect();
        Self::new(&sets, &project.overlays, project.releases.list(), &project.boundary)
    }

    pub(in crate::manifests::render) fn new(
        sets: &[&'a ManifestSet],
        overlays: &'a ProjectOverlays,
        releases: &'a [HelmRelease],
        boundary: &PathBoundary,
    ) -> Self {
        let mut owners = Self {
            overlays,
            releases,
            all: Vec::new(),
            by_folder: BTreeMap::new(),
            files_by_kustomization: BTreeMap::new(),
            unbuilt_kustomizations_by_file: BTreeMap::new(),
        };
        for &set in sets {
            let documents = DEPLOYING_KINDS.iter().flat_map(|kind| set.documents_of_kind(kind));
            for document in documents.filter(|document| is_gitops_release_source_or_deployer_kind(&document.name)) {
                let folders = if document.name.group() == FLUX_GROUP {
                    Vec::from_iter(
                        FolderDeployer::read_if_source_is_local_manifest_folder(document, set, "spec", boundary)
                            .map(|deployer| deployer.folder.canonical),
                    )
                } else {
                    list_deployed_non_chart_folders(
                        document,
                        &layer_from_document(document, set.origin()),
                        &document.file,
                        boundary,
                    )
                };
                let owner = DeployingObject { document, set, has_folder: !folders.is_empty() };
                owners.all.push(owner);
                for folder in folders {
                    owners.by_folder.entry(folder).or_default().push(owner);
                }
            }
        }
        for overlay in overlays.rendered.iter().map(|(overlay, _)| overlay).chain(&overlays.skipped) {
            if !overlay.scan.has_unread_inputs && overlay.scan.refusal.is_none() {
                owners
                    .files_by_kustomization
                    .entry(&overlay.folder.canonical)
                    .or_default()
                    .extend(overlay.list_input_paths());
            }
        }
        for overlay in &overlays.skipped {
            for file in overlay.list_input_paths() {
                owners.unbuilt_kustomizations_by_file.entry(file).or_default().insert(&overlay.folder.canonical);
            }
        }
        owners
    }

    pub(crate) fn list_all(&self) -> &[DeployingObject<'a>] {
        &self.all
    }

    pub(crate) fn list_with_same_kind_and_name(&self, deployer: DeployingObject) -> Vec<DeployingObject<'a>> {
        self.all.iter().copied().filter(|other| other.has_same_kind_and_name(deployer)).collect()
    }

    pub(crate) fn list_installed_releases(&self) -> Vec<InstalledRelease> {
        self.releases.iter().map(HelmRelease::to_installed_release).collect()
    }

    /// Returns the Helm release whose rendering is `set`. Returns `None` for a Kustomize overlay, whose charts Helm
    /// only renders and does not install.
    pub(crate) fn find_installed_release_that_rendered_set(&self, set: &ManifestSet) -> Option<InstalledRelease> {
        if self.overlays.find_overlay_that_built(set).is_some() {
            return None;
        }
        Some(self.releases.iter().find(|release| release.is_source_of_rendering(set))?.to_installed_release())
    }

    /// Lists the canonical paths of the files that `set` was rendered from: the inputs of its overlay, or else its
    /// `Chart.yaml` and values files.
    pub(crate) fn list_input_files_of_rendered_set(&self, set: &ManifestSet) -> Vec<PathBuf> {
        if let Some(overlay) = self.overlays.find_overlay_that_built(set) {
            return overlay.list_input_paths().map(Path::to_owned).collect();
        }
        let Some(release) = self.releases.iter().find(|release| release.is_source_of_rendering(set)) else {
            return Vec::new();
        };
        let chart = release.invocation.local_chart().map(|chart| chart.chart_yaml_file().canonical);
        chart.into_iter().chain(release.invocation.list_input_paths()).collect()
    }

    /// Lists the Flux or Argo CD objects that deploy a file of `set`. There may be several, one for each cluster.
    pub(crate) fn list_deployers_of_file(&self, set: &ManifestSet, file: &str) -> Vec<DeployingObject<'a>> {
        if self.all.is_empty() {
            return Vec::new();
        }
        if let Some(release) = self.find_installed_release_that_rendered_set(set) {
            let Some(installer) = release.installer else { return Vec::new() };
            return self
                .all
                .iter()
                .copied()
                .filter(|owner| Arc::ptr_eq(owner.document.load_object(), &installer))
                .collect();
        }
        if let Some(overlay) = self.overlays.find_overlay_that_built(set) {
            let mut deployers = self
                .list_deployers_of_nearest_ancestor_including_file(&overlay.folder.canonical, &overlay.file.canonical)
                .to_vec();
            if let Some(deployer) = &overlay.deployer {
                deployers.retain(|owner| owner.document.name.name == deployer.object_name.name);
                if deployers.len() > 1 {
                    deployers.retain(|owner| deployer.was_read_from(owner.document, owner.set));
                }
            } else {
                deployers
                    .retain(|owner| !self.is_folder_built_with_kustomize_options_of(*owner, &overlay.folder.canonical));
            }
            return deployers;
        }
        let file = fs::canonicalize(file).unwrap_or_default();
        let mut deployers = Vec::new();
        for start in self
            .unbuilt_kustomizations_by_file
            .get(file.as_path())
            .into_iter()
            .flatten()
            .copied()
            .chain([file.as_path()])
        {
            for owner in self.list_deployers_of_nearest_ancestor_including_file(start, &file) {
                if !deployers.contains(owner) {
                    deployers.push(*owner);
                }
            }
        }
        deployers
    }

    /// Returns true if `folder` was built with the Kustomize options of the Flux or Argo CD object `deploying_object`.
    fn is_folder_built_with_kustomize_options_of(&self, deploying_object: DeployingObject, folder: &Path) -> bool {
        let mut deployers = self.overlays.rendered.iter().filter_map(|(overlay, _)| overlay.deployer.as_ref());
        deployers.any(|deployer| {
            deployer.folder.canonical == folder
                && deployer.was_read_from(deploying_object.document, deploying_object.set)
        })
    }

    /// Lists the Flux or Argo CD objects that deploy `start_path` or its nearest deployed ancestor folder. The list is
    /// empty if a kustomization in between does not include `file`.
    fn list_deployers_of_nearest_ancestor_including_file(
        &self,
        start_path: &Path,
        file: &Path,
    ) -> &[DeployingObject<'a>] {
        for folder in start_path.ancestors().take_while(|folder| !self.kustomization_omits_file(folder, file)) {
            if let Some(owners) = self.by_folder.get(folder) {
                return owners;
            }
        }
        &[]
    }

    fn kustomization_omits_file(&self, folder: &Path, file: &Path) -> bool {
        self.files_by_kustomization.get(folder).is_some_and(|files| !files.contains(file))
    }

    /// Returns true for an unrendered file that no GitOps object deploys, and that the kustomization in its folder does
    /// not list.
    pub(crate) fn is_file_omitted_by_kustomization_and_undeployed(&self, set: &ManifestSet, file: &str) -> bool {
        let real = fs::canonicalize(file).unwrap_or_default();
        set.origin().is_none()
            && real.parent().is_some_and(|folder| self.kustomization_omits_file(folder, &real))
            && self.list_deployers_of_file(set, file).is_empty()
    }

    /// Lists the Flux or Argo CD objects that deploy another such object, `deployed_object`.
    pub(crate) fn list_deployers_of_object(&self, deployed_object: DeployingObject) -> Vec<DeployingObject<'a>> {
        self.list_deployers_of_file(deployed_object.set, &deployed_object.document.file)
    }

    /// Lists the chains of GitOps objects that lead to a file. In a chain, the first object deploys the file and each
    /// later object deploys its predecessor. A file that no object deploys has one empty chain.
    pub(crate) fn list_chains_of_deployers_from_file_upwards(
        &self,
        set: &ManifestSet,
        file: &str,
    ) -> Vec<Vec<DeployingObject<'a>>> {
        let mut unfinished: Vec<Vec<DeployingObject<'a>>> = vec![Vec::new()];
        let mut chains = Vec::new();
        while let Some(chain) = unfinished.pop() {
            let deployers = chain
                .last()
                .map_or_else(|| self.list_deployers_of_file(set, file), |last| self.list_deployers_of_object(*last));
            let is_cycle = deployers.iter().any(|owner| chain.contains(owner));
            if deployers.is_empty() || is_cycle || chains.len() + unfinished.len() > MAX_CHAINS {
                chains.push(chain);
            } else {
                unfinished.extend(deployers.iter().rev().map(|owner| [chain.as_slice(), &[*owner]].concat()));
            }
        }
        chains
    }

    /// Collects the objects that the Flux or Argo CD object `deployer` deploys; empty if `deployer` is `None`. Objects
    /// without a namespace, as from an overlay that was not built, get `default_namespace`.
    pub(crate) fn collect_deployed_objects(
        &self,
        deployer: Option<DeployingObject<'a>>,
        project: &Project,
        default_namespace: &str,
    ) -> ManifestSet {
        let mut documents = Vec::new();
        for set in project.manifest_sets() {
            for file_documents in set.documents().chunk_by(|first, second| first.file == second.file) {
                if deployer.is_some_and(|deployer| {
                    self.list_deployers_of_file(set, &file_documents[0].file).contains(&deployer)
                }) {
                    documents.extend_from_slice(file_documents);
                }
            }
        }
        for document in documents.iter_mut().filter(|document| document.name.namespace.is_empty()) {
            default_namespace.clone_into(&mut document.name.namespace);
        }
        ManifestSet::from_documents(documents)
    }
}
