//! The inputs, other than the resource itself, that determine a resource's findings and fixes.

use std::sync::Arc;

use serde_json::Value;

use crate::engine::findings::derivation::derivation_for;
use crate::engine::findings::evaluate::Scope;
use crate::engine::mutate::bounds::Bounds;
use crate::engine::resource::{Part, Resource, find_part};
use crate::kubernetes::json;
use crate::patch::first_limits::FirstLimits;
use crate::patch::ownership::owned::list_values;
use crate::patch::ownership::{self, MarkContent, MarkedObject, ParsedMark, PastRevision, Record};
use crate::patch::resource::{Entries, Marked};
use crate::patch::{Key, Mark};
use crate::policy::{Policies, Policy};
use crate::rules::{Before, Context, Door, Lifecycle, OwnedValues, ruleset};
use crate::workload::{Container, RenderingFacts, Surroundings, Workload};

/// The inputs of an assessment other than the resource. Callers start from [`Assessor::new`] and override the fields
/// that they have values for.
#[derive(Clone, Copy)]
pub(crate) struct Assessor<'p, 'a> {
    pub(crate) policies: &'p Policies,
    /// The policy for all components; `None` if each component uses the policy that matches it.
    pub(crate) policy: Option<&'p Policy>,
    pub(crate) surroundings: Surroundings<'a>,
    pub(crate) door: Door,
    pub(crate) scope: Scope<'a>,
    pub(crate) lifecycle: Lifecycle,
    /// A description, for messages, of an existing Pod or claim that may contain data.
    pub(crate) leftover: Option<&'a str>,
    /// The prior object: the stored object, or on a create the deleted workload whose Pods still run.
    pub(crate) stored: Option<MarkedObject<'a>>,
    /// The components of `stored`.
    pub(crate) old: &'a [Part],
    /// The prior state for the rules that check a change.
    pub(crate) compared: Compared<'a>,
    /// The earlier revision that an update rolls back to.
    pub(crate) revision: Option<&'a PastRevision>,
    /// The values that count as owned.
    pub(crate) owned: Owned<'a>,
    /// True if the memory requests of `stored` stay unless they are owned or adopted.
    pub(crate) keeps_requests: bool,
    /// True if the user lowers a memory request while a Pod is waiting for a node.
    pub(crate) obeys_request: bool,
    /// The models of the Pods or revisions that remain from a deleted workload, each with its component's name.
    pub(crate) last_runs: &'a [LastRun],
    /// The prior maxmemory values, which a rollout must not lose.
    pub(crate) bounds: Option<&'a Bounds<'a>>,
    pub(crate) room: Room,
    pub(crate) rendering: Option<&'a RenderingFacts>,
    /// True if the governing Service can still be made headless.
    pub(crate) service_is_new: bool,
    /// The updated resource, whose purpose also applies to its prior states, so that declaring a purpose never makes a
    /// finding count as worse.
    pub(crate) purpose_from: Option<Resource<'a>>,
}

/// The state that a change starts from.
#[derive(Clone, Copy)]
pub(crate) enum Compared<'a> {
    Nothing,
    /// The stored object, which a request updates.
    Stored,
    /// The workload in an earlier version of the manifest files.
    Files(Before<'a>),
}

/// The model of a Pod or revision that remains after its workload was deleted.
pub(crate) struct LastRun {
    /// The name of the component.
    pub(crate) part: String,
    pub(crate) model: Arc<Workload>,
}

/// The source of the owned values.
#[derive(Clone, Copy)]
pub(crate) enum Owned<'a> {
    /// The owned values are read from the object's mark.
    AsMarked,
    /// The entries of the object's mark, already parsed.
    Listed(&'a Mark),
    /// The owned values of a Pod template that is being patched.
    InTemplate(&'a OwnedValues),
    /// The owned fields of an operator's resource that is being patched.
    InFields(&'a Marked),
}

/// The method of checking a fix that raises memory against the namespace's quotas.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Room {
    Unchecked,
    /// All Pods are new, and add to the quotas' current usage.
    ForNewPods,
    /// The Pods replace the Pods of the stored object.
    ForRollout,
}

impl<'p, 'a> Assessor<'p, 'a> {
    /// Returns the assessor for a new object at admission, which runs all rules and withholds no fix.
    pub(crate) fn new(policies: &'p Policies, surroundings: Surroundings<'a>) -> Self {
        Self {
            policies,
            policy: None,
            surroundings,
            door: Door::Admission,
            scope: Scope::All,
            lifecycle: Lifecycle::Creating,
            leftover: None,
            stored: None,
            old: &[],
            compared: Compared::Nothing,
            revision: None,
            owned: Owned::AsMarked,
            keeps_requests: false,
            obeys_request: false,
            last_runs: &[],
            bounds: None,
            room: Room::Unchecked,
            rendering: None,
            service_is_new: false,
            purpose_from: None,
        }
    }

    /// Returns the prior object without its parsed mark.
    pub(crate) fn stored_value(&self) -> Option<&'a Value> {
        Some(self.stored?.object)
    }

    pub(crate) fn is_new(&self) -> bool {
        self.lifecycle == Lifecycle::Creating
    }

    /// Returns true if a request may restore an earlier state: the request rolls back to a revision or creates the
    /// object again, or the object has earlier changes that the mark doesn't record.
    pub(crate) fn may_go_back(&self, policy: &Policy) -> bool {
        let Some(stored) = self.stored else { return false };
        let was_changed = json::at(stored.object, "/metadata/generation").and_then(Value::as_u64) > Some(1);
        let has_first_limits = || {
            ruleset::records_first_limits(policy.ruleset)
                && FirstLimits::of(&stored.mark.content)
                    .is_some_and(|limits| limits.were_always_those_of(stored.object))
        };
        self.revision.is_some()
            || self.room == Room::ForNewPods
            || (was_changed && Record::from_mark(&stored.mark.content).is_none() && !has_first_limits())
    }

    pub(crate) fn policy_of(&self, resource: &Value, component: &Part) -> &'p Policy {
        self.policy.unwrap_or_else(|| component.policy(self.policies, resource))
    }

    /// Finds a component as it was before the change.
    pub(super) fn before(&self, component: &Part) -> Option<Before<'a>> {
        match self.compared {
            Compared::Nothing => None,
            Compared::Files(before) => Some(before),
            Compared::Stored => {
                let old = find_part(self.old, component.name())?;
                Some(Before::new(&old.model, old.object(self.stored_value()?), self.surroundings.inventory))
            }
        }
    }

    /// Finds a component as it ran before its workload was deleted.
    pub(super) fn last_model(&self, component: &Part) -> Option<&'a Workload> {
        self.last_runs.iter().find(|run| run.part == component.name()).map(|run| &*run.model)
    }

    /// Finds a container as it ran before its workload was deleted. An operator names its container differently from
    /// the model, so that container is matched by role.
    pub(crate) fn find_last_run(&self, component: &Part, container: &str) -> Option<&'a Container> {
        let previous = self.last_model(component)?;
        match component.container() {
            Some(modelled) => previous
                .redis_containers()
                .find(|previous| previous.role == modelled.role && modelled.name == container),
            None => previous.redis_containers().find(|previous| previous.name == container),
        }
    }

    /// Builds the `Context` in which the rules run on a component.
    pub(crate) fn context(&self, resource: &Value, component: &Part) -> Context<'a> {
        let owned = match (self.owned, &component.expanded) {
            (Owned::InTemplate(owned), _) => owned.clone(),
            (Owned::Listed(listed), None) => {
                ParsedMark::new(resource, MarkContent { listed: listed.clone(), ..MarkContent::default() })
                    .owned_values()
            }
            (_, None) => ownership::owned_values(resource),
            (_, Some(_)) => {
                let Marked { owned, waiting } = self.marked(resource);
                list_values(&self.mark_of(resource, component, &owned), &self.mark_of(resource, component, &waiting))
            }
        };
        let old = match self.compared {
            Compared::Files(before) if !before.is_removed => Some(before.workload),
            _ => find_part(self.old, component.name()).map(|old| &*old.model),
        };
        Context::new(self.door, self.lifecycle, derivation_for(self.policy_of(resource, component), resource))
            .owned(owned)
            .old(old)
            .data_holder(self.leftover.map(str::to_owned))
            .service_is_new(self.service_is_new)
    }

    /// Returns the owned fields of an operator's resource.
    pub(crate) fn marked(&self, resource: &Value) -> Marked {
        match self.owned {
            Owned::InFields(marked) => marked.clone(),
            Owned::Listed(listed) => Marked::new(resource, listed),
            Owned::AsMarked | Owned::InTemplate(_) => Marked::of(resource),
        }
    }

    /// Builds a mark for one component from the entries of an operator's resource. Each field that the component reads,
    /// in the stored or the new resource, becomes a key of the component's container.
    pub(crate) fn mark_of(&self, resource: &Value, component: &Part, entries: &Entries) -> Mark {
        let mut mark = Mark::default();
        let Some(container) = component.container() else { return mark };
        for (field, entry) in entries {
            if self.stored_value().into_iter().chain([resource]).any(|state| component.reads(state, field)) {
                let key = Key { container: container.name.clone(), path: field.container_path() };
                mark.entries.insert(key, entry.clone());
            }
        }
        mark
    }
}
