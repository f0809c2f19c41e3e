//! Classifies the files under the given paths as plain manifests, overlays or charts, so that no object is read twice.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fs;
use std::mem::take;
use std::path::{Path, PathBuf};

use super::paths::Named;
use crate::manifests::boundary::Boundary;
use crate::manifests::excludes::Excludes;
use crate::manifests::files::{KUSTOMIZATIONS, Listing, folder_of, search};
use crate::manifests::render::helm::chart::Chart;
use crate::manifests::render::kustomize::kustomization::Role;
use crate::manifests::render::kustomize::overlay::Overlay;
use crate::yaml::Diagnostic;

/// The words that mark a folder name as a shared Kustomize base, which is not deployed on its own.
const SHARED_FOLDERS: [&str; 6] = ["base", "bases", "common", "shared", "template", "core"];

/// The manifests, overlays, charts and other files that a search found.
#[derive(Default)]
pub(crate) struct Sources {
    /// Plain manifests, and `-` for standard input.
    pub(crate) files: Vec<PathBuf>,
    /// The kustomizations that no other kustomization includes, or that look like a separate environment.
    pub(crate) overlays: Vec<Overlay>,
    /// The kustomizations that another kustomization includes. Flux or Argo CD may also deploy them directly.
    pub(crate) inner: Vec<Overlay>,
    /// The charts that are not a dependency of another chart or of an overlay.
    pub(crate) charts: Vec<Chart>,
    /// The copies of public charts that are not deployed with their default values.
    pub(in crate::manifests::render) copies: Vec<Chart>,
    /// The helmfile and Terraform files that are not YAML.
    pub(crate) tool_files: Vec<PathBuf>,
    /// The files whose extension is not that of a manifest, a helmfile or Terraform.
    pub(crate) unread_files: Vec<PathBuf>,
    /// The folders that were skipped because nothing deploys them.
    pub(crate) undeployed: Vec<PathBuf>,
    pub(crate) errors: Vec<Diagnostic>,
    /// The messages about symlinks that were not followed and may hide a Redis.
    pub(crate) links_out: Vec<Diagnostic>,
    /// True if a path that the user named does not exist or can't be read.
    pub(crate) absent: bool,
}

/// Searches paths for manifests, overlays and charts.
pub(crate) fn find_manifests_overlays_and_charts(
    paths: &[PathBuf],
    excludes: &Excludes,
    boundary: &Boundary,
) -> Sources {
    let (mut listing, absent) = search_all(paths, excludes, boundary, true);
    let (kustomizations, folders) = (take(&mut listing.kustomizations), take(&mut listing.charts));
    let mut sources = to_sources(listing, absent);
    let mut overlays = BTreeMap::new();
    for file in kustomizations {
        match Overlay::read(&file, boundary) {
            Some(overlay) => drop(overlays.entry(overlay.file.real.clone()).or_insert(overlay)),
            None => sources.files.push(file),
        }
    }
    for overlay in find_owners_of_patches(paths, &sources.files, boundary) {
        overlays.entry(overlay.file.real.clone()).or_insert(overlay);
    }
    let overlays: Vec<Overlay> = overlays.into_values().collect();
    let mut used = BTreeSet::new();
    for overlay in &overlays {
        // Only another kustomization can build a Kustomize component. If none does, the component's resources are plain
        // manifests.
        let inputs = overlay.scan.inputs.iter().filter(|input| !overlay.is_component || input.role != Role::Resource);
        used.extend(inputs.map(|input| input.file.real.clone()));
        used.extend(overlay.scan.charts.iter().map(|chart| chart.real.clone()));
    }
    let charts: Vec<Chart> =
        folders.iter().filter_map(|folder| Named::new(folder, boundary)).map(Chart::read).collect();
    for chart in &charts {
        // If two charts depend on each other, one of them is still rendered, so that the cycle is reported.
        if !used.contains(&chart.folder.real) || chart.is_library {
            let others = chart.local_dependencies().into_iter().filter(|other| other.real != chart.folder.real);
            used.extend(others.map(|other| other.real));
        }
    }
    sources.leave_out(&used);
    sources.charts = charts.into_iter().filter(|chart| used.insert(chart.folder.real.clone())).collect();
    (sources.overlays, sources.inner) = split_outermost(overlays);
    sources
}

/// Searches paths for files without classifying them: kustomizations, patches and templates count as plain files.
pub(crate) fn list_sources(paths: &[PathBuf], excludes: &Excludes, boundary: &Boundary) -> Sources {
    let (listing, absent) = search_all(paths, excludes, boundary, false);
    to_sources(listing, absent)
}

fn to_sources(listing: Listing, has_missing_path: bool) -> Sources {
    let Listing { files, tool_files, unread_files, undeployed, errors, escaping_symlinks: links_out, .. } = listing;
    Sources { files, tool_files, unread_files, undeployed, errors, links_out, has_missing_path, ..Sources::default() }
}

impl Sources {
    /// Lists the overlays' resource files, which contain whole objects as opposed to patches.
    pub(crate) fn bases(&self) -> Vec<PathBuf> {
        list_resources(&self.overlays)
    }

    /// Removes the given canonical paths from the plain manifests and the unread files.
    pub(crate) fn leave_out(&mut self, files: &BTreeSet<PathBuf>) {
        leave_out(&mut self.files, files);
        leave_out(&mut self.unread_files, files);
    }
}

/// Removes from `files` each file whose canonical path is in `unwanted`.
pub(crate) fn leave_out(files: &mut Vec<PathBuf>, unwanted: &BTreeSet<PathBuf>) {
    if unwanted.is_empty() {
        return;
    }
    // Canonicalizing a path is slow and there may be very many files, so file names are compared first.
    let names: HashSet<_> = unwanted.iter().map(|file| file.file_name()).collect();
    files.retain(|file| {
        let may_be_listed = names.contains(&file.file_name()) || file.is_symlink();
        !may_be_listed || !fs::canonicalize(file).is_ok_and(|real| unwanted.contains(&real))
    });
}

/// Lists the resource files of the overlays, without duplicates.
pub(crate) fn list_resources<'a>(overlays: impl IntoIterator<Item = &'a Overlay>) -> Vec<PathBuf> {
    let mut listed = HashSet::new();
    let inputs = overlays.into_iter().flat_map(|overlay| &overlay.scan.inputs);
    let resources = inputs.filter(|input| input.role == Role::Resource && listed.insert(input.file.real.clone()));
    resources.map(|input| input.file.name.clone()).collect()
}

fn search_all(
    paths: &[PathBuf],
    excludes: &Excludes,
    boundary: &Boundary,
    classifies_sources: bool,
) -> (Listing, bool) {
    let (mut merged, mut absent) = (Listing::default(), false);
    let mut listed = HashSet::new();
    for path in paths {
        let listing = if path.as_os_str() == "-" {
            Listing { files: vec![path.clone()], ..Listing::default() }
        } else {
            search(path, excludes, boundary, classifies_sources)
        };
        absent |= !listing.errors.is_empty() && !path.is_dir();
        // The search of a single path can't return duplicates.
        merged.files.extend(
            listing.files.into_iter().filter(|file| paths.len() == 1 || listed.insert(Path::new(".").join(file))),
        );
        merged.kustomizations.extend(listing.kustomizations);
        merged.charts.extend(listing.charts);
        merged.tool_files.extend(listing.tool_files);
        merged.unread_files.extend(listing.unread_files);
        merged.undeployed.extend(listing.undeployed);
        merged.errors.extend(listing.errors);
        merged.links_out.extend(listing.links_out);
    }
    if paths.len() > 1 {
        leave_out(&mut merged.unread_files, &paths.iter().filter_map(|path| fs::canonicalize(path).ok()).collect());
    }
    (merged, absent)
}

/// Finds the overlays in or directly above the given `paths` that use one of `files` as a patch. Without its overlay, a
/// patch would look like a workload without limits.
fn find_owners_of_patches(paths: &[PathBuf], files: &[PathBuf], boundary: &Boundary) -> Vec<Overlay> {
    let mut folders = BTreeSet::new();
    for path in paths.iter().filter(|path| path.as_os_str() != "-") {
        let parent_folder = (!path.is_dir()).then(|| folder_of(path));
        folders.insert((parent_folder.as_ref().unwrap_or(path).clone(), ".."));
        folders.extend(parent_folder.map(|parent_folder| (parent_folder, ".")));
    }
    let mut owners = Vec::new();
    for (folder, step) in folders {
        let Some(folder) = Named::new(&Path::new(".").join(folder), boundary) else { continue };
        let file = KUSTOMIZATIONS.iter().find_map(|name| folder.join(Path::new(step).join(name)));
        let Some(overlay) = file.and_then(|file| Overlay::read(&file.name, boundary)) else { continue };
        let patches = overlay.scan.inputs.iter().filter(|input| input.role == Role::Patch);
        let patches: BTreeSet<&PathBuf> = patches.map(|input| &input.file.real).collect();
        if files.iter().filter_map(|file| fs::canonicalize(file).ok()).any(|real| patches.contains(&real)) {
            owners.push(overlay);
        }
    }
    owners
}

/// Splits overlays into those that are built and those that are only included by other overlays. One overlay of each
/// cycle is built, so that Kustomize reports the cycle.
fn split_outermost(mut overlays: Vec<Overlay>) -> (Vec<Overlay>, Vec<Overlay>) {
    overlays.retain(|overlay| !overlay.is_component);
    let mut used = BTreeSet::new();
    for overlay in &overlays {
        if !used.contains(&overlay.file.real) {
            let others = overlay.scan.inputs.iter().filter(|input| input.file.real != overlay.file.real);
            used.extend(others.map(|input| input.file.real.clone()));
        }
    }
    let outermost: Vec<&Overlay> = overlays.iter().filter(|overlay| !used.contains(&overlay.file.real)).collect();
    for overlay in &overlays {
        if used.contains(&overlay.file.real) && is_environment(overlay, &outermost) {
            used.remove(&overlay.file.real);
        }
    }
    overlays.into_iter().partition(|overlay| !used.contains(&overlay.file.real))
}

/// Returns true if an included overlay is an environment of its own, as when `dev` includes `prod`. Such an overlay
/// builds on a base outside its folder, and the including overlay is its sibling or overrides its namespace.
fn is_environment(overlay: &Overlay, outermost: &[&Overlay]) -> bool {
    let (folder, inputs) = (&overlay.folder.real, &overlay.scan.inputs);
    let name = folder.file_name().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
    let is_shared = name.split(['-', '_', '.']).any(|word| SHARED_FOLDERS.contains(&word))
        || folder.parent().is_some_and(|above| above.ends_with("base") || above.ends_with("bases"));
    let bases = || inputs.iter().filter(|input| input.role == Role::Resource);
    if is_shared || bases().all(|input| input.file.real.starts_with(folder)) {
        return false;
    }
    let own_namespace = inputs.first().map_or("", |input| input.namespace.as_str());
    outermost.iter().any(|includer| {
        let mut uses = includer.scan.inputs.iter().filter(|input| input.file.real == overlay.file.real);
        // Two overlays that include each other are a cycle, which a single build reports.
        !inputs.iter().any(|input| input.file.real == includer.file.real)
            && uses.any(|input| {
                includer.folder.real.parent() == folder.parent()
                    || !own_namespace.is_empty() && input.namespace != own_namespace
            })
    })
}
