//! A resource as an operator reads it. No shape is trusted: an absurd value counts as unset.

use serde_json::Value;

use crate::kubernetes::{Inventory, ObjectRef, controller, json, list, text};

/// An operator's resource, with the objects around it.
pub(crate) struct Resource<'a> {
    pub(super) name: ObjectRef,
    pub(super) object: &'a Value,
    pub(super) inventory: &'a dyn Inventory,
    pub(super) twins: Twins,
}

/// How workloads that differ in name only are expanded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Twins {
    /// The first is built, and names the others.
    Named,
    /// The others are built too.
    Built,
}

impl<'a> Resource<'a> {
    /// The value of a field; `None` if it is missing or null.
    pub(super) fn get(&self, field: &str) -> Option<&'a Value> {
        json::at(self.object, field).filter(|value| !value.is_null())
    }

    /// True if a field holds more than empty blocks, which operators write back.
    pub(super) fn has(&self, field: &str) -> bool {
        self.get(field).is_some_and(has_content)
    }

    pub(super) fn text(&self, field: &str) -> &'a str {
        text(self.object, field)
    }

    /// The text of a field, or `default` if it is empty.
    pub(super) fn text_or<'d>(&self, field: &str, default: &'d str) -> &'d str
    where
        'a: 'd,
    {
        Some(self.text(field)).filter(|text| !text.is_empty()).unwrap_or(default)
    }

    pub(super) fn list(&self, field: &str) -> &'a [Value] {
        list(self.object, field)
    }

    pub(super) fn is_true(&self, field: &str) -> bool {
        self.get(field) == Some(&Value::Bool(true))
    }

    pub(super) fn number(&self, field: &str) -> Option<u64> {
        self.get(field)?.as_u64()
    }

    /// The StatefulSet of this name, if the resource is its owner and it can be seen.
    pub(super) fn child(&self, name: &str) -> Option<&'a Value> {
        let name = ObjectRef::new("apps/v1", "StatefulSet", &self.name.namespace, name);
        let child = self.inventory.object(&name).found()?;
        let owner = controller(child)?;
        (owner.kind == self.name.kind && owner.name == self.name.name).then_some(child)
    }
}

pub(super) fn has_content(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Object(map) => map.values().any(has_content),
        Value::Array(list) => !list.is_empty(),
        Value::String(text) => !text.is_empty(),
        Value::Bool(_) | Value::Number(_) => true,
    }
}
