//! The Kustomize overlays of a run after their builds, with notes on the Flux and Argo CD options that could not be
//! applied.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::kustomization::{EditedFileContents, InputRole, KustomizeInput};
use super::loose_patches::is_redis_patched_but_missing_from_build;
use super::missing_parts::{MissingBuildInputKind, PartialBuildPlan};
use super::overlay::KustomizeOverlay;
use super::unnamed::find_outside_overlays_that_use_given_files;
use crate::kubernetes::{Lookup, ObjectRef, string_in_map, strip_kustomize_hash_suffix};
use crate::manifests::boundary::PathBoundary;
use crate::manifests::excludes::Excludes;
use crate::manifests::render::gitops::deployer::FolderDeployer;
use crate::manifests::render::gitops::destinations::Destinations;
use crate::manifests::render::obstacle::RenderError;
use crate::manifests::render::reach::overlays::OverlayChanges;
use crate::manifests::render::reach::trail::ChangeStatus;
use crate::manifests::render::sources::signs::RedisLikelihood;
use crate::manifests::render::tools::command::RenderTools;
use crate::manifests::render::trace::origin::RenderingOrigin;
use crate::manifests::render::unrendered::{OVERLAY_PART_TITLE, UnrenderedInput};
use crate::manifests::set::ManifestSet;
use crate::yaml::Diagnostic;

/// An overlay that was run through Kustomize.
pub(crate) struct BuiltOverlay {
    pub(crate) overlay: Arc<KustomizeOverlay>,
    pub(crate) redis_evidence: RedisLikelihood,
    pub(crate) result: Result<ManifestSet, RenderError>,
}

impl BuiltOverlay {
    /// Lists the entries to report as not rendered: the overlay itself if its build failed, or else the missing
    /// resources and charts that no note on the build mentions.
    pub(crate) fn list_build_failure_or_missing_inputs(
        &self,
        tools: &RenderTools,
        overlay_status: &ChangeStatus,
        changes: Option<&OverlayChanges>,
    ) -> Vec<UnrenderedInput> {
        let trail = |is_changed: bool| ChangeStatus {
            is_changed: is_changed || overlay_status.is_changed,
            ..overlay_status.clone()
        };
        let Self { overlay, redis_evidence: evidence, result } = self;
        let set = match result {
            Ok(set) if set.is_partial => set,
            Ok(_) => return Vec::new(),
            Err(error) => {
                return vec![UnrenderedInput::new(
                    "the overlay",
                    overlay.location.clone(),
                    *evidence,
                    error.clone(),
                    trail(changes.is_some_and(|changes| changes.is_changed)),
                )];
            }
        };
        let mut parts = PartialBuildPlan::from_scan(&overlay.scan, tools).missing_inputs;
        parts.retain(|part| part.kind != MissingBuildInputKind::Data);
        let (has_note, has_suspect) =
            (!set.redis_workloads().is_empty(), parts.iter().any(|part| part.redis_evidence.is_server_likely()));
        let mut unrendered = Vec::new();
        for mut part in parts {
            if (part.redis_evidence.is_server_likely() || !has_suspect)
                && is_redis_patched_but_missing_from_build(&overlay.scan, &part.kustomization_folder, set)
            {
                part.redis_evidence = part.redis_evidence.max(*evidence).raise_to_implied_server();
            }
            if part.redis_evidence.is_server_likely() || !has_note {
                let location =
                    part.locate_referring_kustomization(&overlay.scan).unwrap_or_else(|| overlay.location.clone());
                let trail = trail(changes.is_some_and(|changes| changes.affects_missing_build_input(&part)));
                unrendered.push(UnrenderedInput::new(
                    OVERLAY_PART_TITLE,
                    location,
                    part.redis_evidence,
                    part.error,
                    trail,
                ));
            }
        }
        unrendered
    }
}

/// The overlays of a run, after their builds.
#[derive(Default)]
pub(crate) struct ProjectOverlays {
    pub(in crate::manifests::render) rendered: Vec<(Arc<KustomizeOverlay>, Arc<RenderingOrigin>)>,
    pub(crate) failed: Vec<Arc<KustomizeOverlay>>,
    /// The overlays outside the paths on the command line that may change the memory of workloads inside those paths.
    /// Only `fix` searches for these overlays.
    pub(crate) outside_given_paths: Vec<KustomizeOverlay>,
    /// The overlays that were not built because they show no evidence of Redis. Their resources are read as plain
    /// manifests.
    pub(in crate::manifests::render) skipped: Vec<Arc<KustomizeOverlay>>,
    /// The Flux and Argo CD objects whose Kustomize options were applied, each with the canonical folder that it
    /// deploys.
    pub(in crate::manifests::render) applied_deployers: BTreeSet<(ObjectRef, PathBuf)>,
    /// The notes that explain why the Kustomize options of a Flux or Argo CD object were not applied.
    pub(crate) notes: Vec<Diagnostic>,
    /// The contents of the files in which `fix` has edited `helmCharts` values. Later edits start from these contents.
    pub(crate) drafts: EditedFileContents,
    pub(in crate::manifests::render) namespace: Option<String>,
    pub(in crate::manifests::render) destinations: Destinations,
}

impl ProjectOverlays {
    /// Lists the Flux and Argo CD objects that deploy `file` of `set` alike, so that an edit reaches them all.
    /// Each comes with the namespace that it gives to objects without one.
    pub(crate) fn list_deployers_of(&self, set: &ManifestSet, file: &str) -> Vec<(ObjectRef, String)> {
        let mut destinations = match self.find_overlay_that_built(set) {
            Some(overlay) if overlay.deployer.is_none() => self.destinations.list_for_folder(&overlay.folder.canonical),
            None if set.origin().is_none() => self.destinations.list_for_file(Path::new(file)),
            _ => Vec::new(),
        };
        destinations.retain(|destination| {
            let mut with_own_build = self.rendered.iter().filter_map(|(overlay, _)| overlay.deployer.as_ref());
            with_own_build.all(|deployer| deployer.object_name != destination.deployer)
        });
        destinations.into_iter().map(|place| (place.deployer.clone(), place.namespace.clone())).collect()
    }

    /// Lists the Argo CD Applications that delete a generated ConfigMap of a Redis in `set` before they send its workload.
    pub(crate) fn list_applications_pruning_first(&self, set: &ManifestSet) -> Vec<&ObjectRef> {
        let Some(overlay) = self.find_overlay_that_built(set) else { return Vec::new() };
        let mut destinations = self.destinations.list_for_folder(&overlay.folder.canonical);
        destinations.retain(|destination| destination.prunes_first);
        if destinations.is_empty() || !has_prunable_generated_config_map(set) {
            return Vec::new();
        }
        destinations.into_iter().map(|destination| &destination.deployer).collect()
    }

    /// Lists the overlays' input files under the canonical `roots` that the file search skips only because of their
    /// extension, such as a `redis.conf`.
    pub(crate) fn list_non_manifest_input_files(
        &self,
        given_paths: &BTreeSet<PathBuf>,
        excludes: &Excludes,
    ) -> Vec<PathBuf> {
        let mut files = Vec::new();
        for KustomizeInput { file, role, .. } in self.rendered.iter().flat_map(|(overlay, _)| &overlay.scan.inputs) {
            let is_named = given_paths.iter().filter(|root| file.canonical.starts_with(root)).any(|root| {
                let mut entries = file.canonical.ancestors().take_while(|entry| entry != root);
                entries.all(|entry| !excludes.excludes_discovered_path(root, entry, entry.is_dir()))
            });
            if is_named && (*role == InputRole::ConfigMapFile || file.canonical.extension().is_none()) {
                files.push(file.canonical.clone());
            }
        }
        files
    }

    /// Fills `outside_given_paths` with the repository's other overlays that use `files_under_roots`. `roots` are the
    /// paths on the command line. All paths are canonical.
    pub(crate) fn load_outside_overlays_that_use_given_files(
        &mut self,
        roots: &BTreeSet<PathBuf>,
        files_under_roots: &BTreeSet<PathBuf>,
        boundary: &PathBoundary,
        settings_declare_purposes: bool,
    ) {
        self.outside_given_paths =
            find_outside_overlays_that_use_given_files(roots, files_under_roots, boundary, settings_declare_purposes);
        // An outside overlay may already be built, because the given paths include its patch, its Flux or Argo CD
        // object, or an overlay that uses it.
        self.outside_given_paths.retain(|overlay| {
            !self
                .rendered
                .iter()
                .any(|(built, _)| built.list_input_paths().any(|input| input == overlay.file.canonical))
        });
    }

    /// Returns an overlay outside the paths on the command line that reads the file at the canonical path `file`.
    pub(crate) fn find_outside_overlay_that_reads(&self, file: &Path) -> Option<&KustomizeOverlay> {
        self.outside_given_paths.iter().find(|overlay| overlay.list_input_paths().any(|input| input == file))
    }

    /// Parses the output of a repeated Kustomize build of `overlay` into a set of manifests.
    pub(crate) fn parse_build_output(&self, overlay: &KustomizeOverlay, text: &str) -> ManifestSet {
        let mut set = ManifestSet::from_rendered_output(
            text,
            RenderingOrigin::new(overlay.location.clone()),
            overlay.destination.get().or(self.namespace.as_ref()).map(String::as_str),
        );
        set.is_partial = overlay.is_partial.get() == Some(&true);
        set
    }

    /// Returns the overlay whose build produced `set`; `None` for plain manifests and Helm renderings.
    pub(crate) fn find_overlay_that_built(&self, set: &ManifestSet) -> Option<&Arc<KustomizeOverlay>> {
        let origin = set.origin()?;
        self.rendered.iter().find(|(_, overlay_origin)| Arc::ptr_eq(overlay_origin, origin)).map(|(overlay, _)| overlay)
    }
}

/// Returns true if a Redis reads a ConfigMap whose name ends with Kustomize's hash, and that has no sync option against pruning.
fn has_prunable_generated_config_map(set: &ManifestSet) -> bool {
    let workloads = set.redis_workloads();
    set.documents_of_kind("ConfigMap").any(|document| {
        let options = string_in_map(document.load_object(), "/metadata/annotations", "argocd.argoproj.io/sync-options");
        let lookup = Lookup::Object(document.name.clone());
        strip_kustomize_hash_suffix(&document.name.name).is_some()
            && !options.is_some_and(|options| options.contains("PruneLast=true") || options.contains("Prune=false"))
            && workloads.iter().any(|redis| redis.workload.references.contains(&lookup))
    })
}

pub(crate) fn report_failed_deployer_build(deployer: &FolderDeployer, error: &RenderError) -> Option<Diagnostic> {
    let reason = match error {
        RenderError::Failed(reason) | RenderError::Unsupported(reason) => reason.clone(),
        RenderError::OutsideBoundary(subject) => format!("{subject} leads out of the repository"),
        RenderError::NeedsDownload(subject) => format!("{subject} must be downloaded"),
        _ => return None,
    };
    Some(build_note_at_deployer(
        deployer,
        &format!("{} can't be built with its options: {reason}", deployer.folder.display_name()),
    ))
}

fn build_note_at_deployer(deployer: &FolderDeployer, text: &str) -> Diagnostic {
    let diagnostic = Diagnostic { message: format!("{}: {text}", deployer.object_name), ..Diagnostic::default() };
    diagnostic.with_location(&deployer.location.file, deployer.location.span)
}
