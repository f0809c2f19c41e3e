//! Treats one entry of an overlay's `helmCharts` as a Helm release whose values `fix` can edit.

use std::sync::Arc;

use super::kustomization::EditedFileContents;
use super::overlay::KustomizeOverlay;
use crate::manifests::document::CHART_NUMBER_PREFIX;
use crate::manifests::render::obstacle::RenderError;
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::tools::command::RenderTools;
use crate::manifests::render::trace::origin::RenderingOrigin;
use crate::manifests::set::ManifestSet;

/// The kinds that are kept from an overlay's build besides a chart's own objects, because fixes for Redis depend on
/// them.
const SUPPORTING_KINDS: [&str; 6] =
    ["ConfigMap", "LimitRange", "PersistentVolumeClaim", "ResourceQuota", "Secret", "Service"];

pub(crate) struct OverlayHelmChart {
    pub(crate) overlay: Arc<KustomizeOverlay>,
    pub(crate) number: usize,
    pub(crate) kustomization: ReadablePath,
    /// The path of keys to the entry's `valuesInline` in the kustomization file.
    pub(crate) inline_keys: Vec<String>,
    /// True if the entry names a chart repository, in which case a chart on disk is a download and not the user's own.
    pub(crate) has_repository: bool,
    pub(crate) namespace: Option<String>,
}

impl OverlayHelmChart {
    /// Builds the whole overlay, so that its patches apply, and returns the objects of this chart with the objects that
    /// they depend on.
    pub(crate) fn build_overlay_and_keep_chart_objects(
        &self,
        tools: &RenderTools,
        drafts: EditedFileContents,
        origin: RenderingOrigin,
    ) -> Result<ManifestSet, RenderError> {
        let build = self.overlay.rescan_with_draft_files(drafts).build_and_substitute_variables(tools)?.text;
        let relevant: String = build
            .split_inclusive("\n---\n")
            .filter(|document| self.is_document_from_chart_or_needed_by_fixes(document))
            .collect();
        let mut set = ManifestSet::from_rendered_output(&relevant, origin, self.namespace.as_deref());
        set.assumptions = self.overlay.list_stand_in_chart_assumptions(tools);
        Ok(set)
    }

    fn is_document_from_chart_or_needed_by_fixes(&self, document: &str) -> bool {
        let find = |start: &str| document.lines().find_map(|line| line.strip_prefix(start));
        match find(CHART_NUMBER_PREFIX) {
            Some(number) => number.parse() == Ok(self.number),
            None => find("kind: ").is_some_and(|kind| SUPPORTING_KINDS.contains(&kind)),
        }
    }
}
