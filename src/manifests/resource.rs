//! Expands an operator's custom resource among the manifests into its components.

use std::sync::Arc;

use serde_json::Value;

use super::nearest::NearestFileInventory;
use crate::kubernetes::{Inventory, ObjectRef, Seen, find_controller_owner};
use crate::operators::{self, Component, ComponentInventory};
use crate::workload::{Surroundings, Workload};

/// One component of an operator's custom resource, with the objects that are visible to the component.
pub(super) struct ComponentContext<'a> {
    pub(super) component: Component,
    /// The manifests, plus the objects that the operator creates together with the component.
    pub(super) inventory: ComponentInventory<NearestFileInventory<'a>>,
    pub(super) is_first: bool,
    pub(super) is_served: bool,
}

/// Expands an operator's custom resource and reads the workload of each component; `None` for any other object.
pub(super) fn read_resource_components<'a>(
    object: &Arc<Value>,
    manifests: NearestFileInventory<'a>,
    surroundings: Surroundings,
) -> Option<Vec<(Workload, ComponentContext<'a>)>> {
    let expansion = operators::expand_including_identical_workloads(object, &manifests)?;
    let (is_served, mut components) = (expansion.is_accepted_by_operator, Vec::new());
    for (component, workload) in expansion.into_redis_components_with_models(surroundings) {
        let inventory = component.owned_inventory_with_generated_objects(manifests);
        components
            .push((workload, ComponentContext { component, inventory, is_first: components.is_empty(), is_served }));
    }
    Some(components)
}

/// Returns true if an operator created `object` from a custom resource that is in `inventory`. The custom resource is
/// then judged instead of `object`.
pub(crate) fn is_owning_resource_in_inventory(object: &Value, inventory: &dyn Inventory) -> bool {
    let Some(resource) = operators::find_owning_operator_resource(object) else { return false };
    let as_owner =
        find_controller_owner(object).map(|owner| ObjectRef { api_version: owner.api_version, ..resource.clone() });
    std::iter::once(resource).chain(as_owner).any(|name| matches!(inventory.object(&name), Seen::Found(_)))
}
