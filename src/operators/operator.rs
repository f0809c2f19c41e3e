//! The interface of one operator: what it makes of a resource, and which fields Plimsoll may write.

use serde_json::Value;

use super::expansion::Expansion;
use super::field::Field;
use super::resource::Resource;
use crate::kubernetes::{ObjectRef, controller};

/// The highest maxmemory that an operator accepts in a field.
pub(crate) struct Ceiling {
    pub(crate) bytes: u64,
    /// The words in front of the amount: `Plimsoll writes at most`.
    pub(crate) reason: &'static str,
}

/// The operator of one API group. A component is named by the workload that the operator makes of it. Lists of fields begin
/// with the one that is preferred; a later one overrides an earlier one.
pub(crate) trait Operator: Sync {
    /// Returns the API group of its resources.
    fn group(&self) -> &'static str;

    /// Returns the workloads that it would make, with its defaults.
    fn expand(&self, resource: &Resource) -> Expansion;

    /// Returns the resource that a child was made from.
    fn resource_of(&self, child: &Value) -> Option<ObjectRef> {
        controller(child).filter(|owner| owner.group() == self.group())
    }

    /// Lists the fields that set a path of a component's Redis container, such as `resources.requests.memory`.
    fn value_fields(&self, resource: &Value, component: &str, path: &str) -> Vec<Field>;

    /// Lists the fields that give a component's servers a directive.
    fn directive_fields(&self, resource: &Value, component: &str, name: &str) -> Vec<Field>;

    /// Collects the parts of a resource that surely go into a component's Pod template, besides the image, resources and
    /// probes of its Redis container. Fields with a default are left out: spelling out a default restarts nothing.
    fn template_inputs(&self, resource: &Value, component: &str) -> Value;

    /// Lists the keys of a spec below which a fix restarts no Pod.
    fn keys_without_rollout(&self) -> &'static [&'static str];

    /// Returns a merge patch that restarts all Pods and means nothing else. `stamp` is a map of one label.
    fn restart_patch(&self, resource: &Value, stamp: &Value) -> Value;

    /// Returns the command that runs where the resource names none. Options are appended to it.
    fn default_command(&self, _resource: &Value) -> Option<Value> {
        None
    }

    /// Explains why a path of a container has no field.
    fn explain_missing_field(&self, _component: &str, _path: &str) -> Option<String> {
        None
    }

    /// Names the condition on which a field takes effect, if the resource does not show it.
    fn condition(&self, _resource: &Value, _field: &Field) -> Option<&'static str> {
        None
    }

    /// Explains when a server may run for long without the maxmemory of a field, and how to prevent that.
    fn gap_at_start(&self, _resource: &Value, _field: &Field) -> Option<&'static str> {
        None
    }

    /// Names the place for a directive of one component, where several share the field that Plimsoll writes.
    fn unshared_directives(&self) -> Option<&'static str> {
        None
    }

    /// Returns the bound on a maxmemory in a field.
    fn ceiling(&self, _resource: &Value, _field: &Field) -> Option<Ceiling> {
        None
    }

    /// Returns true if it writes a new resource back with other spellings, so that the generation rises without a change.
    fn raises_generation(&self) -> bool {
        false
    }

    /// Returns the pointer to the list of annotations that are not copied into Pod templates; `None` if none is copied.
    fn ignored_annotations(&self) -> Option<&'static str> {
        None
    }
}

impl dyn Operator {
    /// Returns true if a component reads a field.
    pub(crate) fn reads(&self, resource: &Value, component: &str, field: &Field) -> bool {
        let fields = match field.via() {
            Some(_) => self.directive_fields(resource, component, field.name()),
            None => self.value_fields(resource, component, &field.container_path()),
        };
        fields.contains(field)
    }
}

/// Chooses among the fields for one value: the one that is in force, else the preferred one.
pub(crate) fn choose_field(resource: &Value, fields: &[Field]) -> Option<Field> {
    fields.iter().rfind(|field| field.get(resource).is_some()).or(fields.first()).cloned()
}

/// Copies the members of a block that have these names.
pub(super) fn pick(block: Option<&Value>, names: &[&str]) -> Value {
    let members =
        names.iter().map(|name| (*name, block.and_then(|block| block.get(name)).cloned().unwrap_or_default()));
    members.collect()
}
