//! Expands an operator's custom resource among the manifests into its components.

use std::sync::Arc;

use serde_json::Value;

use super::nearest::NearestFirst;
use crate::kubernetes::{Inventory, ObjectRef, Seen, find_controller_owner};
use crate::operators::{self, Component, WithMade};
use crate::workload::{Surroundings, Workload};

/// One component of an operator's custom resource, with the objects that are visible to the component.
pub(super) struct Part<'a> {
    pub(super) component: Component,
    /// The manifests, plus the objects that the operator creates together with the component.
    pub(super) inventory: WithMade<NearestFirst<'a>>,
    pub(super) is_first: bool,
    pub(super) is_served: bool,
}

/// Expands an operator's custom resource and reads the workload of each component; `None` for any other object.
pub(super) fn read_parts<'a>(
    object: &Arc<Value>,
    manifests: NearestFirst<'a>,
    surroundings: Surroundings,
) -> Option<Vec<(Workload, Part<'a>)>> {
    let expansion = operators::expand_with_twins(object, &manifests)?;
    let (is_served, mut components) = (expansion.is_served, Vec::new());
    for (component, workload) in expansion.read(surroundings) {
        let inventory = component.lay_over(manifests);
        components.push((workload, Part { component, inventory, is_first: components.is_empty(), is_served }));
    }
    Some(components)
}

/// Returns true if an operator created `object` from a custom resource that is in `inventory`. The custom resource is
/// then judged instead of `object`.
pub(crate) fn has_resource(object: &Value, inventory: &dyn Inventory) -> bool {
    let Some(resource) = operators::resource_of(object) else { return false };
    let as_owner =
        find_controller_owner(object).map(|owner| ObjectRef { api_version: owner.api_version, ..resource.clone() });
    std::iter::once(resource).chain(as_owner).any(|name| matches!(inventory.object(&name), Seen::Found(_)))
}
