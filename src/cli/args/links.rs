//! Links among the paths of a command line. The user chose their names, but a repository's author chose their targets.

use std::path::{Path, PathBuf};

use crate::cli::failure::Failure;
use crate::manifests::find_link_out;

/// Refuses a path that goes through a link out of its git repository.
pub(crate) fn refuse_links_out<'a>(paths: impl IntoIterator<Item = &'a PathBuf>) -> Result<(), Failure> {
    match paths.into_iter().find_map(|path| find_link_out(path)) {
        Some(link) => Err(refuse(&link, "this link leads out of the repository")),
        None => Ok(()),
    }
}

/// Refuses a report's file if it is a link, or lies behind one that may belong to the checked files.
pub(super) fn refuse_report_link(file: &PathBuf) -> Result<(), Failure> {
    // `/dev/stdout` and a shell's `>(…)` are links.
    if file.starts_with("/dev") {
        return Ok(());
    }
    let is_own = |path: &&Path| *path == file || (path.is_relative() && !path.starts_with(".."));
    match file.ancestors().filter(is_own).find(|path| path.is_symlink()) {
        Some(link) => Err(refuse(link, "a report is not written through a link")),
        None => refuse_links_out([file]),
    }
}

fn refuse(link: &Path, why: &str) -> Failure {
    Failure::Usage(format!("{}: {why}; name its target if you mean that", link.display()))
}
