//! A component of a resource with its model.

use std::sync::Arc;

use serde_json::Value;

use crate::engine::findings::evaluate::evaluate;
use crate::engine::findings::resource::{advise, move_to_resource};
use crate::kubernetes::{Inventory, Lookup, ObjectRef, Pointer};
use crate::operators::{CONTAINER, Component, Note, expand};
use crate::policy::Policy;
use crate::rules::maxmemory::size;
use crate::rules::{Context, Finding, Fix, Scene};
use crate::workload::{Container, Delivery, Surroundings, Workload};

/// A workload that the operator would make, and that runs Redis.
#[derive(Clone)]
pub(crate) struct Part {
    component: Component,
    pub(super) model: Workload,
    /// The notes on the resource. Only its first component has them.
    notes: Vec<Note>,
    /// The look-ups that the resource's expansion depends on.
    pub(super) expansion_references: Vec<Lookup>,
}

/// Reads the components of a resource.
pub(super) fn read_parts(resource: &Value, surroundings: Surroundings) -> Vec<Part> {
    let Some(mut expansion) = expand(resource, surroundings.inventory) else { return Vec::new() };
    let mut parts = Vec::new();
    for component in expansion.components {
        let Some(model) = component.read(surroundings) else { continue };
        let part = Part::new(component, model, std::mem::take(&mut expansion.notes));
        parts.push(Part { expansion_references: expansion.references.clone(), ..part });
    }
    parts
}

impl Part {
    pub(crate) fn new(component: Component, mut model: Workload, notes: Vec<Note>) -> Self {
        if let Some(server) = model.containers.iter_mut().find(|container| container.at.as_str() == CONTAINER) {
            server.delivery = Delivery::Args; // The resource's fields decide where a directive goes.
        }
        // Admission reads a resource by itself, so only its own Sentinels count, wherever it is judged.
        for master in model.sentinels.iter_mut().flat_map(|sentinels| &mut sentinels.masters) {
            master.fellows = Some(0);
        }
        Self { component, model, notes, expansion_references: Vec::new() }
    }

    /// Returns true if another component stands for it.
    pub(super) fn is_twin(&self) -> bool {
        self.component.is_twin
    }

    pub(super) fn name(&self) -> &str {
        &self.component.name
    }

    pub(super) fn object(&self) -> &Arc<Value> {
        &self.component.object
    }

    /// Names the workloads that it stands for.
    pub(super) fn children(&self) -> Vec<ObjectRef> {
        let own = ObjectRef::of(self.object());
        let twins = self.component.twins.iter().map(|name| ObjectRef { name: name.clone(), ..own.clone() });
        twins.chain([own.clone()]).collect()
    }

    /// Counts the Pods of these workloads.
    pub(super) fn pods(&self) -> u64 {
        let workloads = u64::try_from(self.component.twins.len() + 1).unwrap_or(u64::MAX);
        self.model.replicas.value().copied().unwrap_or(1).saturating_mul(workloads)
    }

    /// Returns the operator's own server or Sentinel.
    pub(super) fn container(&self) -> Option<&Container> {
        self.model.containers.iter().find(|container| container.at.as_str() == CONTAINER)
    }

    pub(super) fn server(&self) -> Option<&Container> {
        self.model.servers().find(|server| server.at.as_str() == CONTAINER)
    }

    /// Returns the memory limit of its server.
    pub(super) fn limit_bytes(&self) -> Option<u64> {
        self.server()?.memory.limit_bytes()
    }

    pub(super) fn refused_line(&self) -> Option<&Pointer> {
        self.component.refused_line()
    }

    pub(super) fn is_freshworks(&self) -> bool {
        self.component.is_freshworks()
    }

    /// Lists the look-ups that its model depends on, without the objects that the operator makes.
    pub(super) fn references(&self, inventory: &dyn Inventory) -> Vec<Lookup> {
        let made = self.component.inventory(inventory);
        let mut references = self.model.references.clone();
        references.retain(|lookup| made.look(lookup).found().is_none());
        references
    }

    /// Runs the rules. Places and edits are those of the component.
    pub(super) fn evaluate(&self, policy: &Policy, context: &Context, surroundings: Surroundings) -> Vec<Finding> {
        let inventory = self.component.inventory(surroundings.inventory);
        let scene = Scene::new(context, &self.model, self.object(), &inventory);
        let mut findings = evaluate(policy, &scene.in_resource(&self.component, &self.notes));
        if let Some([one, all]) = self.describe_increase() {
            for fix in findings.iter_mut().filter_map(|finding| finding.fix.as_mut()) {
                fix.description = fix.description.replace(&one, &all);
            }
        }
        findings
    }

    /// Words the cost of raising the memory request to the limit: for one workload, as a rule does, and with all its twins.
    fn describe_increase(&self) -> Option<[String; 2]> {
        let memory = &self.container().filter(|_| !self.component.twins.is_empty())?.memory;
        let request = memory.request.as_ref().map(|request| request.bytes).or(memory.default_request)?;
        let (added, pods) = (memory.limit_bytes()?.checked_sub(request)?, self.pods());
        Some([
            format!("({} more to schedule)", size::rounded_up(added)),
            format!("({} more to schedule over {pods} replicas)", size::rounded_up(added.saturating_mul(pods))),
        ])
    }

    /// Words the fix of a finding as advice.
    pub(super) fn advise(&self, finding: &Finding) -> Option<Fix> {
        advise(finding, &self.component)
    }

    /// Moves a finding to the resource.
    pub(super) fn locate(&self, finding: Finding) -> Finding {
        move_to_resource(finding, &self.component)
    }
}
