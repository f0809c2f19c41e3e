//! An operator's resource among its manifests, expanded into components.

use std::sync::Arc;

use serde_json::Value;

use super::nearest::NearestFirst;
use crate::kubernetes::{Inventory, ObjectRef, Seen, controller};
use crate::operators::{self, Component, WithMade};
use crate::workload::{Surroundings, Workload};

/// The part of a resource that one workload stands for.
pub(super) struct Part<'a> {
    pub(super) component: Component,
    /// The manifests, and the objects that the operator makes with the component.
    pub(super) inventory: WithMade<NearestFirst<'a>>,
    pub(super) is_first: bool,
    pub(super) is_served: bool,
}

/// Expands a resource and reads each component; `None` for any other object.
pub(super) fn read_parts<'a>(
    object: &Arc<Value>,
    manifests: NearestFirst<'a>,
    surroundings: Surroundings,
) -> Option<Vec<(Workload, Part<'a>)>> {
    let expansion = operators::expand_with_twins(object, &manifests)?;
    let (is_served, mut parts) = (expansion.is_served, Vec::new());
    for (component, workload) in expansion.read(surroundings) {
        let inventory = component.lay_over(manifests);
        parts.push((workload, Part { component, inventory, is_first: parts.is_empty(), is_served }));
    }
    Some(parts)
}

/// True if an operator made this object from a resource that is given too. The resource is judged in its place.
pub(crate) fn has_resource(object: &Value, inventory: &dyn Inventory) -> bool {
    let Some(resource) = operators::resource_of(object) else { return false };
    let as_owner = controller(object).map(|owner| ObjectRef { api_version: owner.api_version, ..resource.clone() });
    std::iter::once(resource).chain(as_owner).any(|name| matches!(inventory.object(&name), Seen::Found(_)))
}
