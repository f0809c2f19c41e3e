//! Lines and byte ranges of a text.

use std::ops::Range;

/// New text for a range of bytes.
pub(super) type Splice = (Range<usize>, String);

/// Applies splices. Those at one offset keep their order; `None` if two overlap.
pub(super) fn apply_splices(text: &str, mut splices: Vec<Splice>) -> Option<String> {
    splices.sort_by_key(|(range, _)| range.start);
    let (mut edited, mut at) = (String::with_capacity(text.len() + 256), 0);
    for (range, new) in splices {
        edited.push_str(text.get(at..range.start)?);
        edited.push_str(&new);
        at = range.end;
    }
    edited.push_str(text.get(at..)?);
    Some(edited)
}

pub(super) fn before(text: &str, at: usize) -> &str {
    text.get(..at).unwrap_or_default()
}

pub(super) fn after(text: &str, at: usize) -> &str {
    text.get(at..).unwrap_or_default()
}

/// Returns the offset of the line break that ends the line of `at`, or of the end of the text.
pub(super) fn line_end(text: &str, at: usize) -> usize {
    after(text, at).find(['\r', '\n']).map_or(text.len(), |length| at + length)
}

/// Returns the line of `at` up to there.
pub(super) fn line_before(text: &str, at: usize) -> &str {
    before(text, at).rsplit('\n').next().unwrap_or_default()
}

/// Returns the indentation of the line of `at`.
pub(super) fn indentation(text: &str, at: usize) -> &str {
    let line = line_before(text, at);
    before(line, line.len() - line.trim_start_matches([' ', '\t']).len())
}

/// Returns true if only indentation comes before `at` on its line.
pub(super) fn starts_line(text: &str, at: usize) -> bool {
    before(text, at).trim_end_matches([' ', '\t']).ends_with('\n')
}

/// Returns the line break that is used at `at`: a file may mix both kinds.
pub(super) fn newline_at(text: &str, at: usize) -> &'static str {
    let end = line_end(text, at);
    let is_crlf = if end < text.len() { after(text, end).starts_with('\r') } else { text.contains("\r\n") };
    if is_crlf { "\r\n" } else { "\n" }
}
