//! A second checkout of the repository, such as the base branch of a pull request. Configuration files are read from
//! that checkout, so that a change can't weaken the check that it must pass.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::boundary::{PathBoundary, find_repository_root, join_paths_lexically};

/// A second checkout of the repository under check, such as the base branch of a pull request. Both folder paths are
/// canonical.
#[derive(Debug, Clone)]
pub(crate) struct BaseCheckout {
    /// The root of the repository under check.
    pub(super) checked_root: PathBuf,
    pub(super) folder: PathBuf,
    /// Maps the path of each renamed file in the repository under check to its path in the base checkout. Both are
    /// relative to the root.
    pub(crate) former_names: BTreeMap<PathBuf, PathBuf>,
    /// True if the folder of the base checkout is deleted when the run ends.
    pub(crate) is_temporary: bool,
}

impl BaseCheckout {
    /// Uses `base_folder` as the base checkout for the git repository that contains `checked_path`, or else for the
    /// working directory.
    pub(crate) fn new(base_folder: &Path, checked_path: &Path) -> io::Result<Self> {
        fs::read_dir(base_folder)?;
        let working = fs::canonicalize(".")?;
        let real = fs::canonicalize(checked_path).unwrap_or_else(|_| working.clone());
        let checked_root = find_repository_root(&real).map_or(working, Path::to_owned);
        Ok(Self {
            checked_root,
            folder: fs::canonicalize(base_folder)?,
            former_names: BTreeMap::new(),
            is_temporary: false,
        })
    }

    /// Treats `base_folder` as a checkout of the whole repository if it contains any of `checked_paths`. Otherwise
    /// treats it as a copy of the only checked folder. Returns `None` if neither applies.
    pub(crate) fn from_copy_of_repository_or_of_checked_folder(
        base_folder: &Path,
        checked_paths: &[PathBuf],
    ) -> io::Result<Option<Self>> {
        let Some(first) = checked_paths.first() else { return Ok(None) };
        let checkout = Self::new(base_folder, first)?;
        let mut versions = checked_paths.iter().map(|path| checkout.to_base_path(path));
        if versions.any(|version| version.starts_with(&checkout.folder) && version.exists()) {
            return Ok(Some(checkout));
        }
        if checked_paths.len() > 1 || !first.is_dir() {
            return Ok(None);
        }
        Ok(Some(Self { checked_root: fs::canonicalize(first)?, ..checkout }))
    }

    /// Finds the base checkout's version of `path`, following renames; `None` if there is none, or if a symlink leads
    /// out of the checkout.
    pub(crate) fn find_base_version_following_renames(&self, path: &Path) -> Option<PathBuf> {
        let mut version = self.to_base_path(path);
        if !version.exists() {
            version = self.folder.join(self.find_path_before_rename(version.strip_prefix(&self.folder).ok()?)?);
        }
        let real = fs::canonicalize(&version).ok()?;
        if version == path || real.starts_with(&self.folder) { Some(version) } else { None }
    }

    /// Copies to `destination` in the base checkout the file at the same relative path in the working tree. Returns
    /// `None` if the copy fails or either path has a symlink.
    pub(super) fn copy_file_from_working_tree(&self, destination: &Path) -> Option<()> {
        let source = self.checked_root.join(destination.strip_prefix(&self.folder).ok()?);
        let is_regular_file = source.is_file()
            && fs::canonicalize(&source).ok()? == source
            && !destination.ancestors().any(Path::is_symlink);
        if !is_regular_file || !PathBoundary::from_folder(self.checked_root.clone()).allows_canonical_path(&source) {
            return None;
        }
        fs::create_dir_all(destination.parent()?).ok()?;
        io::copy(&mut fs::File::open(source).ok()?, &mut fs::File::create_new(destination).ok()?).ok().map(drop)
    }

    /// Finds the path that a renamed file or folder has in the base checkout; `None` if it was not renamed. For a
    /// folder, the path is derived from the renames of its files.
    fn find_path_before_rename(&self, path: &Path) -> Option<&Path> {
        for (name, former) in &self.former_names {
            if let Ok(below) = name.strip_prefix(path)
                && former.ends_with(below)
            {
                return former
                    .ancestors()
                    .nth(below.components().count())
                    .filter(|folder| !self.checked_root.join(folder).exists());
            }
        }
        None
    }

    /// Maps a file of the base checkout to its path in the working tree; `None` if the file is outside the base
    /// checkout.
    pub(crate) fn to_working_tree_path(&self, base_file: &Path) -> Option<PathBuf> {
        Some(make_relative_if_under_working_dir(&self.checked_root.join(base_file.strip_prefix(&self.folder).ok()?)))
    }

    /// Rewrites each path of the base checkout in `text` to the corresponding path in the working tree.
    pub(crate) fn replace_base_paths_with_working_tree_paths(&self, text: &str) -> String {
        let folder = self.folder.display().to_string();
        match make_relative_if_under_working_dir(&self.checked_root).display().to_string().as_str() {
            "" => text.replace(&format!("{folder}/"), "").replace(&folder, "."),
            top => text.replace(&folder, top),
        }
    }

    /// Maps a file of the repository to its path in the base checkout, even if it does not exist there. A file outside
    /// the repository is returned unchanged.
    pub(crate) fn to_base_path(&self, file: &Path) -> PathBuf {
        // Resolve the path lexically first, because the change under check may have replaced the file with a symlink.
        let lexical = fs::canonicalize(".").ok().and_then(|working| join_paths_lexically(&working, file));
        for absolute in [lexical, fs::canonicalize(file).ok()].into_iter().flatten() {
            if absolute.starts_with(&self.folder) {
                break;
            }
            if let Ok(below) = absolute.strip_prefix(&self.checked_root) {
                return self.folder.join(below);
            }
        }
        file.to_owned()
    }
}

/// Normalizes a path, so that it is relative if it lies below the working directory and absolute otherwise.
pub(crate) fn make_relative_if_under_working_dir(file: &Path) -> PathBuf {
    let working = std::env::current_dir().unwrap_or_default();
    let absolute = join_paths_lexically(&working, file).unwrap_or_else(|| file.to_owned());
    absolute.strip_prefix(&working).unwrap_or(&absolute).to_owned()
}
