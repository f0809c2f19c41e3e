//! Finds the objects that deploy a set of manifests or a file: Helm releases, Flux Kustomizations and Argo CD
//! Applications.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::Value;

use super::deployer::{Deployer, FLUX_GROUP};
use super::ignores::{KINDS, list_deployed_folders};
use crate::kubernetes::may_be_same_namespace;
use crate::manifests::boundary::Boundary;
use crate::manifests::document::Document;
use crate::manifests::render::helm::rendered_again::{HelmRelease, InstalledRelease};
use crate::manifests::render::kustomize::built::Overlays;
use crate::manifests::render::project::Project;
use crate::manifests::render::sources::signs::describes_release;
use crate::manifests::render::trace::origin::layer_of;
use crate::manifests::set::ManifestSet;

/// The maximum number of deployment chains for one file. A limit is needed because GitOps objects may deploy each
/// other.
const MAX_CHAINS: usize = 1024;

/// All Flux and Argo CD objects of a project that deploy other objects.
pub(crate) struct Owners<'a> {
    overlays: &'a Overlays,
    releases: &'a [HelmRelease],
    all: Vec<Owner<'a>>,
    /// The objects that deploy each folder of manifests, by the folder's canonical path.
    by_folder: BTreeMap<PathBuf, Vec<Owner<'a>>>,
    /// The files that the kustomization of each folder reads. A folder is present only if all of those files are known.
    listed: BTreeMap<&'a Path, BTreeSet<&'a Path>>,
    /// For each file, the folders of the kustomizations that read the file and did not need to be built.
    readers: BTreeMap<&'a Path, BTreeSet<&'a Path>>,
}

#[derive(Clone, Copy)]
pub(crate) struct Owner<'a> {
    pub(crate) document: &'a Document,
    set: &'a ManifestSet,
    /// True if the object is known to deploy a folder of manifests.
    pub(crate) has_folder: bool,
}

impl<'a> Owner<'a> {
    pub(crate) fn object(self) -> &'a Value {
        self.document.value()
    }

    pub(crate) fn is_namesake(self, other: Owner) -> bool {
        let (own, other) = (&self.document.name, &other.document.name);
        own.kind == other.kind && own.name == other.name && may_be_same_namespace(&own.namespace, &other.namespace)
    }
}

impl PartialEq for Owner<'_> {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self.document, other.document)
    }
}

impl<'a> Owners<'a> {
    pub(crate) fn read(project: &'a Project) -> Self {
        let sets: Vec<&ManifestSet> = project.sets().collect();
        Self::new(&sets, &project.overlays, project.releases.list(), &project.boundary)
    }

    pub(in crate::manifests::render) fn new(
        sets: &[&'a ManifestSet],
        overlays: &'a Overlays,
        releases: &'a [HelmRelease],
        boundary: &Boundary,
    ) -> Self {
        let mut owners = Self {
            overlays,
            releases,
            all: Vec::new(),
            by_folder: BTreeMap::new(),
            listed: BTreeMap::new(),
            readers: BTreeMap::new(),
        };
        for &set in sets {
            let documents = KINDS.iter().flat_map(|kind| set.documents_of_kind(kind));
            for document in documents.filter(|document| describes_release(&document.name)) {
                let folders = if document.name.group() == FLUX_GROUP {
                    Vec::from_iter(Deployer::read(document, set, "spec", boundary).map(|deployer| deployer.folder.real))
                } else {
                    list_deployed_folders(document, &layer_of(document, set.origin()), &document.file, boundary)
                };
                let owner = Owner { document, set, has_folder: !folders.is_empty() };
                owners.all.push(owner);
                for folder in folders {
                    owners.by_folder.entry(folder).or_default().push(owner);
                }
            }
        }
        for overlay in overlays.rendered.iter().map(|(overlay, _)| overlay).chain(&overlays.skipped) {
            if !overlay.scan.is_blind && overlay.scan.refusal.is_none() {
                owners.listed.entry(&overlay.folder.real).or_default().extend(overlay.list_inputs());
            }
        }
        for overlay in &overlays.skipped {
            for file in overlay.list_inputs() {
                owners.readers.entry(file).or_default().insert(&overlay.folder.real);
            }
        }
        owners
    }

    pub(crate) fn list(&self) -> &[Owner<'a>] {
        &self.all
    }

    pub(crate) fn list_namesakes(&self, owner: Owner) -> Vec<Owner<'a>> {
        self.all.iter().copied().filter(|other| other.is_namesake(owner)).collect()
    }

    pub(crate) fn list_releases(&self) -> Vec<InstalledRelease> {
        self.releases.iter().map(HelmRelease::describe).collect()
    }

    /// Returns the Helm release whose rendering is `set`. Returns `None` for a Kustomize overlay, whose charts Helm
    /// only renders and does not install.
    pub(crate) fn find_release(&self, set: &ManifestSet) -> Option<InstalledRelease> {
        if self.overlays.find(set).is_some() {
            return None;
        }
        Some(self.releases.iter().find(|release| release.has_made(set))?.describe())
    }

    /// Lists the canonical paths of the files that `set` was rendered from: the inputs of its overlay, or else its
    /// `Chart.yaml` and values files.
    pub(crate) fn list_sources(&self, set: &ManifestSet) -> Vec<PathBuf> {
        if let Some(overlay) = self.overlays.find(set) {
            return overlay.list_inputs().map(Path::to_owned).collect();
        }
        let Some(release) = self.releases.iter().find(|release| release.has_made(set)) else { return Vec::new() };
        let chart = release.invocation.local_chart().map(|chart| chart.file().real);
        chart.into_iter().chain(release.invocation.inputs()).collect()
    }

    /// Lists the Flux or Argo CD objects that deploy a file of `set`. There may be several, one for each cluster.
    pub(crate) fn list_for(&self, set: &ManifestSet, file: &str) -> Vec<Owner<'a>> {
        if self.all.is_empty() {
            return Vec::new();
        }
        if let Some(release) = self.find_release(set) {
            let Some(installer) = release.installer else { return Vec::new() };
            return self.all.iter().copied().filter(|owner| Arc::ptr_eq(owner.document.value(), &installer)).collect();
        }
        if let Some(overlay) = self.overlays.find(set) {
            let mut deployers = self.list_nearest(&overlay.folder.real, &overlay.file.real).to_vec();
            if let Some(deployer) = &overlay.deployer {
                deployers.retain(|owner| owner.document.name.name == deployer.owner.name);
                if deployers.len() > 1 {
                    deployers.retain(|owner| deployer.is_of(owner.document, owner.set));
                }
            } else {
                deployers.retain(|owner| !self.has_own_build(*owner, &overlay.folder.real));
            }
            return deployers;
        }
        let file = fs::canonicalize(file).unwrap_or_default();
        let mut deployers = Vec::new();
        for start in self.readers.get(file.as_path()).into_iter().flatten().copied().chain([file.as_path()]) {
            for owner in self.list_nearest(start, &file) {
                if !deployers.contains(owner) {
                    deployers.push(*owner);
                }
            }
        }
        deployers
    }

    /// Returns true if `folder` was built with the Kustomize options of `owner`.
    fn has_own_build(&self, owner: Owner, folder: &Path) -> bool {
        let mut deployers = self.overlays.rendered.iter().filter_map(|(overlay, _)| overlay.deployer.as_ref());
        deployers.any(|deployer| deployer.folder.real == folder && deployer.is_of(owner.document, owner.set))
    }

    /// Lists the objects that deploy `start` or its nearest deployed ancestor folder. The list is empty if a
    /// kustomization in between omits `file`.
    fn list_nearest(&self, start: &Path, file: &Path) -> &[Owner<'a>] {
        for folder in start.ancestors().take_while(|folder| !self.leaves_out(folder, file)) {
            if let Some(owners) = self.by_folder.get(folder) {
                return owners;
            }
        }
        &[]
    }

    fn leaves_out(&self, folder: &Path, file: &Path) -> bool {
        self.listed.get(folder).is_some_and(|files| !files.contains(file))
    }

    /// Returns true for an unrendered file that no GitOps object deploys, and that the kustomization in its folder does
    /// not list.
    pub(crate) fn is_left_out(&self, set: &ManifestSet, file: &str) -> bool {
        let real = fs::canonicalize(file).unwrap_or_default();
        set.origin().is_none()
            && real.parent().is_some_and(|folder| self.leaves_out(folder, &real))
            && self.list_for(set, file).is_empty()
    }

    /// Lists the Flux or Argo CD objects that deploy `owner` itself.
    pub(crate) fn list_above(&self, owner: Owner) -> Vec<Owner<'a>> {
        self.list_for(owner.set, &owner.document.file)
    }

    /// Lists the chains of GitOps objects that lead to a file. In a chain, the first object deploys the file and each
    /// later object deploys its predecessor. A file that no object deploys has one empty chain.
    pub(crate) fn list_chains(&self, set: &ManifestSet, file: &str) -> Vec<Vec<Owner<'a>>> {
        let mut unfinished: Vec<Vec<Owner<'a>>> = vec![Vec::new()];
        let mut chains = Vec::new();
        while let Some(chain) = unfinished.pop() {
            let deployers = chain.last().map_or_else(|| self.list_for(set, file), |last| self.list_above(*last));
            let is_cycle = deployers.iter().any(|owner| chain.contains(owner));
            if deployers.is_empty() || is_cycle || chains.len() + unfinished.len() > MAX_CHAINS {
                chains.push(chain);
            } else {
                unfinished.extend(deployers.iter().rev().map(|owner| [chain.as_slice(), &[*owner]].concat()));
            }
        }
        chains
    }

    /// Collects the objects that `owner` deploys. Objects without a namespace, as from an overlay that was not built,
    /// get `default_namespace`.
    pub(crate) fn gather(&self, owner: Option<Owner<'a>>, project: &Project, default_namespace: &str) -> ManifestSet {
        let mut documents = Vec::new();
        for set in project.sets() {
            for file_documents in set.documents().chunk_by(|first, second| first.file == second.file) {
                if owner.is_some_and(|owner| self.list_for(set, &file_documents[0].file).contains(&owner)) {
                    documents.extend_from_slice(file_documents);
                }
            }
        }
        for document in documents.iter_mut().filter(|document| document.name.namespace.is_empty()) {
            default_namespace.clone_into(&mut document.name.namespace);
        }
        ManifestSet::of_documents(documents)
    }
}
