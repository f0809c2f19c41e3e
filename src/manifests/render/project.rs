//! The plain manifests of a run and the renderings of its charts and overlays. Each rendering is a separate
//! `ManifestSet`, because two overlays may give the same name to different objects.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use super::gitops::patches::Patches;
use super::helm::helmfile::PlainReleases;
use super::helm::loose_values::UnpairedValues;
use super::helm::rendered_again::{HelmReleases, explain};
use super::kustomize::built::Overlays;
use super::kustomize::kustomization::Drafts;
use super::kustomize::overlay::Overlay;
use crate::manifests::boundary::Boundary;
use crate::manifests::set::ManifestSet;
use crate::manifests::unjudged_inputs::UnjudgedInputs;

/// All manifests of a run.
pub(crate) struct Project {
    pub(crate) plain: ManifestSet,
    pub(crate) renderings: Vec<ManifestSet>,
    pub(crate) unjudged: UnjudgedInputs,
    pub(crate) patches: Patches,
    pub(crate) overlays: Overlays,
    pub(crate) releases: HelmReleases,
    pub(super) boundary: Boundary,
    /// The Helm values files that configure a Redis and for which no chart was found.
    pub(crate) unpaired: Vec<UnpairedValues>,
    /// True if the report is limited to the workloads that the files of `--changed` affect.
    pub(super) is_narrowed: bool,
    /// True if the project has overlays or charts, whether or not they were rendered.
    pub(crate) has_sources: bool,
    /// The canonical paths of the charts and values files of all releases, rendered or not.
    pub(super) inputs: BTreeSet<PathBuf>,
    pub(super) helmfile_releases: PlainReleases,
    /// Maps each helmfile or Terraform file to the values files of its releases that are not judged. All paths are
    /// canonical.
    pub(super) tool_values: BTreeMap<PathBuf, BTreeSet<PathBuf>>,
}

impl Project {
    /// Builds an overlay with the edited file contents in `drafts` instead of those on disk. Returns the built YAML, or
    /// an error message.
    pub(crate) fn build_again(&self, overlay: &Overlay, drafts: Drafts) -> Result<String, String> {
        let drafts = self.overlays.drafts.clone().into_iter().chain(drafts).collect();
        overlay.with_drafts(drafts).build(&self.releases.tools).map(|built| built.text).map_err(explain)
    }

    /// Returns the set of plain manifests, followed by the set of each rendering.
    pub(crate) fn sets(&self) -> impl Iterator<Item = &ManifestSet> {
        std::iter::once(&self.plain).chain(&self.renderings)
    }

    /// Counts the Kubernetes objects of all sets.
    pub(crate) fn objects(&self) -> usize {
        self.sets().map(|set| set.objects).sum()
    }
}
