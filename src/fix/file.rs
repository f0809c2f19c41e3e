//! Writes changed objects into the text of their file, and verifies the result by parsing it again.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::de::IgnoredAny;
use serde_json::Value;

use super::cause::FileRefusal;
use crate::kubernetes::ObjectRef;
use crate::manifests::ManifestDocument;
use crate::yaml::{
    self, Diagnostic, DocumentRange, EditError, ObjectEdit, Position, Span, parse_document, split_documents,
};

/// An object as it was read (`old`), and the `document` that contains its fixed version.
pub(super) struct ChangedDocument<'a> {
    pub(super) old: &'a Value,
    pub(super) document: &'a ManifestDocument,
    /// The new objects to insert after this document.
    pub(super) added: Vec<&'a Value>,
}

/// A file before and after its fixes.
pub(crate) struct EditedFile {
    pub(crate) name: Arc<str>,
    pub(crate) old_bytes: Vec<u8>,
    pub(crate) new_bytes: Vec<u8>,
    pub(crate) old_text: String,
    pub(crate) new_text: String,
}

/// Edits the YAML documents of a file that contain changed objects. All other bytes are copied unchanged.
pub(super) fn write_changed_objects_into_file_text(
    file_name: &Arc<str>,
    bytes: Vec<u8>,
    changed: &[ChangedDocument],
) -> Result<EditedFile, Box<Diagnostic>> {
    let decoded = yaml::decode_file(&bytes);
    let text: &str = &decoded.text;
    let mut pending: PendingObjectsByLine = BTreeMap::new();
    for change in changed {
        let (line, path) = change.document.start_line_and_yaml_path();
        pending.entry(line).or_default().entry(make_object_key(&path, change.old)).or_default().push(change);
    }
    let (mut edited, mut copied) = (String::with_capacity(text.len() + 256), 0);
    for part in split_documents(text.as_bytes()) {
        let Some(objects) = pending.get_mut(&part.line) else { continue };
        for piece in split_concatenated_json_values(text, part) {
            edited.push_str(text.get(copied..piece.start).unwrap_or_default());
            edited.push_str(&edit_document_text(file_name, text, piece, objects)?);
            copied = piece.end;
        }
    }
    edited.push_str(text.get(copied..).unwrap_or_default());
    if pending.values().flat_map(BTreeMap::values).any(|remaining| !remaining.is_empty()) {
        return Err(FileRefusal::ChangedMeanwhile.to_diagnostic(file_name).into());
    }
    let new_bytes = decoded.encode(&edited).map_err(|error| FileRefusal::Encoding(error).to_diagnostic(file_name))?;
    let old_text = decoded.text.into_owned();
    Ok(EditedFile { name: Arc::clone(file_name), old_bytes: bytes, new_bytes, old_text, new_text: edited })
}

/// The changed objects by the first line of their document.
type PendingObjectsByLine<'a> = BTreeMap<usize, ObjectsByIdentity<'a>>;
/// The changed objects of one document by their path, kind and name.
type ObjectsByIdentity<'a> = BTreeMap<(yaml::Path, String, String), Vec<&'a ChangedDocument<'a>>>;

fn make_object_key(path: &yaml::Path, object: &Value) -> (yaml::Path, String, String) {
    let ObjectRef { kind, name, .. } = ObjectRef::of(object);
    (path.clone(), kind, name)
}

/// Splits a document into its JSON values if it has several in a row, as in the output of `jq -c`.
pub(super) fn split_concatenated_json_values(text: &str, part: DocumentRange) -> Vec<DocumentRange> {
    let written = text.get(part.start..part.end).unwrap_or_default();
    if !written.trim_start().starts_with(['{', '[']) {
        return vec![part];
    }
    let mut values = serde_json::Deserializer::from_str(written).into_iter::<IgnoredAny>();
    let mut pieces: Vec<DocumentRange> = Vec::new();
    while let Some(value) = values.next() {
        if value.is_err() {
            return vec![part];
        }
        let start = pieces.last().map_or(part.start, |last| last.end);
        pieces.push(DocumentRange { start, end: part.start + values.byte_offset(), ..part });
    }
    if let Some(last) = pieces.last_mut() {
        last.end = part.end;
    }
    pieces
}

/// Returns the text of one document with the matching changes from `objects` applied, and removes those from `objects`.
fn edit_document_text(
    file_name: &Arc<str>,
    text: &str,
    part: DocumentRange,
    objects: &mut ObjectsByIdentity,
) -> Result<String, Box<Diagnostic>> {
    let written = text.get(part.start..part.end).unwrap_or_default();
    let mut items = parse_document(file_name, text.as_bytes(), part).items;
    let mut old_values = Vec::new();
    let mut added = Vec::new();
    for (index, item) in items.iter_mut().enumerate() {
        let Some(candidates) = objects.get_mut(&make_object_key(&item.path, &item.value)) else { continue };
        let Some(position) = candidates
            .iter()
            .position(|change| restore_written_api_version_and_namespace(change.old, &item.value) == item.value)
        else {
            continue;
        };
        let changed = candidates.remove(position);
        for object in &changed.added {
            let mut new_object = restore_written_api_version_and_namespace(object, &item.value);
            new_object["apiVersion"] = object["apiVersion"].clone();
            added.push(new_object);
        }
        let new = restore_written_api_version_and_namespace(changed.document.load_object(), &item.value);
        old_values.push((index, std::mem::replace(&mut item.value, new)));
    }
    let mut changes = Vec::with_capacity(old_values.len());
    for (index, old) in &old_values {
        changes.extend(items.get(*index).map(|item| ObjectEdit {
            keys: item.path.to_key_strings(),
            old,
            new: &item.value,
        }));
    }
    if changes.is_empty() {
        return Ok(written.to_owned());
    }
    let edited = yaml::edit_document(written, &changes)
        .map_err(|error| make_edit_error_diagnostic(file_name, text, part, error))?;
    let parts = split_documents(edited.as_bytes()).into_iter();
    let read: Vec<_> = parts.flat_map(|part| parse_document(file_name, edited.as_bytes(), part).items).collect();
    if read != items {
        return Err(make_edit_error_diagnostic(file_name, text, part, EditError::UnsupportedLayout).into());
    }
    Ok(append_yaml_documents(edited, &added))
}

fn append_yaml_documents(mut text: String, objects: &[Value]) -> String {
    let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
    for object in objects {
        let gap = if text.ends_with('\n') { "" } else { "\n" };
        text.push_str(&format!("{gap}---\n{}\n", yaml::format_as_block_yaml(object, 2)).replace('\n', newline));
    }
    text
}

/// Undoes the normalisation that reading applied to an object: a default namespace and a newer `apiVersion`.
fn restore_written_api_version_and_namespace(object: &Value, written: &Value) -> Value {
    let mut object = object.clone();
    if let Some((version, old)) = object.get_mut("apiVersion").zip(written.get("apiVersion")) {
        version.clone_from(old);
    }
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        match written.pointer("/metadata/namespace") {
            Some(namespace) => metadata.insert("namespace".to_owned(), namespace.clone()),
            None => metadata.shift_remove("namespace"),
        };
    }
    object
}

fn make_edit_error_diagnostic(file_name: &Arc<str>, text: &str, part: DocumentRange, error: EditError) -> Diagnostic {
    let has_merge = text.get(part.start..part.end).is_some_and(|written| written.contains("<<:"));
    let (byte, cause) = match error {
        EditError::SharedByAnchor { byte, .. } => (byte, FileRefusal::Edit(error)),
        EditError::UnsupportedLayout if has_merge => (0, FileRefusal::MergeKey),
        EditError::UnsupportedLayout => (0, FileRefusal::Edit(error)),
    };
    let position = Position::START.advanced_past(text.get(..part.start + byte).unwrap_or_default());
    cause.to_diagnostic(file_name).with_location(file_name, Span::empty_at(position))
}
