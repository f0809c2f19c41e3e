//! Implements `ResourceOperator` for the `RedisFailover` of Spotahome's operator and of its fork by Freshworks.

use serde_json::{Value, json};

use super::ceiling::{DEFAULT_RESERVED, RESERVED, has_freshworks_only_label_or_field};
use super::read;
use crate::kubernetes::{Quantity, array_at, json, scalar_to_string, text_at};
use crate::operators::expansion::Expansion;
use crate::operators::field::{
    FieldForm, PROBE_HANDLERS, PROBES, ResourceField, is_memory_request_or_limit, is_probe_timeout_or_delay,
    split_probe_name_from_path,
};
use crate::operators::late_delivery::LateDelivery;
use crate::operators::operator::{MaxmemoryCeiling, ResourceOperator, copy_named_members};
use crate::operators::resource::OperatorResource;

const POD_TEMPLATE_INPUTS: [&str; 11] = [
    "podAnnotations",
    "affinity",
    "tolerations",
    "topologySpreadConstraints",
    "nodeSelector",
    "priorityClassName",
    "imagePullSecrets",
    "initContainers",
    "extraContainers",
    "extraVolumes",
    "extraVolumeMounts",
];

pub(in crate::operators) struct Spotahome;

impl ResourceOperator for Spotahome {
    fn api_group(&self) -> &'static str {
        "databases.spotahome.com"
    }

    fn expand_into_components(&self, resource: &OperatorResource) -> Expansion {
        read::expand_into_components(resource)
    }

    fn spec_keys_that_cause_no_rollout(&self) -> &'static [&'static str] {
        &["customConfig"]
    }

    fn build_pod_restart_patch(&self, _: &Value, stamp: &Value) -> Value {
        json!({"spec": {"redis": {"podAnnotations": stamp}, "sentinel": {"podAnnotations": stamp}}})
    }

    fn late_delivery(&self) -> Option<&'static LateDelivery> {
        Some(&LateDelivery {
            file: None,
            pod_annotations: "/spec/redis/podAnnotations",
            place_read_at_start: "the options of spec.redis.command",
        })
    }

    fn list_fields_for_container_path(&self, resource: &Value, component: &str, path: &str) -> Vec<ResourceField> {
        let spec_key = redis_or_sentinel_spec_key(component);
        let block = format!("spec.{spec_key}");
        if is_memory_request_or_limit(path) {
            return vec![ResourceField::new(&block, FieldForm::Plain, path)];
        }
        let Some((custom, rest)) = to_custom_probe_field_and_subpath(path) else { return Vec::new() };
        // The CRD accepts probe timings without a handler, but then every update of the child workload fails.
        let probe = json::at(resource, &format!("/spec/{spec_key}/{custom}"));
        let has_handler = probe.is_some_and(|probe| PROBE_HANDLERS.iter().any(|handler| probe[handler].is_object()));
        let field = ResourceField::new(&block, FieldForm::Plain, &format!("{custom}.{rest}"));
        Vec::from_iter(
            (has_handler && (is_probe_timeout_or_delay(path) || field.read_effective_value(resource).is_some()))
                .then_some(field),
        )
    }

    fn list_fields_for_directive(&self, resource: &Value, component: &str, name: &str) -> Vec<ResourceField> {
        if redis_or_sentinel_spec_key(component) != "redis" {
            return Vec::new();
        }
        let live = ResourceField::new("spec.redis", FieldForm::Lines("customConfig"), name);
        let program = array_at(resource, "/spec/redis/command").first().map(scalar_to_string);
        let program = program.as_deref().and_then(|program| program.rsplit('/').next());
        match program {
            None | Some("redis-server" | "valkey-server") => {
                vec![ResourceField::new("spec.redis", FieldForm::Options, name), live]
            }
            Some(_) => vec![live], // A shell would not pass the options on to the server.
        }
    }

    fn collect_fields_that_go_into_pod_template(&self, resource: &Value, component: &str) -> Value {
        let spec_key = redis_or_sentinel_spec_key(component);
        let block = json::at(resource, &format!("/spec/{spec_key}"));
        let exporter = block.map(|block| &block["exporter"]).filter(|exporter| exporter["enabled"] == true);
        let command = block.map(|block| &block["command"]).filter(|command| command.get(0).is_some());
        let default = self.default_server_command(resource).filter(|_| spec_key == "redis");
        json!({
            "command": command.or(default.as_ref()),
            "inputs": copy_named_members(block, &POD_TEMPLATE_INPUTS),
            "exporter": copy_named_members(exporter, &["enabled", "resources", "args", "env"]),
        })
    }

    fn default_server_command(&self, resource: &Value) -> Option<Value> {
        let program = if text_at(resource, "/spec/engine") == "Valkey" { "valkey-server" } else { "redis-server" };
        Some(json!([program, "/redis/redis.conf"]))
    }

    fn explain_why_no_field_sets_container_path(&self, component: &str, path: &str) -> Option<String> {
        let (custom, _) = to_custom_probe_field_and_subpath(path)?;
        Some(format!("write spec.{}.{custom} whole, with its handler", redis_or_sentinel_spec_key(component)))
    }

    /// Returns the largest maxmemory that Freshworks' operator accepts in `customConfig`; `None` for another field, or
    /// without a memory request or limit. Spotahome's operator gets the same ceiling, since a resource does not always
    /// show which of the two runs it.
    fn maxmemory_ceiling(&self, resource: &Value, field: &ResourceField) -> Option<MaxmemoryCeiling> {
        let amounts =
            ["requests", "limits"].map(|kind| json::at(resource, &format!("/spec/redis/resources/{kind}/memory")));
        let mut amounts =
            amounts.into_iter().flatten().filter_map(|amount| Quantity::parse(&scalar_to_string(amount)).ok()?.bytes());
        let memory = amounts.find(|bytes| *bytes > 0).filter(|_| field.is_applied_without_restart())?;
        let reserved = json::at(resource, RESERVED).and_then(Value::as_u64);
        let percent = 100_u64.saturating_sub(reserved.filter(|percent| *percent > 0).unwrap_or(DEFAULT_RESERVED));
        let reason = if has_freshworks_only_label_or_field(resource) {
            "Freshworks' operator refuses over"
        } else {
            "Plimsoll writes at most"
        };
        Some(MaxmemoryCeiling { bytes: memory / 100 * percent, reason })
    }
}

fn redis_or_sentinel_spec_key(component_name: &str) -> &'static str {
    if component_name.starts_with("rfs-") { "sentinel" } else { "redis" }
}

/// Splits a container path into the resource's field for that probe, such as `customLivenessProbe`, and the path within
/// the probe. Returns `None` if the path is not inside a probe.
fn to_custom_probe_field_and_subpath(container_path: &str) -> Option<(&'static str, &str)> {
    let (probe, rest) = split_probe_name_from_path(container_path)?;
    PROBES.iter().find(|(name, _)| *name == probe).map(|(_, custom)| (*custom, rest))
}
