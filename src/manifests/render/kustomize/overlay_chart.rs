//! One of an overlay's `helmCharts`, as a release whose values `fix` can edit.

use std::sync::Arc;

use super::kustomization::Drafts;
use super::overlay::Overlay;
use crate::manifests::document::CHART_NUMBER;
use crate::manifests::render::obstacle::Obstacle;
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::tools::command::Tools;
use crate::manifests::render::trace::origin::Origin;
use crate::manifests::set::ManifestSet;

/// The kinds of the overlay's own objects that the fixes of a chart's server depend on.
const SURROUNDINGS: [&str; 6] =
    ["ConfigMap", "LimitRange", "PersistentVolumeClaim", "ResourceQuota", "Secret", "Service"];

pub(crate) struct OverlayChart {
    pub(crate) overlay: Arc<Overlay>,
    pub(crate) number: usize,
    pub(crate) kustomization: Named,
    /// The keys of its `valuesInline` in that file.
    pub(crate) inline_keys: Vec<String>,
    /// True if it names a repository, so that a chart on disk is a download.
    pub(crate) has_repository: bool,
    pub(crate) namespace: Option<String>,
}

impl OverlayChart {
    /// Builds the whole overlay, so that its patches count, and reads the objects of this chart.
    pub(crate) fn render(&self, tools: &Tools, drafts: Drafts, origin: Origin) -> Result<ManifestSet, Obstacle> {
        let build = self.overlay.with_drafts(drafts).build(tools)?.text;
        let own: String = build.split_inclusive("\n---\n").filter(|document| self.needs(document)).collect();
        let mut set = ManifestSet::of_rendering(&own, origin, self.namespace.as_deref());
        set.assumptions = self.overlay.list_stand_ins(tools);
        Ok(set)
    }

    fn needs(&self, document: &str) -> bool {
        let find = |start: &str| document.lines().find_map(|line| line.strip_prefix(start));
        match find(CHART_NUMBER) {
            Some(number) => number.parse() == Ok(self.number),
            None => find("kind: ").is_some_and(|kind| SURROUNDINGS.contains(&kind)),
        }
    }
}
