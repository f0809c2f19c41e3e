//! Finds the items of large Lists, such as the output of `kubectl get -A -o yaml`, so that they can be parsed one by
//! one. A fully parsed List takes nine times the memory of its text.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read as _};
use std::path::Path;

use super::read_bounded::max_file_size;
use crate::yaml::{KubernetesListScanner, Position, ScannedList};

/// The size in bytes from which a List is parsed item by item. A smaller text is parsed as a whole.
const MIN_SIZE: u64 = 256 << 10;
/// The maximum number of bytes of one line that are read at once. A JSON file may consist of a single line.
const MAX_LINE_CHUNK: u64 = 32 << 10;

/// Finds the List items of a file without loading the whole file; `None` unless the file is large and contains only
/// Lists.
pub(super) fn find_list_item_ranges_if_file_is_large(path: &Path) -> Option<Vec<ScannedList>> {
    let metadata = fs::metadata(path).ok()?;
    if !metadata.is_file() || !(MIN_SIZE..=max_file_size()).contains(&metadata.len()) {
        return None;
    }
    find_kubernetes_list_item_ranges(BufReader::new(File::open(path).ok()?.take(metadata.len())), Position::START)
}

/// Finds the List items of one YAML document, which begins at `start` in its file; `None` unless it is a large List.
pub(super) fn find_list_item_ranges_if_document_is_large(text: &str, start: Position) -> Option<Vec<ScannedList>> {
    if (text.len() as u64) < MIN_SIZE { None } else { find_kubernetes_list_item_ranges(text.as_bytes(), start) }
}

fn find_kubernetes_list_item_ranges(mut text: impl BufRead, start: Position) -> Option<Vec<ScannedList>> {
    let (mut scanner, mut line) = (KubernetesListScanner::new(start), Vec::new());
    while text.by_ref().take(MAX_LINE_CHUNK).read_until(b'\n', &mut line).ok()? > 0 {
        scanner.scan_line_or_give_up(&line)?;
        line.clear();
    }
    scanner.into_lists_if_parser_confirms_them()
}
