//! Implements `ResourceOperator` for OpsTree's `Redis`, `RedisReplication`, `RedisSentinel` and `RedisCluster`.

use serde_json::{Value, json};

use super::read;
use crate::kubernetes::{array_at, json, text_at};
use crate::operators::expansion::Expansion;
use crate::operators::field::{Field, Form, is_amount, is_timing, split_probe};
use crate::operators::operator::{Operator, pick};
use crate::operators::resource::Resource;

const IGNORED: &str = "/spec/kubernetesConfig/ignoreAnnotations";
/// The annotations that the operator never copies into a Pod template.
const NEVER_COPIED: [&str; 2] = ["kubectl.kubernetes.io/last-applied-configuration", "banzaicloud.com/last-applied"];
/// The Pod template fields that are set separately for each role of a `RedisCluster` and for embedded Sentinels.
const PLACEMENT: [&str; 4] = ["affinity", "tolerations", "nodeSelector", "securityContext"];
/// The Pod template fields that all servers of a resource share.
const SHARED: [&str; 6] = ["env", "sidecars", "priorityClassName", "podSecurityContext", "TLS", "acl"];

pub(in crate::operators) struct OpsTree;

/// The part of a resource that a component is made from.
enum Part {
    /// The top level of the resource's `spec`.
    Whole,
    /// The block of one role of a `RedisCluster`: `redisLeader` or `redisFollower`.
    Role(&'static str),
    /// The Sentinels that are embedded in a `RedisReplication`.
    Sentinels,
}

impl Part {
    fn of(resource: &Value, component: &str) -> Self {
        match (text_at(resource, "/kind"), component.strip_prefix(text_at(resource, "/metadata/name"))) {
            ("RedisCluster", Some("-leader")) => Self::Role("redisLeader"),
            ("RedisCluster", _) => Self::Role("redisFollower"),
            ("RedisReplication", Some("-s")) => Self::Sentinels,
            _ => Self::Whole,
        }
    }
}

impl Operator for OpsTree {
    fn group(&self) -> &'static str {
        "redis.redis.opstreelabs.in"
    }

    fn expand(&self, resource: &Resource) -> Expansion {
        read::expand(resource)
    }

    fn keys_without_rollout(&self) -> &'static [&'static str] {
        &["redisConfig", "ignoreAnnotations", "pdb"]
    }

    fn restart_patch(&self, resource: &Value, stamp: &Value) -> Value {
        if json::at(resource, "/spec/sentinel").is_some_and(Value::is_object) {
            return json!({"metadata": {"annotations": stamp}, "spec": {"sentinel": {"nodeSelector": stamp}}});
        }
        json!({"metadata": {"annotations": stamp}})
    }

    fn value_fields(&self, resource: &Value, component: &str, path: &str) -> Vec<Field> {
        let is_probe = split_probe(path).is_some_and(|(probe, _)| probe != "startupProbe");
        let block = match (Part::of(resource, component), is_amount(path)) {
            (Part::Sentinels, true) => "spec.sentinel".to_owned(),
            // A role's `resources` replaces the shared `resources` entirely, so Plimsoll writes it only if it already
            // exists.
            (Part::Role(role), true) if has_resources(resource, role) => format!("spec.{role}"),
            (_, true) => "spec.kubernetesConfig".to_owned(),
            (Part::Role(role), false) if is_probe => format!("spec.{role}"),
            (Part::Whole, false) if is_probe => "spec".to_owned(),
            (_, false) => return Vec::new(),
        };
        let field = Field::new(&block, Form::Plain, path);
        Vec::from_iter((is_amount(path) || is_timing(path) || field.get(resource).is_some()).then_some(field))
    }

    fn directive_fields(&self, resource: &Value, component: &str, name: &str) -> Vec<Field> {
        if text_at(resource, "/kind") == "RedisSentinel" || matches!(Part::of(resource, component), Part::Sentinels) {
            return Vec::new();
        }
        vec![Field::new("spec.redisConfig", Form::Lines("dynamicConfig"), name)]
    }

    fn template_inputs(&self, resource: &Value, component: &str) -> Value {
        let spec = resource.get("spec");
        let own = match Part::of(resource, component) {
            Part::Sentinels => return pick(json::at(resource, "/spec/sentinel"), &PLACEMENT),
            Part::Role(role) => spec.and_then(|spec| spec.get(role)),
            Part::Whole => spec,
        };
        let exporter = json::at(resource, "/spec/redisExporter").filter(|exporter| exporter["enabled"] == true);
        json!({
            "annotations": copied_annotations(resource),
            "placement": pick(own, &PLACEMENT),
            "shared": pick(spec, &SHARED),
            "exporter": pick(exporter, &["enabled", "image", "resources", "env"]),
            "secret": json::at(resource, "/spec/kubernetesConfig/redisSecret"),
            "percent": json::at(resource, "/spec/redisConfig/maxMemoryPercentOfLimit"),
            "file": own.and_then(|own| json::at(own, "/redisConfig/additionalRedisConfig")),
        })
    }

    fn condition(&self, resource: &Value, field: &Field) -> Option<&'static str> {
        match text_at(resource, "/kind") {
            _ if !field.is_live() => None,
            "RedisCluster" => Some("it is applied only when the cluster becomes Ready"),
            _ => Some("operators before v0.26.0 ignore it"),
        }
    }

    fn gap_at_start(&self, resource: &Value, field: &Field) -> Option<&'static str> {
        if field.name() != "maxmemory" || text_at(resource, "/kind") == "Redis" {
            return None;
        }
        Some("while any Pod is down, a restarted server has no maxmemory, unless you set it in additionalRedisConfig")
    }

    fn unshared_directives(&self) -> Option<&'static str> {
        Some("the role's additionalRedisConfig")
    }

    /// The operator adds its finalizer by updating the whole resource, which adds empty blocks such as `updateStrategy:
    /// {}`.
    fn raises_generation(&self) -> bool {
        true
    }

    fn ignored_annotations(&self) -> Option<&'static str> {
        Some(IGNORED)
    }
}

fn has_resources(resource: &Value, role: &str) -> bool {
    json::at(resource, &format!("/spec/{role}/resources")).is_some_and(Value::is_object)
}

/// Collects the annotations of a resource that the operator copies into Pod templates.
fn copied_annotations(resource: &Value) -> Value {
    let mut copied =
        json::at(resource, "/metadata/annotations").and_then(Value::as_object).cloned().unwrap_or_default();
    for key in array_at(resource, IGNORED).iter().filter_map(Value::as_str).chain(NEVER_COPIED) {
        copied.swap_remove(key);
    }
    Value::Object(copied)
}
