//! A rule that a repository switches off for its own files. Only `check` and `fix` know of it, never admission.

use std::path::{Path, PathBuf};

/// A rule whose findings are suppressed.
#[derive(Debug, Clone)]
pub(crate) struct Ignored {
    /// A rule's id, or `*` for all.
    pub(crate) rule: String,
    /// The file or release that says so, with its reason.
    pub(crate) by: String,
    /// The canonical paths of the files and folders in which it holds; empty for all.
    pub(crate) paths: Vec<PathBuf>,
    /// True if the paths also match the file that a finding points at, and not only that of its workload.
    pub(crate) matches_findings: bool,
}

impl Ignored {
    /// Returns true if one of its paths holds this canonical file.
    pub(crate) fn lists(&self, file: &Path) -> bool {
        self.paths.iter().any(|path| file.starts_with(path))
    }
}
