//! Implements `ResourceOperator` for OpsTree's `Redis`, `RedisReplication`, `RedisSentinel` and `RedisCluster`.

use serde_json::{Value, json};

use super::config::{MAXMEMORY_PERCENT_POINTER, START_FILE};
use super::read;
use crate::kubernetes::{array_at, json, text_at};
use crate::operators::expansion::Expansion;
use crate::operators::field::{
    FieldForm, ResourceField, is_memory_request_or_limit, is_probe_timeout_or_delay, split_probe_name_from_path,
};
use crate::operators::late_delivery::LateDelivery;
use crate::operators::operator::{ResourceOperator, copy_named_members};
use crate::operators::resource::OperatorResource;

const IGNORED: &str = "/spec/kubernetesConfig/ignoreAnnotations";
/// The annotations that the operator never copies into a Pod template.
const NEVER_COPIED: [&str; 2] = ["kubectl.kubernetes.io/last-applied-configuration", "banzaicloud.com/last-applied"];
/// The Pod template fields that are set separately for each role of a `RedisCluster` and for embedded Sentinels.
const PLACEMENT: [&str; 4] = ["affinity", "tolerations", "nodeSelector", "securityContext"];
/// The Pod template fields that all servers of a resource share.
const SHARED: [&str; 6] = ["env", "sidecars", "priorityClassName", "podSecurityContext", "TLS", "acl"];

pub(in crate::operators) struct OpsTree;

/// The part of a resource that a component is made from.
enum ComponentSpecBlock {
    /// The top level of the resource's `spec`.
    Whole,
    /// The block of one role of a `RedisCluster`: `redisLeader` or `redisFollower`.
    Role(&'static str),
    /// The Sentinels that are embedded in a `RedisReplication`.
    Sentinels,
}

impl ComponentSpecBlock {
    fn from_component_name(resource: &Value, component: &str) -> Self {
        match (text_at(resource, "/kind"), component.strip_prefix(text_at(resource, "/metadata/name"))) {
            ("RedisCluster", Some("-leader")) => Self::Role("redisLeader"),
            ("RedisCluster", _) => Self::Role("redisFollower"),
            ("RedisReplication", Some("-s")) => Self::Sentinels,
            _ => Self::Whole,
        }
    }
}

impl ResourceOperator for OpsTree {
    fn api_group(&self) -> &'static str {
        "redis.redis.opstreelabs.in"
    }

    fn expand_into_components(&self, resource: &OperatorResource) -> Expansion {
        read::expand_into_components(resource)
    }

    fn spec_keys_that_cause_no_rollout(&self) -> &'static [&'static str] {
        &["redisConfig", "ignoreAnnotations", "pdb"]
    }

    fn build_pod_restart_patch(&self, resource: &Value, stamp: &Value) -> Value {
        if json::at(resource, "/spec/sentinel").is_some_and(Value::is_object) {
            return json!({"metadata": {"annotations": stamp}, "spec": {"sentinel": {"nodeSelector": stamp}}});
        }
        json!({"metadata": {"annotations": stamp}})
    }

    fn list_fields_for_container_path(&self, resource: &Value, component: &str, path: &str) -> Vec<ResourceField> {
        let is_probe = split_probe_name_from_path(path).is_some_and(|(probe, _)| probe != "startupProbe");
        let block =
            match (ComponentSpecBlock::from_component_name(resource, component), is_memory_request_or_limit(path)) {
                (ComponentSpecBlock::Sentinels, true) => "spec.sentinel".to_owned(),
                // A role's `resources` replaces the shared `resources` entirely, so Plimsoll writes it only if it already
                // exists.
                (ComponentSpecBlock::Role(role), true) if cluster_role_sets_own_container_resources(resource, role) => {
                    format!("spec.{role}")
                }
                (_, true) => "spec.kubernetesConfig".to_owned(),
                (ComponentSpecBlock::Role(role), false) if is_probe => format!("spec.{role}"),
                (ComponentSpecBlock::Whole, false) if is_probe => "spec".to_owned(),
                (_, false) => return Vec::new(),
            };
        let field = ResourceField::new(&block, FieldForm::Plain, path);
        Vec::from_iter(
            (is_memory_request_or_limit(path)
                || is_probe_timeout_or_delay(path)
                || field.read_effective_value(resource).is_some())
            .then_some(field),
        )
    }

    fn list_fields_for_directive(&self, resource: &Value, component: &str, name: &str) -> Vec<ResourceField> {
        if text_at(resource, "/kind") == "RedisSentinel"
            || matches!(ComponentSpecBlock::from_component_name(resource, component), ComponentSpecBlock::Sentinels)
        {
            return Vec::new();
        }
        vec![ResourceField::new("spec.redisConfig", FieldForm::Lines("dynamicConfig"), name)]
    }

    fn collect_fields_that_go_into_pod_template(&self, resource: &Value, component: &str) -> Value {
        let spec = resource.get("spec");
        let own = match ComponentSpecBlock::from_component_name(resource, component) {
            ComponentSpecBlock::Sentinels => {
                return copy_named_members(json::at(resource, "/spec/sentinel"), &PLACEMENT);
            }
            ComponentSpecBlock::Role(role) => spec.and_then(|spec| spec.get(role)),
            ComponentSpecBlock::Whole => spec,
        };
        let exporter = json::at(resource, "/spec/redisExporter").filter(|exporter| exporter["enabled"] == true);
        json!({
            "annotations": annotations_copied_to_pod_templates(resource),
            "placement": copy_named_members(own, &PLACEMENT),
            "shared": copy_named_members(spec, &SHARED),
            "exporter": copy_named_members(exporter, &["enabled", "image", "resources", "env"]),
            "secret": json::at(resource, "/spec/kubernetesConfig/redisSecret"),
            "percent": json::at(resource, "/spec/redisConfig/maxMemoryPercentOfLimit"),
            "file": own.and_then(|own| json::at(own, "/redisConfig/additionalRedisConfig")),
        })
    }

    fn describe_unverifiable_precondition_of_field(
        &self,
        resource: &Value,
        field: &ResourceField,
    ) -> Option<&'static str> {
        match text_at(resource, "/kind") {
            _ if !field.is_applied_without_restart() => None,
            "RedisCluster" => Some("it is applied only when the cluster becomes Ready"),
            _ => Some("operators before v0.26.0 ignore it"),
        }
    }

    fn explain_if_restarted_server_may_lack_maxmemory(
        &self,
        resource: &Value,
        field: &ResourceField,
    ) -> Option<&'static str> {
        if field.directive_name_or_path_in_block() != "maxmemory" || text_at(resource, "/kind") == "Redis" {
            return None;
        }
        Some("while any Pod is down, a restarted server has no maxmemory, unless you set it in additionalRedisConfig")
    }

    fn late_delivery(&self) -> Option<&'static LateDelivery> {
        Some(&LateDelivery {
            file: Some(START_FILE),
            pod_annotations: "/metadata/annotations",
            place_read_at_start: "the file of additionalRedisConfig",
        })
    }

    /// A `RedisCluster` gets `dynamicConfig` only when it becomes Ready.
    fn resends_live_fields(&self, resource: &Value) -> bool {
        text_at(resource, "/kind") != "RedisCluster"
    }

    fn read_maxmemory_percent(&self, resource: &Value) -> Option<u64> {
        json::at(resource, MAXMEMORY_PERCENT_POINTER)?.as_u64().filter(|percent| *percent > 0)
    }

    fn describe_where_to_set_directive_for_one_component(&self) -> Option<&'static str> {
        Some("the role's additionalRedisConfig")
    }

    /// The operator adds its finalizer by updating the whole resource, which adds empty blocks such as `updateStrategy:
    /// {}`.
    fn bumps_generation_by_rewriting_new_resource(&self) -> bool {
        true
    }

    fn pointer_to_annotations_not_copied_to_pods(&self) -> Option<&'static str> {
        Some(IGNORED)
    }
}

fn cluster_role_sets_own_container_resources(resource: &Value, role: &str) -> bool {
    json::at(resource, &format!("/spec/{role}/resources")).is_some_and(Value::is_object)
}

/// Collects the annotations of a resource that the operator copies into Pod templates.
fn annotations_copied_to_pod_templates(resource: &Value) -> Value {
    let mut copied =
        json::at(resource, "/metadata/annotations").and_then(Value::as_object).cloned().unwrap_or_default();
    for key in array_at(resource, IGNORED).iter().filter_map(Value::as_str).chain(NEVER_COPIED) {
        copied.swap_remove(key);
    }
    Value::Object(copied)
}
