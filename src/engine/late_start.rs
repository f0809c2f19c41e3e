//! Finds the workloads of operators whose Pods start without a maxmemory, unless the webhook gives them a start value.

use serde_json::Value;

use super::adoption::may_give_pods_maxmemory;
use super::resource::{expand_components, find_component};
use crate::kubernetes::{Inventory, json};
use crate::operators::{
    Component, LateDelivery, expand_into_components, find_operator_of_resource, find_owning_operator_resource,
};
use crate::patch::resource::read_entries_dropped_by_crd;
use crate::patch::start_file::{StartFilePlan, has_reader};
use crate::policy::{Policies, Policy};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Measurement, has_no_maxmemory};
use crate::workload::{CustomResourceOwner, Workload};

/// What can give the Pods of such a workload a maxmemory.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LateStart {
    /// `None` for an operator that Plimsoll does not know.
    pub(crate) delivery: Option<&'static LateDelivery>,
    /// True if an enforcing webhook would give a new Pod its start value.
    pub(crate) reaches_new_pods: bool,
    /// True if the operator is known to send the resource's maxmemory to each server that lacks it.
    pub(crate) is_sent_later: bool,
    /// The operator's feature gate, if the servers read no file at their start because it is off.
    pub(crate) missing_gate: Option<&'static str>,
}

impl LateStart {
    /// Reads a component of a known operator's `resource`, whose model is `model`.
    pub(crate) fn for_component(
        policies: &Policies,
        policy: &Policy,
        resource: &Value,
        component: &Component,
        model: &Workload,
        inventory: &dyn Inventory,
    ) -> Option<Self> {
        let mut start = Self::under_any_policy(resource, component, model, inventory)?;
        start.reaches_new_pods &= may_give_pods_maxmemory(policies, policy, resource);
        Some(start)
    }

    /// Returns the place that needs the maxmemory before the webhook goes; `None` unless the servers of a known operator's
    /// `resource` have one at their start only from the webhook.
    pub(crate) fn find_place_to_replace_start_value(
        resource: &Value,
        inventory: &dyn Inventory,
    ) -> Option<&'static str> {
        let is_recorded =
            Measurement::read_if_adopted(resource).is_some() || !read_entries_dropped_by_crd(resource).is_empty();
        for component in expand_into_components(resource, inventory)?.components {
            if let Some(model) = component.read_workload_model(inventory.into())
                && (is_recorded || !model.servers().any(has_no_maxmemory))
                && let Some(start) = Self::under_any_policy(resource, &component, &model, inventory)
                && start.reaches_new_pods
            {
                return Some(start.delivery?.place_read_at_start);
            }
        }
        None
    }

    fn under_any_policy(
        resource: &Value,
        component: &Component,
        model: &Workload,
        inventory: &dyn Inventory,
    ) -> Option<Self> {
        let operator = find_operator_of_resource(&component.resource)?;
        let delivery = operator.late_delivery()?;
        let field = operator.find_live_field(resource, &component.name, MAXMEMORY)?;
        let mut at_start = resource.clone();
        for value in field.read_all_values(resource) {
            field.remove_value_and_emptied_parent_blocks(&mut at_start, &value);
        }
        let components = expand_components(&at_start, inventory.into());
        let server = find_component(&components, &component.name)?.operator_generated_redis_server()?;
        if !has_no_maxmemory(server) {
            return None;
        }
        let template = json::at(inventory.object(&model.object).found().unwrap_or(&component.object), "/spec/template");
        let (mut has_place, mut missing_gate) = (true, None);
        if let Some((file, template)) = delivery.file.as_ref().zip(template) {
            has_place = StartFilePlan::new(template, &server.name, file).is_some();
            missing_gate = (!has_reader(template, &server.name, file)).then_some(file.gate);
        }
        Some(Self {
            delivery: Some(delivery),
            reaches_new_pods: has_place,
            is_sent_later: operator.resends_live_fields(resource) && !model.servers().any(has_no_maxmemory),
            missing_gate,
        })
    }

    /// Reads a workload that any other operator may have made.
    pub(crate) fn for_workload(policies: &Policies, policy: &Policy, object: &Value, model: &Workload) -> Option<Self> {
        CustomResourceOwner::find_in_owner_references(object)?;
        if find_owning_operator_resource(object).is_some() || !model.servers().any(has_no_maxmemory) {
            return None;
        }
        let reaches_new_pods = may_give_pods_maxmemory(policies, policy, object);
        Some(Self { delivery: None, reaches_new_pods, is_sent_later: false, missing_gate: None })
    }
}
