//! Converts file paths into paths relative to the root of a repository.

use std::path::{Component, Path, PathBuf};

/// The repository in which a command runs.
#[derive(Debug, Clone, Default)]
pub(crate) struct RepositoryCheckout {
    /// The root folder of the repository.
    pub(crate) root: PathBuf,
    /// The folder that relative paths start from.
    pub(crate) working_directory: PathBuf,
}

impl RepositoryCheckout {
    /// Returns the path of `file` relative to the repository root, with `.` and `..` resolved. A file outside the
    /// repository keeps the path that the user gave.
    pub(super) fn path_from_repository_root(&self, file: &str) -> String {
        if file == "<stdin>" {
            return file.to_owned();
        }
        let full_path = remove_dot_components(&self.working_directory.join(file));
        let path = full_path
            .strip_prefix(&self.root)
            .map_or_else(|_| remove_dot_components(Path::new(file)), Path::to_path_buf);
        path.to_string_lossy().replace(std::path::MAIN_SEPARATOR, "/")
    }
}

fn remove_dot_components(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for component in path.components() {
        match component {
            Component::CurDir => {}
            Component::ParentDir if normal.file_name().is_some() => {
                normal.pop();
            }
            other => normal.push(other),
        }
    }
    normal
}
