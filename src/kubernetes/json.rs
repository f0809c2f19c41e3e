//! Fast access to JSON trees and fast comparison, which a review does thousands of times. `Value::pointer` allocates
//! for each key of the path, and every access to a `Map`, also by `==`, hashes the key.

use std::borrow::Cow;

use serde_json::{Map, Value};

/// In maps up to this size, a linear search is faster than hashing the key.
const MAX_LINEAR_SEARCH_KEYS: usize = 16;

/// The estimated bytes of memory that one JSON value takes, not counting its string content.
pub(crate) const NODE_BYTES: usize = 64;

/// Returns the value at a JSON pointer (RFC 6901), like `Value::pointer` but faster; `None` if there is none.
#[must_use]
pub fn at<'a>(tree: &'a Value, pointer: &str) -> Option<&'a Value> {
    let mut current = tree;
    let mut rest = pointer;
    while !rest.is_empty() {
        // `strip_prefix` is avoided here, because it calls `memcmp` in the build that `cargo install` makes.
        let ("/", tail) = rest.split_at_checked(1)? else { return None };
        let (end, escaped) = first_key_length_and_whether_it_has_escape(tail);
        let (key, next) = tail.split_at_checked(end)?;
        current = match current {
            Value::Object(map) if escaped => get(map, &unescape_pointer_key(key))?,
            Value::Object(map) => get(map, key)?,
            Value::Array(list) => list.get(parse_array_index(key)?)?,
            _ => return None,
        };
        rest = next;
    }
    Some(current)
}

/// Returns the length of a JSON pointer's first key, and true if that key contains a `~` escape.
fn first_key_length_and_whether_it_has_escape(pointer: &str) -> (usize, bool) {
    let mut escaped = false;
    let mut rest = pointer.as_bytes();
    while let [byte, tail @ ..] = rest
        && *byte != b'/'
    {
        escaped |= *byte == b'~';
        rest = tail;
    }
    (pointer.len() - rest.len(), escaped)
}

/// Returns the value under `key` in a JSON object, without hashing the key if the map is small; `None` if it is absent.
#[must_use]
pub(crate) fn get<'a>(map: &'a Map<String, Value>, key: &str) -> Option<&'a Value> {
    if map.len() > MAX_LINEAR_SEARCH_KEYS {
        return map.get(key);
    }
    for (name, value) in map {
        if name.len() == key.len() && name == key {
            return Some(value);
        }
    }
    None
}

/// Returns true if two JSON trees are equal, like `==` but faster if both have their keys in the same order.
#[must_use]
pub(crate) fn equal(first: &Value, second: &Value) -> bool {
    match (first, second) {
        _ if std::ptr::eq(first, second) => true,
        (Value::Object(first), Value::Object(second)) => {
            first.len() == second.len()
                && pairs(first, second).all(|(_, value, other)| other.is_some_and(|other| equal(value, other)))
        }
        (Value::Array(first), Value::Array(second)) => {
            first.len() == second.len() && first.iter().zip(second).all(|(first, second)| equal(first, second))
        }
        _ => first == second,
    }
}

/// Returns true if any string value in a JSON tree equals `exact_text`. Keys are not compared.
#[must_use]
pub(crate) fn holds(tree: &Value, exact_text: &str) -> bool {
    match tree {
        Value::String(string) => string == exact_text,
        Value::Array(list) => list.iter().any(|value| holds(value, exact_text)),
        Value::Object(map) => map.values().any(|value| holds(value, exact_text)),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

/// Returns true if any string value in a JSON tree contains `substring`. Keys are not searched.
#[must_use]
pub(crate) fn mentions(tree: &Value, substring: &str) -> bool {
    any_string_value_contains_any(tree, &[substring])
}

/// Returns true if any string value in a JSON tree contains one of `substrings`. Keys are not searched.
pub(crate) fn any_string_value_contains_any(tree: &Value, substrings: &[&str]) -> bool {
    match tree {
        Value::String(string) => substrings.iter().any(|text| string.len() >= text.len() && string.contains(text)),
        Value::Array(list) => list.iter().any(|value| any_string_value_contains_any(value, substrings)),
        Value::Object(map) => map.values().any(|value| any_string_value_contains_any(value, substrings)),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

/// Returns the estimated memory that a JSON tree takes, in bytes.
#[must_use]
pub(crate) fn size(tree: &Value) -> usize {
    usize::MAX - left_after(tree, usize::MAX).unwrap_or(0)
}

/// Subtracts the estimated size of a JSON tree from `budget_bytes`; `None` if the tree is larger than that.
#[must_use]
pub(crate) fn left_after(tree: &Value, budget_bytes: usize) -> Option<usize> {
    let remaining = budget_bytes.checked_sub(NODE_BYTES)?;
    match tree {
        Value::String(text) => remaining.checked_sub(text.len()),
        Value::Array(list) => list.iter().try_fold(remaining, |remaining, value| left_after(value, remaining)),
        Value::Object(map) => map.iter().try_fold(remaining, |remaining, (key, value)| {
            left_after(value, remaining.checked_sub(NODE_BYTES + key.len())?)
        }),
        Value::Null | Value::Bool(_) | Value::Number(_) => Some(remaining),
    }
}

/// Reallocates each map and list of a JSON tree at its exact size. Spare capacity is half the memory of a parsed tree.
#[must_use]
pub(crate) fn compact(tree: Value) -> Value {
    match tree {
        Value::Object(map) => {
            let mut compacted = Map::with_capacity(map.len());
            compacted.extend(map.into_iter().map(|(key, value)| (key, compact(value))));
            Value::Object(compacted)
        }
        Value::Array(list) => {
            let mut compacted = Vec::with_capacity(list.len());
            compacted.extend(list.into_iter().map(compact));
            Value::Array(compacted)
        }
        scalar => scalar,
    }
}

/// Yields each key and value of `map`, with the value that `other_map` has under that key. No key is hashed while both
/// maps have their keys in the same order.
pub(crate) fn pairs<'a>(
    map: &'a Map<String, Value>,
    other_map: &'a Map<String, Value>,
) -> impl Iterator<Item = (&'a String, &'a Value, Option<&'a Value>)> {
    let mut rest = other_map.iter();
    let mut next = rest.next();
    map.iter().map(move |(key, value)| match next {
        Some((name, other_value)) if name == key => {
            next = rest.next();
            (key, value, Some(other_value))
        }
        _ => (key, value, get(other_map, key)),
    })
}

/// Decodes the escapes `~0` and `~1` in one key of a JSON pointer.
pub(crate) fn unescape_pointer_key(key: &str) -> Cow<'_, str> {
    if key.contains('~') { Cow::Owned(key.replace("~1", "/").replace("~0", "~")) } else { Cow::Borrowed(key) }
}

/// Parses an array index as RFC 6901 defines it: digits without a sign or a leading zero.
fn parse_array_index(key: &str) -> Option<usize> {
    let is_canonical = key == "0" || !key.starts_with(['0', '+']);
    is_canonical.then(|| key.parse().ok()).flatten()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn trees() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![Just(Value::Null), (0..3i64).prop_map(Value::from), "[a~/]{0,2}".prop_map(Value::from)];
        leaf.prop_recursive(4, 32, 4, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
                prop::collection::vec(("[a-c~/]{0,2}", inner), 0..4).prop_map(|map| map.into_iter().collect()),
            ]
        })
    }

    #[test]
    fn finds_keys_in_large_maps() {
        let map: Map<String, Value> = (0..100).map(|number| (number.to_string(), json!(number))).collect();
        assert_eq!(get(&map, "99"), Some(&json!(99)));
        assert_eq!(get(&map, "100"), None);
    }

    proptest! {
        #[test]
        fn finds_what_serde_json_finds(tree in trees(), pointer in "(/?([a-c]|~0|~1|~|0|1|01|\\+1)){0,3}/?") {
            prop_assert_eq!(at(&tree, &pointer), tree.pointer(&pointer));
        }

        #[test]
        fn equal_agrees_with_the_equality_operator(first in trees(), second in trees()) {
            prop_assert_eq!(equal(&first, &second), first == second);
            prop_assert!(equal(&first, &first));
            prop_assert_eq!(compact(first.clone()), first);
        }
    }
}
