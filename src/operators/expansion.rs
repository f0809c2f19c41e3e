//! The result of expanding one resource.

use super::component::Component;
use super::note::Note;
use crate::kubernetes::Lookup;
use crate::workload::{Surroundings, Workload};

/// What an operator makes of one resource.
#[derive(Debug, Clone)]
pub(crate) struct Expansion {
    /// The workloads, servers first; never empty. See [`Expansion::is_served`].
    pub(crate) components: Vec<Component>,
    /// False if the operator makes no workload. The components are then those that it makes once the resource is mended.
    pub(crate) is_served: bool,
    /// Fields that have no effect, or that make the operator stop.
    pub(super) notes: Vec<Note>,
    /// The look-ups that the expansion depends on. Those of each component's model come on top.
    pub(crate) references: Vec<Lookup>,
}

impl Expansion {
    pub(super) fn new(components: Vec<Component>, notes: Vec<Note>) -> Self {
        Self { components, is_served: true, notes, references: Vec::new() }
    }

    /// Returns the components that run Redis, each with its model. The first gets the notes.
    pub(crate) fn read(mut self, surroundings: Surroundings) -> Vec<(Component, Workload)> {
        let mut read = Vec::new();
        for component in self.components {
            let Some(model) = component.read(surroundings) else { continue };
            read.push((Component { notes: std::mem::take(&mut self.notes), ..component }, model));
        }
        read
    }
}
