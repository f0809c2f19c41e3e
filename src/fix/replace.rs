//! Replaces files atomically, so that neither a concurrent reader nor a crash sees a half-written file. Files whose edits
//! depend on each other are replaced together, or not at all.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use tempfile::TempPath;

use super::cause::FileRefusal;
use super::file::EditedFile;
use super::plan::AppliedFileFix;

/// The files by which a folder's edits depend on each other.
const FOLDER_MARKERS: [&str; 4] = ["Chart.yaml", "kustomization.yaml", "kustomization.yml", "Kustomization"];

/// Groups the files that are in one chart or overlay, or that are edited for one workload.
pub(super) fn group_dependent_files(files: Vec<EditedFile>, fixes: &[AppliedFileFix]) -> Vec<Vec<EditedFile>> {
    let mut keys_by_file: BTreeMap<&str, Vec<PathBuf>> = BTreeMap::new();
    for fix in fixes {
        keys_by_file.entry(&fix.changed_file).or_default().push(PathBuf::from(&*fix.file));
    }
    let mut groups: Vec<Vec<EditedFile>> = Vec::new();
    // Each group leads to the one that it has joined, or to itself.
    let (mut joined, mut group_of_key): (Vec<usize>, BTreeMap<PathBuf, usize>) = (Vec::new(), BTreeMap::new());
    for file in files {
        let (own, path) = (groups.len(), std::path::absolute(&*file.name).unwrap_or_default());
        let mut keys = keys_by_file.remove(&*file.name).unwrap_or_default();
        let folders = path.ancestors().skip(1);
        keys.extend(
            folders.filter(|folder| FOLDER_MARKERS.iter().any(|name| folder.join(name).is_file())).map(Path::to_owned),
        );
        groups.push(vec![file]);
        joined.push(own);
        for key in keys {
            let mut other = group_of_key.insert(key, own).unwrap_or(own);
            while joined[other] != other {
                other = joined[other];
            }
            if other != own {
                joined[other] = own;
                let earlier = std::mem::take(&mut groups[other]);
                groups[own].splice(..0, earlier);
            }
        }
    }
    groups.retain(|group| !group.is_empty());
    groups
}

/// Replaces all `files`, or else returns the one that can't be replaced, and leaves all as they were.
pub(super) fn replace_together(files: &[EditedFile]) -> Result<(), (&EditedFile, FileRefusal)> {
    let mut staged = Vec::new();
    for (index, file) in files.iter().enumerate() {
        let needs_way_back = index + 1 < files.len();
        staged.push(StagedFile::new(file, needs_way_back).map_err(|cause| (file, cause))?);
    }
    let mut replaced: Vec<(PathBuf, Option<TempPath>)> = Vec::new();
    for (file, StagedFile { path, new, old, is_new }) in files.iter().zip(staged) {
        let renamed = if is_new { new.persist_noclobber(&path) } else { new.persist(&path) };
        if let Err(error) = renamed {
            // Neither step needs room on the disk.
            for (path, old) in replaced {
                let _ = match old {
                    Some(old) => old.persist(path).map_err(|error| error.error),
                    None => fs::remove_file(path),
                };
            }
            return Err((file, FileRefusal::Io(error.error)));
        }
        replaced.push((path, old));
    }
    Ok(())
}

/// The new bytes of a file in a temporary file beside it. For a symbolic link, the target is replaced.
struct StagedFile {
    path: PathBuf,
    new: TempPath,
    /// A copy of the file as it is, if there is one and a later failure may need it.
    old: Option<TempPath>,
    is_new: bool,
}

impl StagedFile {
    fn new(file: &EditedFile, needs_way_back: bool) -> Result<Self, FileRefusal> {
        if file.old_bytes.is_empty() && fs::symlink_metadata(&*file.name).is_err() {
            let path = std::path::absolute(&*file.name)?;
            return Ok(Self { new: write_beside(&path, &file.new_bytes, None)?, path, old: None, is_new: true });
        }
        let path = fs::canonicalize(&*file.name)?;
        let metadata = fs::metadata(&path)?;
        let new = write_beside(&path, &file.new_bytes, Some(&metadata))?;
        let old = needs_way_back.then(|| write_beside(&path, &file.old_bytes, Some(&metadata))).transpose()?;
        if fs::read(&path)? != file.old_bytes {
            return Err(FileRefusal::ChangedMeanwhile);
        }
        Ok(Self { path, new, old, is_new: false })
    }
}

/// Writes a temporary file into the folder of `path`, with the owner and mode of `original`.
fn write_beside(path: &Path, bytes: &[u8], original: Option<&fs::Metadata>) -> std::io::Result<TempPath> {
    let mut builder = tempfile::Builder::new();
    #[cfg(unix)]
    if original.is_none() {
        builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o666));
    }
    let mut temporary = builder.prefix(".plimsoll-").tempfile_in(path.parent().unwrap_or(path))?;
    temporary.write_all(bytes)?;
    if let Some(metadata) = original {
        #[cfg(unix)]
        {
            use std::os::unix::fs::{MetadataExt as _, fchown};
            // The group is set separately: only root may change a file's owner, but any member of the group may set the
            // group.
            let _ = fchown(temporary.as_file(), None, Some(metadata.gid()));
            let _ = fchown(temporary.as_file(), Some(metadata.uid()), None);
        }
        temporary.as_file().set_permissions(metadata.permissions())?;
    }
    temporary.as_file().sync_all()?;
    Ok(temporary.into_temp_path())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edit(path: &Path, old: &str) -> EditedFile {
        EditedFile {
            name: path.to_str().unwrap().into(),
            old_bytes: old.into(),
            new_bytes: b"new".into(),
            old_text: old.to_owned(),
            new_text: "new".to_owned(),
        }
    }

    #[test]
    fn a_failure_at_any_step_leaves_every_file_as_it_was() {
        let folder = tempfile::tempdir().unwrap();
        let [kept, added] = ["kept.yaml", "added.yaml"].map(|name| folder.path().join(name));
        fs::write(&kept, "old").unwrap();
        // The first can't be staged. The second is staged, and its name is taken by the time of its rename.
        for last in [folder.path().join("missing/last.yaml"), added.clone()] {
            let files = [edit(&kept, "old"), edit(&added, ""), edit(&last, "")];
            assert!(replace_together(&files).is_err());
            assert_eq!(fs::read_to_string(&kept).unwrap(), "old");
            assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
        }
        assert!(replace_together(&[edit(&kept, "old"), edit(&added, "")]).is_ok());
        assert_eq!([&kept, &added].map(|path| fs::read_to_string(path).unwrap()), ["new", "new"]);
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 2);
    }

    #[test]
    fn the_files_of_one_chart_are_one_group() {
        let folder = tempfile::tempdir().unwrap();
        for chart in ["a", "b"] {
            fs::create_dir(folder.path().join(chart)).unwrap();
            fs::write(folder.path().join(chart).join("Chart.yaml"), "").unwrap();
        }
        let names = ["a/templates/_helpers.tpl", "b/values.yaml", "a/values.yaml", "plain.yaml"];
        let groups = group_dependent_files(names.map(|name| edit(&folder.path().join(name), "old")).into(), &[]);
        assert_eq!(groups.iter().map(Vec::len).collect::<Vec<_>>(), [1, 2, 1]);
    }
}
