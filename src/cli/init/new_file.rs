//! Creates a file without overwriting an existing file and without following a symbolic link.

use std::fmt;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::{Path, PathBuf};

use super::questions::print_paragraph;
use crate::cli::failure::CliError;
use crate::cli::output::print_bytes;
use crate::manifests::read_file_unless_too_large;

/// The path of a file that `init` may create.
pub(super) struct NewFile<'a> {
    path: PathBuf,
    /// The folder in which the user ran the command. Messages show paths relative to this folder.
    start_folder: &'a Path,
}

impl<'a> NewFile<'a> {
    /// Describes the file `name` in `folder`, which must be a canonical path. The file is not created yet.
    pub(super) fn new(folder: &Path, name: &str, start_folder: &'a Path) -> Self {
        Self { path: folder.join(name), start_folder }
    }

    /// Fails if the path contains a symbolic link, if a parent is not a folder, or if the target is not a regular file.
    pub(super) fn ensure_path_is_safe_to_create(&self) -> Result<(), CliError> {
        for path in self.path.ancestors() {
            let Ok(metadata) = path.symlink_metadata() else { continue };
            let problem = if metadata.is_symlink() {
                "is a symbolic link, which `init` does not follow"
            } else if path == self.path && !metadata.is_file() {
                "is not a regular file"
            } else if path != self.path && !metadata.is_dir() {
                "is not a folder"
            } else {
                continue;
            };
            return Err(CliError::Usage(format!(
                "{} {problem}; move it away first",
                self.relative_to_start_folder(path).display()
            )));
        }
        Ok(())
    }

    /// Writes the file unless it exists, and prints whether it was written or kept. Returns true if the file is new.
    pub(super) fn write_unless_exists(&self, text: &str, summary: &str) -> Result<bool, CliError> {
        self.ensure_path_is_safe_to_create()?;
        match self.create_with_parent_folders(text) {
            Ok(()) => {
                print_paragraph(&format!("Wrote {self} ({summary})."))?;
                Ok(true)
            }
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                if read_file_unless_too_large(&self.path).is_ok_and(|stored| stored == text.as_bytes()) {
                    print_paragraph(&format!("Kept {self}, which is up to date."))?;
                } else {
                    print_paragraph(&format!("Kept {self}, which differs from a new one ({summary})."))?;
                }
                Ok(false)
            }
            Err(error) => {
                // The text is printed so that the user's answers in it are not lost.
                print_bytes(text.as_bytes())?;
                Err(CliError::Run(format!("can't write {self}: {error}; its text is printed above")))
            }
        }
    }

    fn create_with_parent_folders(&self, text: &str) -> io::Result<()> {
        if let Some(folder) = self.path.parent() {
            fs::create_dir_all(folder)?;
        }
        let written = File::create_new(&self.path)?.write_all(text.as_bytes());
        if written.is_err() {
            let _ = fs::remove_file(&self.path); // The next run would keep the partly written file.
        }
        written
    }

    fn relative_to_start_folder<'p>(&self, path: &'p Path) -> &'p Path {
        path.strip_prefix(self.start_folder).unwrap_or(path)
    }
}

impl fmt::Display for NewFile<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", self.relative_to_start_folder(&self.path).display())
    }
}
