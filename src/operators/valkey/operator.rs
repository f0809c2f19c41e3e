//! Implements `ResourceOperator` for valkey-operator's `ValkeyCluster`. All nodes are made from the same fields.

use serde_json::{Value, json};

use super::read::{self, CLUSTER_LABEL};
use crate::kubernetes::{ObjectRef, array_at, find_controller_owner, json, string_in_map, text_at};
use crate::operators::expansion::Expansion;
use crate::operators::field::{
    FieldForm, ResourceField, is_memory_request_or_limit, is_probe_timeout_or_delay, split_probe_name_from_path,
};
use crate::operators::operator::{ResourceOperator, copy_named_members};
use crate::operators::resource::OperatorResource;

/// The field path of the `spec.containers` entry named `server`, which is merged over the operator's server container.
const SERVER: &str = "spec.containers.server";
/// The keys of a `ValkeyCluster`'s `spec.config` that the operator applies to running servers, without a rollout.
const LIVE_CONFIG_KEYS: [&str; 3] = ["maxmemory", "maxmemory-policy", "maxclients"];

pub(in crate::operators) struct Valkey;

impl ResourceOperator for Valkey {
    fn api_group(&self) -> &'static str {
        "valkey.io"
    }

    fn expand_into_components(&self, resource: &OperatorResource) -> Expansion {
        read::expand_into_components(resource)
    }

    /// A workload is owned by a `ValkeyNode`, so the name of the `ValkeyCluster` is read from the workload's label.
    fn find_owning_resource(&self, child: &Value) -> Option<ObjectRef> {
        let owner = find_controller_owner(child).filter(|owner| owner.group() == self.api_group())?;
        if owner.kind != "ValkeyNode" {
            return Some(owner);
        }
        let name = string_in_map(child, "/metadata/labels", CLUSTER_LABEL)?.to_owned();
        Some(ObjectRef { kind: "ValkeyCluster".to_owned(), name, ..owner })
    }

    fn spec_keys_that_cause_no_rollout(&self) -> &'static [&'static str] {
        &["config"]
    }

    fn build_pod_restart_patch(&self, _: &Value, stamp: &Value) -> Value {
        json!({"spec": {"scheduling": {"nodeSelector": stamp}}})
    }

    fn list_fields_for_container_path(&self, resource: &Value, _: &str, path: &str) -> Vec<ResourceField> {
        let merged = ResourceField::new(SERVER, FieldForm::Plain, path);
        if is_memory_request_or_limit(path) {
            return vec![ResourceField::new("spec", FieldForm::Plain, path), merged];
        }
        let is_written = split_probe_name_from_path(path).is_some() && merged.read_effective_value(resource).is_some();
        Vec::from_iter((is_probe_timeout_or_delay(path) || is_written).then_some(merged))
    }

    fn list_fields_for_directive(&self, _: &Value, _: &str, name: &str) -> Vec<ResourceField> {
        vec![ResourceField::new("spec", FieldForm::Config, name)]
    }

    fn collect_fields_that_go_into_pod_template(&self, resource: &Value, _: &str) -> Value {
        let mut config = json::at(resource, "/spec/config").and_then(Value::as_object).cloned().unwrap_or_default();
        config.retain(|key, _| !LIVE_CONFIG_KEYS.contains(&key.as_str()));
        let (servers, sidecars): (Vec<&Value>, Vec<&Value>) =
            array_at(resource, "/spec/containers").iter().partition(|entry| text_at(entry, "/name") == "server");
        json!({
            "config": config,
            "sidecars": sidecars,
            "metadata": json::at(resource, "/spec/podMetadata"),
            "server": copy_named_members(servers.first().copied(), &["env", "args"]),
            "scheduling": copy_named_members(json::at(resource, "/spec/scheduling"), &["affinity", "tolerations", "nodeSelector"]),
        })
    }
}
