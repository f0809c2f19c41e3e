//! Withholds a memory fix if the Pod would fit no node, or if a VerticalPodAutoscaler sets the Pod's memory. The
//! autoscaler keeps the template's ratio of limit to request, so a request that equals the limit leaves a server no
//! memory to grow into.

use std::borrow::Cow;

use serde_json::Value;

use super::nodes::{Nodes, node_lookup};
use super::wants_more_memory;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::{Assessor, Room};
use crate::engine::assess::hold::Hold;
use crate::engine::findings::derivation::derivation_for;
use crate::engine::resource::{Part, Resource, find_part};
use crate::kubernetes::capacity::{Pods, bytes};
use crate::kubernetes::{Inventory, Kind, Lookup, ObjectRef, plain, text};
use crate::patch::ownership::REQUEST;
use crate::patch::{self};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Edit, Existing, MemoryScaler, Remark, SettingGroup, settings_of};

pub(crate) fn autoscaler_lookup(namespace: &str) -> Lookup {
    Lookup::All(&Kind::VERTICAL_POD_AUTOSCALER, namespace.to_owned())
}

/// Finds the VerticalPodAutoscaler that sets the memory of `container` in any of `workloads`.
pub(crate) fn find_autoscaler<'a>(
    workloads: &[ObjectRef],
    container: &str,
    inventory: &'a dyn Inventory,
) -> Option<MemoryScaler<'a>> {
    let autoscalers = inventory.look(&autoscaler_lookup(&workloads.first()?.namespace)).found()?;
    MemoryScaler::find(autoscalers, workloads, container)
}

impl<'a> Assessor<'_, 'a> {
    /// Withholds a component's memory fixes that fit no node or conflict with an autoscaler. A request that can't be
    /// raised keeps its running value.
    pub(crate) fn check_scheduling(&self, assessments: &mut [Assessment], resource: Resource, component: &Part) {
        if self.room == Room::Unchecked || !assessments.iter().any(wants_more_memory) {
            return;
        }
        let nodes = self.read_nodes(resource, component);
        let mut patched = Cow::Borrowed(component.object(resource.object));
        let mut refused = Vec::new();
        for assessment in assessments.iter_mut().filter(|assessment| wants_more_memory(assessment)) {
            let refusal = match (self.refusal_by_autoscaler(assessment, component), &nodes) {
                (None, Some(nodes)) if assessment.is_safe() || self.owns_request() => {
                    self.fit_to_nodes(assessment, &mut patched, component, nodes)
                }
                (refusal, _) => refusal,
            };
            if let Some(reason) = refusal {
                assessment.hold(Hold::Unschedulable(reason));
                refused.push(assessment.violation.subject.clone());
            }
        }
        // `maxmemory` is derived from the memory limit, so it can't be added while the fix that adds the limit is
        // withheld.
        for assessment in assessments.iter_mut().filter(|assessment| assessment.added_directive() == Some(MAXMEMORY)) {
            let mut servers = component.model.servers().filter(|server| server.name == assessment.violation.subject);
            if servers.any(|server| server.memory.limit_bytes().is_none() && refused.contains(&server.name)) {
                assessment.hold(Hold::RanAsItIs);
            }
        }
    }

    /// Returns true if the Pod fits no node, or if an autoscaler sets the memory of `container`. The user's request
    /// must then replace the owned request.
    pub(crate) fn is_unschedulable(&self, resource: Resource, component: &Part, container: &str) -> bool {
        self.find_autoscaler(component, container).is_some()
            || self
                .read_nodes(resource, component)
                .is_some_and(|nodes| nodes.refusal(nodes.request_of(component.object(resource.object))).is_some())
    }

    /// Lists the look-ups that are needed to check a component's memory fixes against nodes and autoscalers. Pods are
    /// listed only if the request may grow beyond the stored request.
    pub(crate) fn scheduling_lookups(&self, resource: Resource, component: &Part) -> Vec<Lookup> {
        let mut lookups = vec![node_lookup(), autoscaler_lookup(&component.model.object.namespace)];
        let Some(nodes) = self.read_nodes(resource, component) else { return lookups };
        let object = component.object(resource.object);
        lookups.extend(Pods::read(object, self.surroundings.inventory).runtime_class().map(Lookup::Object));
        let existing = derivation_for(self.policy_of(resource.object, component), resource.object).existing;
        let is_owned = self.owns_request();
        if is_owned || existing == Existing::AtRollout {
            let mut max_request = nodes.request_of(object);
            for container in component.model.redis_containers() {
                let request = container.memory.request.as_ref().map(|request| request.bytes);
                max_request = max_request.saturating_add(match (container.memory.limit_bytes(), request) {
                    (Some(limit), Some(request)) => limit.saturating_sub(request),
                    (Some(_), None) if container.memory.limit.is_some() => 0,
                    (None, Some(_)) if is_owned => 0,
                    _ => u64::MAX,
                });
            }
            lookups.extend(nodes.lookups(max_request));
        }
        lookups
    }

    fn owns_request(&self) -> bool {
        self.stored.is_some_and(|stored| stored.listed().entries.keys().any(|key| key.path == REQUEST))
    }

    fn refusal_by_autoscaler(&self, assessment: &Assessment, component: &Part) -> Option<String> {
        let scaler = self.find_autoscaler(component, &assessment.violation.subject)?;
        let sets_limit = settings_of(&assessment.violation.rule) == Some(SettingGroup::Limit);
        let name = text(scaler.autoscaler, "/metadata/name");
        (scaler.moves_limit || !sets_limit).then(|| format!("VerticalPodAutoscaler {name} sets its memory"))
    }

    fn find_autoscaler(&self, component_model: &Part, container: &str) -> Option<MemoryScaler<'a>> {
        let mut workloads = component_model.children();
        workloads.extend(component_model.component().map(|component| component.resource.clone()));
        find_autoscaler(&workloads, container, self.surroundings.inventory)
    }

    /// Returns the reason why the Pod would fit no node after the fix; `None` if it fits, or if the fix could be
    /// reduced to the stored request. `patched` is the object with the preceding fixes applied.
    fn fit_to_nodes(
        &self,
        assessment: &mut Assessment,
        patched: &mut Cow<Value>,
        component: &Part,
        nodes: &Nodes,
    ) -> Option<String> {
        let stored = self.stored_object(component).and_then(|stored| request_in(stored, &assessment.violation.subject));
        let is_lowered = request_in(patched, &assessment.violation.subject).and_then(bytes) < stored.and_then(bytes);
        // Memory may have become free since the mutation withheld this fix, so the validation must not deny the
        // finding.
        if assessment.is_safe() && stored.is_some() && !is_lowered {
            assessment.hold(Hold::RanAsItIs);
        }
        let is_applied = assessment.is_allowed(self.policies);
        let reason = try_fix(assessment, patched, nodes, is_applied)?;
        let mut reduced = assessment.clone();
        let can_be_reduced =
            assessment.edits().len() == 1 || settings_of(&assessment.violation.rule) == Some(SettingGroup::Request);
        if let (Some(fix), Some(stored), true) = (&mut reduced.violation.fix, stored, is_lowered && can_be_reduced)
            && let [Edit::Set { value, .. }, ..] = fix.edits.as_mut_slice()
            && bytes(stored) < bytes(value)
        {
            value.clone_from(stored);
            fix.description = format!("raise the request to {}, with which it ran", plain(stored));
            reduced.violation.remarks.retain(|remark| !matches!(remark, Remark::MoreToSchedule { .. }));
            if try_fix(&reduced, patched, nodes, is_applied).is_none() {
                *assessment = reduced;
                return None;
            }
        }
        Some(reason)
    }

    fn read_nodes<'n>(&'n self, resource: Resource<'n>, component: &'n Part) -> Option<Nodes<'n>> {
        let mut owners = component.children();
        for other in resource.parts.iter().filter(|other| other.name() != component.name()) {
            if other.limit_bytes() == component.limit_bytes() {
                owners.extend(other.children());
            }
        }
        Nodes::read(
            component.object(resource.object),
            self.stored_object(component),
            owners,
            self.surroundings.inventory,
        )
    }

    fn stored_object(&self, component: &Part) -> Option<&'a Value> {
        let stored = self.stored_value()?;
        if component.expanded.is_some() {
            Some(find_part(self.old, component.name())?.object(stored))
        } else {
            Some(stored)
        }
    }
}

/// Returns the reason why the Pods of `patched` would fit no node after the fix. If they fit and `is_applied` is true,
/// the fix is written into `patched`.
fn try_fix(assessment: &Assessment, patched: &mut Cow<Value>, nodes: &Nodes, is_applied: bool) -> Option<String> {
    let mut fixed = Value::clone(patched);
    patch::apply_fix(&mut fixed, None, &assessment.violation).ok()?;
    let pod_bytes = nodes.request_of(&fixed);
    let refusal = if pod_bytes > nodes.request_of(patched) { nodes.refusal(pod_bytes) } else { None };
    if refusal.is_none() && is_applied {
        *patched = Cow::Owned(fixed);
    }
    refusal
}

/// Returns a container's memory request, or its limit if it has no request.
fn request_in<'v>(object: &'v Value, container: &str) -> Option<&'v Value> {
    let at = patch::container_at(object, container)?;
    ["resources/requests/memory", "resources/limits/memory"].iter().find_map(|path| at.join(path).find(object))
}
