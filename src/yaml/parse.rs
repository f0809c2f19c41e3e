//! Parses the text of one document into objects, and replaces each `List` by its items.

use std::sync::Arc;

use serde_json::Value;

use super::build::{ParsedValues, parse_yaml};
use super::diagnostic::Diagnostic;
use super::misread::find_duplicate_keys;
use super::part::{DocumentRange, has_only_blanks_comments_and_markers};
use super::path::Path;
use super::span::{Position, Span};
use super::syntax_error::{DocumentSyntaxError, truncate_for_message};
use super::tree::{DUPLICATE_KEY_MESSAGE, NormalizedJson};

/// One object of a document: the root value, or an item of a `List`.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct DocumentItem {
    /// The path of the value in the document, such as `items[3]` in a `List`.
    pub(crate) path: Path,
    pub(crate) value: Value,
}

/// The objects of one document, with the errors and notes from parsing it.
#[derive(Debug, Default)]
pub(crate) struct ParsedDocument {
    /// The objects of the document. If a key occurs twice, the last value wins.
    pub(crate) items: Vec<DocumentItem>,
    /// The errors that prevent the document from being parsed.
    pub(crate) errors: Vec<Diagnostic>,
    /// Notes on values that are ignored, such as the first value of a duplicate key.
    pub(crate) notes: Vec<Diagnostic>,
}

/// Parses the document at `range` in the file's `bytes`.
pub(crate) fn parse_document(file: &Arc<str>, bytes: &[u8], range: DocumentRange) -> ParsedDocument {
    let bytes = range.slice_of_file(bytes);
    let text = match std::str::from_utf8(bytes) {
        Ok(text) if has_only_blanks_comments_and_markers(text) => return ParsedDocument::default(),
        Ok(text) => text,
        Err(error) => {
            return ParsedDocument::from_error(
                invalid_utf8_error(bytes, error.valid_up_to()).into_diagnostic(file, range),
            );
        }
    };
    let built = match parse_json_or_yaml(text, file) {
        Ok(built) => built,
        Err(error) => return ParsedDocument::from_error(error.into_diagnostic(file, range)),
    };
    let mut notes = Vec::new();
    if built.has_replaced_keys {
        notes.extend(find_duplicate_keys(text).into_iter().map(|duplicate| duplicate.into_diagnostic(file, range)));
    }
    for (at, key) in built.overrides {
        let message = format!("`<<` overrides the `{}` before it, as in kubectl", truncate_for_message(key));
        let note = Diagnostic::new(Path::default(), message).with_help("move `<<` to the top to keep your own value");
        notes.push(note.with_location(file, Span::empty_at(at).excerpt_to_file_span(range.start_position())));
    }
    ParsedDocument { items: flatten_kubernetes_lists(built.values), errors: Vec::new(), notes }
}

impl ParsedDocument {
    fn from_error(error: Diagnostic) -> Self {
        Self { errors: vec![error], ..Self::default() }
    }
}

fn invalid_utf8_error(bytes: &[u8], valid_up_to: usize) -> DocumentSyntaxError {
    let valid_text = String::from_utf8_lossy(bytes.get(..valid_up_to).unwrap_or_default());
    let span = Span::empty_at(Position::START.advanced_past(&valid_text));
    DocumentSyntaxError {
        span: Some(span),
        message: "not UTF-8".to_owned(),
        help: Some("save it as UTF-8 text".to_owned()),
    }
}

fn parse_json_or_yaml(text: &str, file_name: &str) -> Result<ParsedValues, DocumentSyntaxError> {
    if !text.trim_start().starts_with(['{', '[']) {
        return parse_yaml(text).map_err(|error| DocumentSyntaxError::from_yaml_error(text, &error));
    }
    let json = match parse_json::<false>(text) {
        Err(error) if error.to_string().contains(DUPLICATE_KEY_MESSAGE) => parse_json::<true>(text),
        json => json,
    };
    // Text such as `{a: b}` is not JSON but is valid YAML, so YAML is tried even for a `.json` file.
    match json {
        Ok(built) => Ok(built),
        Err(error) if file_name.ends_with(".json") => {
            parse_yaml(text).map_err(|_| DocumentSyntaxError::from_json_error(text, &error))
        }
        Err(_) => parse_yaml(text).map_err(|error| DocumentSyntaxError::from_yaml_error(text, &error)),
    }
}

fn parse_json<const LENIENT: bool>(text: &str) -> Result<ParsedValues, serde_json::Error> {
    let mut built = ParsedValues { has_replaced_keys: LENIENT, ..ParsedValues::default() };
    for tree in serde_json::Deserializer::from_str(text).into_iter() {
        let NormalizedJson::<LENIENT>(value) = tree?;
        built.values.push(value);
    }
    Ok(built)
}

/// Returns the values with each `List` replaced by its items, and without the documents that are null.
fn flatten_kubernetes_lists(values: Vec<Value>) -> Vec<DocumentItem> {
    let mut items = Vec::new();
    for value in values.into_iter().filter(|value| !value.is_null()) {
        flatten_list_into(value, Path::default(), &mut items);
    }
    items
}

/// Appends `value` to `items`, or its items if it is a `List` or an array, recursively. `kubectl get -o yaml` prints
/// several objects as a `List`.
fn flatten_list_into(mut value: Value, path: Path, items: &mut Vec<DocumentItem>) {
    let (listed, path) = match take_list_items_and_fill_in_kinds(&mut value) {
        Some(listed) => (listed, path.key("items")),
        None => match value {
            Value::Array(listed) => (listed, path),
            value => return items.push(DocumentItem { path, value }),
        },
    };
    for (index, item) in listed.into_iter().enumerate() {
        flatten_list_into(item, path.index(index), items);
    }
}

/// Takes the items out of a `List`; `None` for any other value. The API server sends the items of a typed list such as
/// `PodList` without `kind` and `apiVersion`, so these fields are added.
fn take_list_items_and_fill_in_kinds(value: &mut Value) -> Option<Vec<Value>> {
    let string_field = |key: &str| value.get(key).and_then(Value::as_str).filter(|text| !text.is_empty());
    let (version, kind) =
        (string_field("apiVersion")?.to_owned(), string_field("kind")?.strip_suffix("List")?.to_owned());
    let Some(Value::Array(mut items)) = value.get_mut("items").filter(|items| items.is_array()).map(Value::take) else {
        return None;
    };
    if kind.is_empty() {
        return Some(items);
    }
    for item in items.iter_mut().filter_map(Value::as_object_mut) {
        if !item.contains_key("kind") && !item.contains_key("apiVersion") {
            item.insert("apiVersion".to_owned(), version.as_str().into());
            item.insert("kind".to_owned(), kind.as_str().into());
        }
    }
    Some(items)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::yaml::part::split_documents;

    /// `tests/it/cli/reading.rs` checks the same expected values against kubectl itself.
    #[test]
    fn parses_the_same_values_as_kubectl() {
        let cases: Vec<(String, Value)> =
            serde_json::from_str(include_str!("../../tests/data/kubectl-yaml.json")).unwrap();
        for (text, expected) in cases {
            let part = split_documents(text.as_bytes())[0];
            let read = parse_document(&Arc::from("a.yaml"), text.as_bytes(), part);
            let value = read.items.first().map_or(&Value::Null, |item| &item.value["w"]);
            assert_eq!(*value, expected, "{text}: {:?}", read.errors);
        }
    }

    #[test]
    fn a_merge_that_changes_an_earlier_key_is_noted() {
        let notes = |text: &str| {
            let read = parse_document(&Arc::from("a.yaml"), text.as_bytes(), split_documents(text.as_bytes())[0]);
            read.notes.iter().map(ToString::to_string).collect::<Vec<_>>()
        };
        assert!(notes("a: &a {b: 1}\nc: {b: 2, <<: *a}\n")[0].starts_with("a.yaml:2:11: `<<` overrides the `b`"));
        assert!(notes("a: &a {b: 1}\nc: {<<: *a, b: 2}\nd: {b: 1, <<: *a}\n").is_empty());
    }
}
