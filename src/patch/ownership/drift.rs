//! Finds the fields of a manifest that owned values have replaced. Argo CD takes those for drift, but no added field.

use std::collections::BTreeSet;

use serde_json::Value;

use super::takeover::{MERGED_LISTS, without_owned_values};

/// The defaults of the fields that a fix may raise. A stored object has them even if its manifest does not.
const DEFAULTS: [(&str, u64); 4] =
    [("timeoutSeconds", 1), ("periodSeconds", 10), ("failureThreshold", 3), ("terminationGracePeriodSeconds", 30)];

/// Returns the names of the replaced fields of a plain workload. `manifest` is what was last applied, if that is known.
pub(crate) fn list_replaced_fields(object: &Value, manifest: Option<&Value>) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    if let Some(before) = without_owned_values(object) {
        let written = manifest.map(|manifest| &manifest["spec"]);
        add_replaced_fields("spec", &before["spec"], &object["spec"], written, &mut names);
    }
    names
}

fn add_replaced_fields(
    name: &str,
    before: &Value,
    after: &Value,
    written: Option<&Value>,
    names: &mut BTreeSet<String>,
) {
    if before == after || before.is_null() || written.is_some_and(Value::is_null) {
        return;
    }
    let merge_key = MERGED_LISTS.iter().find(|(list, _)| *list == name).map(|(_, key)| *key);
    match (before, merge_key) {
        (Value::Object(members), _) => {
            for (key, member) in members {
                // `memory` and `value` alone say too little.
                let shown = if ["requests", "limits", "env"].contains(&name) { name } else { key };
                add_replaced_fields(shown, member, &after[key], written.map(|written| &written[key]), names);
            }
        }
        (Value::Array(items), Some(key)) => {
            for item in items {
                let written = written.map(|list| find_item(list, key, item));
                add_replaced_fields(name, item, find_item(after, key, item), written, names);
            }
        }
        _ if written.is_none() && DEFAULTS.iter().any(|(field, default)| *field == name && before == default) => {}
        _ => drop(names.insert(name.to_owned())),
    }
}

fn find_item<'a>(list: &'a Value, key: &str, like: &Value) -> &'a Value {
    list.as_array().and_then(|items| items.iter().find(|item| item[key] == like[key])).unwrap_or(&Value::Null)
}
