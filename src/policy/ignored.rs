//! A rule that a repository switches off for its own files. Only `check` and `fix` know of it, never admission.

use std::path::PathBuf;

/// A rule whose findings are suppressed.
#[derive(Debug, Clone)]
pub(crate) struct Ignored {
    /// A rule's id, or `*` for all.
    pub(crate) rule: String,
    /// The file or release that says so, with its reason.
    pub(crate) by: String,
    /// The canonical paths of the files and folders in which it holds; empty for all.
    pub(crate) paths: Vec<PathBuf>,
}
