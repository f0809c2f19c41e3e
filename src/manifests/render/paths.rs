//! Paths as the user would write them, paired with their canonical form.

use std::fs;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use crate::manifests::read_bounded::read_file;
use crate::yaml::{Location, Position, Span, decode};

/// A file or folder that exists.
#[derive(Debug, Clone)]
pub(super) struct Named {
    /// For messages.
    pub(super) name: PathBuf,
    /// For comparisons and tools.
    pub(super) real: PathBuf,
}

impl Named {
    pub(super) fn new(name: &Path) -> Option<Self> {
        Some(Self { real: fs::canonicalize(name).ok()?, name: name.to_owned() })
    }

    /// Resolves a path relative to this folder; `None` if it does not exist.
    pub(super) fn join(&self, entry: impl AsRef<Path>) -> Option<Self> {
        let real = fs::canonicalize(self.real.join(&entry)).ok()?;
        let name = normalize(&self.name.join(&entry));
        // `..` after a link leads elsewhere than it reads.
        let is_same = fs::canonicalize(&name).is_ok_and(|resolved| resolved == real);
        Some(Self { name: if is_same { name } else { real.clone() }, real })
    }

    /// Resolves a path that must stay inside this folder.
    pub(super) fn join_inside(&self, entry: &str) -> Option<Self> {
        self.join(entry.trim_start_matches('/')).filter(|found| found.real.starts_with(&self.real))
    }

    /// Lists this folder and those above it.
    fn ancestors(&self) -> impl Iterator<Item = Self> {
        std::iter::successors(Some(self.clone()), |folder| folder.real.parent().and_then(|_| folder.join("..")))
    }

    /// Returns the top of the git repository that holds this folder.
    pub(super) fn repository(&self) -> Option<Self> {
        self.ancestors().find(|folder| folder.real.join(".git").exists())
    }

    /// Resolves a path that starts at the top of this folder's repository. Without git, any folder above may be the top.
    pub(super) fn find_in_repository(&self, entry: &str) -> Option<Self> {
        match self.repository() {
            Some(top) => top.join_inside(entry),
            None => self.ancestors().filter(|top| top.real.parent().is_some()).find_map(|top| top.join_inside(entry)),
        }
    }

    pub(super) fn label(&self) -> Arc<str> {
        self.name.display().to_string().into()
    }

    /// Returns the location of the file's first line.
    pub(super) fn start(&self) -> Location {
        Location { file: self.label(), span: Span::at(Position::START) }
    }

    /// Reads a text file; `None` for anything else.
    pub(super) fn read(&self) -> Option<String> {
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
