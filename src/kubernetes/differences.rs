//! Finds the fields in which two versions of an object differ.

use std::collections::BTreeSet;

use serde_json::Value;

use super::object::Pointer;

/// Lists the pointers to the innermost values in which two JSON trees differ. If two arrays differ in length, the array
/// itself is listed, not its items.
pub(crate) fn list_differing_fields(old: &Value, new: &Value) -> Vec<Pointer> {
    let mut places = Vec::new();
    collect_differing_fields(&mut places, Pointer::root(), old, new);
    places
}

fn collect_differing_fields(differing_pointers: &mut Vec<Pointer>, at: Pointer, old: &Value, new: &Value) {
    match (old, new) {
        _ if old == new => {}
        (Value::Object(_) | Value::Null, Value::Object(_) | Value::Null) => {
            let fields = [old, new].into_iter().filter_map(Value::as_object).flatten();
            let mut seen = BTreeSet::new();
            for (key, _) in fields.filter(|(key, _)| seen.insert(*key)) {
                let [old, new] = [old, new].map(|map| map.get(key).unwrap_or(&Value::Null));
                collect_differing_fields(differing_pointers, at.key(key), old, new);
            }
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            for (index, (old, new)) in old.iter().zip(new).enumerate() {
                collect_differing_fields(differing_pointers, at.key(index), old, new);
            }
        }
        _ => differing_pointers.push(at),
    }
}
