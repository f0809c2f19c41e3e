//! The files and folders that the search for manifests skips: those that the user excludes, and the folders that git
//! ignores.

use std::fs;
use std::path::{Path, PathBuf};

use ignore::Match;
use ignore::gitignore::{Gitignore, GitignoreBuilder};

use super::base_checkout::BaseCheckout;
use super::boundary::find_repository_root;
use super::test_data::{is_named_like_obsolete_manifests_folder, is_test_data_folder};

/// The paths and `.gitignore`-style patterns that the search for manifests skips. All paths given to the methods are
/// canonical.
#[derive(Debug, Clone, Default)]
pub(crate) struct Excludes {
    /// The patterns from the command line, with the working directory to which they are relative.
    command_line_patterns: Option<(PathBuf, Gitignore)>,
    /// The excluded paths that can't be written as a relative pattern, such as a path outside the working directory.
    paths: Vec<PathBuf>,
    /// The patterns from a settings file, with the folder to which they are relative.
    settings_file_patterns: Option<(PathBuf, Gitignore)>,
    /// The checkout of the base branch from which `.gitignore` files are read; `None` to read them from the working
    /// tree.
    pub(super) base: Option<BaseCheckout>,
    /// True if the search skips test-data folders below the paths that the user named.
    pub(crate) skips_test_data: bool,
    /// True if the search skips archived folders below the paths that the user named.
    pub(super) skips_archives: bool,
    /// The folders that are named like test data or archives, but that are deployed and are therefore still searched.
    pub(super) deployed: Vec<PathBuf>,
}

impl Excludes {
    /// Sets the exclude patterns from the command line. They are relative to the working directory or to a searched
    /// folder.
    pub(crate) fn set_command_line_patterns(&mut self, patterns: &[String]) -> Result<(), String> {
        let mut relative = Vec::new();
        for pattern in patterns {
            let is_outside = pattern.starts_with("..") || Path::new(pattern).is_absolute();
            match fs::canonicalize(pattern) {
                Ok(path) if is_outside => self.paths.push(path),
                _ => relative.push(pattern.clone()),
            }
        }
        if !relative.is_empty() {
            self.command_line_patterns =
                Some((fs::canonicalize(".").unwrap_or_default(), compile_gitignore_patterns(&relative)?));
        }
        Ok(())
    }

    /// Sets the exclude patterns from a settings file in `folder`.
    pub(crate) fn set_settings_file_patterns(&mut self, folder: &Path, patterns: &[String]) -> Result<(), String> {
        self.settings_file_patterns =
            Some((fs::canonicalize(folder).unwrap_or_default(), compile_gitignore_patterns(patterns)?));
        Ok(())
    }

    /// Excludes a file or folder from the search, unless it contains the canonical `search_root`.
    pub(crate) fn exclude_path_unless_it_contains_search_root(&mut self, path: &Path, search_root: &Path) {
        self.paths.extend(fs::canonicalize(path).ok().filter(|real| !search_root.starts_with(real)));
    }

    /// Returns a copy of these excludes with every path mapped from the working tree into `checkout`. If `checkout` is
    /// `None`, the copy keeps the patterns unchanged and drops the excluded paths.
    pub(crate) fn copy_with_paths_mapped_into_checkout(&self, checkout: Option<&BaseCheckout>) -> Self {
        let mut moved = Self { base: None, paths: Vec::new(), ..self.clone() };
        let Some(checkout) = checkout else { return moved };
        for (folder, _) in moved.command_line_patterns.iter_mut().chain(&mut moved.settings_file_patterns) {
            *folder = checkout.to_base_path(folder);
        }
        let others = self.paths.iter().filter(|path| **path != checkout.folder);
        moved.paths = others.map(|path| checkout.to_base_path(path)).collect();
        moved
    }

    /// Reads the `.gitignore` files from the base checkout from now on, and excludes that checkout's folder from the
    /// search.
    pub(crate) fn exclude_base_checkout_and_use_its_gitignores(&mut self, base: &BaseCheckout) {
        self.paths.push(base.folder.clone());
        self.base = Some(base.clone());
    }

    pub(crate) fn has_settings_file_patterns(&self) -> bool {
        self.settings_file_patterns.is_some()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.command_line_patterns.is_none()
            && self.paths.is_empty()
            && self.settings_file_patterns.is_none()
            && !self.skips_test_data
    }

    /// Returns true if `folder` is skipped because it is a test-data or archived folder that is not deployed.
    pub(super) fn is_skipped_test_or_archive_folder(&self, folder: &Path) -> bool {
        let is_skipped = (self.skips_test_data && is_test_data_folder(folder))
            || (self.skips_archives && is_named_like_obsolete_manifests_folder(folder));
        is_skipped && !self.deployed.iter().any(|deployed| deployed == folder)
    }

    /// Returns true if a path that the user named is excluded. The patterns of a settings file never exclude such a
    /// path.
    pub(super) fn excludes_user_named_path(&self, path: &Path, is_folder: bool) -> bool {
        let Some((working, patterns)) = &self.command_line_patterns else {
            return self.paths.iter().any(|excluded| path.starts_with(excluded));
        };
        let relative = path.strip_prefix(working).ok().filter(|relative| !relative.as_os_str().is_empty());
        self.paths.iter().any(|excluded| path.starts_with(excluded))
            || relative.is_some_and(|relative| patterns.matched_path_or_any_parents(relative, is_folder).is_ignore())
    }

    /// Returns true if a file or folder that was found under `search_root` is excluded.
    pub(super) fn excludes_discovered_path(&self, search_root: &Path, path: &Path, is_folder: bool) -> bool {
        let is_on_command_line = self.command_line_patterns.as_ref().is_some_and(|(working, patterns)| {
            is_matched_by_patterns(patterns, working, path, is_folder)
                || is_matched_by_patterns(patterns, search_root, path, is_folder)
        });
        is_on_command_line
            || self.paths.iter().any(|excluded| excluded == path)
            || self
                .settings_file_patterns
                .as_ref()
                .is_some_and(|(folder, patterns)| is_matched_by_patterns(patterns, folder, path, is_folder))
    }
}

/// Returns true if a `.gitignore` in a parent folder ignores the absolute path `file` or one of its folders.
pub(super) fn is_ignored_by_git(file: &Path) -> bool {
    GitIgnoreStack::read_from_parents_unless_root_is_ignored(file, &Excludes::default()).is_none()
}

fn compile_gitignore_patterns(patterns: &[String]) -> Result<Gitignore, String> {
    let mut builder = GitignoreBuilder::new(".");
    builder.allow_unclosed_class(false);
    for pattern in patterns {
        let line = pattern.strip_prefix("./").map_or_else(|| pattern.clone(), |rest| format!("/{rest}"));
        builder.add_line(None, &line).map_err(|error| error.to_string())?;
    }
    builder.build().map_err(|error| error.to_string())
}

fn is_matched_by_patterns(patterns: &Gitignore, pattern_folder: &Path, path: &Path, is_folder: bool) -> bool {
    path.strip_prefix(pattern_folder).is_ok_and(|relative| patterns.matched(relative, is_folder).is_ignore())
}

/// The `.gitignore` files that apply in a folder.
pub(super) struct GitIgnoreStack {
    /// The patterns of each `.gitignore` file with the folder that contains the file, outermost first.
    files: Vec<(PathBuf, Gitignore)>,
    base: Option<BaseCheckout>,
}

impl GitIgnoreStack {
    /// Reads the `.gitignore` files from the repository root down to `search_root`. Returns `None` if they ignore
    /// `search_root` or all of its contents, because a user who names such a folder wants it read.
    pub(super) fn read_from_parents_unless_root_is_ignored(search_root: &Path, excludes: &Excludes) -> Option<Self> {
        let mut ignores = Self { files: Vec::new(), base: excludes.base.clone() };
        let Some(top) = find_repository_root(search_root) else { return Some(ignores) };
        ignores.push_ignore_file(top, ".git/info/exclude");
        let folders: Vec<&Path> = search_root.ancestors().take_while(|folder| folder.starts_with(top)).collect();
        for folder in folders.into_iter().rev() {
            if folder != top && ignores.ignores_folder(folder) {
                return None;
            }
            ignores.push_ignore_file(folder, ".gitignore");
        }
        if search_root != top && ignores.ignores_folder(&search_root.join("any folder")) {
            return None;
        }
        ignores.pop_ignore_file(); // The folder walk pushes the `.gitignore` of `search_root` again.
        Some(ignores)
    }

    /// Adds the patterns of an ignore file in `folder`. As in git, a missing file and an invalid line count as empty.
    pub(super) fn push_ignore_file(&mut self, folder: &Path, file: &str) {
        let mut builder = GitignoreBuilder::new(".");
        let mut file = folder.join(file);
        if let Some(base) = &self.base {
            file = base.to_base_path(&file);
        }
        if file.is_file() {
            let _ = builder.add(file);
        }
        self.files.push((folder.to_owned(), builder.build().unwrap_or_else(|_| Gitignore::empty())));
    }

    pub(super) fn pop_ignore_file(&mut self) {
        self.files.pop();
    }

    pub(super) fn ignores_folder(&self, path: &Path) -> bool {
        for (folder, patterns) in self.files.iter().rev() {
            let Ok(relative) = path.strip_prefix(folder) else { continue };
            match patterns.matched(relative, true) {
                Match::None => {}
                verdict => return verdict.is_ignore(),
            }
        }
        false
    }
}
