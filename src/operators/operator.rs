//! The interface of one operator: the workloads that it makes from a resource, and the fields that Plimsoll may write.

use serde_json::Value;

use super::expansion::Expansion;
use super::field::ResourceField;
use super::late_delivery::LateDelivery;
use super::resource::OperatorResource;
use crate::kubernetes::{ObjectRef, find_controller_owner};

/// The highest maxmemory that an operator accepts in a field.
pub(crate) struct MaxmemoryCeiling {
    pub(crate) bytes: u64,
    /// The words that introduce the maxmemory ceiling in a message, such as `Plimsoll writes at most`.
    pub(crate) reason: &'static str,
}

/// The behaviour of the operator of one API group. In a returned list of fields, the first is the preferred field to
/// write, and a later field overrides an earlier field.
pub(crate) trait ResourceOperator: Sync {
    /// Returns the API group of the operator's resources.
    fn api_group(&self) -> &'static str;

    /// Returns the workloads that the operator would make from `resource`, with the operator's defaults applied.
    fn expand_into_components(&self, resource: &OperatorResource) -> Expansion;

    /// Returns the custom resource that `child` was made from; `None` if this operator did not make `child`.
    fn find_owning_resource(&self, child: &Value) -> Option<ObjectRef> {
        find_controller_owner(child).filter(|owner| owner.group() == self.api_group())
    }

    /// Lists the resource fields that set `container_path`, such as `resources.requests.memory`, in a component's Redis
    /// container.
    fn list_fields_for_container_path(
        &self,
        resource: &Value,
        component_name: &str,
        container_path: &str,
    ) -> Vec<ResourceField>;

    /// Lists the resource fields that set `directive` on a component's servers.
    fn list_fields_for_directive(&self, resource: &Value, component_name: &str, directive: &str) -> Vec<ResourceField>;

    /// Collects the parts of a resource that are certain to go into a component's Pod template, apart from the Redis
    /// container's image, resources and probes. Fields with a default are omitted, since writing out a default restarts
    /// no Pod.
    fn collect_fields_that_go_into_pod_template(&self, resource: &Value, component_name: &str) -> Value;

    /// Lists the keys in a resource's spec below which a change restarts no Pod.
    fn spec_keys_that_cause_no_rollout(&self) -> &'static [&'static str];

    /// Returns a merge patch for the custom resource that makes the operator restart all Pods, for simulating a
    /// rollout. `marker_label` is a map with one label, which the patch adds.
    fn build_pod_restart_patch(&self, resource: &Value, marker_label: &Value) -> Value;

    /// Returns the server command that the operator uses if the resource sets none, so that Plimsoll can append options
    /// to it; `None` if Plimsoll writes no command for this operator.
    fn default_server_command(&self, _resource: &Value) -> Option<Value> {
        None
    }

    /// Explains why the resource has no field that sets a given path of the container; `None` if there is no specific
    /// explanation.
    fn explain_why_no_field_sets_container_path(&self, _component_name: &str, _container_path: &str) -> Option<String> {
        None
    }

    /// Describes a condition that must be met for `field` to take effect, and that can't be checked from the resource;
    /// `None` if there is no such condition.
    fn describe_unverifiable_precondition_of_field(
        &self,
        _resource: &Value,
        _field: &ResourceField,
    ) -> Option<&'static str> {
        None
    }

    /// Explains when a restarted server may run for a long time without the maxmemory of `field`, and how to prevent
    /// that; `None` if there is no such risk.
    fn explain_if_restarted_server_may_lack_maxmemory(
        &self,
        _resource: &Value,
        _field: &ResourceField,
    ) -> Option<&'static str> {
        None
    }

    /// Returns `None` if a server reads the live fields at its start too.
    fn late_delivery(&self) -> Option<&'static LateDelivery> {
        None
    }

    /// Returns false if a changed live field reaches the running servers only after they have restarted.
    fn resends_live_fields(&self, _resource: &Value) -> bool {
        true
    }

    /// Returns the percentage of the memory limit that the resource asks for as its maxmemory.
    fn read_maxmemory_percent(&self, _resource: &Value) -> Option<u64> {
        None
    }

    /// Names the place in the resource for a directive that should apply to only one component; `None` unless several
    /// components share the field that Plimsoll writes.
    fn describe_where_to_set_directive_for_one_component(&self) -> Option<&'static str> {
        None
    }

    /// Returns the highest maxmemory that may be written to `field`; `None` if there is no limit.
    fn maxmemory_ceiling(&self, _resource: &Value, _field: &ResourceField) -> Option<MaxmemoryCeiling> {
        None
    }

    /// Returns true if the operator rewrites a new resource in an equivalent form, so that its generation rises without
    /// a real change.
    fn bumps_generation_by_rewriting_new_resource(&self) -> bool {
        false
    }

    /// Returns the JSON pointer to the list of annotations that the operator does not copy into Pod templates; `None`
    /// if the operator copies no annotations at all.
    fn pointer_to_annotations_not_copied_to_pods(&self) -> Option<&'static str> {
        None
    }
}

impl dyn ResourceOperator {
    /// Returns the field whose `directive` the operator sends to a component's running servers.
    pub(crate) fn find_live_field(&self, resource: &Value, component: &str, directive: &str) -> Option<ResourceField> {
        let fields = self.list_fields_for_directive(resource, component, directive);
        fields.into_iter().find(ResourceField::is_applied_without_restart)
    }

    /// Returns true if `field` sets a value or a directive of the named component.
    pub(crate) fn is_field_used_by_component(
        &self,
        resource: &Value,
        component_name: &str,
        field: &ResourceField,
    ) -> bool {
        let fields = match field.key_of_enclosing_directive_list_or_map() {
            Some(_) => {
                self.list_fields_for_directive(resource, component_name, field.directive_name_or_path_in_block())
            }
            None => self.list_fields_for_container_path(
                resource,
                component_name,
                &field.path_in_container_or_directive_name(),
            ),
        };
        fields.contains(field)
    }
}

/// Returns the last of `fields` that is set in `resource`, since it overrides the others. If none is set, returns the
/// first, which is the preferred field to write. Returns `None` only if `fields` is empty.
pub(crate) fn choose_last_field_that_is_set_or_else_first(
    resource: &Value,
    fields: &[ResourceField],
) -> Option<ResourceField> {
    fields.iter().rfind(|field| field.read_effective_value(resource).is_some()).or(fields.first()).cloned()
}

/// Builds an object from the members of `block` that are listed in `names`. A missing member becomes `null`.
pub(super) fn copy_named_members(block: Option<&Value>, names: &[&str]) -> Value {
    let members =
        names.iter().map(|name| (*name, block.and_then(|block| block.get(name)).cloned().unwrap_or_default()));
    members.collect()
}
