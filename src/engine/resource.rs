//! The input of the engine: an object as users write it, with its components. A plain workload is its own only component.

use std::sync::Arc;

use serde_json::Value;

use crate::kubernetes::{Inventory, Lookup, ObjectRef};
use crate::operators::{CONTAINER, Component, Field, Operator, expand, operator_of};
use crate::policy::{Policies, Policy, Target};
use crate::workload::{Container, Delivery, Surroundings, Workload};

/// A workload or an operator's resource, with its components that run Redis.
#[derive(Clone, Copy)]
pub(crate) struct Resource<'a> {
    pub(crate) object: &'a Value,
    pub(crate) parts: &'a [Part],
}

/// A component with its model.
#[derive(Clone)]
pub(crate) struct Part {
    pub(crate) model: Arc<Workload>,
    /// `None` for a plain workload.
    pub(crate) expanded: Option<Arc<Expanded>>,
}

/// A workload that an operator would make.
pub(crate) struct Expanded {
    pub(crate) operator: &'static dyn Operator,
    pub(crate) component: Component,
    /// The look-ups that the resource's expansion depends on.
    references: Vec<Lookup>,
}

/// Reads the components of an operator's resource; any other object has none.
pub(crate) fn expand_parts(resource: &Value, surroundings: Surroundings) -> Vec<Part> {
    let Some(expansion) = expand(resource, surroundings.inventory) else { return Vec::new() };
    let references = expansion.references.clone();
    let read = expansion.read(surroundings).into_iter();
    read.map(|(component, model)| Part::of_component(component, model, references.clone())).collect()
}

/// Finds a component by its name.
pub(crate) fn find_part<'p>(parts: &'p [Part], name: &str) -> Option<&'p Part> {
    parts.iter().find(|part| part.name() == name)
}

/// Lists the components that read a field of their resource, each with its index.
pub(crate) fn find_readers<'p>(resource: &Value, parts: &'p [Part], field: &Field) -> Vec<(usize, &'p Part)> {
    parts.iter().enumerate().filter(|(_, part)| part.reads(resource, field)).collect()
}

impl Part {
    pub(crate) fn plain(model: Arc<Workload>) -> Self {
        Self { model, expanded: None }
    }

    pub(crate) fn of_component(component: Component, mut model: Workload, references: Vec<Lookup>) -> Self {
        if let Some(server) = model.containers.iter_mut().find(|container| container.at.as_str() == CONTAINER) {
            server.delivery = Delivery::Args; // The resource's fields decide where a directive goes.
        }
        // Admission reads a resource by itself, so only its own Sentinels count, wherever it is judged.
        for master in model.sentinels.iter_mut().flat_map(|sentinels| &mut sentinels.masters) {
            master.fellows = Some(0);
        }
        let operator = operator_of(&component.resource);
        let expanded = operator.map(|operator| Arc::new(Expanded { operator, component, references }));
        Self { model: Arc::new(model), expanded }
    }

    pub(crate) fn component(&self) -> Option<&Component> {
        Some(&self.expanded.as_ref()?.component)
    }

    /// Returns the name that tells it from the other components; empty for a plain workload.
    pub(crate) fn name(&self) -> &str {
        self.component().map_or("", |component| &component.name)
    }

    /// Returns the object that its model was read from.
    pub(crate) fn object<'a>(&'a self, resource: &'a Value) -> &'a Value {
        self.component().map_or(resource, |component| &component.object)
    }

    /// Chooses its policy, by the labels of its resource.
    pub(crate) fn policy<'p>(&self, policies: &'p Policies, resource: &Value) -> &'p Policy {
        policies.of(&Target::workload(&self.model, resource))
    }

    /// Names the workloads that it stands for.
    pub(crate) fn children(&self) -> Vec<ObjectRef> {
        let own = &self.model.object;
        let twins = self.component().into_iter().flat_map(|component| &component.twins);
        twins.map(|name| ObjectRef { name: name.clone(), ..own.clone() }).chain([own.clone()]).collect()
    }

    /// Counts these workloads.
    pub(crate) fn copies(&self) -> u64 {
        u64::try_from(self.component().map_or(0, |component| component.twins.len()) + 1).unwrap_or(u64::MAX)
    }

    /// Counts their Pods; `None` if that is unknown.
    pub(crate) fn pods(&self) -> Option<u64> {
        Some(self.model.replicas.value()?.saturating_mul(self.copies()))
    }

    /// Returns the operator's own server or Sentinel.
    pub(crate) fn container(&self) -> Option<&Container> {
        self.model.containers.iter().find(|container| container.at.as_str() == CONTAINER)
    }

    pub(crate) fn server(&self) -> Option<&Container> {
        self.model.servers().find(|server| server.at.as_str() == CONTAINER)
    }

    /// Returns the memory limit of its server.
    pub(crate) fn limit_bytes(&self) -> Option<u64> {
        self.server()?.memory.limit_bytes()
    }

    pub(crate) fn reads(&self, resource: &Value, field: &Field) -> bool {
        self.expanded.as_ref().is_some_and(|expanded| expanded.operator.reads(resource, self.name(), field))
    }

    /// Lists the fields of its resource that give its servers a directive.
    pub(crate) fn directive_fields(&self, resource: &Value, name: &str) -> Vec<Field> {
        let Some(expanded) = &self.expanded else { return Vec::new() };
        expanded.operator.directive_fields(resource, self.name(), name)
    }

    /// Lists the look-ups of its expansion, and those of its model that are wanted. The operator's own objects need none.
    pub(crate) fn lookups(&self, inventory: &dyn Inventory, is_wanted: impl Fn(&Lookup) -> bool) -> Vec<Lookup> {
        let mut lookups: Vec<Lookup> = self.model.references.iter().filter(|it| is_wanted(it)).cloned().collect();
        if let Some(expanded) = &self.expanded {
            let made = expanded.component.inventory(inventory);
            lookups.retain(|lookup| made.look(lookup).found().is_none());
            lookups.extend(expanded.references.iter().cloned());
        }
        lookups
    }
}
