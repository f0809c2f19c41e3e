//! The state in which a request finds a resource: what is stored, or what is left of an earlier one.

use serde_json::Value;

use super::part::{Part, read_parts};
use crate::engine::request::past::Past;
use crate::kubernetes::{ObjectRef, controller, is_being_deleted};
use crate::operators::Writer;
use crate::policy::{Mode, Policies, Policy, Target};
use crate::rules::{Door, Lifecycle};
use crate::workload::Surroundings;

/// Everything besides the resource itself that findings and fixes depend on.
pub(super) struct State<'a> {
    pub(super) policies: &'a Policies,
    pub(super) surroundings: Surroundings<'a>,
    pub(super) writer: &'static dyn Writer,
    pub(super) door: Door,
    /// The stored resource; `None` on a create.
    pub(super) stored: Option<&'a Value>,
    /// The components of the stored resource.
    pub(super) old: Vec<Part>,
    pub(super) past: Past,
}

impl<'a> State<'a> {
    /// Returns the state of a resource of which nothing exists yet.
    pub(super) fn new(policies: &'a Policies, surroundings: Surroundings<'a>, writer: &'static dyn Writer) -> Self {
        let past = Past::nothing();
        Self { policies, surroundings, writer, door: Door::Admission, stored: None, old: Vec::new(), past }
    }

    pub(super) fn with_stored(mut self, stored: &'a Value) -> Self {
        self.past.lifecycle = Lifecycle::MayHoldData;
        Self { stored: Some(stored), old: read_parts(stored, self.surroundings), ..self }
    }

    pub(super) fn is_new(&self) -> bool {
        self.past.lifecycle == Lifecycle::Creating
    }

    /// Chooses the policy of a component, by the labels of its resource.
    pub(super) fn policy_of(&self, resource: &Value, part: &Part) -> &'a Policy {
        self.policies.of(&Target::workload(&part.model, resource))
    }

    pub(super) fn enforces(&self, policy: &Policy) -> bool {
        self.policies.mode(policy) == Mode::Enforce
    }

    pub(super) fn old_part(&self, name: &str) -> Option<&Part> {
        self.old.iter().find(|old| old.name() == name)
    }

    /// Finds a workload that outlived its resource (`kubectl delete --cascade=orphan`). A new resource takes it over.
    pub(super) fn orphan(&self, part: &Part) -> Option<&'a Value> {
        let child = self.surroundings.inventory.object(&ObjectRef::of(part.object())).found()?;
        (self.stored.is_none() && controller(child).is_none() && !is_being_deleted(child)).then_some(child)
    }
}
