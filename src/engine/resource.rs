//! The input of the engine: an object as users write it, with its components. A plain workload is its own only
//! component.

use std::sync::Arc;

use serde_json::Value;

use crate::kubernetes::{Inventory, Lookup, ObjectRef};
use crate::operators::{
    CONTAINER, Component, ResourceField, ResourceOperator, expand_into_components, find_operator_of_resource,
};
use crate::policy::{Policies, Policy, Target};
use crate::workload::{Container, Delivery, Surroundings, Workload};

/// A workload or an operator's resource, with its components that run Redis.
#[derive(Clone, Copy)]
pub(crate) struct Resource<'a> {
    pub(crate) object: &'a Value,
    pub(crate) components: &'a [ComponentModel],
}

/// A component with its model.
#[derive(Clone)]
pub(crate) struct ComponentModel {
    pub(crate) model: Arc<Workload>,
    /// `None` for a plain workload.
    pub(crate) expanded: Option<Arc<OperatorComponent>>,
}

/// A child workload that an operator would create from its custom resource.
pub(crate) struct OperatorComponent {
    pub(crate) operator: &'static dyn ResourceOperator,
    pub(crate) component: Component,
    /// The look-ups that the resource's expansion depends on.
    references: Vec<Lookup>,
}

/// Returns the components of an operator's custom resource; empty for any other object.
pub(crate) fn expand_components(resource: &Value, surroundings: Surroundings) -> Vec<ComponentModel> {
    let Some(expansion) = expand_into_components(resource, surroundings.inventory) else { return Vec::new() };
    let references = expansion.references.clone();
    let models = expansion.into_redis_components_with_models(surroundings).into_iter();
    models.map(|(component, model)| ComponentModel::from_component(component, model, references.clone())).collect()
}

pub(crate) fn find_component<'p>(components: &'p [ComponentModel], component_name: &str) -> Option<&'p ComponentModel> {
    components.iter().find(|component| component.name() == component_name)
}

/// Lists the components whose configuration depends on `field` of the custom resource, each with its index.
pub(crate) fn find_components_reading_field<'p>(
    resource: &Value,
    components: &'p [ComponentModel],
    field: &ResourceField,
) -> Vec<(usize, &'p ComponentModel)> {
    components.iter().enumerate().filter(|(_, component)| component.reads_field(resource, field)).collect()
}

impl ComponentModel {
    pub(crate) fn from_plain_workload(model: Arc<Workload>) -> Self {
        Self { model, expanded: None }
    }

    pub(crate) fn from_component(component: Component, mut model: Workload, references: Vec<Lookup>) -> Self {
        if let Some(server) = model.containers.iter_mut().find(|container| container.at.as_str() == CONTAINER) {
            server.delivery = Delivery::Args; // The custom resource's fields determine the real delivery.
        }
        // Admission reads a custom resource in isolation, so at every door only the resource's own Sentinels count.
        for master in model.sentinels.iter_mut().flat_map(|sentinels| &mut sentinels.masters) {
            master.sentinels_in_other_workloads = Some(0);
        }
        let operator = find_operator_of_resource(&component.resource);
        let expanded = operator.map(|operator| Arc::new(OperatorComponent { operator, component, references }));
        Self { model: Arc::new(model), expanded }
    }

    pub(crate) fn component(&self) -> Option<&Component> {
        Some(&self.expanded.as_ref()?.component)
    }

    /// Returns the component's name, which is unique within the resource; empty for a plain workload.
    pub(crate) fn name(&self) -> &str {
        self.component().map_or("", |component| &component.name)
    }

    /// Returns the object that the model was read from: the generated child workload, or `resource` for a plain
    /// workload.
    pub(crate) fn object<'a>(&'a self, resource: &'a Value) -> &'a Value {
        self.component().map_or(resource, |component| &component.object)
    }

    /// Returns the component's policy, which is selected by the labels of `resource`.
    pub(crate) fn policy<'p>(&self, policies: &'p Policies, resource: &Value) -> &'p Policy {
        policies.of(&Target::workload(&self.model, resource))
    }

    /// Lists the workloads that this component represents: its own, and any that differ from it only in name.
    pub(crate) fn list_child_workloads(&self) -> Vec<ObjectRef> {
        let own = &self.model.object;
        let twins = self.component().into_iter().flat_map(|component| &component.twins);
        twins.map(|name| ObjectRef { name: name.clone(), ..own.clone() }).chain([own.clone()]).collect()
    }

    /// Returns the number of identical workloads that this component represents.
    pub(crate) fn workload_count(&self) -> u64 {
        u64::try_from(self.component().map_or(0, |component| component.twins.len()) + 1).unwrap_or(u64::MAX)
    }

    /// Returns the total number of Pods of the workloads that this component represents; `None` if unknown.
    pub(crate) fn pod_count(&self) -> Option<u64> {
        Some(self.model.replicas.value()?.saturating_mul(self.workload_count()))
    }

    /// Returns the Redis or Sentinel container that the operator generates.
    pub(crate) fn operator_generated_container(&self) -> Option<&Container> {
        self.model.containers.iter().find(|container| container.at.as_str() == CONTAINER)
    }

    pub(crate) fn operator_generated_redis_server(&self) -> Option<&Container> {
        self.model.servers().find(|server| server.at.as_str() == CONTAINER)
    }

    /// Returns the memory limit of the Redis container that the operator generates.
    pub(crate) fn server_memory_limit_bytes(&self) -> Option<u64> {
        self.operator_generated_redis_server()?.memory.limit_bytes()
    }

    pub(crate) fn reads_field(&self, resource: &Value, field: &ResourceField) -> bool {
        self.expanded
            .as_ref()
            .is_some_and(|expanded| expanded.operator.is_field_used_by_component(resource, self.name(), field))
    }

    /// Lists the fields of the custom resource that set the directive `directive` for this component's servers.
    pub(crate) fn directive_fields(&self, resource: &Value, directive: &str) -> Vec<ResourceField> {
        let Some(expanded) = &self.expanded else { return Vec::new() };
        expanded.operator.list_fields_for_directive(resource, self.name(), directive)
    }

    /// Lists the look-ups that expanding the custom resource needs, and the model's look-ups that pass `is_wanted`.
    /// Objects that the operator generates need no look-up.
    pub(crate) fn list_lookups(&self, inventory: &dyn Inventory, is_wanted: impl Fn(&Lookup) -> bool) -> Vec<Lookup> {
        let mut lookups: Vec<Lookup> =
            self.model.references.iter().filter(|lookup| is_wanted(lookup)).cloned().collect();
        if let Some(expanded) = &self.expanded {
            let generated = expanded.component.inventory_with_generated_objects(inventory);
            lookups.retain(|lookup| generated.look(lookup).found().is_none());
            lookups.extend(expanded.references.iter().cloned());
        }
        lookups
    }
}
