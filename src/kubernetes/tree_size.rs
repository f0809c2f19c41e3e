//! Estimates the memory of a JSON tree before parsing. `[0,0,…]` takes a hundred times the size of its text, while a
//! long string takes hardly more than its text.

use memchr::memchr2;
use serde_json::Value;

/// The number of entries assumed for a newly opened JSON list or map: a `Vec` starts with capacity for four, and then
/// doubles.
const INITIAL_CAPACITY: usize = 4;
/// The bytes of one map entry: the value, the key, the key's hash and a slot in the index, which is at most half full.
const ENTRY_BYTES: usize = size_of::<Value>() + size_of::<String>() + 4 * size_of::<usize>();
/// The minimum size of a heap allocation, and the most that the allocator rounds a size up by.
const ALLOCATION_BYTES: usize = 16;

/// Returns an upper estimate of the bytes that a JSON text takes once parsed. The result is meaningless for invalid
/// JSON.
pub(crate) fn estimate_parsed_json_bytes(json: &str) -> usize {
    let mut bytes = size_of::<Value>();
    let mut rest = json.as_bytes();
    while let Some((first, tail)) = rest.split_first() {
        rest = tail;
        match first {
            b'[' | b'{' => bytes += INITIAL_CAPACITY * ENTRY_BYTES + ALLOCATION_BYTES,
            b',' => bytes += 2 * ENTRY_BYTES,
            b'"' => {
                let length = length_until_closing_quote(rest);
                bytes += length + length / 8 + ALLOCATION_BYTES;
                rest = rest.get(length + 1..).unwrap_or_default();
            }
            _ => {}
        }
    }
    bytes
}

/// Returns the number of bytes before the closing quote of a JSON string, given the text after the opening quote.
fn length_until_closing_quote(after_opening_quote: &[u8]) -> usize {
    let mut length = 0;
    while let Some(offset) = after_opening_quote.get(length..).and_then(|rest| memchr2(b'"', b'\\', rest)) {
        length += offset;
        if after_opening_quote[length] == b'"' {
            return length;
        }
        length += 2; // Skip the backslash and the character that it escapes.
    }
    after_opening_quote.len()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Returns a lower bound of a tree's memory: vectors at their actual capacity, and maps packed as tightly as
    /// possible.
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
        fn never_underestimates_the_parsed_tree(value in any_json()) {
            let text = value.to_string();
            let parsed: Value = serde_json::from_str(&text).unwrap();
            prop_assert!(estimate_parsed_json_bytes(&text) >= least_bytes(&parsed), "{text}");
        }

        #[test]
        fn any_text_has_a_size(text in ".*") {
            prop_assert!(estimate_parsed_json_bytes(&text) > 0);
        }
    }

    #[test]
    fn small_values_cost_many_times_their_text() {
        assert!(estimate_parsed_json_bytes(&format!("[{}0]", "0,".repeat(1000))) > 2000 * 50);
        let long = format!("[\"{}\"]", "x".repeat(100_000));
        assert!(estimate_parsed_json_bytes(&long) < 120_000);
        let escaped = format!("[\"{}\"]", "\\\",".repeat(1000));
        assert!(estimate_parsed_json_bytes(&escaped) < 10_000, "commas in strings are no values");
    }
}
