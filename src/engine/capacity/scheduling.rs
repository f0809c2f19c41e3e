//! Withholds a memory fix if the Pod would fit no node, or if a VerticalPodAutoscaler sets the Pod's memory. The
//! autoscaler keeps the template's ratio of limit to request, so a request that equals the limit leaves a server no
//! memory to grow into.

use std::borrow::Cow;

use serde_json::Value;

use super::is_memory_fix_with_mutate_action;
use super::nodes::{Nodes, all_nodes_lookup};
use super::running::cap_request_fix;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::{Assessor, CapacityCheck};
use crate::engine::assess::withhold_reason::WithholdReason;
use crate::engine::findings::derivation::effective_maxmemory_derivation;
use crate::engine::resource::{ComponentModel, Resource, find_component};
use crate::kubernetes::capacity::{WorkloadPods, parse_quantity_as_bytes};
use crate::kubernetes::{Inventory, Kind, Lookup, ObjectRef, Search, text_at};
use crate::patch::ownership::MEMORY_REQUEST_PATH;
use crate::patch::ownership::mark::WHOLE_POD;
use crate::patch::{self, Key};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Existing, MemoryAutoscaler, SettingGroup, setting_group_of_rule};

pub(crate) fn vertical_pod_autoscalers_lookup(namespace: &str) -> Lookup {
    Lookup::All(&Kind::VERTICAL_POD_AUTOSCALER, namespace.to_owned())
}

/// Finds the VerticalPodAutoscaler that sets the memory of `container_name` in any of `workloads`.
pub(crate) fn find_vertical_pod_autoscaler<'a>(
    workloads: &[ObjectRef],
    container_name: &str,
    inventory: &'a dyn Inventory,
) -> Option<MemoryAutoscaler<'a>> {
    let search = Search::stating(workloads.iter().map(|workload| workload.name.as_str()));
    let autoscalers =
        inventory.search(&vertical_pod_autoscalers_lookup(&workloads.first()?.namespace), &search).found()?;
    MemoryAutoscaler::find_for_container(autoscalers.into_iter().map(AsRef::as_ref), workloads, container_name)
}

impl<'a> Assessor<'_, 'a> {
    /// Withholds a component's memory fixes that fit no node or conflict with an autoscaler. A request that can't be
    /// raised keeps its running value.
    pub(crate) fn withhold_unschedulable_or_autoscaled_fixes(
        &self,
        assessments: &mut [Assessment],
        resource: Resource,
        component: &ComponentModel,
    ) {
        if self.capacity_check == CapacityCheck::Unchecked || !assessments.iter().any(is_memory_fix_with_mutate_action)
        {
            return;
        }
        let nodes = self.read_nodes(resource, component);
        let mut patched = Cow::Borrowed(component.object(resource.object));
        let mut refused = Vec::new();
        for assessment in assessments.iter_mut().filter(|assessment| is_memory_fix_with_mutate_action(assessment)) {
            let sets_limit = setting_group_of_rule(&assessment.finding.rule) == Some(SettingGroup::Limit);
            let refusal = match (self.describe_autoscaler_conflict(assessment, component), &nodes) {
                // A cluster that starts nodes on demand chooses one that fits.
                (None, Some(nodes)) if sets_limit && nodes.is_new_and_has_no_node() => None,
                (None, Some(nodes)) if assessment.has_safe_fix() || self.stored_mark_lists_memory_request() => {
                    self.reduce_fix_or_find_unschedulable_reason(assessment, &mut patched, component, nodes)
                }
                (refusal, _) => refusal,
            };
            if let Some(reason) = refusal {
                assessment.add_withhold_reason(WithholdReason::Unschedulable(reason));
                refused.push(assessment.finding.subject.clone());
            }
        }
        // `maxmemory` is derived from the memory limit, so it can't be added while the fix that adds the limit is
        // withheld.
        for assessment in assessments.iter_mut().filter(|assessment| assessment.missing_directive() == Some(MAXMEMORY))
        {
            let mut servers = component.model.servers().filter(|server| server.name == assessment.finding.subject);
            if servers.any(|server| server.memory.limit_bytes().is_none() && refused.contains(&server.name)) {
                assessment.add_withhold_reason(WithholdReason::RanWithSameRequest);
            }
        }
    }

    /// Returns true if the Pod fits no node, or if an autoscaler sets the memory of `container_name`. The user's request
    /// must then replace the owned request.
    pub(crate) fn is_unschedulable_or_autoscaled(
        &self,
        resource: Resource,
        component: &ComponentModel,
        container_name: &str,
    ) -> bool {
        self.find_vertical_autoscaler_of_component(component, container_name).is_some()
            || self.read_nodes(resource, component).is_some_and(|nodes| {
                nodes.find_unschedulable_reason(nodes.pod_request_bytes(component.object(resource.object))).is_some()
            })
    }

    /// Lists the look-ups that are needed to check a component's memory fixes against nodes and autoscalers. Pods are
    /// listed only if the request may grow beyond the stored request.
    pub(crate) fn scheduling_lookups(&self, resource: Resource, component: &ComponentModel) -> Vec<Lookup> {
        let mut lookups = vec![all_nodes_lookup(), vertical_pod_autoscalers_lookup(&component.model.object.namespace)];
        let Some(nodes) = self.read_nodes(resource, component) else { return lookups };
        let object = component.object(resource.object);
        lookups.extend(
            WorkloadPods::from_workload(object, self.surroundings.inventory)
                .runtime_class_ref_unless_spec_has_overhead()
                .map(Lookup::Object),
        );
        let existing =
            effective_maxmemory_derivation(self.policy_for_component(resource.object, component), resource.object)
                .existing;
        let is_owned = self.stored_mark_lists_memory_request();
        if is_owned || existing == Existing::AtRollout {
            let mut max_request = nodes.pod_request_bytes(object);
            for container in component.model.redis_containers() {
                let request = container.memory.request.as_ref().map(|request| request.bytes);
                max_request = max_request.saturating_add(match (container.memory.limit_bytes(), request) {
                    (Some(limit), Some(request)) => limit.saturating_sub(request),
                    (Some(_), None) if container.memory.limit.is_some() => 0,
                    (None, Some(_)) if is_owned => 0,
                    _ => u64::MAX,
                });
            }
            let max_request = max_request.max(component.model.pod_limit_bytes().unwrap_or(0));
            lookups.extend(nodes.free_memory_lookups(max_request));
        }
        lookups
    }

    fn stored_mark_lists_memory_request(&self) -> bool {
        self.history
            .stored
            .is_some_and(|stored| stored.all_mark_entries().entries.keys().any(|key| key.path == MEMORY_REQUEST_PATH))
    }

    fn describe_autoscaler_conflict(&self, assessment: &Assessment, component: &ComponentModel) -> Option<String> {
        let scaler = self.find_vertical_autoscaler_of_component(component, &assessment.finding.subject)?;
        let sets_limit = setting_group_of_rule(&assessment.finding.rule) == Some(SettingGroup::Limit);
        // Each Pod keeps the limit that its maxmemory needs, whatever the autoscaler sets.
        if sets_limit && component.expanded.is_none() && assessment.fix_edits().len() == 1 {
            return None;
        }
        let name = text_at(scaler.autoscaler, "/metadata/name");
        (scaler.scales_limit || !sets_limit).then(|| format!("VerticalPodAutoscaler {name} sets its memory"))
    }

    fn find_vertical_autoscaler_of_component(
        &self,
        component_model: &ComponentModel,
        container_name: &str,
    ) -> Option<MemoryAutoscaler<'a>> {
        let mut workloads = component_model.list_child_workloads();
        workloads.extend(component_model.component().map(|component| component.resource.clone()));
        find_vertical_pod_autoscaler(&workloads, container_name, self.surroundings.inventory)
    }

    /// Returns the reason why the Pod would fit no node after the fix; `None` if it fits, or if the fix could be
    /// reduced to the stored request. `patched` is the object with the preceding fixes applied.
    fn reduce_fix_or_find_unschedulable_reason(
        &self,
        assessment: &mut Assessment,
        patched: &mut Cow<Value>,
        component: &ComponentModel,
        nodes: &Nodes,
    ) -> Option<String> {
        let holder =
            if component.model.pod_memory.is_unset() { assessment.finding.subject.as_str() } else { WHOLE_POD };
        let key = Key::directive(holder, MEMORY_REQUEST_PATH);
        let stored =
            self.stored_object_of_component(component).and_then(|stored| effective_memory_request(stored, &key));
        let is_lowered = effective_memory_request(patched, &key).and_then(parse_quantity_as_bytes)
            < stored.and_then(parse_quantity_as_bytes);
        // Memory may have become free since the mutation withheld this fix, so the validation must not deny the
        // finding.
        if assessment.has_safe_fix() && stored.is_some() && !is_lowered {
            assessment.add_withhold_reason(WithholdReason::RanWithSameRequest);
        }
        let is_applied = assessment.is_fix_allowed_by_policy(self.policies);
        let reason = apply_fix_or_find_unschedulable_reason(assessment, patched, nodes, is_applied)?;
        let mut reduced = assessment.clone();
        let can_be_reduced = assessment.fix_edits().len() == 1
            || setting_group_of_rule(&assessment.finding.rule) == Some(SettingGroup::Request);
        if is_lowered
            && can_be_reduced
            && stored.is_some_and(|stored| cap_request_fix(&mut reduced.finding, stored, "it"))
            && apply_fix_or_find_unschedulable_reason(&reduced, patched, nodes, is_applied).is_none()
        {
            *assessment = reduced;
            return None;
        }
        Some(reason)
    }

    fn read_nodes<'n>(&'n self, resource: Resource<'n>, component: &'n ComponentModel) -> Option<Nodes<'n>> {
        let mut owners = component.list_child_workloads();
        for other in resource.components.iter().filter(|other| other.name() != component.name()) {
            if other.server_memory_limit_bytes() == component.server_memory_limit_bytes() {
                owners.extend(other.list_child_workloads());
            }
        }
        Nodes::read(
            component.object(resource.object),
            self.stored_object_of_component(component),
            owners,
            self.surroundings.inventory,
        )
    }

    fn stored_object_of_component(&self, component: &ComponentModel) -> Option<&'a Value> {
        let stored = self.prior_object()?;
        if component.expanded.is_some() {
            Some(find_component(self.history.old_components, component.name())?.object(stored))
        } else {
            Some(stored)
        }
    }
}

/// Returns the reason why the Pods of `patched` would fit no node after the fix. If they fit and `should_apply` is true,
/// the fix is written into `patched`.
fn apply_fix_or_find_unschedulable_reason(
    assessment: &Assessment,
    patched: &mut Cow<Value>,
    nodes: &Nodes,
    should_apply: bool,
) -> Option<String> {
    let mut fixed = Value::clone(patched);
    patch::apply_fix(&mut fixed, None, &assessment.finding).ok()?;
    let pod_bytes = nodes.pod_request_bytes(&fixed);
    let refusal =
        if pod_bytes > nodes.pod_request_bytes(patched) { nodes.find_unschedulable_reason(pod_bytes) } else { None };
    if refusal.is_none() && should_apply {
        *patched = Cow::Owned(fixed);
    }
    refusal
}

/// Returns the memory request of a container or Pod, or its limit if it has no request.
fn effective_memory_request<'v>(object: &'v Value, key: &Key) -> Option<&'v Value> {
    let at = patch::holder_at(object, key)?;
    ["resources/requests/memory", "resources/limits/memory"].iter().find_map(|path| at.join(path).find(object))
}
