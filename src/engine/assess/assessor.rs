//! The inputs, other than the resource itself, that determine a resource's findings and fixes.

use serde_json::Value;

use crate::engine::findings::derivation::effective_maxmemory_derivation;
use crate::engine::findings::evaluate::Scope;
use crate::engine::history::{ComparisonBase, History};
use crate::engine::resource::{ComponentModel, Resource, find_component};
use crate::kubernetes::json;
use crate::patch::initial_limits::InitialLimits;
use crate::patch::ownership::owned::build_owned_values;
use crate::patch::ownership::{self, MarkContent, ParsedMark, Record};
use crate::patch::resource::{FieldEntries, FieldMark};
use crate::patch::{Key, Mark};
use crate::policy::{Policies, Policy};
use crate::rules::{Context, Door, Lifecycle, MeasuredPeak, OwnedValues, WorkloadBeforeChange};
use crate::workload::{RenderingFacts, Surroundings};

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
    pub(crate) history: History<'a>,
    /// The values that count as owned.
    pub(crate) owned: OwnedValueSource<'a>,
    pub(crate) capacity_check: CapacityCheck,
    pub(crate) rendering: Option<&'a RenderingFacts>,
    /// True if the governing Service can still be made headless.
    pub(crate) service_is_new: bool,
    /// The updated resource, whose purpose also applies to its prior states, so that declaring a purpose never makes a
    /// finding count as worse.
    pub(crate) purpose_from: Option<Resource<'a>>,
}

/// The source of the owned values.
#[derive(Clone, Copy)]
pub(crate) enum OwnedValueSource<'a> {
    /// The owned values are read from the object's mark.
    ObjectMark,
    /// The entries of the object's mark, already parsed.
    ParsedEntries(&'a Mark),
    /// The owned values of a Pod template that is being patched.
    InTemplate(&'a OwnedValues),
    /// The owned fields of an operator's resource that is being patched.
    InFields(&'a FieldMark),
}

/// The method of checking a fix that raises memory against the namespace's quotas.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum CapacityCheck {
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
            history: History::created(None),
            owned: OwnedValueSource::ObjectMark,
            capacity_check: CapacityCheck::Unchecked,
            rendering: None,
            service_is_new: false,
            purpose_from: None,
        }
    }

    /// Returns the prior object without its parsed mark.
    pub(crate) fn prior_object(&self) -> Option<&'a Value> {
        Some(self.history.stored?.object)
    }

    pub(crate) fn is_new_workload(&self) -> bool {
        self.history.lifecycle == Lifecycle::Creating
    }

    /// Returns true if a request may restore an earlier state: the request rolls back to a revision or creates the
    /// object again, or the object has earlier changes that the mark doesn't record. An operator's resource whose servers
    /// are all ready needs no such request.
    pub(crate) fn may_be_rollback_or_recreate(&self) -> bool {
        let Some(stored) = self.history.stored else { return false };
        if self.capacity_check == CapacityCheck::ForNewPods {
            return true;
        }
        if let Some(is_ready) = self.are_all_servers_of_resource_ready() {
            return !is_ready;
        }
        let was_changed = json::at(stored.object, "/metadata/generation").and_then(Value::as_u64) > Some(1);
        let has_first_limits = || {
            InitialLimits::from_mark(&stored.mark.content)
                .is_some_and(|limits| limits.are_unchanged_since_creation(stored.object))
        };
        self.history.rollback_revision.is_some()
            || (was_changed && Record::from_mark(&stored.mark.content).is_none() && !has_first_limits())
    }

    pub(crate) fn policy_for_component(&self, resource: &Value, component: &ComponentModel) -> &'p Policy {
        self.policy.unwrap_or_else(|| component.policy(self.policies, resource))
    }

    /// Finds a component as it was before the change.
    pub(super) fn find_component_before_change(&self, component: &ComponentModel) -> Option<WorkloadBeforeChange<'a>> {
        match self.history.comparison_base {
            ComparisonBase::Nothing => None,
            ComparisonBase::Given(before) => Some(before),
            ComparisonBase::Stored => {
                let old = find_component(self.history.old_components, component.name())?;
                let resource = self.prior_object()?;
                let before = WorkloadBeforeChange::new(&old.model, old.object(resource), self.surroundings.inventory);
                Some(WorkloadBeforeChange { resource, ..before })
            }
        }
    }

    /// Builds the `Context` in which the rules run on a component.
    pub(crate) fn build_rule_context(&self, resource: &Value, component: &ComponentModel) -> Context<'a> {
        let owned = match (self.owned, &component.expanded) {
            (OwnedValueSource::InTemplate(owned), _) => owned.clone(),
            (OwnedValueSource::ParsedEntries(listed), None) => {
                ParsedMark::from_content(resource, MarkContent { listed: listed.clone(), ..MarkContent::default() })
                    .owned_values()
            }
            (_, None) => ownership::owned_values(resource),
            (_, Some(_)) => {
                let FieldMark { owned, waiting } = self.read_owned_operator_fields(resource);
                build_owned_values(
                    &self.build_component_mark_from_fields(resource, component, &owned),
                    &self.build_component_mark_from_fields(resource, component, &waiting),
                )
            }
        };
        let old = match self.history.comparison_base {
            ComparisonBase::Given(before) if !before.is_removed => Some(before.workload),
            _ => self.history.find_old(component),
        };
        // Only the stored object counts: a rollback has no peak or an old one, and a manifest could claim any.
        let peaks = self.prior_object().and_then(|stored| MeasuredPeak::read_if_recent(stored, self.policies.now?));
        Context::new(
            self.door,
            self.history.lifecycle,
            effective_maxmemory_derivation(self.policy_for_component(resource, component), resource),
        )
        .owned(owned)
        .old(old)
        .data_holder(self.history.leftover.map(str::to_owned))
        .service_is_new(self.service_is_new)
        .peaks(peaks.unwrap_or_default())
    }

    /// Returns the owned fields of an operator's resource.
    pub(crate) fn read_owned_operator_fields(&self, resource: &Value) -> FieldMark {
        match self.owned {
            OwnedValueSource::InFields(marked) => marked.clone(),
            OwnedValueSource::ParsedEntries(listed) => FieldMark::from_listed_entries(resource, listed),
            OwnedValueSource::ObjectMark | OwnedValueSource::InTemplate(_) => FieldMark::read(resource),
        }
    }

    /// Builds a mark for one component from the entries of an operator's resource. Each field that the component reads,
    /// in the stored or the new resource, becomes a key of the component's container.
    pub(crate) fn build_component_mark_from_fields(
        &self,
        resource: &Value,
        component: &ComponentModel,
        entries: &FieldEntries,
    ) -> Mark {
        let mut mark = Mark::default();
        let Some(container) = component.operator_generated_container() else { return mark };
        for (field, entry) in entries {
            if self.prior_object().into_iter().chain([resource]).any(|state| component.reads_field(state, field)) {
                let key = Key { container: container.name.clone(), path: field.path_in_container_or_directive_name() };
                mark.entries.insert(key, entry.clone());
            }
        }
        mark
    }
}
