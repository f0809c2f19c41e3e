//! Rejects unsafe symbolic links in command-line paths. The user chose the paths, but a repository's author chose the
//! links' targets.

use std::path::{Path, PathBuf};

use crate::cli::failure::CliError;
use crate::manifests::find_symlink_leaving_repository;

/// Fails if any path passes through a symbolic link that leads out of its git repository.
pub(crate) fn reject_symlinks_leaving_repository<'a>(
    paths: impl IntoIterator<Item = &'a PathBuf>,
) -> Result<(), CliError> {
    match paths.into_iter().find_map(|path| find_symlink_leaving_repository(path)) {
        Some(link) => Err(to_symlink_failure(&link, "this link leads out of the repository")),
        None => Ok(()),
    }
}

/// Fails if a report's output file is a symbolic link, or is below a link that the checked repository may control.
pub(super) fn reject_symlink_in_report_path(file: &PathBuf) -> Result<(), CliError> {
    // Links under `/dev` are allowed, for `/dev/stdout` and a shell's `>(…)`.
    if file.starts_with("/dev") {
        return Ok(());
    }
    let may_be_untrusted = |path: &&Path| *path == file || (path.is_relative() && !path.starts_with(".."));
    match file.ancestors().filter(may_be_untrusted).find(|path| path.is_symlink()) {
        Some(link) => Err(to_symlink_failure(link, "a report is not written through a link")),
        None => reject_symlinks_leaving_repository([file]),
    }
}

fn to_symlink_failure(link: &Path, reason: &str) -> CliError {
    CliError::Usage(format!("{}: {reason}; name its target if you mean that", link.display()))
}
