//! Writes a value into a YAML file's text, also inside an inline patch, and verifies the edit by parsing the result.

use std::path::Path;
use std::sync::Arc;

use serde_json::{Value, json};

use crate::manifests::{DocumentKeyPath, read_file_unless_too_large};
use crate::yaml::{self, DocumentRange, ObjectEdit, parse_document, split_documents};

/// The path key that appends an item to a list, as in a JSON patch.
pub(super) const APPEND: &str = "-";

/// A text that is kept in pieces, so that an edit parses only its own document.
pub(super) struct YamlText {
    /// The documents, and the text between them.
    pieces: Vec<String>,
    /// The piece of each object, and its index in that piece; `None` until the text is split.
    objects: Option<Vec<(usize, usize)>>,
}

impl YamlText {
    pub(super) fn new(text: String) -> Self {
        Self { pieces: vec![text], objects: None }
    }

    pub(super) fn join(&self) -> String {
        self.pieces.concat()
    }

    pub(super) fn read(&mut self, hop: &DocumentKeyPath) -> Option<Value> {
        let (written, index) = self.find_document(hop.document)?;
        let mut objects = parse_yaml_documents(written);
        hop.keys.iter().try_fold(objects.get_mut(index)?, |value, key| get_or_insert_child(value, key)).map(Value::take)
    }

    /// Writes `value` at the path `hops`; `None` if the layout or a YAML anchor prevents the edit. Each hop after the
    /// first leads into YAML that is embedded in a string.
    pub(super) fn set(&mut self, hops: &[DocumentKeyPath], value: &Value) -> Option<()> {
        let Some((hop, inner)) = hops.split_first() else {
            *self = Self::new(value.as_str()?.to_owned());
            return Some(());
        };
        let (written, index) = self.find_document(hop.document)?;
        *written = set_value_in_document(written, index, &hop.keys, inner, value)?;
        Some(())
    }

    /// Returns the document that has the text's object `number`, and the object's index in it.
    fn find_document(&mut self, number: usize) -> Option<(&mut String, usize)> {
        if self.objects.is_none() {
            let (text, unnamed) = (self.join(), Arc::from(""));
            let (mut pieces, mut objects, mut copied) = (Vec::new(), Vec::new(), 0);
            for part in split_documents(text.as_bytes()) {
                let count = parse_document(&unnamed, text.as_bytes(), part).items.len();
                if count > 0 {
                    objects.extend((0..count).map(|index| (pieces.len() + 1, index)));
                    pieces.extend([text.get(copied..part.start)?, text.get(part.start..part.end)?].map(str::to_owned));
                    copied = part.end;
                }
            }
            pieces.push(text.get(copied..)?.to_owned());
            *self = Self { pieces, objects: Some(objects) };
        }
        let (piece, index) = *self.objects.as_ref()?.get(number)?;
        Some((self.pieces.get_mut(piece)?, index))
    }
}

pub(super) fn read_file_text(file: &Path) -> Option<String> {
    let bytes = read_file_unless_too_large(file).ok()?;
    Some(yaml::decode_file(&bytes).text.into_owned())
}

/// Returns the document `written` with `value` at `keys` of its object `index`, or at `inner` in the string there.
fn set_value_in_document(
    written: &str,
    index: usize,
    keys: &[String],
    inner: &[DocumentKeyPath],
    value: &Value,
) -> Option<String> {
    let whole = DocumentRange { start: 0, end: written.len(), line: 1 };
    let items = parse_document(&Arc::from(""), written.as_bytes(), whole).items;
    let item = items.get(index)?;
    let mut expected: Vec<Value> = items.iter().map(|item| item.value.clone()).collect();
    let slot = keys.iter().try_fold(expected.get_mut(index)?, |value, key| get_or_insert_child(value, key))?;
    let mut candidates = Vec::new();
    *slot = match slot.as_str().filter(|_| !inner.is_empty()) {
        Some(old) => {
            let mut embedded = YamlText::new(old.to_owned());
            embedded.set(inner, value)?;
            let new = embedded.join();
            candidates = list_documents_with_block_replaced(written, old, &new);
            new.into()
        }
        None => value.clone(),
    };
    let change = [ObjectEdit { keys: item.path.to_key_strings(), old: &item.value, new: expected.get(index)? }];
    let edited = yaml::edit_document(written, &change).ok();
    candidates.extend(
        edited.as_ref().and_then(|edited| rewrite_quoted_patch_as_block_scalar(edited, value["patch"].as_str()?)),
    );
    candidates.extend(edited);
    candidates.into_iter().find(|edited| parse_yaml_documents(edited) == expected)
}

/// Rewrites a new, quoted inline patch as a YAML block scalar. The YAML editor quotes a patch that precedes a blank
/// line or a comment.
fn rewrite_quoted_patch_as_block_scalar(document: &str, patch: &str) -> Option<String> {
    let (before, after) = document.split_once(&format!("patch: {}", Value::from(patch)))?;
    let newline = if document.contains("\r\n") { "\r\n" } else { "\n" };
    let indent = " ".repeat(before.rsplit('\n').next()?.len() + 2);
    let block: String =
        patch.lines().flat_map(|line| [newline, if line.is_empty() { "" } else { &indent }, line]).collect();
    Some(format!("{before}patch: |{block}{after}"))
}

/// Returns the child of `value` at `key`. A missing key of a map is inserted as null, and `APPEND` adds a list item.
fn get_or_insert_child<'a>(value: &'a mut Value, key: &str) -> Option<&'a mut Value> {
    if value.is_null() {
        *value = if key == APPEND { json!([]) } else { json!({}) };
    }
    match value {
        Value::Object(fields) => Some(fields.entry(key).or_insert(Value::Null)),
        Value::Array(items) => {
            if key != APPEND {
                return items.get_mut(key.parse::<usize>().ok()?);
            }
            items.push(Value::Null);
            items.last_mut()
        }
        _ => None,
    }
}

fn parse_yaml_documents(text: &str) -> Vec<Value> {
    let (unnamed, parts) = (Arc::from(""), split_documents(text.as_bytes()).into_iter());
    parts.flat_map(|part| parse_document(&unnamed, text.as_bytes(), part).items).map(|item| item.value).collect()
}

/// Returns one candidate document for each block of lines that equals `old_block`, with that block replaced by
/// `new_block`.
fn list_documents_with_block_replaced(document: &str, old_block: &str, new_block: &str) -> Vec<String> {
    let (old_block, new_block) = (old_block.trim_matches('\n'), new_block.trim_matches('\n'));
    let lines: Vec<&str> = document.split_inclusive('\n').collect();
    let (count, first) = (old_block.lines().count(), old_block.lines().next().unwrap_or_default());
    let mut candidates = Vec::new();
    for (start, block) in lines.windows(count.max(1)).enumerate() {
        let indent = block.first().and_then(|line| line.trim_end_matches(['\r', '\n']).strip_suffix(first));
        let is_same = block.iter().map(|line| line.trim()).eq(old_block.lines().map(str::trim));
        let (Some(indent), Some(last)) = (indent.filter(|_| is_same), block.last()) else { continue };
        let indented: Vec<String> = new_block
            .lines()
            .map(|line| if line.is_empty() { String::new() } else { format!("{indent}{line}") })
            .collect();
        let mut edited: String = lines.iter().take(start).copied().collect();
        edited.push_str(&indented.join(if document.contains("\r\n") { "\r\n" } else { "\n" }));
        edited.push_str(last.get(last.trim_end_matches(['\r', '\n']).len()..).unwrap_or_default());
        edited.extend(lines.iter().skip(start + count).copied());
        candidates.push(edited);
    }
    candidates
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn edits_one_document_and_keeps_the_text_around_it() {
        let mut text = YamlText::new("# top\n---\na: 1\n---\n# empty\n---\na: 2 # kept\n---\n".to_owned());
        let hop = |document| [DocumentKeyPath { document, keys: vec!["a".to_owned()] }];
        text.set(&hop(0), &json!(100)).unwrap();
        text.set(&hop(1), &json!(200)).unwrap();
        assert!(text.set(&hop(2), &json!(300)).is_none());
        assert_eq!(text.join(), "# top\n---\na: 100\n---\n# empty\n---\na: 200 # kept\n---\n");
    }
}
