//! Paths as the user would write them, paired with their canonical form. A path in a file is resolved only here, and only
//! inside the boundary.

use std::fs::{self, DirEntry};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use crate::manifests::boundary::{Boundary, find_repository, join_by_text};
use crate::manifests::files::{CHART, KUSTOMIZATIONS, folder_of};
use crate::manifests::read_bounded::read_file;
use crate::yaml::{Location, Position, Span, decode};

/// A file or folder that exists, and may be read.
#[derive(Debug, Clone)]
pub(crate) struct Named {
    /// For messages.
    pub(crate) name: PathBuf,
    /// For comparisons and tools.
    pub(crate) real: PathBuf,
    boundary: Boundary,
}

/// The reason that a path can't be used.
#[derive(Debug, Clone, Copy)]
pub(crate) enum NotFound {
    Absent,
    /// It leads out of the boundary, whether anything is there or not.
    Outside,
}

impl Named {
    /// Takes a path that the user named, or that a search found.
    pub(crate) fn new(name: &Path, boundary: &Boundary) -> Option<Self> {
        Some(Self { real: fs::canonicalize(name).ok()?, name: name.to_owned(), boundary: boundary.clone() })
    }

    /// Resolves a path relative to this folder.
    pub(crate) fn find(&self, entry: impl AsRef<Path>) -> Result<Self, NotFound> {
        let entry = entry.as_ref();
        let written = join_by_text(&self.real, entry).filter(|_| entry.is_relative()).ok_or(NotFound::Outside)?;
        let found = fs::canonicalize(&written).ok();
        let real = found.as_ref().unwrap_or(&written);
        if !(self.boundary.holds(real) || (*real == written && self.is_beside(real))) {
            return Err(NotFound::Outside);
        }
        let real = found.ok_or(NotFound::Absent)?;
        let name = normalize(&self.name.join(entry));
        // `..` after a link leads elsewhere than it reads.
        let is_same = fs::canonicalize(&name).is_ok_and(|resolved| resolved == real);
        Ok(Self { name: if is_same { name } else { real.clone() }, real, boundary: self.boundary.clone() })
    }

    /// Resolves an entry of this folder. Only a link needs a closer look, and there may be very many.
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

    /// Resolves a path relative to this folder; `None` if it does not exist or leads outside.
    pub(crate) fn join(&self, entry: impl AsRef<Path>) -> Option<Self> {
        self.find(entry).ok()
    }

    /// Returns the folder that holds this file's name.
    pub(crate) fn folder(&self) -> Option<Self> {
        Self::new(&folder_of(&self.name), &self.boundary)
    }

    /// Resolves a path that must stay inside this folder.
    pub(crate) fn join_inside(&self, entry: &str) -> Option<Self> {
        self.join(entry.trim_start_matches('/')).filter(|found| found.real.starts_with(&self.real))
    }

    /// Returns true if both are in no git repository, and `real` is part of a base or a chart. Without git nothing says
    /// where a project ends, and an overlay is often named without its base.
    fn is_beside(&self, real: &Path) -> bool {
        let is_project = |folder: &Path| KUSTOMIZATIONS.iter().chain(&[CHART]).any(|name| folder.join(name).is_file());
        find_repository(&self.real).is_none() && find_repository(real).is_none() && real.ancestors().any(is_project)
    }

    /// Resolves a path that starts at the top of this folder's repository. Without git, any folder above may be the top.
    pub(crate) fn find_in_repository(&self, entry: &str) -> Option<Self> {
        let repository = find_repository(&self.real);
        let mut up = PathBuf::new();
        for top in self.real.ancestors().filter(|top| repository.is_some() || top.parent().is_some()) {
            if repository.is_none_or(|repository| repository == top)
                && let Some(found) = self.join(up.join(entry.trim_start_matches('/')))
                && found.real.starts_with(top)
            {
                return Some(found);
            }
            up.push("..");
        }
        None
    }

    /// Returns the relative path from this folder to another, without links. It begins with a dot.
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

    /// Reads a text file; `None` for anything else.
    pub(crate) fn read(&self) -> Option<String> {
        let bytes = self.real.is_file().then(|| read_file(&self.real))?.ok()?;
        decode(bytes).ok().map(|(text, _)| text)
    }
}

/// Resolves the `..` in a path by its text alone.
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
