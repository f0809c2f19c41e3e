//! Updates an existing model if only memory, probes or the governing Service changed, without reading the rest again.

use serde_json::Value;

use super::mesh::add_mesh_timeouts_to_probes;
use super::model::Workload;
use super::model_diff::{ModelDifference, RESOURCE_FIELDS, compare_object_versions, has_resource_field_ref_variable};
use super::network::read_governing_service;
use super::pod_memory::record_pod_limit_in_containers;
use super::probe_script::has_changed_probe_that_runs_script;
use super::unknown::list_unknown_facts;
use super::{probes, resources};
use crate::kubernetes::{Inventory, Pointer};

impl Workload {
    /// Returns the model of `after`, given that `self` is the model of `before`. Returns `None` if the objects differ
    /// in more than container resources, probes and fields that the model ignores.
    #[must_use]
    pub(crate) fn refreshed(&self, before: &Value, after: &Value) -> Option<Self> {
        if compare_object_versions(before, after) == ModelDifference::Other {
            return None;
        }
        let mut refreshed = self.clone();
        refreshed.refresh_resources(after).then_some(refreshed)
    }

    /// Reads the governing Service again. No other part of the model depends on a Service.
    pub(super) fn reread_governing_service(&mut self, object: &Value, inventory: &dyn Inventory) {
        self.governing = read_governing_service(object, &self.object.namespace, inventory);
        self.unknown = list_unknown_facts(self);
    }

    /// Returns true if the path `at` is within the resources or probes of one of the workload's containers.
    #[must_use]
    pub(crate) fn is_resource_field(&self, at: &Pointer) -> bool {
        self.containers.iter().any(|container| {
            at.is_within(&container.at) && RESOURCE_FIELDS.iter().any(|field| at.is_within(&container.at.key(field)))
        })
    }

    /// Updates this model to match `after`, which may differ from the original object only in [resources and
    /// probes](Workload::is_resource_field). Returns false if that is impossible; the caller must then discard this
    /// model and read `after`.
    #[must_use]
    pub(crate) fn refresh_resources(&mut self, after: &Value) -> bool {
        for container in &mut self.containers {
            let Some(value) = container.at.find(after) else { return false };
            if has_resource_field_ref_variable(value) {
                return false; // The container's startup may depend on its limit.
            }
            if container.role.is_redis() && has_changed_probe_that_runs_script(&container.probes, value) {
                return false;
            }
            let mut memory = resources::read_declared_memory(value, &container.at);
            if !memory.has_valid_or_malformed_limit() && container.memory.has_valid_or_malformed_limit() {
                return false; // The limit was removed, so a LimitRange may now supply one.
            }
            memory.copy_limit_range_defaults_if_no_limit(std::mem::take(&mut container.memory));
            container.memory = memory;
            if let Some(config) = &mut container.config {
                config.cpu_limit = resources::read_cpu_limit_millicores(value);
            }
            container.probes = probes::read_probes(value, &container.at, std::mem::take(&mut container.probes));
        }
        add_mesh_timeouts_to_probes(&mut self.containers, after);
        record_pod_limit_in_containers(&mut self.containers, &self.pod_memory);
        self.unknown = list_unknown_facts(self);
        true
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::kubernetes::{Pointer, Snapshot};
    use crate::workload::model::Workload;

    #[test]
    fn a_refreshed_model_equals_a_freshly_read_model() {
        let before = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "a"}, "spec": {"template": {"spec": {
            "containers": [{"name": "redis", "image": "redis:7", "args": ["--maxmemory", "1gb"]}],
        }}}});
        let model = Workload::read(&before, &Snapshot::new()).unwrap();
        let mut after = before.clone();
        let container = &mut after["spec"]["template"]["spec"]["containers"][0];
        container["resources"] = json!({"requests": {"memory": "1Gi"}, "limits": {"memory": "1Gi"}});
        container["livenessProbe"] = json!({"tcpSocket": {"port": 6379}, "timeoutSeconds": 5});
        let refreshed = model.refreshed(&before, &after).unwrap();
        let read = Workload::read(&after, &Snapshot::new()).unwrap();
        assert_eq!(refreshed.to_json(), read.to_json());
        assert!(model.is_resource_field(&Pointer::new("/spec/template/spec/containers/0/resources/limits/memory")));
        for other in
            ["/spec/template/spec/containers/0/args/1", "/spec/template/spec/containers/00/resources", "/spec/replicas"]
        {
            assert!(!model.is_resource_field(&Pointer::new(other)), "{other}");
        }
        after["spec"]["template"]["spec"]["containers"][0]["args"][1] = json!("2gb");
        assert!(model.refreshed(&before, &after).is_none());
        after = before.clone();
        after["spec"]["replicas"] = json!(2);
        assert!(model.refreshed(&before, &after).is_none());
    }
}
