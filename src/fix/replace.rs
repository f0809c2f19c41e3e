//! Replaces a file atomically, so that neither a concurrent reader nor a crash sees a half-written file.

use std::fs;
use std::io::Write as _;

use super::cause::FileRefusal;
use super::file::EditedFile;

/// Writes the new bytes to a temporary file, and renames it over the original. For a symbolic link, the target is
/// replaced and the link is kept.
pub(super) fn replace_file_atomically(file: &EditedFile) -> Result<(), FileRefusal> {
    if file.old_bytes.is_empty() && fs::symlink_metadata(&*file.name).is_err() {
        return Ok(fs::File::create_new(&*file.name)?.write_all(&file.new_bytes)?);
    }
    let real_path = fs::canonicalize(&*file.name)?;
    let metadata = fs::metadata(&real_path)?;
    let mut temporary =
        tempfile::Builder::new().prefix(".plimsoll-").tempfile_in(real_path.parent().unwrap_or(&real_path))?;
    temporary.write_all(&file.new_bytes)?;
    #[cfg(unix)]
    {
        use std::os::unix::fs::{MetadataExt as _, fchown};
        // The group is set separately: only root may change a file's owner, but any member of the group may set the
        // group.
        let _ = fchown(temporary.as_file(), None, Some(metadata.gid()));
        let _ = fchown(temporary.as_file(), Some(metadata.uid()), None);
    }
    temporary.as_file().set_permissions(metadata.permissions())?;
    temporary.as_file().sync_all()?;
    if fs::read(&real_path)? != file.old_bytes {
        return Err(FileRefusal::ChangedMeanwhile);
    }
    temporary.persist(&real_path).map(drop).map_err(|error| FileRefusal::Io(error.error))
}
