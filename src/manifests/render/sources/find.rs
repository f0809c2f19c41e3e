//! Classifies the files under the given paths as plain manifests, overlays or charts, so that no object is read twice.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fs;
use std::mem::take;
use std::path::{Path, PathBuf};

use super::paths::ReadablePath;
use crate::manifests::boundary::PathBoundary;
use crate::manifests::excludes::Excludes;
use crate::manifests::files::{FileListing, KUSTOMIZATIONS, parent_folder, search_for_manifests};
use crate::manifests::render::helm::chart::LocalChart;
use crate::manifests::render::kustomize::kustomization::InputRole;
use crate::manifests::render::kustomize::overlay::KustomizeOverlay;
use crate::yaml::Diagnostic;

/// The words that mark a folder name as a shared Kustomize base, which is not deployed on its own.
const SHARED_FOLDER_WORDS: [&str; 6] = ["base", "bases", "common", "shared", "template", "core"];

/// The manifests, overlays, charts and other files that a search found.
#[derive(Default)]
pub(crate) struct ProjectSources {
    /// Plain manifests, and `-` for standard input.
    pub(crate) files: Vec<PathBuf>,
    /// The kustomizations that no other kustomization includes, or that look like a separate environment.
    pub(crate) overlays: Vec<KustomizeOverlay>,
    /// The kustomizations that another kustomization includes. Flux or Argo CD may also deploy them directly.
    pub(crate) included_overlays: Vec<KustomizeOverlay>,
    /// The charts that are not a dependency of another chart or of an overlay.
    pub(crate) charts: Vec<LocalChart>,
    /// The copies of public charts that are not deployed with their default values.
    pub(in crate::manifests::render) public_chart_copies: Vec<LocalChart>,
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
    pub(crate) has_missing_path: bool,
}

/// Searches `paths`, and classifies the files as plain manifests, Kustomize overlays or Helm charts.
pub(crate) fn find_manifests_overlays_and_charts(
    paths: &[PathBuf],
    excludes: &Excludes,
    boundary: &PathBoundary,
) -> ProjectSources {
    let (mut listing, absent) = search_paths_and_detect_missing_path(paths, excludes, boundary, true);
    let (kustomizations, folders) = (take(&mut listing.kustomizations), take(&mut listing.charts));
    let mut sources = sources_from_listing(listing, absent);
    let mut overlays = BTreeMap::new();
    for file in kustomizations {
        match KustomizeOverlay::from_kustomization_file(&file, boundary) {
            Some(overlay) => drop(overlays.entry(overlay.file.canonical.clone()).or_insert(overlay)),
            None => sources.files.push(file),
        }
    }
    for overlay in find_overlays_using_files_as_patches(paths, &sources.files, boundary) {
        overlays.entry(overlay.file.canonical.clone()).or_insert(overlay);
    }
    let overlays: Vec<KustomizeOverlay> = overlays.into_values().collect();
    let mut used = BTreeSet::new();
    for overlay in &overlays {
        // Only another kustomization can build a Kustomize component. If none does, the component's resources are plain
        // manifests.
        let inputs =
            overlay.scan.inputs.iter().filter(|input| !overlay.is_component || input.role != InputRole::Resource);
        used.extend(inputs.map(|input| input.file.canonical.clone()));
        used.extend(overlay.scan.charts.iter().map(|chart| chart.canonical.clone()));
    }
    let charts: Vec<LocalChart> =
        folders.iter().filter_map(|folder| ReadablePath::new(folder, boundary)).map(LocalChart::from_folder).collect();
    for chart in &charts {
        // If two charts depend on each other, one of them is still rendered, so that the cycle is reported.
        if !used.contains(&chart.folder.canonical) || chart.is_library {
            let others = chart
                .list_local_dependency_folders()
                .into_iter()
                .filter(|other| other.canonical != chart.folder.canonical);
            used.extend(others.map(|other| other.canonical));
        }
    }
    sources.remove_files(&used);
    sources.charts = charts.into_iter().filter(|chart| used.insert(chart.folder.canonical.clone())).collect();
    (sources.overlays, sources.included_overlays) = split_into_buildable_and_included_only(overlays);
    sources
}

/// Searches paths for files without classifying them: kustomizations, patches and templates count as plain files.
pub(crate) fn find_all_as_plain_files(
    paths: &[PathBuf],
    excludes: &Excludes,
    boundary: &PathBoundary,
) -> ProjectSources {
    let (listing, absent) = search_paths_and_detect_missing_path(paths, excludes, boundary, false);
    sources_from_listing(listing, absent)
}

fn sources_from_listing(listing: FileListing, has_missing_path: bool) -> ProjectSources {
    let FileListing {
        files,
        tool_files,
        unread_files,
        undeployed_folders: undeployed,
        errors,
        escaping_symlinks: links_out,
        ..
    } = listing;
    ProjectSources {
        files,
        tool_files,
        unread_files,
        undeployed,
        errors,
        links_out,
        has_missing_path,
        ..ProjectSources::default()
    }
}

impl ProjectSources {
    /// Lists the overlays' resource files, which contain whole objects as opposed to patches.
    pub(crate) fn list_overlay_resource_files(&self) -> Vec<PathBuf> {
        list_overlay_resource_files(&self.overlays)
    }

    /// Removes the given canonical paths from the plain manifests and the unread files.
    pub(crate) fn remove_files(&mut self, files: &BTreeSet<PathBuf>) {
        remove_by_canonical_path(&mut self.files, files);
        remove_by_canonical_path(&mut self.unread_files, files);
    }
}

/// Removes from `files` each file whose canonical path is in `unwanted`.
pub(crate) fn remove_by_canonical_path(files: &mut Vec<PathBuf>, unwanted: &BTreeSet<PathBuf>) {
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
pub(crate) fn list_overlay_resource_files<'a>(
    overlays: impl IntoIterator<Item = &'a KustomizeOverlay>,
) -> Vec<PathBuf> {
    let mut listed = HashSet::new();
    let inputs = overlays.into_iter().flat_map(|overlay| &overlay.scan.inputs);
    let resources =
        inputs.filter(|input| input.role == InputRole::Resource && listed.insert(input.file.canonical.clone()));
    resources.map(|input| input.file.display_path.clone()).collect()
}

fn search_paths_and_detect_missing_path(
    paths: &[PathBuf],
    excludes: &Excludes,
    boundary: &PathBoundary,
    separates_overlays_and_charts: bool,
) -> (FileListing, bool) {
    let (mut merged, mut absent) = (FileListing::default(), false);
    let mut listed = HashSet::new();
    for path in paths {
        let listing = if path.as_os_str() == "-" {
            FileListing { files: vec![path.clone()], ..FileListing::default() }
        } else {
            search_for_manifests(path, excludes, boundary, separates_overlays_and_charts)
        };
        absent |= !listing.errors.is_empty() && !path.is_dir();
        // Duplicate files are removed only if there are several paths, because a single search returns none.
        merged.files.extend(
            listing.files.into_iter().filter(|file| paths.len() == 1 || listed.insert(Path::new(".").join(file))),
        );
        merged.kustomizations.extend(listing.kustomizations);
        merged.charts.extend(listing.charts);
        merged.tool_files.extend(listing.tool_files);
        merged.unread_files.extend(listing.unread_files);
        merged.undeployed_folders.extend(listing.undeployed_folders);
        merged.errors.extend(listing.errors);
        merged.escaping_symlinks.extend(listing.escaping_symlinks);
    }
    if paths.len() > 1 {
        remove_by_canonical_path(
            &mut merged.unread_files,
            &paths.iter().filter_map(|path| fs::canonicalize(path).ok()).collect(),
        );
    }
    (merged, absent)
}

/// Finds the overlays in or directly above the given `paths` that use one of `files` as a patch. Without its overlay, a
/// patch would look like a workload without limits.
fn find_overlays_using_files_as_patches(
    paths: &[PathBuf],
    files: &[PathBuf],
    boundary: &PathBoundary,
) -> Vec<KustomizeOverlay> {
    let mut folders = BTreeSet::new();
    for path in paths.iter().filter(|path| path.as_os_str() != "-") {
        let parent_folder = (!path.is_dir()).then(|| parent_folder(path));
        folders.insert((parent_folder.as_ref().unwrap_or(path).clone(), ".."));
        folders.extend(parent_folder.map(|parent_folder| (parent_folder, ".")));
    }
    let mut owners = Vec::new();
    for (folder, step) in folders {
        let Some(folder) = ReadablePath::new(&Path::new(".").join(folder), boundary) else { continue };
        let file = KUSTOMIZATIONS.iter().find_map(|name| folder.join_existing(Path::new(step).join(name)));
        let Some(overlay) =
            file.and_then(|file| KustomizeOverlay::from_kustomization_file(&file.display_path, boundary))
        else {
            continue;
        };
        let patches = overlay.scan.inputs.iter().filter(|input| input.role == InputRole::Patch);
        let patches: BTreeSet<&PathBuf> = patches.map(|input| &input.file.canonical).collect();
        if files.iter().filter_map(|file| fs::canonicalize(file).ok()).any(|real| patches.contains(&real)) {
            owners.push(overlay);
        }
    }
    owners
}

/// Splits overlays into those that are built and those that are only included by other overlays. One overlay of each
/// cycle is built, so that Kustomize reports the cycle.
fn split_into_buildable_and_included_only(
    mut overlays: Vec<KustomizeOverlay>,
) -> (Vec<KustomizeOverlay>, Vec<KustomizeOverlay>) {
    overlays.retain(|overlay| !overlay.is_component);
    let mut used = BTreeSet::new();
    for overlay in &overlays {
        if !used.contains(&overlay.file.canonical) {
            let others = overlay.scan.inputs.iter().filter(|input| input.file.canonical != overlay.file.canonical);
            used.extend(others.map(|input| input.file.canonical.clone()));
        }
    }
    let outermost: Vec<&KustomizeOverlay> =
        overlays.iter().filter(|overlay| !used.contains(&overlay.file.canonical)).collect();
    for overlay in &overlays {
        if used.contains(&overlay.file.canonical) && is_included_overlay_its_own_environment(overlay, &outermost) {
            used.remove(&overlay.file.canonical);
        }
    }
    overlays.into_iter().partition(|overlay| !used.contains(&overlay.file.canonical))
}

/// Returns true if an included overlay is an environment of its own, as when `dev` includes `prod`. Such an overlay
/// builds on a base outside its folder, and the including overlay is its sibling or overrides its namespace.
fn is_included_overlay_its_own_environment(
    overlay: &KustomizeOverlay,
    outermost_overlays: &[&KustomizeOverlay],
) -> bool {
    let (folder, inputs) = (&overlay.folder.canonical, &overlay.scan.inputs);
    let name = folder.file_name().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
    let is_shared = name.split(['-', '_', '.']).any(|word| SHARED_FOLDER_WORDS.contains(&word))
        || folder.parent().is_some_and(|above| above.ends_with("base") || above.ends_with("bases"));
    let bases = || inputs.iter().filter(|input| input.role == InputRole::Resource);
    if is_shared || bases().all(|input| input.file.canonical.starts_with(folder)) {
        return false;
    }
    let own_namespace = inputs.first().map_or("", |input| input.namespace.as_str());
    outermost_overlays.iter().any(|includer| {
        let mut uses = includer.scan.inputs.iter().filter(|input| input.file.canonical == overlay.file.canonical);
        // Two overlays that include each other are a cycle, which a single build reports.
        !inputs.iter().any(|input| input.file.canonical == includer.file.canonical)
            && uses.any(|input| {
                includer.folder.canonical.parent() == folder.parent()
                    || !own_namespace.is_empty() && input.namespace != own_namespace
            })
    })
}
