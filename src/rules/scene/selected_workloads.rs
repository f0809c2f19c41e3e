//! The other workloads that a Service selects beside this one.

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{Kind, LabelledWorkload, ObjectRef, format_namespace_slash_service_key, text_at};
use crate::workload::{FactName, Reading, Role};

impl Scene<'_> {
    /// Lists some of the other running workloads that a Service selects. Those that declare Redis's port are left out.
    pub(crate) fn list_other_selected_workloads(&self, service: &Value) -> Vec<LabelledWorkload> {
        let own = &self.workload().object;
        let key = format_namespace_slash_service_key(&own.namespace, text_at(service, "/metadata/name"));
        let entries = self.list_in_namespace(&Kind::SELECTED_WORKLOADS, &key).unwrap_or_default();
        let listed = entries.iter().filter_map(|entry| LabelledWorkload::from_list_entry(entry));
        // Several folders may each have a Service of this name.
        listed.filter(|other| other.name != *own && other.is_selected_by(service)).collect()
    }

    /// Returns false if another workload of the namespace is known to run neither a server nor a proxy.
    pub(crate) fn may_workload_take_redis_commands(&self, name: &ObjectRef) -> bool {
        // The list is sorted by name.
        let all = self.redis_candidates_in_namespace();
        let start = all.partition_point(|other| text_at(other, "/metadata/name") < name.name.as_str());
        let namesakes = all.iter().skip(start).take_while(|other| text_at(other, "/metadata/name") == name.name);
        let surroundings = self.peers.with_image_aliases(self.image_aliases);
        namesakes.filter(|other| other["kind"] == name.kind.as_str()).any(|other| match surroundings.read(other) {
            Reading::NotRedis => false,
            Reading::Undecided(_) => true,
            Reading::Workload(workload) => {
                let mut roles = workload.containers.iter().map(|container| container.role);
                roles.any(|role| matches!(role, Role::Server | Role::Dragonfly | Role::Proxy | Role::Unknown))
                    || workload.unknown.iter().any(|unknown| unknown.fact == FactName::Role)
            }
        })
    }
}
