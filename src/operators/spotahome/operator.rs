//! Implements `ResourceOperator` for the `RedisFailover` of Spotahome's operator and of its fork by Freshworks.

use serde_json::{Value, json};

use super::ceiling::{DEFAULT_RESERVED, RESERVED, is_freshworks};
use super::read;
use crate::kubernetes::{Quantity, array_at, json, scalar_to_string, text_at};
use crate::operators::expansion::Expansion;
use crate::operators::field::{Field, Form, HANDLERS, PROBES, is_amount, is_timing, split_probe};
use crate::operators::operator::{Ceiling, Operator, pick};
use crate::operators::resource::Resource;

const INPUTS: [&str; 11] = [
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

impl Operator for Spotahome {
    fn group(&self) -> &'static str {
        "databases.spotahome.com"
    }

    fn expand(&self, resource: &Resource) -> Expansion {
        read::expand(resource)
    }

    fn keys_without_rollout(&self) -> &'static [&'static str] {
        &["customConfig"]
    }

    fn restart_patch(&self, _: &Value, stamp: &Value) -> Value {
        json!({"spec": {"redis": {"podAnnotations": stamp}, "sentinel": {"podAnnotations": stamp}}})
    }

    fn value_fields(&self, resource: &Value, component: &str, path: &str) -> Vec<Field> {
        let spec_key = part_of(component);
        let block = format!("spec.{spec_key}");
        if is_amount(path) {
            return vec![Field::new(&block, Form::Plain, path)];
        }
        let Some((custom, rest)) = split_custom_probe(path) else { return Vec::new() };
        // The CRD accepts probe timings without a handler, but then every update of the child workload fails.
        let probe = json::at(resource, &format!("/spec/{spec_key}/{custom}"));
        let has_handler = probe.is_some_and(|probe| HANDLERS.iter().any(|handler| probe[handler].is_object()));
        let field = Field::new(&block, Form::Plain, &format!("{custom}.{rest}"));
        Vec::from_iter((has_handler && (is_timing(path) || field.get(resource).is_some())).then_some(field))
    }

    fn directive_fields(&self, resource: &Value, component: &str, name: &str) -> Vec<Field> {
        if part_of(component) != "redis" {
            return Vec::new();
        }
        let live = Field::new("spec.redis", Form::Lines("customConfig"), name);
        let program = array_at(resource, "/spec/redis/command").first().map(scalar_to_string);
        let program = program.as_deref().and_then(|program| program.rsplit('/').next());
        match program {
            None | Some("redis-server" | "valkey-server") => vec![Field::new("spec.redis", Form::Options, name), live],
            Some(_) => vec![live], // A shell would not pass the options on to the server.
        }
    }

    fn template_inputs(&self, resource: &Value, component: &str) -> Value {
        let spec_key = part_of(component);
        let block = json::at(resource, &format!("/spec/{spec_key}"));
        let exporter = block.map(|block| &block["exporter"]).filter(|exporter| exporter["enabled"] == true);
        let command = block.map(|block| &block["command"]).filter(|command| command.get(0).is_some());
        let default = self.default_command(resource).filter(|_| spec_key == "redis");
        json!({
            "command": command.or(default.as_ref()),
            "inputs": pick(block, &INPUTS),
            "exporter": pick(exporter, &["enabled", "resources", "args", "env"]),
        })
    }

    fn default_command(&self, resource: &Value) -> Option<Value> {
        let program = if text_at(resource, "/spec/engine") == "Valkey" { "valkey-server" } else { "redis-server" };
        Some(json!([program, "/redis/redis.conf"]))
    }

    fn explain_missing_field(&self, component: &str, path: &str) -> Option<String> {
        let (custom, _) = split_custom_probe(path)?;
        Some(format!("write spec.{}.{custom} whole, with its handler", part_of(component)))
    }

    /// Applies Freshworks' ceiling to both operators, since a resource does not always show which of them runs it.
    fn ceiling(&self, resource: &Value, field: &Field) -> Option<Ceiling> {
        let amounts =
            ["requests", "limits"].map(|kind| json::at(resource, &format!("/spec/redis/resources/{kind}/memory")));
        let mut amounts =
            amounts.into_iter().flatten().filter_map(|amount| Quantity::parse(&scalar_to_string(amount)).ok()?.bytes());
        let memory = amounts.find(|bytes| *bytes > 0).filter(|_| field.is_live())?;
        let reserved = json::at(resource, RESERVED).and_then(Value::as_u64);
        let percent = 100_u64.saturating_sub(reserved.filter(|percent| *percent > 0).unwrap_or(DEFAULT_RESERVED));
        let reason =
            if is_freshworks(resource) { "Freshworks' operator refuses over" } else { "Plimsoll writes at most" };
        Some(Ceiling { bytes: memory / 100 * percent, reason })
    }
}

fn part_of(component_name: &str) -> &'static str {
    if component_name.starts_with("rfs-") { "sentinel" } else { "redis" }
}

/// Splits a container path into the resource's field for that probe, such as `customLivenessProbe`, and the path within
/// the probe.
fn split_custom_probe(container_path: &str) -> Option<(&'static str, &str)> {
    let (probe, rest) = split_probe(container_path)?;
    PROBES.iter().find(|(name, _)| *name == probe).map(|(_, custom)| (*custom, rest))
}
