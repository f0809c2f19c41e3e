//! Parses and writes the JSON text of the mark. All other files work with the parsed [`MarkContent`].

use serde_json::{Map, Value, json};

use super::mark::{ANNOTATION, Key, Mark, parse_mark_entry};
use super::owned::read_field_at_key;
use super::probe_argument::{expand_from_mark, shorten_for_mark};
use crate::kubernetes::{Pointer, estimate_parsed_json_bytes, parse_json_without_managed_fields, string_in_map};
use crate::operators::ResourceField;
use crate::patch::edit;

const VERSION: u64 = 1;
/// The maximum memory of a parsed mark, which is enough for about 200 values. The limit is needed because any user can
/// write a mark, and a review's memory budget counts only the unparsed text.
const MAX_TREE_BYTES: usize = 256 << 10;
/// The maximum number of directives in a mark, and (below) for one container. An update compares each directive with
/// all other directives of the same container, so the cost is quadratic.
const MAX_DIRECTIVES: usize = 64;
const MAX_DIRECTIVES_PER_CONTAINER: usize = 8;

const RECORD_KEY: &str = "revisions";
const RECEIPT_KEY: &str = "receipt";

/// The parsed content of a mark: the entries, the record and the receipt.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct MarkContent {
    /// All entries, whether or not the object still has their values.
    pub(crate) listed: Mark,
    /// The record as JSON. A Pod template and an operator's resource record different facts.
    pub(crate) record: Option<Value>,
    pub(crate) receipt: Option<Value>,
}

impl MarkContent {
    /// Parses the mark of an object. An unreadable mark counts as an empty one, so nothing is owned.
    pub(crate) fn read(object: &Value) -> Self {
        let mut content = Self::default();
        for (name, value) in mark_text(object).and_then(parse_mark_json).unwrap_or_default() {
            match name.as_str() {
                RECORD_KEY => content.record = Some(value),
                RECEIPT_KEY => content.receipt = Some(value),
                _ => content.listed.entries.extend(parse_mark_entry(&name, value)),
            }
        }
        if has_too_many_directives(&content.listed) {
            content.listed = Mark::default();
        }
        for (key, entry) in &mut content.listed.entries {
            if entry.was.as_ref().is_some_and(Value::is_object)
                && let Some(expanded) = read_argument(object, key).and_then(|now| expand_from_mark(&now, entry))
            {
                *entry = expanded;
            }
        }
        content
    }

    /// Writes the mark into `object`, or removes the annotation if the mark is empty. Returns false if the entries are
    /// too large or too many to be parsed again.
    pub(crate) fn write_to_object(&self, object: &mut Value) -> bool {
        let at = Pointer::new("/metadata/annotations").key(ANNOTATION);
        if *self == Self::default() {
            edit::remove(object, &at);
            return true;
        }
        let mut members = Map::from_iter([("v".to_owned(), Value::from(VERSION))]);
        for (key, entry) in &self.listed.entries {
            let short = shorten_for_mark(key, entry);
            members.insert(format!("{}/{}", key.container, key.path), json!(short.as_ref().unwrap_or(entry)));
        }
        members.extend(self.record.clone().map(|record| (RECORD_KEY.to_owned(), record)));
        members.extend(self.receipt.clone().map(|receipt| (RECEIPT_KEY.to_owned(), receipt)));
        let text = Value::Object(members).to_string();
        let is_readable = !is_too_large_to_parse(&text) && !has_too_many_directives(&self.listed);
        // This fails only if the metadata is not a map, and the API server refuses such an object anyway.
        let is_written = edit::set(object, &at, Value::from(text)).is_ok();
        (is_written && is_readable) || self.listed.entries.is_empty()
    }
}

impl Mark {
    /// Reads the entries in the mark of an object. An unreadable mark counts as an empty one, so nothing is owned.
    #[must_use]
    pub fn of(object: &Value) -> Self {
        MarkContent::read(object).listed
    }

    /// Replaces the entries in the mark of `object`, and keeps the record and the receipt. Removes the annotation if
    /// the mark ends up empty.
    pub fn write(&self, object: &mut Value) {
        MarkContent { listed: self.clone(), ..MarkContent::read(object) }.write_to_object(object);
    }

    /// Removes the whole mark from an object, with its record and its receipt.
    pub fn remove(object: &mut Value) {
        MarkContent::default().write_to_object(object);
    }
}

/// Returns the probe's argument that `key` names in a workload or in an operator's resource.
fn read_argument(object: &Value, key: &Key) -> Option<Value> {
    let in_container = read_field_at_key(object, key).cloned();
    in_container
        .or_else(|| ResourceField::from_mark_entry(&key.container, &key.path, None)?.read_effective_value(object))
}

/// Returns the unparsed mark of an object, for a comparison or a digest.
pub(crate) fn mark_text(object: &Value) -> Option<&str> {
    string_in_map(object, "/metadata/annotations", ANNOTATION)
}

/// Returns the JSON members of a mark, except the version `v`; `None` if the text is too large, malformed or of another
/// version.
fn parse_mark_json(text: &str) -> Option<Map<String, Value>> {
    if is_too_large_to_parse(text) {
        return None;
    }
    let Value::Object(mut members) = parse_json_without_managed_fields(text).ok()? else { return None };
    (members.shift_remove("v")?.as_u64() == Some(VERSION)).then_some(members)
}

fn is_too_large_to_parse(text: &str) -> bool {
    text.len() > MAX_TREE_BYTES / 4 || estimate_parsed_json_bytes(text) > MAX_TREE_BYTES
}

fn has_too_many_directives(mark: &Mark) -> bool {
    let directives = mark.entries.iter().filter(|(key, entry)| entry.is_directive() && !key.is_request_or_limit());
    let containers: Vec<&String> = directives.map(|(key, _)| &key.container).collect();
    containers.len() > MAX_DIRECTIVES
        || containers.chunk_by(PartialEq::eq).any(|same_container| same_container.len() > MAX_DIRECTIVES_PER_CONTAINER)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::patch::Entry;
    use crate::rules::OwnedMaxmemory;

    #[test]
    fn mark_survives_write_and_read() {
        let mut mark = Mark::default();
        let key = Key::directive("redis", "maxmemory");
        let entry = Entry {
            via: Some("args".into()),
            set: json!("768mb"),
            was: None,
            limit: Some("1Gi".into()),
            derive: Some("ratio:0.75".into()),
        };
        mark.entries.insert(key, entry);
        let mut object = json!({"metadata": {"name": "x"}});
        mark.write(&mut object);
        assert_eq!(
            object["metadata"]["annotations"][ANNOTATION],
            r#"{"v":1,"redis/maxmemory":{"via":"args","set":"768mb","limit":"1Gi","derive":"ratio:0.75"}}"#
        );
        assert_eq!(Mark::of(&object), mark);
        assert_eq!(
            mark.owned_values().maxmemory("redis"),
            Some(OwnedMaxmemory { bytes: 768 << 20, limit_bytes: 1 << 30 })
        );
        Mark::default().write(&mut object);
        assert_eq!(Mark::of(&object), Mark::default());
    }

    #[test]
    fn unreadable_mark_counts_as_empty() {
        for text in ["", "{", "[]", r#"{"v":2,"a/b":{"set":1}}"#, r#"{"v":1,"a":{"set":1},"b/c":3}"#] {
            let object = json!({"metadata": {"annotations": {ANNOTATION: text}}});
            assert_eq!(Mark::of(&object), Mark::default(), "{text}");
        }
    }

    #[test]
    fn new_entries_leave_the_record_and_the_receipt_in_place() {
        let text = r#"{"v":1,"a/b":{"set":1},"revisions":{"template":"9f"},"receipt":"41"}"#;
        let mut object = json!({"metadata": {"annotations": {ANNOTATION: text}}});
        assert!(MarkContent::read(&object).write_to_object(&mut object));
        assert_eq!(mark_text(&object), Some(text));
        Mark::default().write(&mut object);
        assert_eq!(mark_text(&object), Some(r#"{"v":1,"revisions":{"template":"9f"},"receipt":"41"}"#));
    }

    #[test]
    fn writing_reports_exactly_the_marks_that_cannot_be_read_again() {
        for (containers, name_length, is_readable) in [(64, 1, true), (65, 1, false), (1, 70_000, false)] {
            let mut content = MarkContent::default();
            for index in 0..containers {
                let container = format!("{index}{}", "a".repeat(name_length));
                content.listed.entries.insert(Key::directive(&container, "maxmemory"), Entry::awaited());
            }
            let mut object = json!({"metadata": {}});
            assert_eq!(content.write_to_object(&mut object), is_readable);
            assert_eq!(MarkContent::read(&object) == content, is_readable);
        }
    }
}
