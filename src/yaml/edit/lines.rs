//! Helpers that find lines in a text by byte offset, and replace byte ranges.

use std::ops::Range;

/// A text replacement: a range of bytes and its new text.
pub(super) type Splice = (Range<usize>, String);

/// Applies text replacements. Replacements at the same offset keep their order. Returns `None` if two overlap.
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

pub(super) fn text_before(text: &str, offset: usize) -> &str {
    text.get(..offset).unwrap_or_default()
}

pub(super) fn text_after(text: &str, offset: usize) -> &str {
    text.get(offset..).unwrap_or_default()
}

/// Returns the offset of the first line break at or after `offset`, or the length of the text if there is none.
pub(super) fn find_line_end(text: &str, offset: usize) -> usize {
    text_after(text, offset).find(['\r', '\n']).map_or(text.len(), |length| offset + length)
}

/// Returns the text from the start of the line up to `offset`.
pub(super) fn line_text_before_offset(text: &str, offset: usize) -> &str {
    text_before(text, offset).rsplit('\n').next().unwrap_or_default()
}

/// Returns the indentation of the line that contains `offset`.
pub(super) fn line_indentation(text: &str, offset: usize) -> &str {
    let line = line_text_before_offset(text, offset);
    text_before(line, line.len() - line.trim_start_matches([' ', '\t']).len())
}

/// Returns true if only indentation comes before `offset` on its line.
pub(super) fn is_first_on_line(text: &str, offset: usize) -> bool {
    text_before(text, offset).trim_end_matches([' ', '\t']).ends_with('\n')
}

/// Returns the line break (LF or CRLF) of the line that contains `offset`. A file may mix both kinds.
pub(super) fn line_ending_style_at(text: &str, offset: usize) -> &'static str {
    let end = find_line_end(text, offset);
    let is_crlf = if end < text.len() { text_after(text, end).starts_with('\r') } else { text.contains("\r\n") };
    if is_crlf { "\r\n" } else { "\n" }
}
