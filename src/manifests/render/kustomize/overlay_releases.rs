//! Temporarily adds the `helmCharts` of a project's overlays as Helm releases for `fix`, and then rebuilds the overlays
//! with the edited values.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::kustomization::Drafts;
use super::overlay::Overlay;
use super::overlay_chart::OverlayChart;
use crate::manifests::render::helm::rendered_again::HelmRelease;
use crate::manifests::render::project::Project;
use crate::manifests::set::ManifestSet;

impl Project {
    /// Adds a Helm release for each `helmCharts` entry of the overlays. For a chart that runs Redis, a rendering is
    /// also appended to `renderings`.
    pub(crate) fn add_overlay_releases(&mut self) {
        let mut overlays = Vec::new();
        for set in &self.renderings {
            let Some(overlay) = self.overlays.find(set).filter(|overlay| overlay.uses_charts()) else { continue };
            let redis_chart_numbers =
                set.workloads().iter().filter_map(|workload| workload.document().find_chart_number()).collect();
            overlays.push((Arc::clone(overlay), redis_chart_numbers));
        }
        overlays.extend(self.overlays.failed.iter().map(|overlay| (Arc::clone(overlay), BTreeSet::new())));
        for (overlay, redis_chart_numbers) in &overlays {
            self.add_releases_of(overlay, redis_chart_numbers);
        }
    }

    /// Adds a Helm release for each `helmCharts` entry of `overlay`, and renders the charts whose numbers are in
    /// `redis_chart_numbers`.
    fn add_releases_of(&mut self, overlay: &Arc<Overlay>, redis_chart_numbers: &BTreeSet<usize>) {
        for (number, listed) in overlay.scan.copy.charts.iter().enumerate() {
            let Some(entry) = listed.read_entry() else { continue };
            let chart = OverlayChart {
                overlay: Arc::clone(overlay),
                number,
                kustomization: listed.kustomization(),
                inline_keys: [entry.keys(), &["valuesInline".to_owned()]].concat(),
                has_repository: !entry.text("repo").is_empty(),
                namespace: self.overlays.namespace.clone(),
            };
            let set = if redis_chart_numbers.contains(&number) {
                chart.render(&self.releases.tools, Drafts::new(), overlay.origin()).ok()
            } else {
                None
            };
            self.releases.all.push(HelmRelease::of_overlay(chart, listed.to_invocation(), set.as_ref()));
            self.renderings.extend(set);
        }
    }

    /// Removes the releases that were added for `helmCharts`, and truncates `renderings` to `rendering_count`. The
    /// overlays are rebuilt with the `edits` to the files of those releases.
    pub(crate) fn remove_overlay_releases(&mut self, rendering_count: usize, mut edits: Drafts) {
        self.renderings.truncate(rendering_count);
        let releases: Vec<HelmRelease> =
            self.releases.all.extract_if(.., |release| release.in_overlay.is_some()).collect();
        edits.retain(|file, _| releases.iter().any(|release| release.reads(file)));
        for (overlay, origin) in &mut self.overlays.rendered {
            if overlay.list_inputs().any(|input| edits.keys().any(|file| file.starts_with(input)))
                && let Some(set) = self
                    .renderings
                    .iter_mut()
                    .find(|set| set.origin().is_some_and(|set_origin| Arc::ptr_eq(set_origin, origin)))
                && let Ok(build) = overlay.with_drafts(edits.clone()).build(&self.releases.tools)
            {
                let edited =
                    ManifestSet::of_rendering(&build.text, overlay.origin(), self.overlays.namespace.as_deref());
                let old = std::mem::replace(set, edited);
                (set.assumptions, set.is_partial, set.since, set.facts) =
                    (old.assumptions, old.is_partial, old.since, old.facts);
                *origin = Arc::clone(set.origin().unwrap_or(origin));
            }
        }
        self.overlays.drafts = edits;
    }
}
