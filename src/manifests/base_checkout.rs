//! A second checkout of the repository, such as the base branch of a pull request. The files that configure a run are
//! read from there, so that a change can't loosen its own gate.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::boundary::{find_repository, join_by_text};

/// Both paths are canonical.
#[derive(Debug, Clone)]
pub(crate) struct BaseCheckout {
    /// The top of the repository that is checked.
    checked: PathBuf,
    pub(super) folder: PathBuf,
}

impl BaseCheckout {
    /// Pairs `folder` with the repository of `checked`, or else with the working directory.
    pub(crate) fn new(folder: &Path, checked: &Path) -> io::Result<Self> {
        fs::read_dir(folder)?;
        let working = fs::canonicalize(".")?;
        let real = fs::canonicalize(checked).unwrap_or_else(|_| working.clone());
        let checked = find_repository(&real).map_or(working, Path::to_owned);
        Ok(Self { checked, folder: fs::canonicalize(folder)? })
    }

    /// Returns this checkout's version of a file of the repository, whether it exists or not. Other files stay.
    pub(crate) fn redirect(&self, file: &Path) -> PathBuf {
        // The text comes first: the change may have put a link in the file's place.
        let by_text = fs::canonicalize(".").ok().and_then(|working| join_by_text(&working, file));
        for whole in [by_text, fs::canonicalize(file).ok()].into_iter().flatten() {
            if whole.starts_with(&self.folder) {
                break;
            }
            if let Ok(below) = whole.strip_prefix(&self.checked) {
                return self.folder.join(below);
            }
        }
        file.to_owned()
    }
}
