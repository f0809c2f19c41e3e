//! The table of operators, and the questions that go through it.

use serde_json::Value;

use super::dragonfly::Dragonfly;
use super::expansion::Expansion;
use super::operator::Operator;
use super::opstree::OpsTree;
use super::resource::{Resource, Twins};
use super::spotahome::Spotahome;
use super::valkey::Valkey;
use crate::kubernetes::{Inventory, Kind, ObjectRef, Recorder};

const OPERATORS: [&dyn Operator; 4] = [&OpsTree, &Spotahome, &Valkey, &Dragonfly];

/// Returns the operator of a resource; `None` for any other object.
pub(crate) fn operator_of(name: &ObjectRef) -> Option<&'static dyn Operator> {
    Kind::of(name).filter(|kind| kind.is_operator_resource())?;
    OPERATORS.into_iter().find(|operator| operator.group() == name.group())
}

/// Expands an operator's resource; `None` for any other object.
///
/// What `inventory` does not hold is unknown. [`Expansion::references`] lists what was asked for.
pub(crate) fn expand(object: &Value, inventory: &dyn Inventory) -> Option<Expansion> {
    expand_for(object, inventory, Twins::Named)
}

/// Expands as [`expand`] does, and adds a component for each twin.
pub(crate) fn expand_with_twins(object: &Value, inventory: &dyn Inventory) -> Option<Expansion> {
    expand_for(object, inventory, Twins::Built)
}

fn expand_for(object: &Value, inventory: &dyn Inventory, twins: Twins) -> Option<Expansion> {
    let name = ObjectRef::of(object);
    let operator = operator_of(&name)?;
    let recorder = Recorder::new(inventory);
    let mut expansion = operator.expand(&Resource { name, object, inventory: &recorder, twins });
    expansion.references = recorder.references();
    Some(expansion)
}

/// Returns the resource that a child was made from, in the version that the table of kinds has; `None` if no operator of
/// this table made it. An owner reference is anybody's to write, so this excuses nothing at admission.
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
