//! The table of supported operators, and the functions that dispatch to them.

use serde_json::Value;

use super::dragonfly::DragonflyOperator;
use super::expansion::Expansion;
use super::operator::ResourceOperator;
use super::opstree::OpsTree;
use super::resource::{IdenticalWorkloadExpansion, OperatorResource};
use super::spotahome::Spotahome;
use super::valkey::Valkey;
use crate::kubernetes::{Inventory, Kind, LookupRecorder, ObjectRef};

const OPERATORS: [&dyn ResourceOperator; 4] = [&OpsTree, &Spotahome, &Valkey, &DragonflyOperator];

/// Returns the operator of a resource; `None` for any other object.
pub(crate) fn find_operator_of_resource(name: &ObjectRef) -> Option<&'static dyn ResourceOperator> {
    Kind::of(name).filter(|kind| kind.is_redis_operator_custom_resource())?;
    OPERATORS.into_iter().find(|operator| operator.api_group() == name.group())
}

/// Expands an operator's resource into its components; `None` for any other object.
///
/// An object that is not in `inventory` counts as unknown. [`Expansion::references`] lists the look-ups that were made.
pub(crate) fn expand_into_components(object: &Value, inventory: &dyn Inventory) -> Option<Expansion> {
    expand_resource_and_record_lookups(object, inventory, IdenticalWorkloadExpansion::NamesOnly)
}

/// Expands a resource like [`expand_into_components`], but also builds a component for each workload that differs from
/// the first only in name.
pub(crate) fn expand_including_identical_workloads(object: &Value, inventory: &dyn Inventory) -> Option<Expansion> {
    expand_resource_and_record_lookups(object, inventory, IdenticalWorkloadExpansion::FullComponents)
}

fn expand_resource_and_record_lookups(
    object: &Value,
    inventory: &dyn Inventory,
    twins: IdenticalWorkloadExpansion,
) -> Option<Expansion> {
    let name = ObjectRef::of(object);
    let operator = find_operator_of_resource(&name)?;
    let recorder = LookupRecorder::new(inventory);
    let mut expansion =
        operator.expand_into_components(&OperatorResource { name, object, inventory: &recorder, twins });
    expansion.references = recorder.list_lookups_worth_fetching();
    Some(expansion)
}

/// Returns the resource that `child` was made from, with the API version from the table of kinds; `None` if no
/// supported operator made it. Any client can write an owner reference, so admission must not exempt an object because
/// of this result.
pub(crate) fn find_owning_operator_resource(child: &Value) -> Option<ObjectRef> {
    let owner = OPERATORS.iter().find_map(|operator| operator.find_owning_resource(child))?;
    let kind = Kind::of(&owner).filter(|kind| kind.is_redis_operator_custom_resource())?;
    Some(ObjectRef { api_version: kind.api_version.to_owned(), ..owner })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_resource_has_its_operator() {
        for kind in Kind::all().iter().filter(|kind| kind.is_redis_operator_custom_resource()) {
            assert!(
                find_operator_of_resource(&ObjectRef::new(kind.api_version, kind.name, "shop", "a")).is_some(),
                "{}",
                kind.name
            );
        }
    }
}
