//! The overlays of a run after their builds, and the notes on the options that those did not apply.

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
    /// Lists the overlay if it failed, or else the missing parts that no note of its build names.
    pub(crate) fn list_unrendered(
        &self,
        tools: &Tools,
        whole: &Trail,
        reach: Option<&OverlayReach>,
    ) -> Vec<Unrendered> {
        let trail = |is_changed: bool| Trail { is_changed: is_changed || whole.is_changed, ..whole.clone() };
        let Self { overlay, sign, result } = self;
        let set = match result {
            Ok(set) if set.is_partial => set,
            Ok(_) => return Vec::new(),
            Err(obstacle) => {
                return vec![Unrendered::new(
                    "the overlay",
                    overlay.anchor.clone(),
                    *sign,
                    obstacle.clone(),
                    trail(reach.is_some_and(|reach| reach.is_changed)),
                )];
            }
        };
        let mut parts = Reduction::plan(&overlay.scan, tools).parts;
        parts.retain(|part| part.kind != PartKind::Data);
        let (has_note, has_suspect) = (!set.workloads().is_empty(), parts.iter().any(|part| part.sign.is_likely()));
        let mut all = Vec::new();
        for mut part in parts {
            if (part.sign.is_likely() || !has_suspect) && changes_absent_server(&overlay.scan, &part.owner, set) {
                part.sign = part.sign.max(*sign).with_bundle();
            }
            if part.sign.is_likely() || !has_note {
                let location = part.locate(&overlay.scan).unwrap_or_else(|| overlay.anchor.clone());
                let trail = trail(reach.is_some_and(|reach| reach.has_part(&part)));
                all.push(Unrendered::new(PART_TITLE, location, part.sign, part.obstacle, trail));
            }
        }
        all
    }
}

/// The overlays of a run, after their builds.
#[derive(Default)]
pub(crate) struct Overlays {
    pub(in crate::manifests::render) rendered: Vec<(Arc<Overlay>, Arc<Origin>)>,
    pub(crate) failed: Vec<Arc<Overlay>>,
    /// Those outside the named paths that may resize what is inside them. Only `fix` looks for these.
    pub(crate) unnamed: Vec<Overlay>,
    /// Those without a sign of Redis. Their resources are among the plain manifests.
    pub(in crate::manifests::render) skipped: Vec<Arc<Overlay>>,
    /// The deployers whose options are applied, each with its canonical folder.
    pub(in crate::manifests::render) applied: BTreeSet<(ObjectRef, PathBuf)>,
    /// The options that are not applied, and why.
    pub(crate) notes: Vec<Diagnostic>,
    /// The edited values of `helmCharts`, on which `fix` builds its further edits.
    pub(crate) drafts: Drafts,
    pub(in crate::manifests::render) namespace: Option<String>,
}

impl Overlays {
    /// Lists the inputs under canonical paths that a search skips only for their endings, such as a `redis.conf`.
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

    /// Fills `unnamed`. `roots` are the named paths and `named` the files under them, all canonical.
    pub(crate) fn find_unnamed(
        &mut self,
        roots: &BTreeSet<PathBuf>,
        named: &BTreeSet<PathBuf>,
        boundary: &Boundary,
        has_purposes: bool,
    ) {
        self.unnamed = find_unnamed_overlays(roots, named, boundary, has_purposes);
        // An overlay is also built if only its patch, its deployer or its user is named.
        self.unnamed.retain(|overlay| {
            !self.rendered.iter().any(|(built, _)| built.list_inputs().any(|input| input == overlay.file.real))
        });
    }

    /// Returns an overlay of `unnamed` that reads a file, given its canonical path.
    pub(crate) fn find_unnamed_reader(&self, file: &Path) -> Option<&Overlay> {
        self.unnamed.iter().find(|overlay| overlay.list_inputs().any(|input| input == file))
    }

    /// Reads the output of another build of an overlay.
    pub(crate) fn read_build(&self, overlay: &Overlay, text: &str) -> ManifestSet {
        let mut set = ManifestSet::of_rendering(text, Origin::new(overlay.anchor.clone()), self.namespace.as_deref());
        set.is_partial = overlay.is_partial.get() == Some(&true);
        set
    }

    /// Returns the overlay that a set was built from.
    pub(crate) fn find(&self, set: &ManifestSet) -> Option<&Arc<Overlay>> {
        let origin = set.origin()?;
        self.rendered.iter().find(|(_, own)| Arc::ptr_eq(own, origin)).map(|(overlay, _)| overlay)
    }
}

pub(crate) fn explain(deployer: &Deployer, obstacle: &Obstacle) -> Option<Diagnostic> {
    let why = match obstacle {
        Obstacle::Failed(why) | Obstacle::Unsupported(why) => why.clone(),
        Obstacle::Outside(what) => format!("{what} leads out of the repository"),
        Obstacle::Download(what) => format!("{what} must be downloaded"),
        _ => return None,
    };
    Some(remark(deployer, &format!("{} can't be built with its options: {why}", deployer.folder.label())))
}

fn remark(deployer: &Deployer, text: &str) -> Diagnostic {
    let diagnostic = Diagnostic { message: format!("{}: {text}", deployer.owner), ..Diagnostic::default() };
    diagnostic.with_location(&deployer.location.file, deployer.location.span)
}
