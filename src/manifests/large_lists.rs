//! Finds the items of large Lists, such as the output of `kubectl get -A -o yaml`, so that they can be parsed one by
//! one. A fully parsed List takes nine times the memory of its text.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read as _};
use std::path::Path;

use super::read_bounded::max_file_size;
use crate::yaml::{ListScanner, Position, ScannedList};

/// The size in bytes from which a List is parsed item by item. A smaller text is parsed as a whole.
const MIN_SIZE: u64 = 256 << 10;
/// The maximum number of bytes of one line that are read at once. A JSON file may consist of a single line.
const MAX_LINE_CHUNK: u64 = 32 << 10;

/// Finds the List items of a file without loading the whole file; `None` unless the file is large and contains only
/// Lists.
pub(super) fn scan_file_for_large_lists(path: &Path) -> Option<Vec<ScannedList>> {
    let metadata = fs::metadata(path).ok()?;
    if !metadata.is_file() || !(MIN_SIZE..=max_file_size()).contains(&metadata.len()) {
        return None;
    }
    scan_for_list_items(BufReader::new(File::open(path).ok()?.take(metadata.len())), Position::START)
}

/// Finds the List items of one YAML document, which begins at `start` in its file; `None` unless it is a large List.
pub(super) fn scan_document_for_large_lists(text: &str, start: Position) -> Option<Vec<ScannedList>> {
    if (text.len() as u64) < MIN_SIZE { None } else { scan_for_list_items(text.as_bytes(), start) }
}

fn scan_for_list_items(mut text: impl BufRead, start: Position) -> Option<Vec<ScannedList>> {
    let (mut scanner, mut line) = (ListScanner::new(start), Vec::new());
    while text.by_ref().take(MAX_LINE_CHUNK).read_until(b'\n', &mut line).ok()? > 0 {
        scanner.scan_line(&line)?;
        line.clear();
    }
    scanner.into_verified_lists()
}
