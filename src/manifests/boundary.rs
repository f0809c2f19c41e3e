//! The places that a run may read and write. Anybody may have written the files of a repository, so no link or path in
//! them may lead to a place that the user did not name.

use std::fs;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

/// The canonical folders and files that a run may use.
#[derive(Debug, Clone, Default)]
pub(crate) struct Boundary(Arc<[PathBuf]>);

impl Boundary {
    /// Makes the boundary of named paths: the git repository of each, or else the path itself. Without git, standard
    /// input and a file of the working directory stand for that directory.
    pub(crate) fn around<'a>(paths: impl IntoIterator<Item = &'a PathBuf>) -> Self {
        let working = fs::canonicalize(".").unwrap_or_default();
        let mut tops = Vec::new();
        for path in paths {
            let path = if path.as_os_str() == "-" { &working } else { path };
            let Ok(real) = fs::canonicalize(path) else { continue };
            if tops.iter().any(|top| real.starts_with(top)) {
                continue;
            }
            tops.push(match find_repository(&real) {
                Some(top) => top.to_owned(),
                None if real.is_file() && real.parent() == Some(&working) => working.clone(),
                None => real,
            });
        }
        Self(tops.into())
    }

    /// Makes the boundary of one canonical folder.
    pub(super) fn of_folder(real: PathBuf) -> Self {
        Self(Arc::new([real]))
    }

    /// Returns true if a canonical path may be used. Git's own folder may not: it holds the credentials of a checkout.
    pub(super) fn holds(&self, real: &Path) -> bool {
        self.0.iter().any(|top| is_in_work_tree(real, top))
    }

    /// Returns true if a path may be used, or does not exist.
    pub(crate) fn holds_named(&self, path: &Path) -> bool {
        fs::canonicalize(path).ok().is_none_or(|real| self.holds(&real))
    }
}

/// Returns the top of the git repository that holds a canonical path.
pub(crate) fn find_repository(real: &Path) -> Option<&Path> {
    real.ancestors().find(|folder| folder.join(".git").exists())
}

/// Returns the first link in a path that lies in a git repository and leads out of it. The user names such a link, but
/// the repository's author chooses its target.
pub(crate) fn find_link_out(path: &Path) -> Option<PathBuf> {
    let mut named = PathBuf::new();
    for component in path.components() {
        let above = if named.as_os_str().is_empty() { PathBuf::from(".") } else { named.clone() };
        named.push(component);
        if !named.is_symlink() {
            continue;
        }
        let (above, target) = (fs::canonicalize(above).ok()?, fs::canonicalize(&named).ok()?);
        if find_repository(&above).is_some_and(|top| !is_in_work_tree(&target, top)) {
            return Some(named);
        }
    }
    None
}

/// Joins a path to an absolute folder by its text alone, as Kustomize and Helm do; `None` if it climbs above the root.
pub(super) fn join_by_text(folder: &Path, path: &Path) -> Option<PathBuf> {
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

fn is_in_work_tree(real: &Path, top: &Path) -> bool {
    real.strip_prefix(top).is_ok_and(|below| !below.iter().any(|name| name.eq_ignore_ascii_case(".git")))
}
