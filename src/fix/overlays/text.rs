//! Writes a value into a YAML file's text, also inside an inline patch, and verifies the edit by parsing the result.

use std::path::Path;
use std::sync::Arc;

use serde_json::{Value, json};

use crate::manifests::{DocumentKeyPath, read_file_unless_too_large};
use crate::yaml::{self, ObjectEdit, parse_document, split_documents};

/// The path key that appends an item to a list, as in a JSON patch.
pub(super) const APPEND: &str = "-";

pub(super) fn read_file_text(file: &Path) -> Option<String> {
    let bytes = read_file_unless_too_large(file).ok()?;
    Some(yaml::decode_file(&bytes).text.into_owned())
}

/// Returns `text` with `value` written at the path `hops`; `None` if the layout or a YAML anchor prevents the edit.
/// Each hop after the first leads into YAML that is embedded in a string.
pub(super) fn set_value_in_yaml_text(text: &str, hops: &[DocumentKeyPath], value: &Value) -> Option<String> {
    let Some((hop, inner)) = hops.split_first() else { return value.as_str().map(str::to_owned) };
    let unnamed = Arc::from("");
    let mut index = hop.document;
    for part in split_documents(text.as_bytes()) {
        let items = parse_document(&unnamed, text.as_bytes(), part).items;
        let Some(item) = items.get(index) else {
            index -= items.len();
            continue;
        };
        let written = text.get(part.start..part.end)?;
        let mut expected: Vec<Value> = items.iter().map(|item| item.value.clone()).collect();
        let slot = hop.keys.iter().try_fold(expected.get_mut(index)?, |value, key| get_or_insert_child(value, key))?;
        let mut candidates = Vec::new();
        *slot = match slot.as_str().filter(|_| !inner.is_empty()) {
            Some(old) => {
                let new = set_value_in_yaml_text(old, inner, value)?;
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
        let edited = candidates.into_iter().find(|edited| parse_yaml_documents(edited) == expected)?;
        return Some([text.get(..part.start)?, &edited, text.get(part.end..)?].concat());
    }
    None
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
