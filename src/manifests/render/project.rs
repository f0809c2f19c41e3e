//! The plain manifests of a run and the renderings of its charts and overlays. Each rendering is a separate
//! `ManifestSet`, because two overlays may give the same name to different objects.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use super::gitops::patches::UnappliedKustomizeOptions;
use super::helm::helmfile::LiteralHelmfileReleases;
use super::helm::loose_values::UnpairedValues;
use super::helm::rendered_again::{HelmReleases, format_render_error};
use super::kustomize::built::ProjectOverlays;
use super::kustomize::kustomization::EditedFileContents;
use super::kustomize::overlay::KustomizeOverlay;
use crate::manifests::boundary::PathBoundary;
use crate::manifests::set::ManifestSet;
use crate::manifests::unjudged_inputs::UnjudgedInputs;

/// All manifests of a run: the plain files and the renderings of charts and overlays.
pub(crate) struct Project {
    pub(crate) plain: ManifestSet,
    pub(crate) renderings: Vec<ManifestSet>,
    pub(crate) unjudged: UnjudgedInputs,
    pub(crate) patches: UnappliedKustomizeOptions,
    pub(crate) overlays: ProjectOverlays,
    pub(crate) releases: HelmReleases,
    pub(super) boundary: PathBoundary,
    /// The Helm values files that configure a Redis and for which no chart was found.
    pub(crate) unpaired: Vec<UnpairedValues>,
    /// True if the report is limited to the workloads that the files of `--changed` affect.
    pub(super) is_limited_to_changed: bool,
    /// True if the project has overlays or charts, whether or not they were rendered.
    pub(crate) has_sources: bool,
    /// The canonical paths of the charts and values files of all releases, rendered or not.
    pub(super) inputs: BTreeSet<PathBuf>,
    pub(super) helmfile_releases: LiteralHelmfileReleases,
    /// Maps each helmfile or Terraform file to the values files of its releases that are not judged. All paths are
    /// canonical.
    pub(super) tool_values: BTreeMap<PathBuf, BTreeSet<PathBuf>>,
}

impl Project {
    /// Builds an overlay with the edited file contents in `drafts` instead of those on disk. Returns the built YAML, or
    /// an error message.
    pub(crate) fn build_overlay_with_edited_files(
        &self,
        overlay: &KustomizeOverlay,
        drafts: EditedFileContents,
    ) -> Result<String, String> {
        let drafts = self.overlays.drafts.clone().into_iter().chain(drafts).collect();
        overlay
            .rescan_with_draft_files(drafts)
            .build_and_substitute_variables(&self.releases.tools)
            .map(|built| built.text)
            .map_err(format_render_error)
    }

    /// Returns the set of plain manifests, followed by the set of each rendering.
    pub(crate) fn manifest_sets(&self) -> impl Iterator<Item = &ManifestSet> {
        std::iter::once(&self.plain).chain(&self.renderings)
    }

    /// Counts the Kubernetes objects in the plain manifests and all renderings.
    pub(crate) fn count_objects(&self) -> usize {
        self.manifest_sets().map(|set| set.object_count).sum()
    }
}
