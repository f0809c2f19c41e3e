//! The paths that a run may read and write. The files of a repository are untrusted, so no symlink or path in them may
//! lead to a location that the user did not name.

use std::fs;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

/// The canonical folders and files that a run may use.
#[derive(Debug, Clone, Default)]
pub(crate) struct PathBoundary(Arc<[PathBuf]>);

impl PathBoundary {
    /// Creates the set of paths that a run may use: the git repository that contains each of `paths`, or the path
    /// itself if it is in no repository. Outside a repository, `-` (standard input) or a file directly in the working
    /// directory allows the whole working directory.
    pub(crate) fn from_enclosing_repositories<'a>(paths: impl IntoIterator<Item = &'a PathBuf>) -> Self {
        let working = fs::canonicalize(".").unwrap_or_default();
        let mut roots = Vec::new();
        for path in paths {
            let path = if path.as_os_str() == "-" { &working } else { path };
            let Ok(real) = fs::canonicalize(path) else { continue };
            if roots.iter().any(|root| real.starts_with(root)) {
                continue;
            }
            roots.push(match find_repository_root(&real) {
                Some(root) => root.to_owned(),
                None if real.is_file() && real.parent() == Some(&working) => working.clone(),
                None => real,
            });
        }
        Self(roots.into())
    }

    /// Allows access to only one canonical folder and its contents.
    pub(super) fn from_folder(canonical_folder: PathBuf) -> Self {
        Self(Arc::new([canonical_folder]))
    }

    /// Returns true if a canonical path may be used. A `.git` folder is never allowed, because it contains the
    /// credentials of a checkout.
    pub(super) fn allows_canonical_path(&self, canonical_path: &Path) -> bool {
        self.0.iter().any(|root| is_under_root_and_outside_git_dir(canonical_path, root))
    }

    /// Returns true if `path` resolves to a location inside the boundary, or does not exist.
    pub(crate) fn is_path_allowed_or_missing(&self, path: &Path) -> bool {
        fs::canonicalize(path).ok().is_none_or(|canonical_path| self.allows_canonical_path(&canonical_path))
    }
}

/// Returns the root of the git repository that contains a canonical path; `None` if the path is in no repository.
pub(crate) fn find_repository_root(canonical_path: &Path) -> Option<&Path> {
    canonical_path.ancestors().find(|folder| folder.join(".git").exists())
}

/// Returns the first symlink in `path` that lies in a git repository and leads out of that repository. The user names
/// such a link, but the repository's author chooses its target.
pub(crate) fn find_symlink_leaving_repository(path: &Path) -> Option<PathBuf> {
    let mut prefix = PathBuf::new();
    for component in path.components() {
        let parent = if prefix.as_os_str().is_empty() { PathBuf::from(".") } else { prefix.clone() };
        prefix.push(component);
        if !prefix.is_symlink() {
            continue;
        }
        let (parent, target) = (fs::canonicalize(parent).ok()?, fs::canonicalize(&prefix).ok()?);
        if find_repository_root(&parent).is_some_and(|root| !is_under_root_and_outside_git_dir(&target, root)) {
            return Some(prefix);
        }
    }
    None
}

/// Joins `path` to an absolute folder without resolving symlinks, as Kustomize and Helm do; `None` if `..` goes above
/// the root.
pub(super) fn join_paths_lexically(folder: &Path, path: &Path) -> Option<PathBuf> {
    let mut joined = folder.to_owned();
    for component in path.components() {
        match component {
            Component::CurDir => {}
            Component::ParentDir if joined.pop() => {}
            Component::ParentDir => return None,
            other => joined.push(other),
        }
    }
    Some(joined)
}

fn is_under_root_and_outside_git_dir(canonical_path: &Path, root: &Path) -> bool {
    canonical_path.strip_prefix(root).is_ok_and(|below| !below.iter().any(|name| name.eq_ignore_ascii_case(".git")))
}
