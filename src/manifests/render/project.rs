//! The plain manifests of a run, and its renderings. Each rendering is a set of its own, since two overlays may give one
//! name to different objects.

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
    /// The values files of a Redis for which no chart was found.
    pub(crate) unpaired: Vec<UnpairedValues>,
    /// True if only what some named files reach is reported.
    pub(super) is_narrowed: bool,
    /// True if there were overlays or charts, rendered or not.
    pub(crate) has_sources: bool,
    /// The canonical paths of the charts and values files of all releases, rendered or not.
    pub(super) inputs: BTreeSet<PathBuf>,
    pub(super) helmfile_releases: PlainReleases,
    /// The values files of the unjudged releases in each file of helmfile or Terraform. All paths are canonical.
    pub(super) tool_values: BTreeMap<PathBuf, BTreeSet<PathBuf>>,
}

impl Project {
    /// Builds an overlay as if the drafts were written. The error is a sentence.
    pub(crate) fn build_again(&self, overlay: &Overlay, drafts: Drafts) -> Result<String, String> {
        let drafts = self.overlays.drafts.clone().into_iter().chain(drafts).collect();
        overlay.with_drafts(drafts).build(&self.releases.tools).map(|built| built.text).map_err(explain)
    }

    /// Lists the plain set, then the renderings.
    pub(crate) fn sets(&self) -> impl Iterator<Item = &ManifestSet> {
        std::iter::once(&self.plain).chain(&self.renderings)
    }

    /// Counts the Kubernetes objects of all sets.
    pub(crate) fn objects(&self) -> usize {
        self.sets().map(|set| set.objects).sum()
    }
}
