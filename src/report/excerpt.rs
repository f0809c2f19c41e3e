//! Source lines for findings. An excerpt holds only what may be printed: no password, no control character, no long line.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::kubernetes::printable;
use crate::redis::{ELLIPSIS, find_harmless, find_last_key};
use crate::yaml::{Location, Span};

/// The most bytes of a line that are shown before a place, and from it on.
const REACH: usize = 120;

/// The excerpts of a report, by their locations.
pub(crate) type Excerpts = BTreeMap<Location, Excerpt>;

/// The first line of a location.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Excerpt {
    pub(super) text: String,
    /// The bytes of `text` that the location covers.
    pub(super) marked: Range<usize>,
}

/// A location to take an excerpt of.
pub(crate) struct WantedExcerpt<'a> {
    pub(crate) location: &'a Location,
    /// The word of a configuration that the finding's message shows.
    pub(crate) quoted: Option<&'a str>,
}

/// Takes the excerpts of one file, in one pass over its text.
pub(crate) fn take_excerpts(text: &str, wanted: &[WantedExcerpt]) -> Vec<(Location, Excerpt)> {
    let mut by_line: Vec<&WantedExcerpt> = wanted.iter().collect();
    by_line.sort_by_key(|wanted| wanted.location.span.start.line);
    let mut by_line = by_line.into_iter().peekable();
    let (mut excerpts, mut start) = (Vec::with_capacity(wanted.len()), 0);
    for (number, line) in (1..).zip(text.split_inclusive('\n')) {
        while let Some(wanted) = by_line.next_if(|wanted| wanted.location.span.start.line <= number) {
            let line = start..start + line.trim_end_matches(['\n', '\r']).len();
            let excerpt = Excerpt::take(text, line, wanted.location.span, wanted.quoted);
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
    /// Returns `None` for the start of a file or object, which tells nothing, and for a span that is not on the line.
    fn take(text: &str, line: Range<usize>, span: Span, quoted: Option<&str>) -> Option<Self> {
        let place = find_place(text, &line, span).filter(|place| !place.is_empty())?;
        let end = text.floor_char_boundary(line.end.min(place.start + REACH));
        if text[place.start..end].trim_start_matches(['{', '"', ' ']).starts_with("apiVersion") {
            return None;
        }
        let mut shown = String::new();
        let mut from = line.start;
        let is_near = place.start - line.start <= REACH;
        let mut harmless = is_near.then(|| find_harmless(text_before(text, from), &text[from..end], quoted));
        // A word before the place may end the harmless part. The place and its key are then shown on their own.
        if harmless.is_none_or(|harmless| has_words(text.get(from + harmless.length..place.start))) {
            let head = harmless.map_or("", |harmless| &text[from..from + harmless.length]);
            shown = format!("{} ", join(head, ELLIPSIS));
            let before = text_before(text, place.start);
            let key = find_last_key(before).map(|key| place.start - before.len() + key);
            from = key.filter(|key| *key >= from + head.len()).unwrap_or(place.start);
            harmless = Some(find_harmless(text_before(text, from), &text[from..end], quoted));
        }
        let harmless = harmless?;
        let cut = from + harmless.length;
        let rest = harmless.rest.or((end < line.end).then_some(ELLIPSIS));
        let [start, stop] = [place.start, place.end].map(|at| at.clamp(from, cut));
        shown.push_str(&printable(&text[from..start]));
        let mut marked = shown.len()..shown.len();
        shown.push_str(&printable(&text[start..stop]));
        marked.end = shown.len();
        shown.push_str(&printable(&text[stop..cut]));
        if let Some(rest) = rest {
            shown = join(&shown, rest);
            if marked.is_empty() {
                marked = shown.len() - rest.len()..shown.len();
            }
        }
        (!shown.replace(ELLIPSIS, "").trim().is_empty()).then_some(Self { text: shown, marked })
    }
}

/// Returns the bytes of a span that are on its first line.
fn find_place(text: &str, line: &Range<usize>, span: Span) -> Option<Range<usize>> {
    let start = span.start.byte;
    if !line.contains(&start) || !text.is_char_boundary(start) {
        return None; // The file has changed since it was read.
    }
    Some(start..text.floor_char_boundary(span.end.byte.clamp(start, line.end)))
}

fn text_before(text: &str, at: usize) -> &str {
    &text[text.ceil_char_boundary(at.saturating_sub(REACH))..at]
}

fn has_words(text: Option<&str>) -> bool {
    text.is_some_and(|text| text.contains(char::is_alphanumeric))
}

/// Appends a marker as a word of its own.
fn join(text: &str, marker: &str) -> String {
    let space = if text.is_empty() || text.ends_with([' ', '\t']) { "" } else { " " };
    format!("{}{space}{marker}", printable(text))
}
