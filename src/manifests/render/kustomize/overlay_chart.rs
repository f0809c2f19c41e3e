//! Treats one entry of an overlay's `helmCharts` as a Helm release whose values `fix` can edit.

use std::sync::Arc;

use super::kustomization::Drafts;
use super::overlay::Overlay;
use crate::manifests::document::CHART_NUMBER;
use crate::manifests::render::obstacle::Obstacle;
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::tools::command::Tools;
use crate::manifests::render::trace::origin::Origin;
use crate::manifests::set::ManifestSet;

/// The kinds of objects outside the chart that the fixes for the chart's Redis server depend on.
const SUPPORTING_KINDS: [&str; 6] =
    ["ConfigMap", "LimitRange", "PersistentVolumeClaim", "ResourceQuota", "Secret", "Service"];

pub(crate) struct OverlayChart {
    pub(crate) overlay: Arc<Overlay>,
    pub(crate) number: usize,
    pub(crate) kustomization: Named,
    /// The path of keys to the entry's `valuesInline` in the kustomization file.
    pub(crate) inline_keys: Vec<String>,
    /// True if the entry names a chart repository, in which case a chart on disk is a download and not the user's own.
    pub(crate) has_repository: bool,
    pub(crate) namespace: Option<String>,
}

impl OverlayChart {
    /// Builds the whole overlay, so that its patches apply, and returns the objects of this chart with the objects that
    /// they depend on.
    pub(crate) fn render(&self, tools: &Tools, drafts: Drafts, origin: Origin) -> Result<ManifestSet, Obstacle> {
        let build = self.overlay.with_drafts(drafts).build(tools)?.text;
        let relevant: String = build.split_inclusive("\n---\n").filter(|document| self.needs(document)).collect();
        let mut set = ManifestSet::of_rendering(&relevant, origin, self.namespace.as_deref());
        set.assumptions = self.overlay.list_stand_ins(tools);
        Ok(set)
    }

    fn needs(&self, document: &str) -> bool {
        let find = |start: &str| document.lines().find_map(|line| line.strip_prefix(start));
        match find(CHART_NUMBER) {
            Some(number) => number.parse() == Ok(self.number),
            None => find("kind: ").is_some_and(|kind| SUPPORTING_KINDS.contains(&kind)),
        }
    }
}
