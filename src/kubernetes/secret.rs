//! Reads and compares the values of a Secret's manifest. The values are never printed.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use super::fields::scalar_to_string;
use super::object::Pointer;

/// A key of a Secret whose value is added, removed or changed.
pub(crate) struct ChangedKey {
    pub(crate) name: String,
    pub(crate) at: Pointer,
}

/// Lists the keys that differ between two manifests of a Secret. Moving a value between `data` and `stringData` is no
/// change.
pub(crate) fn list_changed_secret_keys(old: &Value, new: &Value) -> Vec<ChangedKey> {
    let old_values = merge_data_and_string_data_as_base64(old);
    let new_values = merge_data_and_string_data_as_base64(new);
    let removed = old_values.keys().filter(|name| !new_values.contains_key(*name));
    let mut changed = Vec::new();
    for name in new_values.keys().chain(removed) {
        if old_values.get(name) != new_values.get(name) {
            let map = if new["stringData"].get(name).is_some() { "/stringData" } else { "/data" };
            changed.push(ChangedKey { name: name.clone(), at: Pointer::new(map).key(name) });
        }
    }
    changed
}

/// Lists the values of a Secret, each as it is and in base64.
pub(crate) fn list_secret_texts(secret: &Value) -> Vec<String> {
    let mut texts = Vec::new();
    for encoded in merge_data_and_string_data_as_base64(secret).into_values() {
        texts.push(String::from_utf8_lossy(&STANDARD.decode(&encoded).unwrap_or_default()).into_owned());
        texts.push(encoded);
    }
    texts
}

fn merge_data_and_string_data_as_base64(secret: &Value) -> BTreeMap<String, String> {
    let mut values = BTreeMap::new();
    for (name, value) in secret["data"].as_object().into_iter().flatten() {
        values.insert(name.clone(), scalar_to_string(value).split_whitespace().collect());
    }
    for (name, value) in secret["stringData"].as_object().into_iter().flatten() {
        values.insert(name.clone(), STANDARD.encode(scalar_to_string(value)));
    }
    values
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::list_changed_secret_keys;

    #[test]
    fn compares_values_in_their_base64_form() {
        let old = json!({"data": {"same": "YQ==\n", "other": "YQ==", "gone": "YQ=="}});
        let new = json!({"data": {"other": "YQ=="}, "stringData": {"same": "a", "other": "b"}});
        let places: Vec<String> =
            list_changed_secret_keys(&old, &new).iter().map(|key| key.at.as_str().to_owned()).collect();
        assert_eq!(places, ["/stringData/other", "/data/gone"]);
    }
}
