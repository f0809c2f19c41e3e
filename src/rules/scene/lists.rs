//! The `Scene` itself, and the lists of objects that all readers build on.

use std::cell::OnceCell;
use std::sync::Arc;

use serde_json::Value;

use super::answers::Auth;
use super::script_text::Scripts;
use crate::kubernetes::{Inventory, Kind, KindRole, Lookup, ObjectRef, Seen};
use crate::operators::Component;
use crate::purpose::{KnownPurpose, RepositoryEvidence};
use crate::rules::before::Before;
use crate::rules::context::Context;
use crate::rules::info::Door;
use crate::rules::maxmemory::headroom::Writes;
use crate::rules::ruleset::Ruleset;
use crate::workload::{RenderingFacts, Workload};

/// One workload with its surroundings. The type is public for [`Check`](crate::rules::Check), but has no public path.
pub struct Scene<'a> {
    context: &'a Context<'a>,
    workload: &'a Workload,
    object: &'a Value,
    /// The Pod template, or null.
    pub(super) template: &'a Value,
    inventory: &'a dyn Inventory,
    /// The part of an operator's resource that the workload is.
    pub(super) component: Option<&'a Component>,
    rendering: Option<&'a RenderingFacts>,
    /// The objects of the repository's other files and releases that concern the workload.
    pub(super) repository: Option<&'a RepositoryEvidence>,
    writes: Option<Writes>,
    /// The limit for a new server that names no memory, in bytes.
    default_memory: Option<u64>,
    may_go_back: bool,
    /// The ruleset that the policy names.
    ruleset: Option<Ruleset>,
    pub(super) purpose: Option<KnownPurpose>,
    /// The workload as it ran on the same data before it was deleted.
    pub(super) last_run: Option<&'a Workload>,
    /// The workload before the change that is judged.
    pub(super) before: Option<Before<'a>>,
    /// One for each container of the workload.
    pub(super) auths: OnceCell<Vec<Auth>>,
    pub(super) services: OnceCell<Vec<&'a Value>>,
    /// One for each variant of `Commands`.
    pub(super) scripts: [OnceCell<Scripts>; 3],
}

impl<'a> Scene<'a> {
    /// Creates the scene of `workload`, which was read from `object`.
    pub(crate) fn new(
        context: &'a Context<'a>,
        workload: &'a Workload,
        object: &'a Value,
        inventory: &'a dyn Inventory,
    ) -> Self {
        Self {
            context,
            workload,
            object,
            template: workload.template.find(object).unwrap_or(&Value::Null),
            inventory,
            component: None,
            rendering: None,
            repository: None,
            writes: None,
            default_memory: None,
            may_go_back: false,
            ruleset: None,
            purpose: None,
            last_run: None,
            before: None,
            auths: OnceCell::new(),
            services: OnceCell::new(),
            scripts: Default::default(),
        }
    }

    /// Returns the same scene with another model of the workload.
    pub(crate) fn with_model<'b>(&'b self, workload: &'b Workload) -> Scene<'b> {
        let scene = Scene::new(self.context, workload, self.object, self.inventory);
        Scene {
            component: self.component,
            rendering: self.rendering,
            repository: self.repository,
            may_go_back: self.may_go_back,
            last_run: self.last_run,
            before: self.before,
            purpose: self.purpose.clone(),
            ..scene
        }
    }

    /// Returns the same scene as part of an operator's resource.
    pub(crate) fn in_resource(self, component: &'a Component) -> Self {
        Self { component: Some(component), ..self }
    }

    pub(crate) fn rendered_with(self, rendering: Option<&'a RenderingFacts>) -> Self {
        Self { rendering, ..self }
    }

    /// Admission is given none, also where `check` simulates it.
    pub(crate) fn in_repository(self, repository: Option<&'a RepositoryEvidence>) -> Self {
        Self { repository: repository.filter(|_| self.context.door != Door::Admission), ..self }
    }

    /// Returns `None` unless the workload is judged among files.
    pub(crate) fn rendering(&self) -> Option<&'a RenderingFacts> {
        self.rendering
    }

    /// Says whether the request may restore an earlier state of the workload.
    pub(crate) fn going_back(self, may_go_back: bool) -> Self {
        Self { may_go_back, ..self }
    }

    pub(crate) fn may_go_back(&self) -> bool {
        self.may_go_back
    }

    /// Sets the writes that the policy expects during a snapshot.
    pub(crate) fn with_writes(self, writes: Option<Writes>) -> Self {
        Self { writes, ..self }
    }

    /// Returns the writes that the policy expects during a snapshot; `None` if it says nothing of them.
    pub(crate) fn writes(&self) -> Option<Writes> {
        self.writes
    }

    pub(crate) fn with_default_memory(self, default_memory: Option<u64>) -> Self {
        Self { default_memory, ..self }
    }

    pub(crate) fn default_memory(&self) -> Option<u64> {
        self.default_memory
    }

    pub(crate) fn under_ruleset(self, ruleset: Option<Ruleset>) -> Self {
        Self { ruleset, ..self }
    }

    /// Returns the ruleset that the policy names, for a gate.
    pub(crate) fn ruleset(&self) -> Option<Ruleset> {
        self.ruleset
    }

    pub(crate) fn context(&self) -> &'a Context<'a> {
        self.context
    }

    pub(crate) fn workload(&self) -> &'a Workload {
        self.workload
    }

    pub(crate) fn object(&self) -> &'a Value {
        self.object
    }

    pub(crate) fn inventory(&self) -> &'a dyn Inventory {
        self.inventory
    }

    /// Lists the objects of a kind in the workload's namespace; `None` if the list is unknown.
    ///
    /// The rule names the kind in [`RuleInfo::needs`](crate::rules::RuleInfo::needs). A kind that is not installed is empty.
    pub(crate) fn list(&self, kind: &'static Kind) -> Option<&'a [Arc<Value>]> {
        self.list_in(kind, &self.workload.object.namespace)
    }

    /// Lists the objects of a kind in all namespaces; `None` if only some were read, and at admission.
    pub(crate) fn list_everywhere(&self, kind: &'static Kind) -> Option<&'a [Arc<Value>]> {
        self.list_in(kind, Lookup::ALL_NAMESPACES).filter(|_| self.context.door != Door::Admission)
    }

    /// Returns the workloads of the namespace that may run Redis, this one included. Admission has none.
    pub(crate) fn workloads_at_hand(&self) -> &'a [Arc<Value>] {
        self.list(&Kind::REDIS_CANDIDATES).unwrap_or_default()
    }

    /// Returns true if the lists come from a cluster or its dump, so that an object missing from them does not exist.
    /// Files prove no absence: the object may be deployed by other means.
    pub(crate) fn is_whole_cluster(&self) -> bool {
        let namespace = ObjectRef::new("v1", "Namespace", "", &self.workload.object.namespace);
        self.context.door == Door::Cluster && self.inventory.object(&namespace) != Seen::Absent
    }

    pub(super) fn list_in(&self, kind: &'static Kind, namespace: &str) -> Option<&'a [Arc<Value>]> {
        // `check` simulates admission over all files, and must not know more than the webhook would.
        if self.context.door == Door::Admission && !(kind.listed && kind.role == KindRole::Neighbour) {
            return None;
        }
        match self.inventory.look(&Lookup::All(kind, namespace.to_owned())) {
            Seen::Found(objects) => Some(objects),
            Seen::Absent => Some(&[]),
            Seen::Unknown(_) => None,
        }
    }
}
