//! Reads the fields of an operator's resource. The resource's shape is not trusted: a value of the wrong type counts as
//! unset.

use serde_json::Value;

use crate::kubernetes::{Inventory, ObjectRef, array_at, find_controller_owner, json, text_at};

/// An operator's custom resource, with the inventory of the other known objects.
pub(crate) struct OperatorResource<'a> {
    pub(super) name: ObjectRef,
    pub(super) object: &'a Value,
    pub(super) inventory: &'a dyn Inventory,
    pub(super) twins: IdenticalWorkloadExpansion,
}

/// The choice of how to expand twins, which are workloads that differ from each other only in name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum IdenticalWorkloadExpansion {
    /// Of the workloads that differ only in name, only the first is built as a component, which lists the others'
    /// names.
    NamesOnly,
    /// Each of the workloads that differ only in name is built as its own component.
    FullComponents,
}

impl<'a> OperatorResource<'a> {
    /// Returns the value at `json_pointer`; `None` if it is missing or null.
    pub(super) fn non_null_value_at(&self, json_pointer: &str) -> Option<&'a Value> {
        json::at(self.object, json_pointer).filter(|value| !value.is_null())
    }

    /// Returns true if the value at `json_pointer` is set and not empty. Empty blocks don't count, since operators
    /// write them back.
    pub(super) fn has_non_empty_value_at(&self, json_pointer: &str) -> bool {
        self.non_null_value_at(json_pointer).is_some_and(is_neither_null_nor_empty)
    }

    pub(super) fn text_at(&self, json_pointer: &str) -> &'a str {
        text_at(self.object, json_pointer)
    }

    /// Returns the string at `json_pointer`, or `default` if that string is missing or empty.
    pub(super) fn text_at_or_default<'d>(&self, json_pointer: &str, default: &'d str) -> &'d str
    where
        'a: 'd,
    {
        Some(self.text_at(json_pointer)).filter(|text| !text.is_empty()).unwrap_or(default)
    }

    pub(super) fn list_at(&self, json_pointer: &str) -> &'a [Value] {
        array_at(self.object, json_pointer)
    }

    pub(super) fn is_true_at(&self, json_pointer: &str) -> bool {
        self.non_null_value_at(json_pointer) == Some(&Value::Bool(true))
    }

    pub(super) fn number_at(&self, json_pointer: &str) -> Option<u64> {
        self.non_null_value_at(json_pointer)?.as_u64()
    }

    /// Returns the StatefulSet with this name if it is in the inventory and this resource is its controller.
    pub(super) fn find_child_statefulset(&self, name: &str) -> Option<&'a Value> {
        let name = ObjectRef::new("apps/v1", "StatefulSet", &self.name.namespace, name);
        let child = self.inventory.object(&name).found()?;
        let owner = find_controller_owner(child)?;
        (owner.kind == self.name.kind && owner.name == self.name.name).then_some(child)
    }
}

pub(super) fn is_neither_null_nor_empty(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Object(map) => map.values().any(is_neither_null_nor_empty),
        Value::Array(list) => !list.is_empty(),
        Value::String(text) => !text.is_empty(),
        Value::Bool(_) | Value::Number(_) => true,
    }
}
