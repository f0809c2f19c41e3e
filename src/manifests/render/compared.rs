//! Support for comparing a project before and after a change.

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::helm::rendered_again::ReleaseEdits;
use super::kustomize::kustomization::Drafts;
use super::kustomize::missing_parts::Reduction;
use super::options::RenderOptions;
use super::project::Project;
use super::sources::find::Sources;
use super::sources::paths::normalize;
use super::tools::command::Tools;
use crate::manifests::base_checkout::BaseCheckout;
use crate::manifests::boundary::Boundary;
use crate::manifests::set::ManifestSet;
use crate::manifests::unjudged::name_unjudged;
use crate::manifests::unjudged_inputs::MessageLevel;
use crate::yaml::Diagnostic;

impl Project {
    /// Renders a set a second time, to reveal values that are generated randomly. Returns `None` if no Helm chart
    /// contributes to the set.
    pub(crate) fn render_again(&self, set: &ManifestSet) -> Option<ManifestSet> {
        if let Some(release) = self.releases.list().iter().position(|release| release.has_made(set)) {
            let unedited = ReleaseEdits { release, files: &BTreeMap::new(), inline: BTreeMap::new() };
            return self.releases.render(&[unedited]).pop()?.ok();
        }
        let overlay = self.overlays.find(set).filter(|overlay| overlay.uses_charts())?;
        Some(self.overlays.parse_build_output(overlay, &self.build_again(overlay, Drafts::new()).ok()?))
    }

    /// Lists a diagnostic for each input that probably defines a Redis, but was not read, rendered or judged.
    pub(crate) fn list_hidden_servers(&self) -> Vec<Diagnostic> {
        let mut hidden = self.unjudged.list_messages(&[MessageLevel::Error, MessageLevel::Warning]);
        for set in self.sets() {
            hidden.extend(set.diagnostics.iter().take(set.unread_redis).cloned());
            for server in set.unjudged.iter().filter(|unjudged| unjudged.is_server()) {
                hidden.extend(name_unjudged(std::slice::from_ref(server)));
            }
        }
        hidden
    }
}

impl Sources {
    /// Copies into a temporary checkout the files that its Kustomize overlays lack but the working tree has, such as a
    /// Secret's `.env`. Otherwise the Secret's generated name would seem to change. Returns true if any file was
    /// copied.
    pub(crate) fn borrow_private_files(&self, checkout: &BaseCheckout) -> bool {
        let mut has_copied = false;
        for overlay in &self.overlays {
            for part in Reduction::plan(&overlay.scan, &Tools::default()).parts {
                has_copied |= checkout.borrow(&normalize(&part.owner.join(&part.title))).is_some();
            }
        }
        has_copied
    }
}

impl RenderOptions {
    /// Returns a copy of the options whose paths point into `checkout`, for rendering `paths` there.
    pub(crate) fn in_checkout(&self, checkout: &BaseCheckout, paths: &[PathBuf]) -> Self {
        let mut options = Self { boundary: Boundary::around(paths.iter().chain([&checkout.folder])), ..self.clone() };
        for folder in &mut options.vendored {
            *folder = checkout.redirect(folder);
        }
        for (chart, values) in &mut options.charts {
            *chart = checkout.find(chart).unwrap_or_else(|| checkout.redirect(chart));
            values.files = values.files.iter().filter_map(|file| checkout.find(file)).collect();
        }
        // A values file from the command line may not be tracked by git, so keep its path if the checkout lacks the
        // file.
        for file in &mut options.typed.files {
            if let Some(version) = checkout.find(file) {
                *file = version;
            }
        }
        options
    }
}
