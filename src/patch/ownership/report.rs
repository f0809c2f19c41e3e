//! Compares each value in a mark with the object's current value, for reports.

use serde_json::Value;

use super::mark::{self, Entry, Key, Mark};
use super::marked::ParsedMark;
use crate::kubernetes::capacity::parse_quantity_as_bytes;
use crate::kubernetes::{ObjectRef, Snapshot, json};
use crate::operators::{CONTAINER, ResourceField, expand_into_components, find_operator_of_resource};
use crate::patch::{container_path, resource};

/// A value that Plimsoll wrote, with the current state of its field.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct AppliedValue {
    /// The container name and the path within the container.
    pub(crate) key: Key,
    /// The entry in the mark.
    pub(crate) entry: Entry,
    /// True if the object still has the value that Plimsoll wrote.
    pub(crate) holds: bool,
    /// The current value of the field; `None` for a directive, which is part of a command line, a variable or a file.
    pub(crate) now: Option<Value>,
    /// The current memory limit of the container.
    pub(crate) limit: Option<Value>,
}

/// Lists the values in the mark of `object`, each with its current state.
#[must_use]
pub(crate) fn applied_values(object: &Value) -> Vec<AppliedValue> {
    let is_resource = find_operator_of_resource(&ObjectRef::of(object)).is_some();
    let mut values =
        if is_resource { list_values_applied_to_resource(object) } else { list_values_applied_to_template(object) };
    values.retain(|value| !(value.key.is_request_or_limit() && value.entry.set.is_null())); // The user took these over.
    values
}

fn list_values_applied_to_template(object: &Value) -> Vec<AppliedValue> {
    let ParsedMark { content, owned, .. } = ParsedMark::read(object);
    let value = |key: &Key| container_path::pointer_for_mark_key(object, key)?.find(object).cloned();
    let mut values = Vec::new();
    for (key, entry) in content.listed.entries {
        let limit = Key { container: key.container.clone(), path: "resources.limits.memory".to_owned() };
        values.push(AppliedValue {
            holds: owned.entries.contains_key(&key),
            now: if entry.via.is_none() { value(&key) } else { None },
            limit: value(&limit),
            key,
            entry,
        });
    }
    values
}

/// Lists the values in the mark of an operator's resource. Each key names a block of the spec instead of a container.
fn list_values_applied_to_resource(resource: &Value) -> Vec<AppliedValue> {
    let mut values = Vec::new();
    for (key, entry) in Mark::of(resource).entries {
        let Some(field) = ResourceField::from_mark_entry(&key.container, &key.path, entry.via.as_deref()) else {
            continue;
        };
        values.push(AppliedValue {
            holds: resource::has_marked_value(resource, &field, &entry),
            now: field.read_effective_value(resource).filter(|_| entry.via.is_none()),
            limit: min_memory_limit_of_components_using(resource, &field),
            key,
            entry,
        });
    }
    values
}

/// Returns the lowest memory limit among the components of `resource` that `field` configures.
pub(crate) fn min_memory_limit_of_components_using(resource: &Value, field: &ResourceField) -> Option<Value> {
    let operator = find_operator_of_resource(&ObjectRef::of(resource))?;
    let components = expand_into_components(resource, &Snapshot::new())?.components;
    let readers =
        components.iter().filter(|component| operator.is_field_used_by_component(resource, &component.name, field));
    let at = format!("{CONTAINER}/resources/limits/memory");
    readers
        .filter_map(|component| json::at(&component.object, &at))
        .min_by_key(|limit| parse_quantity_as_bytes(limit))
        .cloned()
}

impl AppliedValue {
    /// Returns the current memory limit, if the directive was derived from a different limit.
    #[must_use]
    pub(crate) fn limit_changed(&self) -> Option<String> {
        let original_limit = Value::from(self.entry.limit.clone()?);
        let current_limit = self
            .limit
            .as_ref()
            .filter(|current_limit| !mark::are_equal_values_or_quantities(&original_limit, current_limit))?;
        Some(current_limit.as_str().map_or_else(|| current_limit.to_string(), str::to_owned))
    }
}
