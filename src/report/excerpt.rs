//! Extracts the source lines that a report shows for findings. An excerpt is safe to print: it has no password and no
//! control character, and a long line is cut.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::kubernetes::to_printable_line;
use crate::redis::{ELLIPSIS, find_offset_of_trailing_yaml_key, find_password_free_prefix};
use crate::yaml::{Location, Span};

/// The maximum number of bytes of a line that an excerpt shows on each side of the start of a finding's location.
const MAX_CONTEXT_BYTES: usize = 120;

/// The excerpts of a report, by their locations.
pub(crate) type Excerpts = BTreeMap<Location, Excerpt>;

/// The printable text of the source line on which a location starts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Excerpt {
    pub(super) text: String,
    /// The bytes of `text` that the location covers.
    pub(super) highlighted: Range<usize>,
}

/// A request for the source excerpt at one location.
pub(crate) struct ExcerptRequest<'a> {
    pub(crate) location: &'a Location,
    /// The word of a Redis configuration that the finding's message already quotes.
    pub(crate) quoted: Option<&'a str>,
}

/// Extracts the requested excerpts from one file, in one pass over its text.
pub(crate) fn extract_source_excerpts(file_text: &str, wanted: &[ExcerptRequest]) -> Vec<(Location, Excerpt)> {
    let mut by_line: Vec<&ExcerptRequest> = wanted.iter().collect();
    by_line.sort_by_key(|wanted| wanted.location.span.start.line);
    let mut by_line = by_line.into_iter().peekable();
    let (mut excerpts, mut start) = (Vec::with_capacity(wanted.len()), 0);
    for (number, line) in (1..).zip(file_text.split_inclusive('\n')) {
        while let Some(wanted) = by_line.next_if(|wanted| wanted.location.span.start.line <= number) {
            let line = start..start + line.trim_end_matches(['\n', '\r']).len();
            let excerpt = Excerpt::extract_redacted_line(file_text, line, wanted.location.span, wanted.quoted);
            excerpts.extend(excerpt.map(|excerpt| (wanted.location.clone(), excerpt)));
        }
        if by_line.peek().is_none() {
            break;
        }
        start += line.len();
    }
    excerpts
}

impl Excerpt {
    /// Returns the line of `span` with possible passwords cut off; `None` if `span` is not on the line, or is the start
    /// of a file or object, which is not worth showing.
    fn extract_redacted_line(
        file_text: &str,
        line_bytes: Range<usize>,
        span: Span,
        quoted_config_word: Option<&str>,
    ) -> Option<Self> {
        let place = clip_span_to_line(file_text, &line_bytes, span).filter(|place| !place.is_empty())?;
        let end = file_text.floor_char_boundary(line_bytes.end.min(place.start + MAX_CONTEXT_BYTES));
        if file_text[place.start..end].trim_start_matches(['{', '"', ' ']).starts_with("apiVersion") {
            return None;
        }
        let mut shown = String::new();
        let mut from = line_bytes.start;
        let is_near = place.start - line_bytes.start <= MAX_CONTEXT_BYTES;
        let mut harmless = is_near.then(|| {
            find_password_free_prefix(context_before_offset(file_text, from), &file_text[from..end], quoted_config_word)
        });
        // The text that is safe to print may end before the finding's value. The excerpt then skips ahead to that value
        // and its key.
        if harmless
            .is_none_or(|harmless| has_alphanumeric_character(file_text.get(from + harmless.length..place.start)))
        {
            let head = harmless.map_or("", |harmless| &file_text[from..from + harmless.length]);
            shown = format!("{} ", append_marker_after_space(head, ELLIPSIS));
            let before = context_before_offset(file_text, place.start);
            let key = find_offset_of_trailing_yaml_key(before).map(|key| place.start - before.len() + key);
            from = key.filter(|key| *key >= from + head.len()).unwrap_or(place.start);
            harmless = Some(find_password_free_prefix(
                context_before_offset(file_text, from),
                &file_text[from..end],
                quoted_config_word,
            ));
        }
        let harmless = harmless?;
        let cut = from + harmless.length;
        let rest = harmless.rest_marker.or((end < line_bytes.end).then_some(ELLIPSIS));
        let [start, stop] = [place.start, place.end].map(|at| at.clamp(from, cut));
        shown.push_str(&to_printable_line(&file_text[from..start]));
        let mut marked = shown.len()..shown.len();
        shown.push_str(&to_printable_line(&file_text[start..stop]));
        marked.end = shown.len();
        shown.push_str(&to_printable_line(&file_text[stop..cut]));
        if let Some(rest) = rest {
            shown = append_marker_after_space(&shown, rest);
            if marked.is_empty() {
                marked = shown.len() - rest.len()..shown.len();
            }
        }
        (!shown.replace(ELLIPSIS, "").trim().is_empty()).then_some(Self { text: shown, highlighted: marked })
    }
}

/// Returns the byte range of the part of `span` that lies on `line`; `None` if `span` does not start there.
fn clip_span_to_line(file_text: &str, line_bytes: &Range<usize>, span: Span) -> Option<Range<usize>> {
    let start = span.start.byte;
    if !line_bytes.contains(&start) || !file_text.is_char_boundary(start) {
        return None; // The file has changed since it was read.
    }
    Some(start..file_text.floor_char_boundary(span.end.byte.clamp(start, line_bytes.end)))
}

fn context_before_offset(text: &str, offset: usize) -> &str {
    &text[text.ceil_char_boundary(offset.saturating_sub(MAX_CONTEXT_BYTES))..offset]
}

fn has_alphanumeric_character(text: Option<&str>) -> bool {
    text.is_some_and(|text| text.contains(char::is_alphanumeric))
}

/// Appends `marker` to the printable form of `text`, separated by a space if one is needed.
fn append_marker_after_space(text: &str, marker: &str) -> String {
    let space = if text.is_empty() || text.ends_with([' ', '\t']) { "" } else { " " };
    format!("{}{space}{marker}", to_printable_line(text))
}
