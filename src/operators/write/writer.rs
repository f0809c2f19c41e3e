//! The questions that each operator answers about writing to its resources.

use serde_json::Value;

use super::field::Field;

/// Knowledge of where an operator takes values from. Lists of fields begin with the one that is preferred; a later one
/// overrides an earlier one.
pub(crate) trait Writer {
    /// Lists the fields that set a path of a component's Redis container, such as `resources.requests.memory`.
    fn value_fields(&self, resource: &Value, component: &str, path: &str) -> Vec<Field>;

    /// Lists the fields that give a component's servers a directive.
    fn directive_fields(&self, resource: &Value, component: &str, name: &str) -> Vec<Field>;

    /// Collects the parts of a resource that surely go into a component's Pod template, besides the image, resources and
    /// probes of its Redis container. Fields with a default are left out: spelling out a default restarts nothing.
    fn template_inputs(&self, resource: &Value, component: &str) -> Value;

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

    /// Returns the highest maxmemory, in bytes, that the operator accepts in a field.
    fn ceiling(&self, _resource: &Value, _field: &Field) -> Option<u64> {
        None
    }

    /// Returns the pointer to the list of annotations that are not copied into Pod templates; `None` if none is copied.
    fn ignored_annotations(&self) -> Option<&'static str> {
        None
    }
}

impl dyn Writer {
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
