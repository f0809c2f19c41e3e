//! Reads a packaged Helm chart, which is a gzipped tar file with one folder. The archive is untrusted, so only regular
//! files are extracted.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Component, Path, PathBuf};

use flate2::read::MultiGzDecoder;
use tar::{Archive, Entry};

use super::archive_limits::{ExceededChartLimit, MAX_BYTES, check_archive_limits, check_path_limits};
use crate::manifests::files::CHART;
use crate::manifests::render::tools::vetted_copy::create_file_with_parents;
use crate::yaml::decode_file;

const MAX_CHART_YAML: u64 = 1 << 20;

/// Returns the text of the `Chart.yaml` in a packaged chart.
pub(crate) fn read_chart_yaml(archive: &Path) -> io::Result<String> {
    for entry in open_size_limited_archive(archive)?.entries()? {
        let entry = entry?;
        if find_file_path_within_chart(&entry)?.is_some_and(|path| path.as_os_str() == CHART) {
            let mut bytes = Vec::new();
            entry.take(MAX_CHART_YAML).read_to_end(&mut bytes)?;
            return Ok(decode_file(&bytes).text.into_owned());
        }
    }
    Err(io::Error::other("it has no Chart.yaml"))
}

/// Writes the chart's files into an empty folder.
pub(crate) fn unpack_chart_archive(archive: &Path, folder: &Path) -> io::Result<()> {
    check_archive_limits(archive).map_err(io::Error::other)?;
    let mut archive = open_size_limited_archive(archive)?;
    for entry in archive.entries()? {
        let mut entry = entry?;
        let Some(path) = find_file_path_within_chart(&entry)? else { continue };
        if io::copy(&mut entry, &mut create_file_with_parents(&folder.join(path))?)? < entry.size() {
            return Err(io::Error::other("it is cut off"));
        }
    }
    // Read to the end, because the gzip checksum comes after the last file.
    let mut rest = archive.into_inner();
    io::copy(&mut rest, &mut io::sink())?;
    if rest.limit() == 0 {
        return Err(io::Error::other(ExceededChartLimit::Bytes));
    }
    Ok(())
}

fn open_size_limited_archive(archive: &Path) -> io::Result<Archive<io::Take<MultiGzDecoder<File>>>> {
    Ok(Archive::new(MultiGzDecoder::new(File::open(archive)?).take(MAX_BYTES)))
}

/// Returns the path of a regular file relative to the chart's folder; `None` for any other archive entry.
fn find_file_path_within_chart(entry: &Entry<impl Read>) -> io::Result<Option<PathBuf>> {
    if !entry.header().entry_type().is_file() {
        return Ok(None);
    }
    check_path_limits(&entry.path_bytes()).map_err(io::Error::other)?;
    let mut names = Vec::new();
    for component in entry.path()?.components() {
        match component {
            Component::Normal(name) => names.push(name.to_owned()),
            Component::CurDir => {}
            _ => return Err(io::Error::other("one of its paths leads out of the chart")),
        }
    }
    Ok((names.len() > 1).then(|| names.iter().skip(1).collect()))
}
