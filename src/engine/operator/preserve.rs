//! Preserves the owned values in the received resource, and finds the components that the request restarts. An update
//! that restarts no component gets no other change, except in live fields, which the operator applies to running
//! servers.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::engine::request::intent::is_opted_out;
use crate::kubernetes::capacity::parse_quantity_as_bytes;
use crate::kubernetes::{Snapshot, json};
use crate::operators::{
    CONTAINER, Component, ResourceField, ResourceOperator, are_equal_ignoring_quantity_format_and_zero_values,
    expand_into_components, find_operator_of_resource,
};
use crate::patch::ownership::MarkedObject;
use crate::patch::ownership::report::min_memory_limit_of_components_using;
use crate::patch::resource::{FieldMark, ResourceDraft, has_marked_value, has_users_original_value};
use crate::patch::{Entry, Mark};
use crate::rules::maxmemory::size::MAXMEMORY;

/// The default values that Kubernetes gives to a probe's timing fields.
const PROBE_DEFAULTS: [(&str, u64); 4] =
    [("timeoutSeconds", 1), ("periodSeconds", 10), ("successThreshold", 1), ("failureThreshold", 3)];

/// The received resource with its owned values restored, and the components that the request restarts.
pub(crate) struct PreservedResource {
    pub(super) draft: ResourceDraft,
    /// The mark of the stored resource or, on a create, of the received resource.
    pub(super) mark_before: FieldMark,
    /// The names of the components that are new, or that the user's change restarts.
    pub(crate) restarting_components: BTreeSet<String>,
    /// The fields that the operator applies to running servers, and that the rules recompute even if no Pod restarts.
    live_fields_to_recompute: Vec<ResourceField>,
    /// The names of all components of the resource.
    component_names: Vec<String>,
}

impl PreservedResource {
    pub(crate) fn new(
        operator: &'static dyn ResourceOperator,
        stored: Option<MarkedObject>,
        received: MarkedObject,
    ) -> Self {
        let mut before = FieldMark::from_marked_object(stored.unwrap_or(received));
        let (stored, received) = (stored.map(|stored| stored.object), received.object);
        if stored.is_none() {
            before.waiting.clear();
        }
        let mut draft = ResourceDraft::new(operator, received.clone());
        draft.field_mark.waiting.clone_from(&before.waiting);
        let without_owned = draft.clone().with_entries_reverted(&before.owned).object;
        let names: Vec<String> =
            expand_components_without_lookups(&without_owned).into_iter().map(|template| template.name).collect();
        let reads =
            |name: &str, field: &ResourceField| operator.is_field_used_by_component(&without_owned, name, field);
        for (field, entry) in &before.owned {
            preserve_owned_value(&mut draft, field, entry, names.iter().any(|name| reads(name, field)));
        }
        let mut restarting_components: BTreeSet<String> = names.iter().cloned().collect();
        let mut live_fields_to_recompute = Vec::new();
        if let Some(stored) = stored {
            draft.restore_stored_directive_order(stored);
            restarting_components = find_restarted_components(operator, stored, &draft.object);
            live_fields_to_recompute = find_live_fields_to_recompute(&draft, stored);
            // An opt-out restarts the components that have owned values.
            if is_opted_out(received) && !is_opted_out(stored) {
                let readers = names.iter().filter(|name| before.owned.keys().any(|field| reads(name, field)));
                restarting_components.extend(readers.cloned());
            }
        }
        Self { draft, mark_before: before, restarting_components, live_fields_to_recompute, component_names: names }
    }

    /// Returns true if fixes may change at least one field, because a component restarts or a live field must be
    /// recomputed.
    pub(crate) fn has_fixable_fields(&self) -> bool {
        !self.restarting_components.is_empty() || !self.live_fields_to_recompute.is_empty()
    }

    /// Returns true if changing `field` restarts no Pod that would otherwise keep running.
    pub(super) fn can_change_without_extra_restart(&self, field: &ResourceField) -> bool {
        self.live_fields_to_recompute.contains(field)
            || self.component_names.iter().all(|name| {
                self.restarting_components.contains(name)
                    || !self.draft.operator.is_field_used_by_component(&self.draft.object, name, field)
            })
    }
}

/// Lists the live fields to recompute: fields from which the user removes a value that had replaced an owned value, and
/// owned maxmemory fields that were derived from a lower memory limit than the current limit.
fn find_live_fields_to_recompute(draft: &ResourceDraft, stored: &Value) -> Vec<ResourceField> {
    let mut reopened = Vec::new();
    for field in draft.field_mark.waiting.keys() {
        if field.is_applied_without_restart()
            && field.read_effective_value(stored).is_some()
            && field.read_effective_value(&draft.object).is_none()
        {
            reopened.push(field.clone());
        }
    }
    for (field, entry) in &draft.field_mark.owned {
        if field.is_applied_without_restart()
            && field.directive_name_or_path_in_block() == MAXMEMORY
            && min_memory_limit_of_components_using(&draft.object, field).as_ref().and_then(parse_quantity_as_bytes)
                > entry.limit_bytes()
        {
            reopened.push(field.clone());
        }
    }
    reopened
}

/// Keeps or restores an owned value in `draft`, unless the user has set a different value. `is_read` is true if any
/// component reads `field`.
fn preserve_owned_value(draft: &mut ResourceDraft, field: &ResourceField, entry: &Entry, is_read: bool) {
    let is_present = has_marked_value(&draft.object, field, entry);
    // If the directive appears twice, the operator sends both lines at each reconciliation, and the lower value evicts
    // keys.
    let is_doubled =
        field.is_applied_without_restart() && entry.was.is_none() && field.read_all_values(&draft.object).len() > 1;
    if is_present && is_read && !is_doubled {
        draft.field_mark.owned.insert(field.clone(), entry.clone());
        return;
    }
    if !is_present
        && is_read
        && has_users_original_value(&draft.object, field, entry)
        && draft.restore_owned_value(field, entry)
    {
        return;
    }
    draft.revert_owned_value(field, entry);
    if entry.is_directive() {
        draft.field_mark.waiting.insert(field.clone(), entry.clone());
    }
}

/// Expands `resource` into its components without any look-up, because other objects do not affect a component's image,
/// resources or probes.
fn expand_components_without_lookups(resource: &Value) -> Vec<Component> {
    expand_into_components(resource, &Snapshot::new()).map_or_else(Vec::new, |expansion| expansion.components)
}

/// Returns true if updating a resource from `old` to `new` is certain to restart the Pods of `component`.
pub(crate) fn restarts_component(old: &Value, new: &Value, component: &Component) -> bool {
    let Some(operator) = find_operator_of_resource(&component.resource) else { return false };
    let restarted = find_restarted_components(operator, old, new);
    if !component.is_twin {
        return restarted.contains(&component.name);
    }
    let mut originals = expand_components_without_lookups(new).into_iter();
    originals.any(|original| original.twins.contains(&component.name) && restarted.contains(&original.name))
}

/// Returns the names of the components of `new` that `stored` lacks, or whose Pod template is certain to differ.
fn find_restarted_components(operator: &dyn ResourceOperator, stored: &Value, new: &Value) -> BTreeSet<String> {
    let [stored, new] = [stored, new].map(|resource| {
        let mut resource = resource.clone();
        Mark::remove(&mut resource);
        resource
    });
    let old = expand_components_without_lookups(&stored);
    let mut restarted = BTreeSet::new();
    for template in expand_components_without_lookups(&new) {
        let is_same = old.iter().find(|old| old.name == template.name).is_some_and(|old| {
            let before = pod_template_fingerprint(operator, &stored, old);
            let after = pod_template_fingerprint(operator, &new, &template);
            are_equal_ignoring_quantity_format_and_zero_values(&before, &after)
        });
        if !is_same {
            restarted.insert(template.name);
        }
    }
    restarted
}

/// Returns the values that are known to go into a component's Pod template, so that two templates can be compared.
fn pod_template_fingerprint(operator: &dyn ResourceOperator, resource: &Value, template: &Component) -> Value {
    let container = json::at(&template.object, CONTAINER).unwrap_or(&Value::Null);
    let mut probes = ["/livenessProbe", "/readinessProbe", "/startupProbe"].map(|at| json::at(container, at).cloned());
    for probe in probes.iter_mut().flatten().filter_map(Value::as_object_mut) {
        probe.retain(|name, value| !PROBE_DEFAULTS.iter().any(|(key, default)| key == name && value == default));
    }
    json!([
        container["image"],
        container["resources"],
        probes,
        operator.collect_fields_that_go_into_pod_template(resource, &template.name)
    ])
}
