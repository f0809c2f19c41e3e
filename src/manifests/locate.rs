//! Maps field paths in objects to source locations in files. Only the files that contain a requested field are read
//! again.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::document::{DocumentSource, ManifestDocument};
use super::parallel::map_in_parallel;
use crate::kubernetes::Place;
use crate::yaml::{Location, ScalarPart, SpanQuery, find_spans};

/// A function that builds the query with which a field is found in a document's YAML text.
type SpanQueryBuilder = fn(&ManifestDocument, &Place) -> SpanQuery;

/// Returns the source location of each field, in the order of `places`. A field that does not exist gets the location
/// of its nearest existing parent.
pub(crate) fn locate_places(places: &[(&ManifestDocument, &Place)]) -> Vec<Location> {
    locate_places_with_query_builder(places, build_span_query_for_place)
}

/// Returns the source location of each field's value, so that the value can be replaced in the file; `None` for a value
/// that is not written on a single line.
pub(crate) fn locate_single_line_values(places: &[(&ManifestDocument, &Place)]) -> Vec<Option<Location>> {
    let located = locate_places_with_query_builder(places, build_span_query_for_value).into_iter();
    located.map(|location| Some(location).filter(|location| location.span.start != location.span.end)).collect()
}

fn locate_places_with_query_builder(
    requests: &[(&ManifestDocument, &Place)],
    build_query: SpanQueryBuilder,
) -> Vec<Location> {
    // Group the requests by file, so that each file is read only once.
    let mut files: BTreeMap<*const DocumentSource, Vec<usize>> = BTreeMap::new();
    for (index, (document, _)) in requests.iter().enumerate() {
        files.entry(Arc::as_ptr(&document.source)).or_default().push(index);
    }
    let files: Vec<Vec<usize>> = files.into_values().collect();
    let located = map_in_parallel(&files, |indices| locate_places_in_one_file(requests, indices, build_query));
    let mut located: Vec<(usize, Location)> = located.into_iter().flatten().collect();
    located.sort_unstable_by_key(|(index, _)| *index);
    located.into_iter().map(|(_, location)| location).collect()
}

/// Locates the entries of `requests` at `indices`, which all belong to one file. Returns each location with its index.
fn locate_places_in_one_file(
    requests: &[(&ManifestDocument, &Place)],
    indices: &[usize],
    build_query: SpanQueryBuilder,
) -> Vec<(usize, Location)> {
    let mut parts: BTreeMap<usize, Vec<(usize, &ManifestDocument, &Place)>> = BTreeMap::new();
    for index in indices {
        if let Some((document, place)) = requests.get(*index) {
            parts.entry(document.part.start).or_default().push((*index, document, place));
        }
    }
    let bytes = match parts.values().flatten().next() {
        Some((_, document, _)) => document.source.read_all_bytes(),
        None => return Vec::new(),
    };
    let mut located = Vec::with_capacity(indices.len());
    for places in parts.into_values() {
        let Some((_, first, _)) = places.first() else { continue };
        let queries: Vec<SpanQuery> = places.iter().map(|(_, document, place)| build_query(document, place)).collect();
        let spans = find_spans(&bytes, first.part, &queries);
        for ((index, document, _), span) in places.into_iter().zip(spans) {
            located.push((
                index,
                Location {
                    file: Arc::clone(&document.file),
                    span: span.excerpt_to_file_span(document.source.start_position_in_file()),
                },
            ));
        }
    }
    located
}

fn build_span_query_for_place(document: &ManifestDocument, place: &Place) -> SpanQuery {
    let number = |number: u32| usize::try_from(number).ok();
    let inside = match place.line.and_then(number) {
        Some(line) => ScalarPart::Line(line, place.column.and_then(number)),
        None => ScalarPart::Whole,
    };
    SpanQuery { keys: list_keys_from_document_root(document, place), inside }
}

fn build_span_query_for_value(document: &ManifestDocument, place: &Place) -> SpanQuery {
    SpanQuery { keys: list_keys_from_document_root(document, place), inside: ScalarPart::Value }
}

fn list_keys_from_document_root(document: &ManifestDocument, place: &Place) -> Vec<String> {
    let mut keys = document.path.to_key_strings();
    keys.extend(place.at.segments());
    keys
}
