//! Support for comparing a project before and after a change.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use super::helm::rendered_again::ReleaseEdits;
use super::kustomize::kustomization::EditedFileContents;
use super::kustomize::missing_parts::PartialBuildPlan;
use super::options::RenderOptions;
use super::project::Project;
use super::sources::find::ProjectSources;
use super::sources::paths::normalize_path_lexically;
use super::tools::command::RenderTools;
use crate::manifests::base_checkout::BaseCheckout;
use crate::manifests::boundary::PathBoundary;
use crate::manifests::set::ManifestSet;
use crate::manifests::unjudged::describe_unjudged_objects;
use crate::manifests::unjudged_inputs::MessageLevel;
use crate::yaml::Diagnostic;

impl Project {
    /// Renders a set a second time, to reveal values that are generated randomly. Returns `None` if no Helm chart
    /// contributes to the set.
    pub(crate) fn render_again_if_set_uses_helm(&self, set: &ManifestSet) -> Option<ManifestSet> {
        if let Some(release) = self.releases.list().iter().position(|release| release.is_source_of_rendering(set)) {
            let unedited = ReleaseEdits { release, files: &Arc::default(), inline: BTreeMap::new() };
            return self.releases.render_with_edits(&[unedited]).pop()?.ok();
        }
        let overlay = self.overlays.find_overlay_that_built(set).filter(|overlay| overlay.uses_helm_charts())?;
        Some(self.overlays.parse_build_output(
            overlay,
            &self.build_overlay_with_edited_files(overlay, EditedFileContents::new()).ok()?,
        ))
    }

    /// Lists a diagnostic for each input that probably defines a Redis, but was not read, rendered or judged.
    pub(crate) fn list_unchecked_redis_inputs(&self) -> Vec<Diagnostic> {
        let mut hidden = self.unjudged.list_messages(&[MessageLevel::Error, MessageLevel::Warning]);
        for set in self.manifest_sets() {
            hidden.extend(set.diagnostics.iter().take(set.unread_redis_count).cloned());
            for server in set.unjudged.iter().filter(|unjudged| unjudged.is_skipped_and_likely_redis_server()) {
                hidden.extend(describe_unjudged_objects(std::slice::from_ref(server)));
            }
        }
        hidden
    }
}

impl ProjectSources {
    /// Copies into a temporary checkout the files that its Kustomize overlays lack but the working tree has, such as a
    /// Secret's `.env`. Otherwise the Secret's generated name would seem to change. Returns true if any file was
    /// copied.
    pub(crate) fn copy_missing_overlay_inputs_from_working_tree(&self, checkout: &BaseCheckout) -> bool {
        let mut has_copied = false;
        for overlay in &self.overlays {
            for part in PartialBuildPlan::from_scan(&overlay.scan, &RenderTools::default()).missing_inputs {
                has_copied |= checkout
                    .copy_file_from_working_tree(&normalize_path_lexically(
                        &part.kustomization_folder.join(&part.title),
                    ))
                    .is_some();
            }
        }
        has_copied
    }
}

impl RenderOptions {
    /// Returns a copy of the options whose paths point into `checkout`, for rendering `paths` there.
    pub(crate) fn with_paths_in_checkout(&self, checkout: &BaseCheckout, paths: &[PathBuf]) -> Self {
        let mut options = Self {
            boundary: PathBoundary::from_enclosing_repositories(paths.iter().chain([&checkout.folder])),
            ..self.clone()
        };
        for folder in &mut options.vendored {
            *folder = checkout.to_base_path(folder);
        }
        for (chart, values) in &mut options.charts {
            *chart =
                checkout.find_base_version_following_renames(chart).unwrap_or_else(|| checkout.to_base_path(chart));
            values.files =
                values.files.iter().filter_map(|file| checkout.find_base_version_following_renames(file)).collect();
        }
        // A values file from the command line may not be tracked by git, so keep its path if the checkout lacks the
        // file.
        for file in &mut options.command_line_values.files {
            if let Some(version) = checkout.find_base_version_following_renames(file) {
                *file = version;
            }
        }
        options
    }
}
