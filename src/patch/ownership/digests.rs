//! The digest of a JSON value, as marks and plans store it.

use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::kubernetes::Quantity;

/// Returns the first 16 hex digits of the SHA-256 of a JSON value. The digest ignores the order of keys, the notation
/// of requests and limits (`1Gi` or `1024Mi`), and the difference between unset and empty.
pub(crate) fn digest(value: &Value) -> String {
    let mut hasher = Sha256::new();
    hash_normalized_json(&mut hasher, value, false);
    format!("{:.16x}", hasher.finalize())
}

fn hash_normalized_json(hasher: &mut Sha256, value: &Value, is_quantity: bool) {
    match value {
        Value::Object(map) => {
            let mut members: Vec<(&String, &Value)> =
                map.iter().filter(|(_, value)| !is_recursively_empty(value)).collect();
            members.sort_by_key(|(key, _)| *key);
            hasher.update(b"{");
            for (key, value) in members {
                hash_text_with_length(hasher, key);
                hash_normalized_json(hasher, value, is_quantity || key == "requests" || key == "limits");
            }
            hasher.update(b"}");
        }
        Value::Array(list) => {
            hasher.update(b"[");
            for value in list {
                hash_normalized_json(hasher, value, is_quantity);
            }
            hasher.update(b"]");
        }
        Value::String(text) if is_quantity => {
            let amount = Quantity::parse(text).map(|amount| amount.to_string());
            hash_text_with_length(hasher, amount.as_deref().unwrap_or(text));
        }
        Value::String(text) => hash_text_with_length(hasher, text),
        scalar => hash_text_with_length(hasher, &scalar.to_string()),
    }
}

/// Hashes `text` with its length as a prefix, so that two different JSON values never hash the same bytes.
fn hash_text_with_length(hasher: &mut Sha256, text: &str) {
    hasher.update(text.len().to_le_bytes());
    hasher.update(text.as_bytes());
}

/// Returns true for null, an empty array, and a map that contains only such values.
fn is_recursively_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Array(list) => list.is_empty(),
        Value::Object(map) => map.values().all(is_recursively_empty),
        _ => false,
    }
}
