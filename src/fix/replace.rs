//! Replaces a file in one step, so that no reader and no crash finds half of it.

use std::fs;
use std::io::Write as _;

use super::cause::Cause;
use super::file::EditedFile;

/// Writes the new bytes beside the file that the name leads to, and renames them over it. A symbolic link stays one.
pub(super) fn replace_file(file: &EditedFile) -> Result<(), Cause> {
    if file.old_bytes.is_empty() && fs::symlink_metadata(&*file.name).is_err() {
        return Ok(fs::File::create_new(&*file.name)?.write_all(&file.new_bytes)?);
    }
    let real = fs::canonicalize(&*file.name)?;
    let metadata = fs::metadata(&real)?;
    let mut new = tempfile::Builder::new().prefix(".plimsoll-").tempfile_in(real.parent().unwrap_or(&real))?;
    new.write_all(&file.new_bytes)?;
    #[cfg(unix)]
    {
        use std::os::unix::fs::{MetadataExt as _, fchown};
        // Only root may give a file away; any member of its group can keep that.
        let _ = fchown(new.as_file(), None, Some(metadata.gid()));
        let _ = fchown(new.as_file(), Some(metadata.uid()), None);
    }
    new.as_file().set_permissions(metadata.permissions())?;
    new.as_file().sync_all()?;
    if fs::read(&real)? != file.old_bytes {
        return Err(Cause::ChangedMeanwhile);
    }
    new.persist(&real).map(drop).map_err(|error| Cause::Io(error.error))
}
