//! Reads the user's files as `check` does: the plain manifests, and each overlay, chart or release that contains Redis.

use std::sync::Arc;

use crate::cli::args::project::ProjectArgs;
use crate::cli::args::settings::Settings;
use crate::cli::failure::CliError;
use crate::manifests::{ManifestSet, Manifests, MessageLevel};
use crate::policy::Policies;
use crate::report::{Trial, TrialEvent};

/// Objects that are applied to one simulated cluster. Each overlay gets its own group, because two overlays may use the
/// same name for different objects.
pub(super) struct ManifestGroup {
    pub(super) manifests: Manifests,
    /// The file of the overlay, chart or release; `None` for the plain manifests.
    pub(super) source: Option<Arc<str>>,
}

/// Reads and renders the paths on the command line, and adds to `trial` a problem for each input that can't be
/// rendered.
pub(super) fn read_and_render_manifest_groups(
    trial: &mut Trial,
    args: &ProjectArgs,
    settings: &Settings,
    policies: &Policies,
) -> Result<Vec<ManifestGroup>, CliError> {
    let input = args.resolve_input(settings)?;
    let (project, mut plain) = input.read_project_and_plain_manifests(settings)?;
    let patches = project.patches.report_deployers_that_may_change_redis(project.manifest_sets());
    let unjudged = project.unjudged.list_messages(&[MessageLevel::Note, MessageLevel::Warning, MessageLevel::Error]);
    for diagnostic in [&project.overlays.notes, &patches, &unjudged].into_iter().flatten() {
        trial.add(TrialEvent::Problem(diagnostic.clone()));
    }
    plain.set_or_infer_missing_namespaces(input.options.namespace.as_deref());
    let mut groups = vec![ManifestGroup { manifests: plain, source: None }];
    let with_redis =
        project.renderings.into_iter().filter(|set| !set.redis_workloads_with_image_aliases(Some(policies)).is_empty());
    for manifests in with_redis.map(ManifestSet::into_manifests) {
        let source = manifests.documents.first().map(|document| Arc::clone(&document.file));
        groups.push(ManifestGroup { manifests, source });
    }
    // If no objects were found, report the sources that were skipped for lack of Redis: the user may have meant them.
    if groups.iter().all(|group| group.manifests.documents.is_empty()) {
        for diagnostic in project.unjudged.list_messages(&[MessageLevel::Skipped]) {
            trial.add(TrialEvent::Problem(diagnostic));
        }
    }
    Ok(groups)
}
