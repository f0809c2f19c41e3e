//! Maps field paths in objects to source locations in files. Only the files that contain a requested field are read
//! again.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::document::{Document, Source};
use super::parallel::map_in_parallel;
use crate::kubernetes::Place;
use crate::yaml::{Inside, Location, Wanted, find_spans};

/// A function that builds the query with which a field is found in a document's YAML text.
type Question = fn(&Document, &Place) -> Wanted;

/// Returns the source location of each field, in the order of `places`. A field that does not exist gets the location
/// of its nearest existing parent.
pub(crate) fn locate_places(places: &[(&Document, &Place)]) -> Vec<Location> {
    locate(places, place_question)
}

/// Returns the source location of each field's value, so that the value can be replaced in the file; `None` for a value
/// that is not written on a single line.
pub(crate) fn locate_values(places: &[(&Document, &Place)]) -> Vec<Option<Location>> {
    let located = locate(places, value_question).into_iter();
    located.map(|location| Some(location).filter(|location| location.span.start != location.span.end)).collect()
}

fn locate(requests: &[(&Document, &Place)], build_query: Question) -> Vec<Location> {
    // Group the requests by file, so that each file is read only once.
    let mut files: BTreeMap<*const Source, Vec<usize>> = BTreeMap::new();
    for (index, (document, _)) in requests.iter().enumerate() {
        files.entry(Arc::as_ptr(&document.source)).or_default().push(index);
    }
    let files: Vec<Vec<usize>> = files.into_values().collect();
    let located = map_in_parallel(&files, |indices| locate_in_file(requests, indices, build_query));
    let mut located: Vec<(usize, Location)> = located.into_iter().flatten().collect();
    located.sort_unstable_by_key(|(index, _)| *index);
    located.into_iter().map(|(_, location)| location).collect()
}

/// Locates the entries of `requests` at `indices`, which all belong to one file. Returns each location with its index.
fn locate_in_file(
    requests: &[(&Document, &Place)],
    indices: &[usize],
    build_query: Question,
) -> Vec<(usize, Location)> {
    let mut parts: BTreeMap<usize, Vec<(usize, &Document, &Place)>> = BTreeMap::new();
    for index in indices {
        if let Some((document, place)) = requests.get(*index) {
            parts.entry(document.part.start).or_default().push((*index, document, place));
        }
    }
    let bytes = match parts.values().flatten().next() {
        Some((_, document, _)) => document.source.read(),
        None => return Vec::new(),
    };
    let mut located = Vec::with_capacity(indices.len());
    for places in parts.into_values() {
        let Some((_, first, _)) = places.first() else { continue };
        let queries: Vec<Wanted> = places.iter().map(|(_, document, place)| build_query(document, place)).collect();
        let spans = find_spans(&bytes, first.part, &queries);
        for ((index, document, _), span) in places.into_iter().zip(spans) {
            located.push((
                index,
                Location { file: Arc::clone(&document.file), span: span.moved_to(document.source.start()) },
            ));
        }
    }
    located
}

fn place_question(document: &Document, place: &Place) -> Wanted {
    let number = |number: u32| usize::try_from(number).ok();
    let inside = match place.line.and_then(number) {
        Some(line) => Inside::Line(line, place.column.and_then(number)),
        None => Inside::Whole,
    };
    Wanted { keys: list_keys(document, place), inside }
}

fn value_question(document: &Document, place: &Place) -> Wanted {
    Wanted { keys: list_keys(document, place), inside: Inside::Value }
}

fn list_keys(document: &Document, place: &Place) -> Vec<String> {
    let mut keys = document.path.keys();
    keys.extend(place.at.segments());
    keys
}
