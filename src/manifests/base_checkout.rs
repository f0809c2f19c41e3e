//! A second checkout of the repository, such as the base branch of a pull request. The files that configure a run are
//! read from there, so that a change can't loosen its own gate.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::boundary::{Boundary, find_repository, join_by_text};

/// Both paths are canonical.
#[derive(Debug, Clone)]
pub(crate) struct BaseCheckout {
    /// The top of the repository that is checked.
    pub(super) checked: PathBuf,
    pub(super) folder: PathBuf,
    /// The files that have another name here, by their names in the checked repository. Both start at the top.
    pub(crate) former_names: BTreeMap<PathBuf, PathBuf>,
    /// True if its folder is deleted when the run ends.
    pub(crate) is_temporary: bool,
}

impl BaseCheckout {
    /// Pairs `folder` with the repository of `checked`, or else with the working directory.
    pub(crate) fn new(folder: &Path, checked: &Path) -> io::Result<Self> {
        fs::read_dir(folder)?;
        let working = fs::canonicalize(".")?;
        let real = fs::canonicalize(checked).unwrap_or_else(|_| working.clone());
        let checked = find_repository(&real).map_or(working, Path::to_owned);
        Ok(Self { checked, folder: fs::canonicalize(folder)?, former_names: BTreeMap::new(), is_temporary: false })
    }

    /// Takes `folder` for a checkout of the repository if it holds one of `paths`, and else for a copy of the only path.
    /// Returns `None` if it is neither.
    pub(crate) fn find_for(folder: &Path, paths: &[PathBuf]) -> io::Result<Option<Self>> {
        let Some(first) = paths.first() else { return Ok(None) };
        let whole = Self::new(folder, first)?;
        let mut versions = paths.iter().map(|path| whole.redirect(path));
        if versions.any(|version| version.starts_with(&whole.folder) && version.exists()) {
            return Ok(Some(whole));
        }
        if paths.len() > 1 || !first.is_dir() {
            return Ok(None);
        }
        Ok(Some(Self { checked: fs::canonicalize(first)?, ..whole }))
    }

    /// Finds this checkout's version of a path; `None` if there is none, or if a link leads it out of the checkout.
    pub(crate) fn find(&self, path: &Path) -> Option<PathBuf> {
        let mut version = self.redirect(path);
        if !version.exists() {
            version = self.folder.join(self.find_former_name(version.strip_prefix(&self.folder).ok()?)?);
        }
        let real = fs::canonicalize(&version).ok()?;
        if version == path || real.starts_with(&self.folder) { Some(version) } else { None }
    }

    /// Copies a file from the checked repository to its place in this checkout. No link is followed.
    pub(super) fn borrow(&self, place: &Path) -> Option<()> {
        let source = self.checked.join(place.strip_prefix(&self.folder).ok()?);
        let is_plain =
            source.is_file() && fs::canonicalize(&source).ok()? == source && !place.ancestors().any(Path::is_symlink);
        if !is_plain || !Boundary::of_folder(self.checked.clone()).holds(&source) {
            return None;
        }
        fs::create_dir_all(place.parent()?).ok()?;
        io::copy(&mut fs::File::open(source).ok()?, &mut fs::File::create_new(place).ok()?).ok().map(drop)
    }

    /// Finds the name of a file or folder before it was moved. A folder had the name that its files moved away from.
    fn find_former_name(&self, path: &Path) -> Option<&Path> {
        for (name, former) in &self.former_names {
            if let Ok(below) = name.strip_prefix(path)
                && former.ends_with(below)
            {
                return former
                    .ancestors()
                    .nth(below.components().count())
                    .filter(|folder| !self.checked.join(folder).exists());
            }
        }
        None
    }

    /// Returns the name that a file of this checkout has in the checked one; `None` for any other file.
    pub(crate) fn name_in_working_tree(&self, file: &Path) -> Option<PathBuf> {
        Some(name_from_here(&self.checked.join(file.strip_prefix(&self.folder).ok()?)))
    }

    /// Does the same for each path in a text.
    pub(crate) fn rename_paths_in(&self, text: &str) -> String {
        let folder = self.folder.display().to_string();
        match name_from_here(&self.checked).display().to_string().as_str() {
            "" => text.replace(&format!("{folder}/"), "").replace(&folder, "."),
            top => text.replace(&folder, top),
        }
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

/// Returns one spelling of a path: relative if it lies below the working directory, and absolute otherwise.
pub(crate) fn name_from_here(file: &Path) -> PathBuf {
    let working = std::env::current_dir().unwrap_or_default();
    let whole = join_by_text(&working, file).unwrap_or_else(|| file.to_owned());
    whole.strip_prefix(&working).unwrap_or(&whole).to_owned()
}
