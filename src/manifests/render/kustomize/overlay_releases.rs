//! Temporarily adds the `helmCharts` of a project's overlays as Helm releases for `fix`, and then rebuilds the overlays
//! with the edited values.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::kustomization::EditedFileContents;
use super::overlay::KustomizeOverlay;
use super::overlay_chart::OverlayHelmChart;
use crate::manifests::render::helm::rendered_again::HelmRelease;
use crate::manifests::render::project::Project;
use crate::manifests::set::ManifestSet;

impl Project {
    /// Adds a Helm release for each `helmCharts` entry of the overlays. For a chart that runs Redis, a rendering is
    /// also appended to `renderings`.
    pub(crate) fn add_releases_for_overlay_charts(&mut self) {
        let mut overlays = Vec::new();
        for set in &self.renderings {
            let Some(overlay) = self.overlays.find_overlay_that_built(set).filter(|overlay| overlay.uses_helm_charts())
            else {
                continue;
            };
            let redis_chart_numbers = set
                .redis_workloads()
                .iter()
                .filter_map(|workload| workload.document().find_number_of_helm_charts_entry_that_rendered())
                .collect();
            overlays.push((Arc::clone(overlay), redis_chart_numbers));
        }
        overlays.extend(self.overlays.failed.iter().map(|overlay| (Arc::clone(overlay), BTreeSet::new())));
        for (overlay, redis_chart_numbers) in &overlays {
            self.add_releases_for_charts_of_overlay(overlay, redis_chart_numbers);
        }
    }

    /// Adds a Helm release for each `helmCharts` entry of `overlay`, and renders the charts whose numbers are in
    /// `redis_chart_numbers`.
    fn add_releases_for_charts_of_overlay(
        &mut self,
        overlay: &Arc<KustomizeOverlay>,
        redis_chart_numbers: &BTreeSet<usize>,
    ) {
        for (number, listed) in overlay.scan.copy.charts.iter().enumerate() {
            let Some(entry) = listed.read_helm_charts_entry() else { continue };
            let chart = OverlayHelmChart {
                overlay: Arc::clone(overlay),
                number,
                kustomization: listed.kustomization_file(),
                inline_keys: [entry.key_path(), &["valuesInline".to_owned()]].concat(),
                has_repository: !entry.scalar_text_at("repo").is_empty(),
                namespace: self.overlays.namespace.clone(),
            };
            let set = if redis_chart_numbers.contains(&number) {
                chart
                    .build_overlay_and_keep_chart_objects(
                        &self.releases.tools,
                        EditedFileContents::new(),
                        overlay.build_rendering_origin(),
                    )
                    .ok()
            } else {
                None
            };
            self.releases.all.push(HelmRelease::from_overlay_chart(chart, listed.to_helm_invocation(), set.as_ref()));
            self.renderings.extend(set);
        }
    }

    /// Removes the releases that were added for `helmCharts`, and truncates `renderings` to `renderings_to_keep`. The
    /// overlays are rebuilt with the `edits` to the files of those releases.
    pub(crate) fn remove_chart_releases_and_rebuild_overlays(
        &mut self,
        renderings_to_keep: usize,
        mut edits: EditedFileContents,
    ) {
        self.renderings.truncate(renderings_to_keep);
        let releases: Vec<HelmRelease> =
            self.releases.all.extract_if(.., |release| release.in_overlay.is_some()).collect();
        edits.retain(|file, _| releases.iter().any(|release| release.depends_on_file(file)));
        for (overlay, origin) in &mut self.overlays.rendered {
            if overlay.list_input_paths().any(|input| edits.keys().any(|file| file.starts_with(input)))
                && let Some(set) = self
                    .renderings
                    .iter_mut()
                    .find(|set| set.origin().is_some_and(|set_origin| Arc::ptr_eq(set_origin, origin)))
                && let Ok(build) =
                    overlay.rescan_with_draft_files(edits.clone()).build_and_substitute_variables(&self.releases.tools)
            {
                let edited = ManifestSet::from_rendered_output(
                    &build.text,
                    overlay.build_rendering_origin(),
                    self.overlays.namespace.as_deref(),
                );
                let old = std::mem::replace(set, edited);
                (set.assumptions, set.is_partial, set.facts) = (old.assumptions, old.is_partial, old.facts);
                *origin = Arc::clone(set.origin().unwrap_or(origin));
            }
        }
        self.overlays.drafts = edits;
    }
}
