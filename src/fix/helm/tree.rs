//! Trees of values, and the changes that a fix makes to a rendered object.

use serde_json::{Map, Value};

use crate::kubernetes::{Pointer, list_differences};

/// A value for a place in a chart's values.
pub(super) type Assignment = (Pointer, Value);

/// A new value at one place of a rendered object.
pub(super) struct Change<'a> {
    pub(super) at: Pointer,
    pub(super) old: Option<&'a Value>,
    pub(super) new: &'a Value,
}

impl<'a> Change<'a> {
    pub(super) fn list(old: &'a Value, new: &'a Value) -> Vec<Self> {
        let places = list_differences(old, new).into_iter();
        places.filter_map(|at| Some(Self { old: find(old, &at), new: find(new, &at)?, at })).collect()
    }

    /// Returns the items that it adds to the end of a list.
    pub(super) fn added_items(&self) -> Option<&'a [Value]> {
        self.new.as_array()?.strip_prefix(self.old?.as_array()?.as_slice())
    }

    /// Returns the old and the new text, if it changes a text of several words.
    pub(super) fn texts(&self) -> Option<(&'a str, &'a str)> {
        let (old, new) = (self.old?.as_str()?, self.new.as_str()?);
        new.contains(char::is_whitespace).then_some((old, new))
    }

    /// Makes the change in a value that the rendered one is made from, and that may be only a part of it.
    pub(super) fn apply(&self, written: Option<&Value>) -> Option<Value> {
        if written == self.old {
            return Some(self.new.clone());
        }
        if let Some(added) = self.added_items() {
            let items = written.map_or(Some(&[] as &[Value]), |list| list.as_array().map(Vec::as_slice))?;
            return Some([items, added].concat().into());
        }
        if let Some((old, new)) = self.texts() {
            return change_words(old, new, written.map_or(Some(""), Value::as_str)?).map(Value::from);
        }
        Some(self.new.clone())
    }
}

/// The words in which two texts differ.
pub(super) struct Words<'a> {
    /// The text from the last common word to the end of the difference: in the old text, and in the new one.
    pub(super) context: [&'a str; 2],
    pub(super) removed: Vec<&'a str>,
    pub(super) inserted: Vec<&'a str>,
    pub(super) is_appended: bool,
}

impl<'a> Words<'a> {
    pub(super) fn compare(old: &'a str, new: &'a str) -> Option<Self> {
        let [olds, news] = [old, new].map(|text| text.split_whitespace().collect::<Vec<_>>());
        let start = olds.iter().zip(&news).take_while(|(one, other)| one == other).count();
        let (old_rest, new_rest) = (olds.get(start..)?, news.get(start..)?);
        let end = old_rest.iter().rev().zip(new_rest.iter().rev()).take_while(|(one, other)| one == other).count();
        let from = start.saturating_sub(1);
        Some(Self {
            context: [span(old, olds.get(from..olds.len() - end)?), span(new, news.get(from..news.len() - end)?)],
            removed: olds.get(start..olds.len() - end)?.to_vec(),
            inserted: news.get(start..news.len() - end)?.to_vec(),
            is_appended: old_rest.is_empty(),
        })
    }

    /// Returns the appended words, with the white space before them.
    pub(super) fn appended(&self) -> Option<&'a str> {
        self.context[1].strip_prefix(self.context[0]).filter(|_| self.is_appended)
    }

    /// Changes the last place in a text that has the same context.
    pub(super) fn replace_in(&self, text: &str) -> Option<String> {
        let [old, new] = self.context;
        let (before, after) = text.rsplit_once(old).filter(|_| !old.is_empty())?;
        Some([before, new, after].concat())
    }
}

/// Returns the piece of a text from the first to the last of these words of it.
fn span<'a>(text: &'a str, words: &[&str]) -> &'a str {
    let offset = |word: &str| word.as_ptr().addr() - text.as_ptr().addr();
    let range = words.first().zip(words.last()).map(|(first, last)| offset(first)..offset(last) + last.len());
    range.and_then(|range| text.get(range)).unwrap_or_default()
}

/// Changes `text` as `old` is changed to `new`.
pub(super) fn change_words(old: &str, new: &str, text: &str) -> Option<String> {
    let words = Words::compare(old, new)?;
    let Some(appended) = words.appended() else { return words.replace_in(text) };
    let (content, end) = text.split_at(text.trim_end().len());
    Some([content, if content.is_empty() { appended.trim_start() } else { appended }, end].concat())
}

/// Finds a value that is not null.
pub(super) fn find<'a>(tree: &'a Value, at: &Pointer) -> Option<&'a Value> {
    at.find(tree).filter(|value| !value.is_null())
}

/// Sets a value, with the maps above it; `None` if something else is in the way.
pub(super) fn set(tree: &mut Value, at: &Pointer, new: Value) -> Option<()> {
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
pub(super) fn merge(base: &mut Value, over: &Value) {
    match (base, over) {
        (Value::Object(base), Value::Object(over)) => {
            for (key, value) in over {
                merge(base.entry(key).or_insert(Value::Null), value);
            }
        }
        (base, over) => base.clone_from(over),
    }
}

/// Lists all values below a place, outer ones first.
pub(super) fn list_nodes<'a>(tree: &'a Value, at: &Pointer) -> Vec<(Pointer, &'a Value)> {
    let mut nodes: Vec<_> = find(tree, at).map(|root| (at.clone(), root)).into_iter().collect();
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

/// Returns the place of these keys below another.
pub(super) fn below(at: &Pointer, keys: impl IntoIterator<Item = impl std::fmt::Display>) -> Pointer {
    keys.into_iter().fold(at.clone(), |at, key| at.key(key))
}
