//! Digests by which the record recognises a Pod template.

use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::mark::Mark;
use super::marked::MarkedObject;
use super::resubmitted::revert_owned_values;
use crate::kubernetes::Quantity;
use crate::patch::container_path;

/// The digests that identify a Pod template as the user wrote it, that is, without owned values.
pub(super) struct TemplateDigests {
    /// The digest of the whole template, with the labels and annotations that people use to restart Pods.
    pub(super) template: String,
    /// The digest of the Pod spec.
    pub(super) pod_spec: String,
}

impl TemplateDigests {
    /// Computes the digests of an object's Pod template without the values that the object owns.
    pub(super) fn from_marked_object(marked: MarkedObject) -> Self {
        Self::without_owned_values(marked.object, &marked.mark.owned)
    }

    /// Computes the digests of the Pod template of `object`, without the values listed in `owned`.
    pub(super) fn without_owned_values(object: &Value, owned: &Mark) -> Self {
        let template_at = container_path::pod_template_pointer(object);
        let template = template_at.find(object).unwrap_or(&Value::Null);
        let mut without_owned = json!({"kind": object.get("kind")});
        without_owned["spec"]["template"] = template.clone();
        revert_owned_values(&mut without_owned, owned, owned);
        let [metadata, pod] = ["metadata", "spec"].map(|name| digest(&without_owned["spec"]["template"][name]));
        Self { template: digest(&json!([metadata, pod])), pod_spec: pod }
    }
}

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
