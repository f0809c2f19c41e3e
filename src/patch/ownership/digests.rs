//! Digests by which the record recognises a Pod template.

use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::mark::Mark;
use super::marked::MarkedObject;
use super::resubmitted::take_out;
use crate::kubernetes::Quantity;
use crate::patch::container_path;

/// The digests that tell the Pod templates of a user apart.
pub(super) struct Digests {
    /// The digest of the whole template, with the labels and annotations that people use to restart Pods.
    pub(super) template: String,
    /// The digest of the Pod spec.
    pub(super) pod: String,
}

impl Digests {
    /// Computes the digests of an object's Pod template without the values that the object owns.
    pub(super) fn of_marked(marked: MarkedObject) -> Self {
        Self::of(marked.object, &marked.mark.owned)
    }

    /// Computed from an object's template, without owned values.
    pub(super) fn of(object: &Value, owned: &Mark) -> Self {
        let template_at = container_path::template(object);
        let template = template_at.find(object).unwrap_or(&Value::Null);
        let mut bare = json!({"kind": object.get("kind")});
        bare["spec"]["template"] = template.clone();
        take_out(&mut bare, owned, owned);
        let [metadata, pod] = ["metadata", "spec"].map(|name| digest(&bare["spec"]["template"][name]));
        Self { template: digest(&json!([metadata, pod])), pod }
    }
}

/// The first 16 hex digits of SHA-256 over a tree: amounts by value, keys in any order, unset and empty alike.
pub(crate) fn digest(value: &Value) -> String {
    let mut hasher = Sha256::new();
    hash_value(&mut hasher, value, false);
    format!("{:.16x}", hasher.finalize())
}

fn hash_value(hasher: &mut Sha256, value: &Value, amounts: bool) {
    match value {
        Value::Object(map) => {
            let mut members: Vec<(&String, &Value)> = map.iter().filter(|(_, value)| !is_empty(value)).collect();
            members.sort_by_key(|(key, _)| *key);
            hasher.update(b"{");
            for (key, value) in members {
                feed_text(hasher, key);
                hash_value(hasher, value, amounts || key == "requests" || key == "limits");
            }
            hasher.update(b"}");
        }
        Value::Array(list) => {
            hasher.update(b"[");
            for value in list {
                hash_value(hasher, value, amounts);
            }
            hasher.update(b"]");
        }
        Value::String(text) if amounts => {
            let amount = Quantity::parse(text).map(|amount| amount.to_string());
            feed_text(hasher, amount.as_deref().unwrap_or(text));
        }
        Value::String(text) => feed_text(hasher, text),
        plain => feed_text(hasher, &plain.to_string()),
    }
}

/// A text with its length: no two trees feed the same bytes.
fn feed_text(hasher: &mut Sha256, text: &str) {
    hasher.update(text.len().to_le_bytes());
    hasher.update(text.as_bytes());
}

/// Whether nothing is set in a tree.
fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Array(list) => list.is_empty(),
        Value::Object(map) => map.values().all(is_empty),
        _ => false,
    }
}
