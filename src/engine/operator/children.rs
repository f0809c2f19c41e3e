//! Reads the status of the workloads that an operator has made for the stored resource.

use serde_json::Value;

use crate::engine::assess::assessor::Assessor;
use crate::engine::resource::{ComponentModel, find_component};
use crate::kubernetes::capacity::{count_pods_on_current_template, parse_quantity_as_bytes};
use crate::kubernetes::{Lookup, ObjectRef, json};
use crate::patch;

impl Assessor<'_, '_> {
    /// Lists the look-ups that [`Self::are_all_servers_of_resource_ready`] needs, if `new` lowers a server's memory limit.
    pub(crate) fn list_lookups_for_lowered_limit(&self, new: &[ComponentModel]) -> Vec<Lookup> {
        let is_lowered = new.iter().any(|new| {
            let old = find_component(self.history.old_components, new.name());
            new.server_memory_limit_bytes()
                .zip(old.map(ComponentModel::server_memory_limit_bytes))
                .is_some_and(|(new, old)| old.is_none_or(|old| new < old))
        });
        let components = self.old_server_components().filter(|_| is_lowered);
        components.flat_map(ComponentModel::list_child_workloads).map(Lookup::Object).collect()
    }

    /// Returns true if every server of the stored resource is there, is ready and has its stored memory limit; `None` if
    /// none of its workloads was found.
    pub(crate) fn are_all_servers_of_resource_ready(&self) -> Option<bool> {
        let (mut is_any_found, mut is_ready) = (false, true);
        for component in self.old_server_components() {
            let declared = component.model.replicas.value().copied().unwrap_or(1);
            for name in &component.list_child_workloads() {
                let child = self.surroundings.inventory.object(name).found();
                let ready = child.and_then(|child| json::at(child, "/status/readyReplicas")?.as_u64());
                is_any_found |= child.is_some();
                is_ready &= ready.unwrap_or(0) >= declared;
            }
            is_ready &= declared == 0 || self.are_all_pods_ready_with_stored_limit(component);
        }
        is_any_found.then_some(is_ready)
    }

    fn old_server_components(&self) -> impl Iterator<Item = &ComponentModel> {
        self.history
            .old_components
            .iter()
            .filter(|old| old.component().is_some() && old.operator_generated_redis_server().is_some())
    }

    pub(super) fn has_unfinished_rollout(&self, component: &ComponentModel) -> bool {
        let inventory = self.surroundings.inventory;
        component
            .list_child_workloads()
            .iter()
            .any(|name| inventory.object(name).found().is_some() && !self.all_pods_have_stored_limit(component, name))
    }

    pub(super) fn are_all_pods_ready_with_stored_limit(&self, component: &ComponentModel) -> bool {
        for name in &component.list_child_workloads() {
            let Some(child) = self.surroundings.inventory.object(name).found() else { return false };
            let is_ready = json::at(child, "/status/readyReplicas") == json::at(child, "/status/replicas");
            if !is_ready || !self.all_pods_have_stored_limit(component, name) {
                return false;
            }
        }
        true
    }

    /// Returns true if all Pods of the workload `child` are known to have the memory limit of the stored `component`.
    pub(super) fn all_pods_have_stored_limit(&self, component: &ComponentModel, child: &ObjectRef) -> bool {
        let Some(child) = self.surroundings.inventory.object(child).found() else { return false };
        let Some(server) = component.operator_generated_redis_server() else { return false };
        let limit = patch::container_at(child, &server.name).map(|at| at.join("resources/limits/memory"));
        limit.and_then(|at| parse_quantity_as_bytes(at.find(child)?)) == server.memory.limit_bytes()
            && json::at(child, "/status/replicas").and_then(Value::as_u64)
                == Some(count_pods_on_current_template(child))
    }
}
