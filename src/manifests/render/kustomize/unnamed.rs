//! Finds the overlays outside the paths on the command line that use files inside those paths. For example,
//! `overlays/prod` uses the files that `plimsoll fix base` edits.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use super::kustomization::InputRole;
use super::overlay::KustomizeOverlay;
use crate::manifests::boundary::{PathBoundary, find_repository_root};
use crate::manifests::excludes::Excludes;
use crate::manifests::files::{KUSTOMIZATIONS, search_for_manifests};

/// The number of parent folders of a file that are searched for a kustomization which lists the file.
const MAX_LEVELS: usize = 4;

/// Returns true if a kustomization in the file's folder or in a parent folder refers to the file.
pub(crate) fn is_used_by_kustomization_in_ancestor_folder(file: &Path) -> bool {
    let Ok(real) = fs::canonicalize(file) else { return false };
    let boundary = PathBoundary::from_enclosing_repositories([&real]);
    for folder in real.ancestors().skip(1).take(MAX_LEVELS) {
        for kustomization in KUSTOMIZATIONS.iter().map(|name| folder.join(name)).filter(|path| path.is_file()) {
            if KustomizeOverlay::from_kustomization_file(&kustomization, &boundary)
                .is_some_and(|overlay| overlay.list_input_paths().any(|input| input == real))
            {
                return true;
            }
        }
    }
    false
}

/// Lists the overlays that are outside `roots`, read one of `files_under_roots`, and may set another memory size or
/// purpose. If plimsoll.toml declares purposes, every overlay may have another purpose. All paths are canonical.
pub(crate) fn find_outside_overlays_that_use_given_files(
    roots: &BTreeSet<PathBuf>,
    files_under_roots: &BTreeSet<PathBuf>,
    boundary: &PathBoundary,
    settings_declare_purposes: bool,
) -> Vec<KustomizeOverlay> {
    let repositories: BTreeSet<&Path> = roots.iter().filter_map(|root| find_repository_root(root)).collect();
    let working = fs::canonicalize(".").unwrap_or_default();
    let mut excludes = Excludes::default();
    excludes.skips_test_data = true;
    let mut overlays = Vec::new();
    for repository in repositories {
        for file in search_for_manifests(repository, &excludes, boundary, true).kustomizations {
            if !files_under_roots.contains(&file)
                && let Some(overlay) =
                    KustomizeOverlay::from_kustomization_file(file.strip_prefix(&working).unwrap_or(&file), boundary)
                && !files_under_roots.contains(&overlay.file.canonical)
                && overlay.list_input_paths().any(|input| files_under_roots.contains(input))
                && (settings_declare_purposes
                    || outside_files_may_override_memory_or_purpose(&overlay, files_under_roots))
            {
                overlays.push(overlay);
            }
        }
    }
    overlays
}

fn outside_files_may_override_memory_or_purpose(
    overlay: &KustomizeOverlay,
    files_under_roots: &BTreeSet<PathBuf>,
) -> bool {
    let mut patches = overlay
        .scan
        .inputs
        .iter()
        .filter(|input| input.role != InputRole::Resource && !files_under_roots.contains(&input.file.canonical));
    patches.any(|patch| patch.file.read_text().is_some_and(|text| text.contains("memory") || text.contains("purpose")))
}
