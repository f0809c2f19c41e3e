//! The size limits of a packaged chart. They include the archives of its subcharts, which Helm unpacks in memory.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use flate2::read::MultiGzDecoder;
use tar::Archive;

/// The maximum unpacked size of a chart, in bytes. Helm's own limit is 100 MiB.
pub(crate) const MAX_BYTES: u64 = 128 << 20;
/// The maximum number of folders above a file in a chart. Each level of subcharts takes two.
pub(crate) const MAX_FOLDER_DEPTH: usize = 64;
const MAX_ARCHIVE_DEPTH: usize = 16;
const MAX_ENTRIES: usize = 20_000;
const MAX_PATH_BYTES: usize = 4096;

/// The limit on size, entry count, depth or path length that a Helm chart exceeds.
#[derive(Debug, Clone, Copy, thiserror::Error)]
pub(crate) enum ExceededChartLimit {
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

impl ExceededChartLimit {
    /// Returns the exceeded limit that caused an I/O error; `None` if the error has another cause.
    pub(crate) fn from_io_error(error: &io::Error) -> Option<Self> {
        error.get_ref()?.downcast_ref().copied()
    }
}

/// Checks an archive against the limits without writing anything. A damaged archive passes, because unpacking reports
/// the damage.
pub(crate) fn check_archive_limits(archive: &Path) -> Result<(), ExceededChartLimit> {
    match File::open(archive) {
        Ok(mut file) => ArchiveTotals::default().add_archive_contents_and_check_limits(&mut file, 1),
        Err(_) => Ok(()),
    }
}

/// Checks the depth and length of an archive entry's path, which begins with the chart's own folder.
pub(crate) fn check_path_limits(path: &[u8]) -> Result<(), ExceededChartLimit> {
    if path.iter().filter(|byte| is_path_separator(**byte)).count() > MAX_FOLDER_DEPTH + 1 {
        return Err(ExceededChartLimit::FolderDepth);
    }
    if path.len() > MAX_PATH_BYTES { Err(ExceededChartLimit::PathLength) } else { Ok(()) }
}

/// Returns true for a file that Helm unpacks as a subchart.
pub(crate) fn is_packaged_subchart(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "tgz")
        && path.parent().is_some_and(|parent| parent.ends_with("charts"))
}

/// Returns true for `/` and `\`, because Helm also accepts the path separator of Windows.
fn is_path_separator(byte: u8) -> bool {
    matches!(byte, b'/' | b'\\')
}

/// The total number of entries and bytes in an archive, including all nested archives.
#[derive(Default)]
struct ArchiveTotals {
    entries: usize,
    bytes: u64,
}

impl ArchiveTotals {
    fn add_archive_contents_and_check_limits(
        &mut self,
        packed: &mut dyn Read,
        nesting_depth: usize,
    ) -> Result<(), ExceededChartLimit> {
        if nesting_depth > MAX_ARCHIVE_DEPTH {
            return Err(ExceededChartLimit::ArchiveDepth);
        }
        let allowed = MAX_BYTES.saturating_sub(self.bytes);
        let mut archive = Archive::new(MultiGzDecoder::new(packed).take(allowed));
        let mut folders = BTreeSet::new();
        for mut entry in archive.entries().into_iter().flatten().map_while(Result::ok) {
            check_path_limits(&entry.path_bytes())?;
            let path = String::from_utf8_lossy(&entry.path_bytes()).replace('\\', "/");
            self.add_entry_with_new_parents_and_check_limit(&mut folders, &path)?;
            if is_packaged_subchart(Path::new(&path)) {
                self.add_archive_contents_and_check_limits(&mut entry, nesting_depth + 1)?;
            }
        }
        self.bytes += allowed - archive.into_inner().limit();
        if self.bytes >= MAX_BYTES { Err(ExceededChartLimit::Bytes) } else { Ok(()) }
    }

    /// Counts an entry and each parent folder not yet seen, because an archive need not list its folders.
    fn add_entry_with_new_parents_and_check_limit(
        &mut self,
        seen_folders: &mut BTreeSet<String>,
        mut path: &str,
    ) -> Result<(), ExceededChartLimit> {
        self.entries += 1;
        while let Some((folder, _)) = path.rsplit_once('/')
            && seen_folders.insert(folder.to_owned())
        {
            self.entries += 1;
            path = folder;
        }
        if self.entries > MAX_ENTRIES { Err(ExceededChartLimit::Entries) } else { Ok(()) }
    }
}
