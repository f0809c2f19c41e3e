//! Recognises the hashes by which a chart or an overlay restarts its Pods when their configuration changes.

use serde_json::Value;

use crate::kubernetes::{Pointer, scalar_to_string, strip_kustomize_hash_suffix};

/// The fewest hex digits that count as a hash, and the fewest that do so without a letter among them.
const MIN_LENGTH: usize = 5;
const MIN_DECIMAL_LENGTH: usize = 8;
const HASH_WORDS: [&str; 6] = ["hash", "checksum", "digest", "sha1", "sha256", "md5"];
const SECRET_WORDS: [&str; 5] = ["pass", "secret", "token", "key", "auth"];
/// The fields that are immutable, or that choose Pods or data.
const BINDING_FIELDS: [&str; 3] = ["selector", "labelSelector", "volumeClaimTemplates"];

/// Returns true if two objects differ at `at` only in a hash: in a label, an annotation, a variable, or a name.
pub(super) fn is_change_of_hash(at: &Pointer, old_object: &Value, new_object: &Value) -> bool {
    let keys: Vec<String> = at.segments().collect();
    let keys: Vec<&str> = keys.iter().map(String::as_str).collect();
    let [old, new] = [old_object, new_object].map(|object| at.find(object).map(scalar_to_string).unwrap_or_default());
    if new.is_empty() || keys.iter().any(|key| BINDING_FIELDS.contains(key)) {
        return false;
    }
    match keys.as_slice() {
        [.., "metadata", "labels" | "annotations", key] => {
            let is_digest = |text: &str| text.len() >= MIN_DECIMAL_LENGTH && is_hex(text);
            contains_any(key, &HASH_WORDS)
                || differ_only_in_hash(&old, &new)
                || (is_digest(&new) && (old.is_empty() || is_digest(&old)))
        }
        [.., "env", _, "value"] => {
            let name = at.parent().and_then(|variable| variable.find(new_object)?["name"].as_str()).unwrap_or_default();
            contains_any(name, &HASH_WORDS) || (differ_only_in_hash(&old, &new) && !contains_any(name, &SECRET_WORDS))
        }
        [.., "name" | "secretName"] => differ_only_in_hash(&old, &new),
        _ => false,
    }
}

/// Returns true if two texts are equal but for one hash, as `conf-1a2b3c` and `conf-9f8e7d` are.
pub(super) fn differ_only_in_hash(old: &str, new: &str) -> bool {
    if strip_kustomize_hash_suffix(old).is_some_and(|stem| strip_kustomize_hash_suffix(new) == Some(stem)) {
        return true;
    }
    let [old, new] = [old, new].map(|text| text.split(['-', '_', '.', ':']).collect::<Vec<_>>());
    let differing: Vec<_> = old.iter().zip(&new).filter(|(old, new)| old != new).collect();
    let [(old_word, new_word)] = differing.as_slice() else { return false };
    let both = format!("{old_word}{new_word}");
    old.len() == new.len()
        && old_word.len() == new_word.len()
        && old_word.len() >= MIN_LENGTH
        && is_hex(&both)
        && both.bytes().any(|byte| byte.is_ascii_alphabetic())
}

/// Returns `text` without the words that may be hashes. It is the same for texts that differ only in a hash.
pub(super) fn blank_hashes(text: &str) -> String {
    let is_hash = |word: &str| {
        word.len() >= MIN_LENGTH && is_hex(word) || strip_kustomize_hash_suffix(&format!("-{word}")).is_some()
    };
    text.split(['-', '_', '.', ':']).filter(|word| !is_hash(word)).collect()
}

fn is_hex(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn contains_any(name: &str, words: &[&str]) -> bool {
    let name = name.to_ascii_lowercase();
    words.iter().any(|word| name.contains(word))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::{blank_hashes, is_change_of_hash};
    use crate::kubernetes::list_differing_fields;

    fn is_accepted(shape: &Value, old: &str, new: &str) -> bool {
        let [old, new]: [Value; 2] =
            [old, new].map(|text| serde_json::from_str(&shape.to_string().replace('#', text)).unwrap());
        list_differing_fields(&old, &new).iter().all(|at| is_change_of_hash(at, &old, &new))
    }

    #[test]
    fn blanks_hex_hashes_and_those_of_kustomize() {
        for name in ["conf-1-1a2b3c", "conf-9f8e7d.1", "conf-1-2456789kmt"] {
            assert_eq!(blank_hashes(name), "conf1");
        }
    }

    #[test]
    fn a_hash_may_change_unless_it_selects_something_or_is_a_password() {
        for (shape, expected) in [
            (json!({"metadata": {"labels": {"version": "v-#"}}}), true),
            (json!({"env": [{"name": "REVISION", "value": "#"}]}), true),
            (json!({"volumes": [{"secret": {"secretName": "conf-#"}}]}), true),
            (json!({"env": [{"name": "REDIS_PASSWORD", "value": "#"}]}), false),
            (json!({"selector": {"matchLabels": {"hash": "#"}}}), false),
            (json!({"volumeClaimTemplates": [{"metadata": {"name": "data-#"}}]}), false),
            (json!({"volumes": [{"persistentVolumeClaim": {"claimName": "data-#"}}]}), false),
        ] {
            assert_eq!(is_accepted(&shape, "1a2b3c", "9f8e7d"), expected, "{shape}");
        }
    }

    #[test]
    fn a_number_in_a_variable_is_a_hash_only_if_its_name_says_so() {
        for (name, expected) in [("CACHE_BYTES", false), ("CONFIG_CHECKSUM", true)] {
            assert_eq!(is_accepted(&json!({"env": [{"name": name, "value": "#"}]}), "41943040", "83886080"), expected);
        }
    }
}
