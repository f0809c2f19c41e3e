//! A rule that a repository switches off for its own files. Only `check` and `fix` apply this, never admission.

use std::path::{Path, PathBuf};

/// A rule whose findings `check` and `fix` suppress for some or all files of a repository.
#[derive(Debug, Clone)]
pub(crate) struct IgnoredRule {
    /// The id of the ignored rule, or `*` for all rules.
    pub(crate) rule: String,
    /// The file or release that switches the rule off, with the reason given there, such as `plimsoll.toml: REASON`.
    pub(crate) origin_and_reason: String,
    /// The canonical paths of the files and folders in which the rule is ignored; empty for all.
    pub(crate) paths: Vec<PathBuf>,
    /// True if a finding is also ignored when the file that it points at is under `paths`; false if only the file of
    /// the finding's workload counts.
    pub(crate) matches_finding_files: bool,
}

impl IgnoredRule {
    /// Returns true if `file`, a canonical path, is one of `paths` or lies below one.
    pub(crate) fn is_file_under_any_listed_path(&self, file: &Path) -> bool {
        self.paths.iter().any(|path| file.starts_with(path))
    }
}
