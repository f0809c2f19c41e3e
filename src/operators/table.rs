//! The table of supported operators, and the functions that dispatch to them.

use serde_json::Value;

use super::dragonfly::Dragonfly;
use super::expansion::Expansion;
use super::operator::Operator;
use super::opstree::OpsTree;
use super::resource::{Resource, Twins};
use super::spotahome::Spotahome;
use super::valkey::Valkey;
use crate::kubernetes::{Inventory, Kind, LookupRecorder, ObjectRef};

const OPERATORS: [&dyn Operator; 4] = [&OpsTree, &Spotahome, &Valkey, &Dragonfly];

/// Returns the operator of a resource; `None` for any other object.
pub(crate) fn operator_of(name: &ObjectRef) -> Option<&'static dyn Operator> {
    Kind::of(name).filter(|kind| kind.is_operator_resource())?;
    OPERATORS.into_iter().find(|operator| operator.group() == name.group())
}

/// Expands an operator's resource into its components; `None` for any other object.
///
/// An object that is not in `inventory` counts as unknown. [`Expansion::references`] lists the look-ups that were made.
pub(crate) fn expand(object: &Value, inventory: &dyn Inventory) -> Option<Expansion> {
    expand_for(object, inventory, Twins::Named)
}

/// Expands a resource like [`expand_into_components`], but also builds a component for each workload that differs from
/// the first only in name.
pub(crate) fn expand_with_twins(object: &Value, inventory: &dyn Inventory) -> Option<Expansion> {
    expand_for(object, inventory, Twins::Built)
}

fn expand_for(object: &Value, inventory: &dyn Inventory, twins: Twins) -> Option<Expansion> {
    let name = ObjectRef::of(object);
    let operator = operator_of(&name)?;
    let recorder = LookupRecorder::new(inventory);
    let mut expansion = operator.expand(&Resource { name, object, inventory: &recorder, twins });
    expansion.references = recorder.list_needed_lookups();
    Some(expansion)
}

/// Returns the resource that `child` was made from, with the API version from the table of kinds; `None` if no
/// supported operator made it. Any client can write an owner reference, so admission must not exempt an object because
/// of this result.
pub(crate) fn resource_of(child: &Value) -> Option<ObjectRef> {
    let owner = OPERATORS.iter().find_map(|operator| operator.resource_of(child))?;
    let kind = Kind::of(&owner).filter(|kind| kind.is_operator_resource())?;
    Some(ObjectRef { api_version: kind.api_version.to_owned(), ..owner })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_resource_has_its_operator() {
        for kind in Kind::all().iter().filter(|kind| kind.is_operator_resource()) {
            assert!(operator_of(&ObjectRef::new(kind.api_version, kind.name, "shop", "a")).is_some(), "{}", kind.name);
        }
    }
}
