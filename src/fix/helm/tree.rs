//! Helpers for trees of Helm values, and the changes that a fix makes to a rendered object.

use serde_json::{Map, Value};

use crate::kubernetes::{Pointer, list_differing_fields};

/// A path in a chart's values, with the value to set there.
pub(super) type ValueAssignment = (Pointer, Value);

/// A change to one field of a rendered object.
pub(super) struct FieldChange<'a> {
    pub(super) at: Pointer,
    pub(super) old: Option<&'a Value>,
    pub(super) new: &'a Value,
}

impl<'a> FieldChange<'a> {
    pub(super) fn list_between(old: &'a Value, new: &'a Value) -> Vec<Self> {
        let places = list_differing_fields(old, new).into_iter();
        places
            .filter_map(|at| Some(Self { old: find_non_null_value(old, &at), new: find_non_null_value(new, &at)?, at }))
            .collect()
    }

    /// Returns the items that the change appends to a list; `None` for any other change.
    pub(super) fn appended_list_items(&self) -> Option<&'a [Value]> {
        self.new.as_array()?.strip_prefix(self.old?.as_array()?.as_slice())
    }

    /// Returns the old and the new string, if the change is to a string of several words.
    pub(super) fn as_multi_word_texts(&self) -> Option<(&'a str, &'a str)> {
        let (old, new) = (self.old?.as_str()?, self.new.as_str()?);
        new.contains(char::is_whitespace).then_some((old, new))
    }

    /// Applies the change to `source_value`, from which the rendered value is generated. The source may be only a part
    /// of the rendered value.
    pub(super) fn apply_to_source_value(&self, source_value: Option<&Value>) -> Option<Value> {
        if source_value == self.old {
            return Some(self.new.clone());
        }
        if let Some(added) = self.appended_list_items() {
            let items = source_value.map_or(Some(&[] as &[Value]), |list| list.as_array().map(Vec::as_slice))?;
            return Some([items, added].concat().into());
        }
        if let Some((old, new)) = self.as_multi_word_texts() {
            return apply_word_diff_to_text(old, new, source_value.map_or(Some(""), Value::as_str)?).map(Value::from);
        }
        Some(self.new.clone())
    }
}

/// The words in which two texts differ.
pub(super) struct WordDiff<'a> {
    /// The old and the new text from the last common word before the difference to the end of the difference.
    pub(super) context: [&'a str; 2],
    pub(super) removed: Vec<&'a str>,
    pub(super) inserted: Vec<&'a str>,
    pub(super) is_appended: bool,
}

impl<'a> WordDiff<'a> {
    pub(super) fn between(old: &'a str, new: &'a str) -> Option<Self> {
        let [old_words, new_words] = [old, new].map(|text| text.split_whitespace().collect::<Vec<_>>());
        let start = old_words.iter().zip(&new_words).take_while(|(old_word, new_word)| old_word == new_word).count();
        let (old_rest, new_rest) = (old_words.get(start..)?, new_words.get(start..)?);
        let end = old_rest
            .iter()
            .rev()
            .zip(new_rest.iter().rev())
            .take_while(|(old_word, new_word)| old_word == new_word)
            .count();
        let from = start.saturating_sub(1);
        Some(Self {
            context: [
                slice_spanning_words(old, old_words.get(from..old_words.len() - end)?),
                slice_spanning_words(new, new_words.get(from..new_words.len() - end)?),
            ],
            removed: old_words.get(start..old_words.len() - end)?.to_vec(),
            inserted: new_words.get(start..new_words.len() - end)?.to_vec(),
            is_appended: old_rest.is_empty(),
        })
    }

    /// Returns the appended words, with the white space before them.
    pub(super) fn appended_text(&self) -> Option<&'a str> {
        self.context[1].strip_prefix(self.context[0]).filter(|_| self.is_appended)
    }

    /// Returns `text` with the last occurrence of the old `context` replaced by the new `context`.
    pub(super) fn replace_last_occurrence_in(&self, text: &str) -> Option<String> {
        let [old, new] = self.context;
        let (before, after) = text.rsplit_once(old).filter(|_| !old.is_empty())?;
        Some([before, new, after].concat())
    }
}

/// Returns the slice of `text` from the first to the last of `words`, which must be slices of `text`.
fn slice_spanning_words<'a>(text: &'a str, words: &[&str]) -> &'a str {
    let offset = |word: &str| word.as_ptr().addr() - text.as_ptr().addr();
    let range = words.first().zip(words.last()).map(|(first, last)| offset(first)..offset(last) + last.len());
    range.and_then(|range| text.get(range)).unwrap_or_default()
}

/// Applies the difference in words between `old` and `new` to `text`.
pub(super) fn apply_word_diff_to_text(old: &str, new: &str, text: &str) -> Option<String> {
    let words = WordDiff::between(old, new)?;
    let Some(appended) = words.appended_text() else { return words.replace_last_occurrence_in(text) };
    let (content, end) = text.split_at(text.trim_end().len());
    Some([content, if content.is_empty() { appended.trim_start() } else { appended }, end].concat())
}

/// Returns the value at `at`; `None` if it is missing or null.
pub(super) fn find_non_null_value<'a>(tree: &'a Value, at: &Pointer) -> Option<&'a Value> {
    at.find(tree).filter(|value| !value.is_null())
}

/// Sets the value at `at`, and creates missing parent maps; `None` if the path runs into a scalar or a missing list
/// item.
pub(super) fn set_value_creating_parents(tree: &mut Value, at: &Pointer, new: Value) -> Option<()> {
    let mut node = tree;
    for key in at.segments() {
        if node.is_null() {
            *node = Value::Object(Map::new());
        }
        node = match node {
            Value::Object(fields) => fields.entry(key).or_insert(Value::Null),
            Value::Array(items) => items.get_mut(key.parse::<usize>().ok()?)?,
            _ => return None,
        };
    }
    *node = new;
    Some(())
}

/// Merges values as Helm does: maps key by key, and lists as a whole.
pub(super) fn merge_helm_values(base: &mut Value, overrides: &Value) {
    match (base, overrides) {
        (Value::Object(base), Value::Object(overrides)) => {
            for (key, value) in overrides {
                merge_helm_values(base.entry(key).or_insert(Value::Null), value);
            }
        }
        (base, overrides) => base.clone_from(overrides),
    }
}

/// Lists the value at `at` and all values nested in it, breadth first.
pub(super) fn list_values_breadth_first<'a>(tree: &'a Value, at: &Pointer) -> Vec<(Pointer, &'a Value)> {
    let mut nodes: Vec<_> = find_non_null_value(tree, at).map(|root| (at.clone(), root)).into_iter().collect();
    let mut next = 0;
    while let Some((at, value)) = nodes.get(next).cloned() {
        match value {
            Value::Object(fields) => nodes.extend(fields.iter().map(|(key, value)| (at.key(key), value))),
            Value::Array(items) => nodes.extend(items.iter().enumerate().map(|(index, item)| (at.key(index), item))),
            _ => {}
        }
        next += 1;
    }
    nodes
}

/// Returns `at` extended by `keys`.
pub(super) fn append_keys_to_pointer(at: &Pointer, keys: impl IntoIterator<Item = impl std::fmt::Display>) -> Pointer {
    keys.into_iter().fold(at.clone(), |at, key| at.key(key))
}
