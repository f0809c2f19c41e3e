//! Pairs a path as the user would write it with its canonical form. Paths that appear in the user's files are resolved
//! only here, and only inside the `Boundary`, the folders that Plimsoll may read.

use std::fs::{self, DirEntry};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use crate::manifests::boundary::{Boundary, find_repository, join_by_text};
use crate::manifests::files::{CHART, KUSTOMIZATIONS, folder_of};
use crate::manifests::read_bounded::read_file;
use crate::yaml::{Location, Position, Span, decode};

/// A file or folder that exists and that Plimsoll may read.
#[derive(Debug, Clone)]
pub(crate) struct Named {
    /// The path as it is shown in messages.
    pub(crate) name: PathBuf,
    /// The canonical path, which is used for comparisons and passed to tools.
    pub(crate) real: PathBuf,
    boundary: Boundary,
}

/// The reason why a path can't be resolved.
#[derive(Debug, Clone, Copy)]
pub(crate) enum NotFound {
    Absent,
    /// The path leads out of the folders that Plimsoll may read, whether or not its target exists.
    Outside,
}

impl Named {
    /// Canonicalizes a path that the user named or that a search found; `None` if the path does not exist.
    pub(crate) fn new(name: &Path, boundary: &Boundary) -> Option<Self> {
        Some(Self { real: fs::canonicalize(name).ok()?, name: name.to_owned(), boundary: boundary.clone() })
    }

    /// Resolves a path relative to this folder.
    pub(crate) fn find(&self, relative_path: impl AsRef<Path>) -> Result<Self, NotFound> {
        let relative_path = relative_path.as_ref();
        if !relative_path.is_relative() {
            return Err(NotFound::Outside);
        }
        let written = join_by_text(&self.real, relative_path).ok_or(NotFound::Outside)?;
        let found = fs::canonicalize(&written).ok();
        let real = found.as_ref().unwrap_or(&written);
        if !(self.boundary.holds(real) || (*real == written && self.is_beside(real))) {
            return Err(NotFound::Outside);
        }
        let real = found.ok_or(NotFound::Absent)?;
        let name = normalize(&self.name.join(relative_path));
        // After a symlink, `..` leads to a different folder than the text of the path suggests.
        let is_same = fs::canonicalize(&name).is_ok_and(|resolved| resolved == real);
        Ok(Self { name: if is_same { name } else { real.clone() }, real, boundary: self.boundary.clone() })
    }

    /// Resolves a directory entry of this folder. Only symlinks are canonicalized, because there may be very many
    /// entries.
    pub(crate) fn find_entry(&self, entry: &DirEntry) -> Result<Self, NotFound> {
        let name = entry.file_name();
        if entry.file_type().is_ok_and(|kind| !kind.is_symlink()) {
            return Ok(Self {
                name: self.name.join(&name),
                real: self.real.join(name),
                boundary: self.boundary.clone(),
            });
        }
        self.find(name)
    }

    /// Resolves a path relative to this folder; `None` if the path does not exist or leaves the folders that may be
    /// read.
    pub(crate) fn join(&self, relative_path: impl AsRef<Path>) -> Option<Self> {
        self.find(relative_path).ok()
    }

    /// Returns the parent folder of the displayed path, which for a symlink is not the folder of its target.
    pub(crate) fn folder(&self) -> Option<Self> {
        Self::new(&folder_of(&self.name), &self.boundary)
    }

    /// Resolves a path that must stay inside this folder.
    pub(crate) fn join_inside(&self, relative_path: &str) -> Option<Self> {
        self.join(relative_path.trim_start_matches('/')).filter(|resolved| resolved.real.starts_with(&self.real))
    }

    /// Returns true if neither this folder nor `canonical_path` is in a git repository, and `canonical_path` belongs to
    /// a kustomization or a chart. Without git the extent of a project is unknown, and users often name an overlay
    /// without its base.
    fn is_beside(&self, canonical_path: &Path) -> bool {
        let is_project = |folder: &Path| KUSTOMIZATIONS.iter().chain(&[CHART]).any(|name| folder.join(name).is_file());
        find_repository(&self.real).is_none()
            && find_repository(canonical_path).is_none()
            && canonical_path.ancestors().any(is_project)
    }

    /// Resolves a path relative to the root of this folder's repository. Without git, each ancestor folder is tried as
    /// the root.
    pub(crate) fn find_in_repository(&self, path_from_root: &str) -> Option<Self> {
        let repository = find_repository(&self.real);
        let mut up = PathBuf::new();
        for root in self.real.ancestors().filter(|root| repository.is_some() || root.parent().is_some()) {
            if repository.is_none_or(|repository| repository == root)
                && let Some(resolved) = self.join(up.join(path_from_root.trim_start_matches('/')))
                && resolved.real.starts_with(root)
            {
                return Some(resolved);
            }
            up.push("..");
        }
        None
    }

    /// Returns the relative path from this folder to `other`, without symlinks. The result begins with a dot.
    pub(crate) fn path_to(&self, other: &Self) -> String {
        let mut path = PathBuf::from(".");
        for above in self.real.ancestors() {
            if let Ok(below) = other.real.strip_prefix(above) {
                path.extend(below);
                break;
            }
            path.push("..");
        }
        path.to_string_lossy().into_owned()
    }

    pub(crate) fn label(&self) -> Arc<str> {
        self.name.display().to_string().into()
    }

    /// Returns the location of the file's first line.
    pub(crate) fn start(&self) -> Location {
        Location { file: self.label(), span: Span::at(Position::START) }
    }

    /// Reads the file as text; `None` if it is not a readable text file.
    pub(crate) fn read(&self) -> Option<String> {
        let bytes = self.real.is_file().then(|| read_file(&self.real))?.ok()?;
        decode(bytes).ok().map(|(text, _)| text)
    }
}

/// Resolves each `..` in a path lexically, without reading the file system.
pub(crate) fn normalize(path: &Path) -> PathBuf {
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
