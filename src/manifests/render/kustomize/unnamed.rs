//! Finds the overlays outside the named paths that build on files inside them, as `overlays/prod` does in `fix base`.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use super::kustomization::Role;
use super::overlay::Overlay;
use crate::manifests::boundary::{Boundary, find_repository};
use crate::manifests::excludes::Excludes;
use crate::manifests::files::{KUSTOMIZATIONS, search};

/// The number of folders above a file in which a kustomization that lists it is looked for.
const MAX_LEVELS: usize = 4;

/// Returns true if a kustomization beside or above a file names it.
pub(crate) fn is_in_kustomization(file: &Path) -> bool {
    let Ok(real) = fs::canonicalize(file) else { return false };
    let boundary = Boundary::around([&real]);
    for folder in real.ancestors().skip(1).take(MAX_LEVELS) {
        for kustomization in KUSTOMIZATIONS.iter().map(|name| folder.join(name)).filter(|path| path.is_file()) {
            if Overlay::read(&kustomization, &boundary)
                .is_some_and(|overlay| overlay.list_inputs().any(|input| input == real))
            {
                return true;
            }
        }
    }
    false
}

/// Lists the overlays of the repository that read a `named` file, are not named themselves, and may set another memory
/// size or purpose. Any may have another purpose if the settings declare some. `roots` and `named` are canonical.
pub(crate) fn find_unnamed_overlays(
    roots: &BTreeSet<PathBuf>,
    named: &BTreeSet<PathBuf>,
    boundary: &Boundary,
    has_purposes: bool,
) -> Vec<Overlay> {
    let repositories: BTreeSet<&Path> = roots.iter().filter_map(|root| find_repository(root)).collect();
    let working = fs::canonicalize(".").unwrap_or_default();
    let mut excludes = Excludes::default();
    excludes.skips_test_data = true;
    let mut overlays = Vec::new();
    for repository in repositories {
        for file in search(repository, &excludes, boundary, true).kustomizations {
            if !named.contains(&file)
                && let Some(overlay) = Overlay::read(file.strip_prefix(&working).unwrap_or(&file), boundary)
                && !named.contains(&overlay.file.real)
                && overlay.list_inputs().any(|input| named.contains(input))
                && (has_purposes || may_differ(&overlay, named))
            {
                overlays.push(overlay);
            }
        }
    }
    overlays
}

fn may_differ(overlay: &Overlay, named: &BTreeSet<PathBuf>) -> bool {
    let mut patches =
        overlay.scan.inputs.iter().filter(|input| input.role != Role::Resource && !named.contains(&input.file.real));
    patches.any(|patch| patch.file.read().is_some_and(|text| text.contains("memory") || text.contains("purpose")))
}
