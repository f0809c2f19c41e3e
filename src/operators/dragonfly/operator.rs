//! Implements `ResourceOperator` for the `Dragonfly` resource. Plimsoll writes none of that resource's fields.

use serde_json::{Value, json};

use super::read;
use crate::kubernetes::{ObjectRef, array_at, text_at};
use crate::operators::expansion::Expansion;
use crate::operators::field::Field;
use crate::operators::operator::{Operator, pick};
use crate::operators::resource::Resource;

pub(in crate::operators) struct Dragonfly;

impl Operator for Dragonfly {
    fn group(&self) -> &'static str {
        "dragonflydb.io"
    }

    fn expand(&self, resource: &Resource) -> Expansion {
        read::expand(resource)
    }

    /// Searches all owner references, since Dragonfly's operator does not set `controller: true` on its reference.
    fn resource_of(&self, child: &Value) -> Option<ObjectRef> {
        let namespace = text_at(child, "/metadata/namespace");
        let mut owners = array_at(child, "/metadata/ownerReferences").iter().map(|owner| {
            ObjectRef::new(text_at(owner, "/apiVersion"), text_at(owner, "/kind"), namespace, text_at(owner, "/name"))
        });
        owners.find(|owner| owner.group() == self.group())
    }

    fn keys_without_rollout(&self) -> &'static [&'static str] {
        &[]
    }

    fn restart_patch(&self, _: &Value, stamp: &Value) -> Value {
        json!({"spec": {"nodeSelector": stamp}})
    }

    fn value_fields(&self, _: &Value, _: &str, _: &str) -> Vec<Field> {
        Vec::new()
    }

    fn directive_fields(&self, _: &Value, _: &str, _: &str) -> Vec<Field> {
        Vec::new()
    }

    fn template_inputs(&self, resource: &Value, _: &str) -> Value {
        pick(resource.get("spec"), &["args", "env", "authentication", "affinity", "tolerations", "nodeSelector"])
    }
}
