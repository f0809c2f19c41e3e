//! The limits of a packaged chart. They count the archives of its subcharts too, which Helm unpacks in memory.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use flate2::read::MultiGzDecoder;
use tar::Archive;

/// Helm's own limit on an unpacked chart is 100 MiB.
pub(crate) const MAX_BYTES: u64 = 128 << 20;
/// The folders above one file. Each level of subcharts takes two.
pub(crate) const MAX_FOLDER_DEPTH: usize = 64;
const MAX_ARCHIVE_DEPTH: usize = 16;
const MAX_ENTRIES: usize = 20_000;
const MAX_PATH_BYTES: usize = 4096;

/// The limit that a chart exceeds.
#[derive(Debug, Clone, Copy, thiserror::Error)]
pub(crate) enum Excess {
    #[error("it nests folders more than {MAX_FOLDER_DEPTH} deep, which is the limit for a chart")]
    FolderDepth,
    #[error("it nests archives more than {MAX_ARCHIVE_DEPTH} deep, which is the limit for a chart")]
    ArchiveDepth,
    #[error("it has more than {MAX_ENTRIES} files and folders, which is the limit for a packaged chart")]
    Entries,
    #[error("it has a path of more than {MAX_PATH_BYTES} bytes, which is the limit for a packaged chart")]
    PathLength,
    #[error("it holds more than {} MiB, which is the limit for a packaged chart", MAX_BYTES >> 20)]
    Bytes,
}

impl Excess {
    /// Finds the cause of an error, if that is a limit.
    pub(crate) fn of(error: &io::Error) -> Option<Self> {
        error.get_ref()?.downcast_ref().copied()
    }
}

/// Reads an archive without writing anything. Damage is no error here: whoever unpacks the archive reports it.
pub(crate) fn check_archive(archive: &Path) -> Result<(), Excess> {
    match File::open(archive) {
        Ok(mut file) => Totals::default().add_archive(&mut file, 1),
        Err(_) => Ok(()),
    }
}

/// Checks the path of an entry, which begins with the chart's own folder.
pub(crate) fn check_path(path: &[u8]) -> Result<(), Excess> {
    if path.iter().filter(|byte| is_separator(**byte)).count() > MAX_FOLDER_DEPTH + 1 {
        return Err(Excess::FolderDepth);
    }
    if path.len() > MAX_PATH_BYTES { Err(Excess::PathLength) } else { Ok(()) }
}

/// Returns true for a file that Helm unpacks as a subchart.
pub(crate) fn is_packaged_subchart(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "tgz")
        && path.parent().is_some_and(|it| it.ends_with("charts"))
}

/// Helm also takes the separator of Windows.
fn is_separator(byte: u8) -> bool {
    matches!(byte, b'/' | b'\\')
}

/// The contents of an archive and of all archives in it.
#[derive(Default)]
struct Totals {
    entries: usize,
    bytes: u64,
}

impl Totals {
    fn add_archive(&mut self, packed: &mut dyn Read, depth: usize) -> Result<(), Excess> {
        if depth > MAX_ARCHIVE_DEPTH {
            return Err(Excess::ArchiveDepth);
        }
        let allowed = MAX_BYTES.saturating_sub(self.bytes);
        let mut archive = Archive::new(MultiGzDecoder::new(packed).take(allowed));
        let mut folders = BTreeSet::new();
        for mut entry in archive.entries().into_iter().flatten().map_while(Result::ok) {
            check_path(&entry.path_bytes())?;
            let path = String::from_utf8_lossy(&entry.path_bytes()).replace('\\', "/");
            self.add_path(&mut folders, &path)?;
            if is_packaged_subchart(Path::new(&path)) {
                self.add_archive(&mut entry, depth + 1)?;
            }
        }
        self.bytes += allowed - archive.into_inner().limit();
        if self.bytes >= MAX_BYTES { Err(Excess::Bytes) } else { Ok(()) }
    }

    /// Counts an entry, and the new folders above it: an archive need not list them.
    fn add_path(&mut self, folders: &mut BTreeSet<String>, mut path: &str) -> Result<(), Excess> {
        self.entries += 1;
        while let Some((folder, _)) = path.rsplit_once('/')
            && folders.insert(folder.to_owned())
        {
            self.entries += 1;
            path = folder;
        }
        if self.entries > MAX_ENTRIES { Err(Excess::Entries) } else { Ok(()) }
    }
}
