//! Checks which values of a mark an object still has.

use serde_json::Value;

use super::mark::{Entry, Key, Mark, are_equal_values_or_quantities};
use crate::patch::container_path;
use crate::patch::delivery::delivered::DeliveredDirectives;
use crate::patch::delivery::directive::Directive;
use crate::patch::delivery::path::DeliveryPath;
use crate::rules::{OwnedValue, OwnedValues};

/// Converts the `present` and the `waiting` entries to the form that rules read.
pub(crate) fn build_owned_values(present: &Mark, waiting: &Mark) -> OwnedValues {
    let mut values = Vec::new();
    for (mark, is_waiting) in [(present, false), (waiting, true)] {
        for (key, entry) in mark.entries.iter().filter(|(_, entry)| !entry.is_default_save_points()) {
            values.push(OwnedValue { is_waiting, ..entry.to_owned_value(key) });
        }
    }
    values.into_iter().collect()
}

/// Returns true if `object` still has the value that `mark` lists under `key`.
pub(crate) fn has_marked_value(object: &Value, mark: &Mark, key: &Key) -> bool {
    let Some(entry) = mark.entries.get(key) else { return false };
    if entry.via.is_none() {
        return read_field_at_key(object, key).is_some_and(|value| are_equal_values_or_quantities(value, &entry.set));
    }
    let delivered = directives_with_same_delivery(mark, key).zip(entry_as_directive(key, entry));
    delivered.is_some_and(|(delivered, directive)| delivered.contains_directive(object, directive))
}

/// Returns all directives of `mark` that have the same container and delivery path as the entry at `key`; `None` if
/// that entry is not a delivered directive.
pub(crate) fn directives_with_same_delivery<'m>(mark: &'m Mark, key: &'m Key) -> Option<DeliveredDirectives<'m>> {
    let via = mark.entries.get(key)?.via.as_deref()?;
    let mut directives = Vec::new();
    for (other, entry) in &mark.entries {
        if other.container == key.container && entry.via.as_deref() == Some(via) {
            directives.extend(entry_as_directive(other, entry));
        }
    }
    let image_command = mark.entries.get(key)?.was.as_ref().filter(|was| was.is_array());
    Some(DeliveredDirectives { container: &key.container, path: DeliveryPath::parse(via)?, directives, image_command })
}

/// Returns an entry's name and value as a directive; `None` if the value is not a string.
pub(crate) fn entry_as_directive<'m>(key: &'m Key, entry: &'m Entry) -> Option<Directive<'m>> {
    Some(Directive { name: &key.path, value: entry.set.as_str()? })
}

/// Returns the value of the container field that `key` names; `None` if the field is unset or null.
pub(crate) fn read_field_at_key<'a>(object: &'a Value, key: &Key) -> Option<&'a Value> {
    container_path::pointer_for_mark_key(object, key)?.find(object).filter(|value| !value.is_null())
}
