//! Implements `ResourceOperator` for valkey-operator's `ValkeyCluster`. All nodes are made from the same fields.

use serde_json::{Value, json};

use super::read::{self, CLUSTER_LABEL};
use crate::kubernetes::{ObjectRef, array_at, find_controller_owner, json, string_in_map, text_at};
use crate::operators::expansion::Expansion;
use crate::operators::field::{Field, Form, is_amount, is_timing, split_probe};
use crate::operators::operator::{Operator, pick};
use crate::operators::resource::Resource;

/// The entry of `containers` that is merged over the operator's server container.
const SERVER: &str = "spec.containers.server";
/// The keys of `config` that change without a rollout.
const LIVE: [&str; 3] = ["maxmemory", "maxmemory-policy", "maxclients"];

pub(in crate::operators) struct Valkey;

impl Operator for Valkey {
    fn group(&self) -> &'static str {
        "valkey.io"
    }

    fn expand(&self, resource: &Resource) -> Expansion {
        read::expand(resource)
    }

    /// A workload is owned by a `ValkeyNode`, so the name of the `ValkeyCluster` is read from the workload's label.
    fn resource_of(&self, child: &Value) -> Option<ObjectRef> {
        let owner = find_controller_owner(child).filter(|owner| owner.group() == self.group())?;
        if owner.kind != "ValkeyNode" {
            return Some(owner);
        }
        let name = string_in_map(child, "/metadata/labels", CLUSTER_LABEL)?.to_owned();
        Some(ObjectRef { kind: "ValkeyCluster".to_owned(), name, ..owner })
    }

    fn keys_without_rollout(&self) -> &'static [&'static str] {
        &["config"]
    }

    fn restart_patch(&self, _: &Value, stamp: &Value) -> Value {
        json!({"spec": {"scheduling": {"nodeSelector": stamp}}})
    }

    fn value_fields(&self, resource: &Value, _: &str, path: &str) -> Vec<Field> {
        let merged = Field::new(SERVER, Form::Plain, path);
        if is_amount(path) {
            return vec![Field::new("spec", Form::Plain, path), merged];
        }
        let is_written = split_probe(path).is_some() && merged.get(resource).is_some();
        Vec::from_iter((is_timing(path) || is_written).then_some(merged))
    }

    fn directive_fields(&self, _: &Value, _: &str, name: &str) -> Vec<Field> {
        vec![Field::new("spec", Form::Config, name)]
    }

    fn template_inputs(&self, resource: &Value, _: &str) -> Value {
        let mut config = json::at(resource, "/spec/config").and_then(Value::as_object).cloned().unwrap_or_default();
        config.retain(|key, _| !LIVE.contains(&key.as_str()));
        let (servers, sidecars): (Vec<&Value>, Vec<&Value>) =
            array_at(resource, "/spec/containers").iter().partition(|entry| text_at(entry, "/name") == "server");
        json!({
            "config": config,
            "sidecars": sidecars,
            "server": pick(servers.first().copied(), &["env", "args"]),
            "scheduling": pick(json::at(resource, "/spec/scheduling"), &["affinity", "tolerations", "nodeSelector"]),
        })
    }
}
