//! Pairs a path as the user would write it with its canonical form. Paths that appear in the user's files are resolved
//! only here, and only inside the `PathBoundary`, the folders that Plimsoll may read.

use std::fs::{self, DirEntry};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use crate::manifests::boundary::{PathBoundary, find_repository_root, join_paths_lexically};
use crate::manifests::files::{CHART, KUSTOMIZATIONS, parent_folder};
use crate::manifests::read_bounded::read_file_unless_too_large;
use crate::yaml::{Location, Position, Span, decode_file};

/// A file or folder that exists and that Plimsoll may read.
#[derive(Debug, Clone)]
pub(crate) struct ReadablePath {
    /// The path as it is shown in messages.
    pub(crate) display_path: PathBuf,
    /// The canonical path, which is used for comparisons and passed to tools.
    pub(crate) canonical: PathBuf,
    boundary: PathBoundary,
}

/// The reason why a path can't be resolved.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ResolvePathError {
    Absent,
    /// The path leads out of the folders that Plimsoll may read, whether or not its target exists.
    Outside,
}

impl ReadablePath {
    /// Canonicalizes a path that the user named or that a search found; `None` if the path does not exist.
    pub(crate) fn new(path: &Path, boundary: &PathBoundary) -> Option<Self> {
        Some(Self {
            canonical: fs::canonicalize(path).ok()?,
            display_path: path.to_owned(),
            boundary: boundary.clone(),
        })
    }

    /// Resolves a path relative to this folder.
    pub(crate) fn resolve_relative(&self, relative_path: impl AsRef<Path>) -> Result<Self, ResolvePathError> {
        let relative_path = relative_path.as_ref();
        if !relative_path.is_relative() {
            return Err(ResolvePathError::Outside);
        }
        let written = join_paths_lexically(&self.canonical, relative_path).ok_or(ResolvePathError::Outside)?;
        let found = fs::canonicalize(&written).ok();
        let real = found.as_ref().unwrap_or(&written);
        if !(self.boundary.allows_canonical_path(real)
            || (*real == written && self.is_in_chart_or_kustomization_without_git(real)))
        {
            return Err(ResolvePathError::Outside);
        }
        let real = found.ok_or(ResolvePathError::Absent)?;
        let name = normalize_path_lexically(&self.display_path.join(relative_path));
        // The shortened display path is used only if it names the same file, because `..` after a symlink may lead
        // elsewhere.
        let is_same = fs::canonicalize(&name).is_ok_and(|resolved| resolved == real);
        Ok(Self {
            display_path: if is_same { name } else { real.clone() },
            canonical: real,
            boundary: self.boundary.clone(),
        })
    }

    /// Resolves a directory entry of this folder. Only symlinks are canonicalized, because there may be very many
    /// entries.
    pub(crate) fn resolve_dir_entry(&self, entry: &DirEntry) -> Result<Self, ResolvePathError> {
        let name = entry.file_name();
        if entry.file_type().is_ok_and(|kind| !kind.is_symlink()) {
            return Ok(Self {
                display_path: self.display_path.join(&name),
                canonical: self.canonical.join(name),
                boundary: self.boundary.clone(),
            });
        }
        self.resolve_relative(name)
    }

    /// Resolves a path relative to this folder; `None` if the path does not exist or leaves the folders that may be
    /// read.
    pub(crate) fn join_existing(&self, relative_path: impl AsRef<Path>) -> Option<Self> {
        self.resolve_relative(relative_path).ok()
    }

    /// Returns the parent folder of the displayed path, which for a symlink is not the folder of its target.
    pub(crate) fn parent_folder(&self) -> Option<Self> {
        Self::new(&parent_folder(&self.display_path), &self.boundary)
    }

    /// Resolves a path that must stay inside this folder.
    pub(crate) fn join_without_leaving_folder(&self, relative_path: &str) -> Option<Self> {
        self.join_existing(relative_path.trim_start_matches('/'))
            .filter(|resolved| resolved.canonical.starts_with(&self.canonical))
    }

    /// Returns true if neither this folder nor `canonical_path` is in a git repository, and `canonical_path` belongs to
    /// a kustomization or a chart. Without git the extent of a project is unknown, and users often name an overlay
    /// without its base.
    fn is_in_chart_or_kustomization_without_git(&self, canonical_path: &Path) -> bool {
        let is_project = |folder: &Path| KUSTOMIZATIONS.iter().chain(&[CHART]).any(|name| folder.join(name).is_file());
        find_repository_root(&self.canonical).is_none()
            && find_repository_root(canonical_path).is_none()
            && canonical_path.ancestors().any(is_project)
    }

    /// Resolves a path relative to the root of this folder's repository. Without git, each ancestor folder is tried as
    /// the root.
    pub(crate) fn resolve_from_repository_root(&self, path_from_root: &str) -> Option<Self> {
        let repository = find_repository_root(&self.canonical);
        let mut up = PathBuf::new();
        for root in self.canonical.ancestors().filter(|root| repository.is_some() || root.parent().is_some()) {
            if repository.is_none_or(|repository| repository == root)
                && let Some(resolved) = self.join_existing(up.join(path_from_root.trim_start_matches('/')))
                && resolved.canonical.starts_with(root)
            {
                return Some(resolved);
            }
            up.push("..");
        }
        None
    }

    /// Returns the relative path from this folder to `target`, without symlinks. The result begins with a dot.
    pub(crate) fn relative_path_to(&self, target: &Self) -> String {
        let mut path = PathBuf::from(".");
        for above in self.canonical.ancestors() {
            if let Ok(below) = target.canonical.strip_prefix(above) {
                path.extend(below);
                break;
            }
            path.push("..");
        }
        path.to_string_lossy().into_owned()
    }

    pub(crate) fn display_name(&self) -> Arc<str> {
        self.display_path.display().to_string().into()
    }

    /// Returns the location of the file's first line.
    pub(crate) fn first_line_location(&self) -> Location {
        Location { file: self.display_name(), span: Span::empty_at(Position::START) }
    }

    /// Reads the file as text; `None` if it is not a readable file.
    pub(crate) fn read_text(&self) -> Option<String> {
        let bytes = self.canonical.is_file().then(|| read_file_unless_too_large(&self.canonical))?.ok()?;
        Some(decode_file(&bytes).text.into_owned())
    }
}

/// Resolves each `..` in a path lexically, without reading the file system.
pub(crate) fn normalize_path_lexically(path: &Path) -> PathBuf {
    let mut kept: Vec<Component> = Vec::new();
    for component in path.components() {
        match (component, kept.last()) {
            (Component::ParentDir, Some(Component::Normal(_))) => {
                kept.pop();
            }
            (Component::ParentDir, Some(Component::CurDir)) => kept = vec![component],
            _ => kept.push(component),
        }
    }
    if kept.is_empty() { PathBuf::from(".") } else { kept.into_iter().collect() }
}
