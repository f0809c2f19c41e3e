//! The result of expanding an operator's resource into its components.

use super::component::Component;
use super::note::FieldNote;
use crate::kubernetes::Lookup;
use crate::workload::{Surroundings, Workload};

/// The components that an operator makes from one custom resource, with the notes on that resource's fields.
#[derive(Debug, Clone)]
pub(crate) struct Expansion {
    /// The workloads, servers first. The list is never empty, even if the operator refuses the resource.
    pub(crate) components: Vec<Component>,
    /// False if the operator refuses the resource. `components` then has the workloads that it would make once the
    /// resource is corrected.
    pub(crate) is_accepted_by_operator: bool,
    /// The notes on the resource's fields that the operator ignores, or that make it refuse the resource.
    pub(super) notes: Vec<FieldNote>,
    /// The look-ups that the expansion depends on, not counting the look-ups of each component's model.
    pub(crate) references: Vec<Lookup>,
}

impl Expansion {
    pub(super) fn new(components: Vec<Component>, notes: Vec<FieldNote>) -> Self {
        Self { components, is_accepted_by_operator: true, notes, references: Vec::new() }
    }

    /// Returns the components that run Redis, each with its model. The first component receives the resource's notes.
    pub(crate) fn into_redis_components_with_models(
        mut self,
        surroundings: Surroundings,
    ) -> Vec<(Component, Workload)> {
        let mut with_models = Vec::new();
        for component in self.components {
            let Some(model) = component.read_workload_model(surroundings) else { continue };
            with_models.push((Component { notes: std::mem::take(&mut self.notes), ..component }, model));
        }
        with_models
    }
}
