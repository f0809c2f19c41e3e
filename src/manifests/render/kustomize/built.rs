//! The Kustomize overlays of a run after their builds, with notes on the Flux and Argo CD options that could not be
//! applied.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::kustomization::{Drafts, Input, Role};
use super::loose_patches::changes_absent_server;
use super::missing_parts::{PartKind, Reduction};
use super::overlay::Overlay;
use super::unnamed::find_unnamed_overlays;
use crate::kubernetes::ObjectRef;
use crate::manifests::boundary::Boundary;
use crate::manifests::excludes::Excludes;
use crate::manifests::render::gitops::deployer::Deployer;
use crate::manifests::render::obstacle::Obstacle;
use crate::manifests::render::reach::overlays::OverlayReach;
use crate::manifests::render::reach::trail::Trail;
use crate::manifests::render::sources::signs::Sign;
use crate::manifests::render::tools::command::Tools;
use crate::manifests::render::trace::origin::Origin;
use crate::manifests::render::unrendered::{PART_TITLE, Unrendered};
use crate::manifests::set::ManifestSet;
use crate::yaml::Diagnostic;

/// An overlay that was run through Kustomize.
pub(crate) struct Built {
    pub(crate) overlay: Arc<Overlay>,
    pub(crate) sign: Sign,
    pub(crate) result: Result<ManifestSet, Obstacle>,
}

impl Built {
    /// Lists the entries to report as not rendered: the overlay itself if its build failed, or else the missing
    /// resources and charts that no note on the build mentions.
    pub(crate) fn list_unrendered(
        &self,
        tools: &Tools,
        overlay_trail: &Trail,
        reach: Option<&OverlayReach>,
    ) -> Vec<Unrendered> {
        let trail =
            |is_changed: bool| Trail { is_changed: is_changed || overlay_trail.is_changed, ..overlay_trail.clone() };
        let Self { overlay, sign: evidence, result } = self;
        let set = match result {
            Ok(set) if set.is_partial => set,
            Ok(_) => return Vec::new(),
            Err(error) => {
                return vec![Unrendered::new(
                    "the overlay",
                    overlay.anchor.clone(),
                    *evidence,
                    error.clone(),
                    trail(reach.is_some_and(|reach| reach.is_changed)),
                )];
            }
        };
        let mut parts = Reduction::plan(&overlay.scan, tools).parts;
        parts.retain(|part| part.kind != PartKind::Data);
        let (has_note, has_suspect) = (!set.workloads().is_empty(), parts.iter().any(|part| part.sign.is_likely()));
        let mut unrendered = Vec::new();
        for mut part in parts {
            if (part.sign.is_likely() || !has_suspect) && changes_absent_server(&overlay.scan, &part.owner, set) {
                part.sign = part.sign.max(*evidence).with_bundle();
            }
            if part.sign.is_likely() || !has_note {
                let location = part.locate(&overlay.scan).unwrap_or_else(|| overlay.anchor.clone());
                let trail = trail(reach.is_some_and(|reach| reach.has_part(&part)));
                unrendered.push(Unrendered::new(PART_TITLE, location, part.sign, part.obstacle, trail));
            }
        }
        unrendered
    }
}

/// The overlays of a run, after their builds.
#[derive(Default)]
pub(crate) struct Overlays {
    pub(in crate::manifests::render) rendered: Vec<(Arc<Overlay>, Arc<Origin>)>,
    pub(crate) failed: Vec<Arc<Overlay>>,
    /// The overlays outside the paths on the command line that may change the memory of workloads inside those paths.
    /// Only `fix` searches for them.
    pub(crate) unnamed: Vec<Overlay>,
    /// The overlays that were not built because they show no evidence of Redis. Their resources are read as plain
    /// manifests.
    pub(in crate::manifests::render) skipped: Vec<Arc<Overlay>>,
    /// The Flux and Argo CD objects whose Kustomize options were applied, each with the canonical folder that it
    /// deploys.
    pub(in crate::manifests::render) applied: BTreeSet<(ObjectRef, PathBuf)>,
    /// The notes that explain why the Kustomize options of a Flux or Argo CD object were not applied.
    pub(crate) notes: Vec<Diagnostic>,
    /// The files in which `fix` has edited the values of `helmCharts`. Later edits of `fix` start from these contents.
    pub(crate) drafts: Drafts,
    pub(in crate::manifests::render) namespace: Option<String>,
}

impl Overlays {
    /// Lists the overlays' input files under the canonical `roots` that the file search skips only because of their
    /// extension, such as a `redis.conf`.
    pub(crate) fn list_other_files(&self, roots: &BTreeSet<PathBuf>, excludes: &Excludes) -> Vec<PathBuf> {
        let mut files = Vec::new();
        for Input { file, role, .. } in self.rendered.iter().flat_map(|(overlay, _)| &overlay.scan.inputs) {
            let is_named = roots.iter().filter(|root| file.real.starts_with(root)).any(|root| {
                let mut entries = file.real.ancestors().take_while(|entry| entry != root);
                entries.all(|entry| !excludes.has(root, entry, entry.is_dir()))
            });
            if is_named && (*role == Role::Text || file.real.extension().is_none()) {
                files.push(file.real.clone());
            }
        }
        files
    }

    /// Searches the repository for the overlays of `outside_given_paths`. `roots` are the paths on the command line and
    /// `files_under_roots` the files below them, all canonical.
    pub(crate) fn find_unnamed(
        &mut self,
        roots: &BTreeSet<PathBuf>,
        files_under_roots: &BTreeSet<PathBuf>,
        boundary: &Boundary,
        settings_declare_purposes: bool,
    ) {
        self.unnamed = find_unnamed_overlays(roots, files_under_roots, boundary, settings_declare_purposes);
        // An outside overlay may already be built, because the given paths include its patch, its Flux or Argo CD
        // object, or an overlay that uses it.
        self.unnamed.retain(|overlay| {
            !self.rendered.iter().any(|(built, _)| built.list_inputs().any(|input| input == overlay.file.real))
        });
    }

    /// Returns an overlay outside the paths on the command line that reads the file at the canonical path `file`.
    pub(crate) fn find_unnamed_reader(&self, file: &Path) -> Option<&Overlay> {
        self.unnamed.iter().find(|overlay| overlay.list_inputs().any(|input| input == file))
    }

    /// Parses the output of a repeated Kustomize build of `overlay` into a set of manifests.
    pub(crate) fn parse_build_output(&self, overlay: &Overlay, text: &str) -> ManifestSet {
        let mut set = ManifestSet::of_rendering(text, Origin::new(overlay.anchor.clone()), self.namespace.as_deref());
        set.is_partial = overlay.is_partial.get() == Some(&true);
        set
    }

    /// Returns the overlay that a set was built from.
    pub(crate) fn find(&self, set: &ManifestSet) -> Option<&Arc<Overlay>> {
        let origin = set.origin()?;
        self.rendered.iter().find(|(_, overlay_origin)| Arc::ptr_eq(overlay_origin, origin)).map(|(overlay, _)| overlay)
    }
}

pub(crate) fn explain(deployer: &Deployer, error: &Obstacle) -> Option<Diagnostic> {
    let reason = match error {
        Obstacle::Failed(reason) | Obstacle::Unsupported(reason) => reason.clone(),
        Obstacle::Outside(subject) => format!("{subject} leads out of the repository"),
        Obstacle::Download(subject) => format!("{subject} must be downloaded"),
        _ => return None,
    };
    Some(remark(deployer, &format!("{} can't be built with its options: {reason}", deployer.folder.label())))
}

fn remark(deployer: &Deployer, text: &str) -> Diagnostic {
    let diagnostic = Diagnostic { message: format!("{}: {text}", deployer.owner), ..Diagnostic::default() };
    diagnostic.with_location(&deployer.location.file, deployer.location.span)
}
