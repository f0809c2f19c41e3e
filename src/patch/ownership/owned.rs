//! Checks which values of a mark an object still has.

use serde_json::Value;

use super::mark::{Entry, Key, Mark, same};
use crate::patch::container_path;
use crate::patch::delivery::delivered::Delivered;
use crate::patch::delivery::directive::Directive;
use crate::patch::delivery::path::Via;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{OwnedValue, OwnedValues};

/// Converts the `present` and the `waiting` entries to the form that rules read.
pub(crate) fn list_values(present: &Mark, waiting: &Mark) -> OwnedValues {
    let maxmemory_entries = present.entries.iter().filter(|(key, _)| key.path == MAXMEMORY);
    let default_limits = present.entries.iter().filter(|(_, entry)| entry.is_default_limit());
    let present = present.entries.iter().map(|(key, entry)| entry.owned_value(key));
    let waiting = waiting.entries.iter().map(|(key, entry)| OwnedValue { is_waiting: true, ..entry.owned_value(key) });
    let mut values: OwnedValues = present.chain(waiting).collect();
    for (key, entry) in maxmemory_entries {
        values.derived_by(&key.container, entry.derive.as_deref().unwrap_or_default());
    }
    for (key, _) in default_limits {
        values.add_default_limit(&key.container);
    }
    values
}

/// Returns true if `object` still has the value that `mark` lists under `key`.
pub(crate) fn holds(object: &Value, mark: &Mark, key: &Key) -> bool {
    let Some(entry) = mark.entries.get(key) else { return false };
    if entry.via.is_none() {
        return value_of(object, key).is_some_and(|value| same(value, &entry.set));
    }
    let delivered = delivered(mark, key).zip(directive(key, entry));
    delivered.is_some_and(|(delivered, directive)| delivered.holds(object, directive))
}

/// Returns all directives of `mark` that have the same container and delivery path as the entry at `key`; `None` if
/// that entry is not a delivered directive.
pub(crate) fn delivered<'m>(mark: &'m Mark, key: &'m Key) -> Option<Delivered<'m>> {
    let via = mark.entries.get(key)?.via.as_deref()?;
    let mut directives = Vec::new();
    for (other, entry) in &mark.entries {
        if other.container == key.container && entry.via.as_deref() == Some(via) {
            directives.extend(directive(other, entry));
        }
    }
    let image_command = mark.entries.get(key)?.was.as_ref().filter(|was| was.is_array());
    Some(Delivered { container: &key.container, path: Via::parse(via)?, directives, image_command })
}

/// Returns an entry's name and value as a directive; `None` if the value is not a string.
pub(crate) fn directive<'m>(key: &'m Key, entry: &'m Entry) -> Option<Directive<'m>> {
    Some(Directive { name: &key.path, value: entry.set.as_str()? })
}

/// Returns the value of the container field that `key` names; `None` if the field is unset or null.
pub(crate) fn value_of<'a>(object: &'a Value, key: &Key) -> Option<&'a Value> {
    container_path::of_key(object, key)?.find(object).filter(|value| !value.is_null())
}
