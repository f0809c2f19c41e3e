//! Implements `ResourceOperator` for the `Dragonfly` resource. Plimsoll writes none of that resource's fields.

use serde_json::{Value, json};

use super::read;
use crate::kubernetes::{ObjectRef, array_at, text_at};
use crate::operators::expansion::Expansion;
use crate::operators::field::ResourceField;
use crate::operators::operator::{ResourceOperator, copy_named_members};
use crate::operators::resource::OperatorResource;

pub(in crate::operators) struct DragonflyOperator;

impl ResourceOperator for DragonflyOperator {
    fn api_group(&self) -> &'static str {
        "dragonflydb.io"
    }

    fn expand_into_components(&self, resource: &OperatorResource) -> Expansion {
        read::expand_into_components(resource)
    }

    /// Searches all owner references, since Dragonfly's operator does not set `controller: true` on its reference.
    fn find_owning_resource(&self, child: &Value) -> Option<ObjectRef> {
        let namespace = text_at(child, "/metadata/namespace");
        let mut owners = array_at(child, "/metadata/ownerReferences").iter().map(|owner| {
            ObjectRef::new(text_at(owner, "/apiVersion"), text_at(owner, "/kind"), namespace, text_at(owner, "/name"))
        });
        owners.find(|owner| owner.group() == self.api_group())
    }

    fn spec_keys_that_cause_no_rollout(&self) -> &'static [&'static str] {
        &[]
    }

    fn build_pod_restart_patch(&self, _: &Value, stamp: &Value) -> Value {
        json!({"spec": {"nodeSelector": stamp}})
    }

    fn list_fields_for_container_path(&self, _: &Value, _: &str, _: &str) -> Vec<ResourceField> {
        Vec::new()
    }

    fn list_fields_for_directive(&self, _: &Value, _: &str, _: &str) -> Vec<ResourceField> {
        Vec::new()
    }

    fn collect_fields_that_go_into_pod_template(&self, resource: &Value, _: &str) -> Value {
        copy_named_members(
            resource.get("spec"),
            &["args", "env", "authentication", "affinity", "tolerations", "nodeSelector"],
        )
    }
}
