//! Estimates the memory of a JSON tree before parsing: `[0,0,…]` takes a hundred times its own bytes, a long string
//! hardly more than them.

use memchr::memchr2;
use serde_json::Value;

/// A vector begins with room for four, and doubles.
const FIRST_ROOM: usize = 4;
/// An entry of a map: the value, its key, the key's hash and its place in the index, which is at most half full.
const ENTRY_BYTES: usize = size_of::<Value>() + size_of::<String>() + 4 * size_of::<usize>();
/// What an allocation takes at least, and what its size is rounded up by.
const ALLOCATION_BYTES: usize = 16;

/// An upper estimate of the bytes that the tree of a JSON text takes. Meaningless for invalid JSON.
pub(crate) fn tree_bytes(json: &str) -> usize {
    let mut bytes = size_of::<Value>();
    let mut rest = json.as_bytes();
    while let Some((first, tail)) = rest.split_first() {
        rest = tail;
        match first {
            b'[' | b'{' => bytes += FIRST_ROOM * ENTRY_BYTES + ALLOCATION_BYTES,
            b',' => bytes += 2 * ENTRY_BYTES,
            b'"' => {
                let length = string_length(rest);
                bytes += length + length / 8 + ALLOCATION_BYTES;
                rest = rest.get(length + 1..).unwrap_or_default();
            }
            _ => {}
        }
    }
    bytes
}

/// The bytes up to the closing quote of a string whose opening one was read.
fn string_length(text: &[u8]) -> usize {
    let mut length = 0;
    while let Some(found) = text.get(length..).and_then(|rest| memchr2(b'"', b'\\', rest)) {
        length += found;
        if text[length] == b'"' {
            return length;
        }
        length += 2; // A backslash, and whatever it escapes.
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// What a tree takes at least: vectors as they have grown, maps as tightly as they may be.
    fn least_bytes(value: &Value) -> usize {
        let within = match value {
            Value::String(text) => text.capacity(),
            Value::Array(items) => {
                let unused = (items.capacity() - items.len()) * size_of::<Value>();
                unused + items.iter().map(least_bytes).sum::<usize>()
            }
            Value::Object(fields) => {
                fields.iter().map(|(key, value)| size_of::<String>() + key.capacity() + 16 + least_bytes(value)).sum()
            }
            _ => 0,
        };
        size_of::<Value>() + within
    }

    fn any_json() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![
            Just(Value::Null),
            any::<i64>().prop_map(Value::from),
            ".{0,30}".prop_map(Value::from),
            Just(Value::from("\\\"")),
        ];
        leaf.prop_recursive(5, 200, 20, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..20).prop_map(Value::from),
                prop::collection::btree_map(".{0,9}", inner, 0..20)
                    .prop_map(|map| Value::Object(map.into_iter().collect())),
            ]
        })
    }

    proptest! {
        #[test]
        fn is_never_below_what_the_tree_takes(value in any_json()) {
            let text = value.to_string();
            let parsed: Value = serde_json::from_str(&text).unwrap();
            prop_assert!(tree_bytes(&text) >= least_bytes(&parsed), "{text}");
        }

        #[test]
        fn any_text_has_a_size(text in ".*") {
            prop_assert!(tree_bytes(&text) > 0);
        }
    }

    #[test]
    fn small_values_cost_many_times_their_text() {
        assert!(tree_bytes(&format!("[{}0]", "0,".repeat(1000))) > 2000 * 50);
        let long = format!("[\"{}\"]", "x".repeat(100_000));
        assert!(tree_bytes(&long) < 120_000);
        let escaped = format!("[\"{}\"]", "\\\",".repeat(1000));
        assert!(tree_bytes(&escaped) < 10_000, "commas in strings are no values");
    }
}
