//! What became of the values in a mark: whether each is still in the object.

use serde_json::Value;

use super::mark::{self, Entry, Key, Mark};
use super::marked::ParsedMark;
use crate::kubernetes::capacity::bytes;
use crate::kubernetes::{ObjectRef, Snapshot, json};
use crate::operators::{CONTAINER, Field, expand, operator_of};
use crate::patch::{container_path, resource};

/// A value that we applied, and what is there now.
#[derive(Debug, Clone, PartialEq)]
pub struct AppliedValue {
    /// The container and the path in it.
    pub key: Key,
    /// What the mark says.
    pub entry: Entry,
    /// Whether the object still holds what we set.
    pub holds: bool,
    /// The current value; `None` for a directive, which is stored in words, variables or files.
    pub now: Option<Value>,
    /// The memory limit of the container now.
    pub limit: Option<Value>,
}

/// All values in an object's mark.
#[must_use]
pub fn applied_values(object: &Value) -> Vec<AppliedValue> {
    let is_resource = operator_of(&ObjectRef::of(object)).is_some();
    let mut values = if is_resource { applied_to_resource(object) } else { applied_to_template(object) };
    values.retain(|value| !(value.key.is_amount() && value.entry.set.is_null())); // The user has taken it over.
    values
}

fn applied_to_template(object: &Value) -> Vec<AppliedValue> {
    let ParsedMark { content, owned, .. } = ParsedMark::read(object);
    let value = |key: &Key| container_path::of_key(object, key)?.find(object).cloned();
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

/// The same for an operator's resource, whose keys name a block of its spec in place of a container.
fn applied_to_resource(resource: &Value) -> Vec<AppliedValue> {
    let mut values = Vec::new();
    for (key, entry) in Mark::of(resource).entries {
        let Some(field) = Field::parse(&key.container, &key.path, entry.via.as_deref()) else { continue };
        values.push(AppliedValue {
            holds: resource::holds(resource, &field, &entry),
            now: field.get(resource).filter(|_| entry.via.is_none()),
            limit: lowest_limit(resource, &field),
            key,
            entry,
        });
    }
    values
}

/// Returns the lowest memory limit of the components that read a field.
pub(crate) fn lowest_limit(resource: &Value, field: &Field) -> Option<Value> {
    let operator = operator_of(&ObjectRef::of(resource))?;
    let components = expand(resource, &Snapshot::new())?.components;
    let readers = components.iter().filter(|component| operator.reads(resource, &component.name, field));
    let at = format!("{CONTAINER}/resources/limits/memory");
    readers.filter_map(|component| json::at(&component.object, &at)).min_by_key(|limit| bytes(limit)).cloned()
}

impl AppliedValue {
    /// The limit of now, where a directive was derived from another one.
    #[must_use]
    pub fn limit_changed(&self) -> Option<String> {
        let then = Value::from(self.entry.limit.clone()?);
        let now = self.limit.as_ref().filter(|now| !mark::same(&then, now))?;
        Some(now.as_str().map_or_else(|| now.to_string(), str::to_owned))
    }
}
