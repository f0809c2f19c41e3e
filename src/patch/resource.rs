//! Tracks the owned values of an operator's custom resource. One mark covers all components, and each key names a field
//! of the resource:
//!
//! `{"v":1,"spec.redis/maxmemory":{"via":"command","set":"768mb","limit":"1Gi","derive":"ratio:0.75"},
//! "spec.redis/resources.requests.memory":{"set":"1Gi","was":"256Mi"}}`. If `was` is a list, it is the operator's
//! default command, which Plimsoll wrote before the options.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::edit;
use super::ownership::mark::{ANNOTATION, Entry, Key, Mark, are_equal_values_or_quantities};
use super::ownership::{MEMORY_REQUEST_PATH, MarkedObject, OverwrittenRequest, WithoutResubmitted};
use crate::kubernetes::{
    Inventory, ObjectRef, Pointer, Snapshot, array_at, scalar_to_string, string_in_map as annotation,
};
use crate::operators::{ResourceField, ResourceOperator, expand_into_components, find_operator_of_resource};
use crate::rules::{Derived, OutputBufferClass};
use crate::workload::Container;

/// The entries of the mark of an operator's resource, by field.
pub(crate) type FieldEntries = BTreeMap<ResourceField, Entry>;

/// The mark of an operator's resource, with the entries sorted into owned and waiting.
#[derive(Debug, Clone, Default)]
pub(crate) struct FieldMark {
    /// The entries whose values the resource still has.
    pub(crate) owned: FieldEntries,
    /// Directives that were owned until the user set another value.
    pub(crate) waiting: FieldEntries,
}

impl FieldMark {
    pub(crate) fn read(resource: &Value) -> Self {
        Self::from_listed_entries(resource, &Mark::of(resource))
    }

    pub(crate) fn from_marked_object(resource: MarkedObject) -> Self {
        Self::from_listed_entries(resource.object, resource.all_mark_entries())
    }

    /// Sorts the `all_mark_entries` entries into owned and waiting by comparing them with `resource`. The annotation of
    /// `resource` is not read.
    pub(crate) fn from_listed_entries(resource: &Value, all_mark_entries: &Mark) -> Self {
        let mut field_mark = Self::default();
        for (key, entry) in &all_mark_entries.entries {
            let Some(field) = ResourceField::from_mark_entry(&key.container, &key.path, entry.via.as_deref()) else {
                continue;
            };
            if has_marked_value(resource, &field, entry) {
                field_mark.owned.insert(field, entry.clone());
            } else if entry.is_directive() {
                field_mark.waiting.insert(field, entry.clone());
            }
        }
        field_mark
    }

    /// Returns the entries to store: the owned and the waiting ones.
    pub(crate) fn to_mark(&self) -> Mark {
        let entries = self.waiting.iter().chain(&self.owned);
        Mark { entries: entries.map(|(field, entry)| (mark_key_for_field(field), entry.clone())).collect() }
    }
}

/// Returns true if `field` of `resource` still has the value that `entry` records.
pub(crate) fn has_marked_value(resource: &Value, field: &ResourceField, entry: &Entry) -> bool {
    field.read_all_values(resource).iter().any(|value| are_equal_values_or_quantities(value, &entry.set))
}

/// Returns the entries whose whole list is missing, as when an older CRD lacks it and the API server has pruned it.
/// No update adjusts such an entry, so the buffers are sized here for the present limit.
pub(crate) fn read_entries_dropped_by_crd(resource: &Value) -> FieldEntries {
    let mut dropped = FieldMark::read(resource).waiting;
    dropped.retain(|field, _| {
        field.is_applied_without_restart()
            && !field.is_withdrawn()
            && field.directive_list_pointer().is_some_and(|list| list.find(resource).is_none())
    });
    if !dropped.is_empty()
        && let Some(server) = read_smallest_server(resource)
    {
        dropped.retain(|field, entry| {
            let Some(buffer) = OutputBufferClass::from_directive_name(field.directive_name_or_path_in_block()) else {
                return true;
            };
            let Some((value, _)) = buffer.derive_directive_value(&server) else { return false };
            entry.set = value.into();
            true
        });
    }
    dropped
}

fn read_smallest_server(resource: &Value) -> Option<Container> {
    let snapshot = Snapshot::new();
    let inventory: &dyn Inventory = &snapshot;
    let mut servers = Vec::new();
    for (_, model) in expand_into_components(resource, inventory)?.into_redis_components_with_models(inventory.into()) {
        servers.extend(model.servers().next().cloned());
    }
    servers.into_iter().min_by_key(|server| server.memory.limit_bytes().unwrap_or(u64::MAX))
}

/// Returns true if `field` is as the user wrote it before Plimsoll changed it.
pub(crate) fn has_users_original_value(resource: &Value, field: &ResourceField, entry: &Entry) -> bool {
    match (field.read_effective_value(resource), users_original_value(entry)) {
        (Some(value), Some(was)) => are_equal_values_or_quantities(&value, was),
        (value, was) => value.is_none() && was.is_none(),
    }
}

fn users_original_value(entry: &Entry) -> Option<&Value> {
    entry.was.as_ref().filter(|was| !was.is_array())
}

pub(crate) fn mark_key_for_field(field: &ResourceField) -> Key {
    Key {
        container: field.dotted_path_of_enclosing_block().to_owned(),
        path: field.directive_name_or_path_in_block().to_owned(),
    }
}

/// Returns the entries whose values a plain workload or an operator's resource still has.
pub(crate) fn read_owned_entries(marked: MarkedObject, is_custom_resource: bool) -> Mark {
    if !is_custom_resource {
        return marked.mark.owned.clone();
    }
    FieldMark { waiting: FieldEntries::new(), ..FieldMark::from_marked_object(marked) }.to_mark()
}

/// Removes the values that are owned in `received` but not in `stored`; `None` if there are none.
pub(crate) fn remove_values_not_owned_in_stored(
    operator: &'static dyn ResourceOperator,
    received: MarkedObject,
    stored: MarkedObject,
) -> Option<WithoutResubmitted> {
    let (stored, mut resubmitted) =
        (FieldMark::from_marked_object(stored).owned, FieldMark::from_marked_object(received).owned);
    resubmitted.retain(|field, entry| stored.get(field) != Some(entry));
    if resubmitted.is_empty() {
        return None;
    }
    let object = ResourceDraft::new(operator, received.object.clone()).with_entries_reverted(&resubmitted).object;
    Some(WithoutResubmitted { object, keys: resubmitted.keys().map(mark_key_for_field).collect() })
}

/// Lists the owned memory requests that `received` resets to the user's original and `patched` restores. The list is
/// empty if `received` lacks the mark or other owned values, because that update is just the user's manifest, applied
/// again.
pub(crate) fn list_user_requests_overwritten_by_patch(
    stored: MarkedObject,
    received: MarkedObject,
    patched: &Value,
) -> Vec<OverwrittenRequest> {
    let mut lacking = FieldMark::from_marked_object(stored).owned;
    lacking.retain(|field, entry| !has_marked_value(received.object, field, entry));
    if lacking.keys().any(|field| field.directive_name_or_path_in_block() != MEMORY_REQUEST_PATH)
        || received.all_mark_entries().entries.is_empty()
    {
        return Vec::new();
    }
    let mut overwritten = Vec::new();
    for (field, entry) in &lacking {
        if let Some(was) = &entry.was
            && has_users_original_value(received.object, field, entry)
            && has_marked_value(patched, field, entry)
        {
            overwritten.push(OverwrittenRequest {
                place: field.display_path(),
                requested: scalar_to_string(was),
                owned: scalar_to_string(&entry.set),
            });
        }
    }
    overwritten
}

/// Returns true if the operator copies the mark of this resource into Pod templates.
pub(crate) fn copies_mark_to_pod_templates(operator: &dyn ResourceOperator, resource: &Value) -> bool {
    read_annotation_if_copied_to_pods(operator, resource, ANNOTATION).is_some()
}

/// Returns the value of a resource's annotation, if the operator copies it into Pod templates.
pub(crate) fn read_annotation_if_copied_to_pods<'a>(
    operator: &dyn ResourceOperator,
    resource: &'a Value,
    name: &str,
) -> Option<&'a str> {
    let ignored = array_at(resource, operator.pointer_to_annotations_not_copied_to_pods()?);
    annotation(resource, "/metadata/annotations", name).filter(|_| !ignored.iter().any(|listed| listed == name))
}

/// A working copy of an operator's resource, with the mark that will be stored with it.
#[derive(Clone)]
pub(crate) struct ResourceDraft {
    pub(crate) operator: &'static dyn ResourceOperator,
    pub(crate) object: Value,
    pub(crate) field_mark: FieldMark,
}

impl ResourceDraft {
    /// Creates a draft of `object` with an empty mark.
    pub(crate) fn new(operator: &'static dyn ResourceOperator, object: Value) -> Self {
        Self { operator, object, field_mark: FieldMark::default() }
    }

    /// Sets `field` to `value` and records it as owned. Returns false if the field can't be set in this resource.
    pub(crate) fn write_owned_value(
        &mut self,
        field: &ResourceField,
        value: &Value,
        derived: Option<&Derived>,
    ) -> bool {
        let owned = self.field_mark.owned.get(field).filter(|entry| has_marked_value(&self.object, field, entry));
        let mut was = owned.map_or_else(|| field.read_effective_value(&self.object), |entry| entry.was.clone());
        if let Some(command) =
            field.directive_list_pointer().filter(|_| !field.is_applied_without_restart() && was.is_none())
        {
            was = self.write_default_command_if_unset(field, &command);
        }
        if !field.try_set_value(&mut self.object, value) {
            return false;
        }
        let (limit, derive) = derived.map(|derived| (derived.limit.clone(), derived.by.clone())).unzip();
        let entry = Entry {
            via: field.key_of_enclosing_directive_list_or_map().map(str::to_owned),
            set: value.clone(),
            was,
            limit,
            derive,
        };
        self.field_mark.owned.insert(field.clone(), entry);
        true
    }

    /// Writes a memory limit that comes from the default of a LimitRange, and records that origin in the mark.
    pub(crate) fn write_limit_from_limit_range(&mut self, field: &ResourceField, value: &Value) -> bool {
        let is_written = self.write_owned_value(field, value, None);
        if is_written && let Some(entry) = self.field_mark.owned.get_mut(field) {
            *entry = Entry { was: entry.was.take(), ..Entry::for_limit_from_limit_range(value.clone()) };
        }
        is_written
    }

    /// Writes the operator's default command at `at` if the resource has no command. Returns the default command if
    /// Plimsoll wrote it, either in this call or for another owned option.
    fn write_default_command_if_unset(&mut self, field: &ResourceField, at: &Pointer) -> Option<Value> {
        if at.find(&self.object).is_some_and(|command| !command.is_null() && *command != json!([])) {
            let mut siblings = self
                .field_mark
                .owned
                .iter()
                .filter(|(other, _)| other.directive_list_pointer() == field.directive_list_pointer());
            return siblings.find_map(|(_, entry)| entry.was.clone().filter(Value::is_array));
        }
        let default = self.operator.default_server_command(&self.object)?;
        edit::set(&mut self.object, at, default.clone()).ok()?;
        Some(default)
    }

    /// Writes the value of a previously owned `entry` again, and records it as owned.
    pub(crate) fn restore_owned_value(&mut self, field: &ResourceField, entry: &Entry) -> bool {
        if entry.is_limit_from_limit_range() {
            return self.write_limit_from_limit_range(field, &entry.set);
        }
        let derived = entry.limit.clone().zip(entry.derive.clone()).map(|(limit, by)| Derived { limit, by });
        self.write_owned_value(field, &entry.set, derived.as_ref())
    }

    /// Stops owning `field`, and restores the user's original if the field still has the value of `entry`.
    pub(crate) fn revert_owned_value(&mut self, field: &ResourceField, entry: &Entry) {
        self.field_mark.owned.remove(field);
        if !has_marked_value(&self.object, field, entry) {
            return;
        }
        match users_original_value(entry) {
            Some(was)
                if field
                    .read_effective_value(&self.object)
                    .is_some_and(|value| are_equal_values_or_quantities(&value, &entry.set)) =>
            {
                field.try_set_value(&mut self.object, was);
            }
            _ => field.remove_value_and_emptied_parent_blocks(&mut self.object, &entry.set),
        }
        if let Some(at) = field
            .directive_list_pointer()
            .filter(|at| entry.was.is_some() && at.find(&self.object) == entry.was.as_ref())
        {
            edit::remove(&mut self.object, &at);
            field.remove_value_and_emptied_parent_blocks(&mut self.object, &entry.set); // This call removes the parent block if it is empty.
        }
    }

    /// Returns the draft with all `entries` reverted to the user's original values.
    pub(crate) fn with_entries_reverted(mut self, entries: &FieldEntries) -> Self {
        for (field, entry) in entries {
            self.revert_owned_value(field, entry);
        }
        self
    }

    /// Restores the order and spelling from `stored` in each list or map that contains owned directives, if nothing
    /// else in it differs. A different order in `command`, or another key in `config`, would restart the Pods.
    pub(crate) fn restore_stored_directive_order(&mut self, stored: &Value) {
        let owned = &self.field_mark.owned;
        let [new, old] = [&self.object, stored]
            .map(|object| Self::new(self.operator, object.clone()).with_entries_reverted(owned).object);
        let places = owned.keys().filter_map(|field| field.directive_list_pointer().or(field.buffer_map_pointer()));
        for at in places.filter(|at| at.find(&new) == at.find(&old)) {
            if let Some(list) = at.find(stored) {
                let _ = edit::set(&mut self.object, &at, list.clone()); // The list exists, so this can't fail.
            }
        }
    }

    /// Writes each owned limit of an output buffer again if its map differs from the one in `stored`. A CRD may accept
    /// a stored key only while the map stays as it is.
    pub(crate) fn move_stored_buffer_keys(&mut self, stored: Option<&Value>) {
        for (field, entry) in &self.field_mark.owned {
            let Some(at) = field.buffer_map_pointer() else { continue };
            if at.find(&self.object) != stored.and_then(|stored| at.find(stored)) {
                field.try_set_value(&mut self.object, &entry.set);
            }
        }
    }
}

/// Returns a copy of `resource` with `values` written and the mark unchanged; `None` if a field can't be set.
pub(crate) fn with_fields_written<'a>(
    resource: &Value,
    mut values: impl Iterator<Item = (&'a ResourceField, &'a Value)>,
) -> Option<Value> {
    let mut draft = ResourceDraft::new(find_operator_of_resource(&ObjectRef::of(resource))?, resource.clone());
    values.all(|(field, value)| draft.write_owned_value(field, value, None)).then_some(draft.object)
}

/// Stops the operator from copying the mark into its Pod templates, which would restart the Pods.
pub(crate) fn exclude_mark_from_pod_templates(operator: &dyn ResourceOperator, resource: &mut Value) {
    exclude_annotation_from_pod_templates(operator, resource, ANNOTATION);
}

/// Restores the stored order of the annotations that the operator is told not to copy, so that applying the same
/// manifest stores the same spec.
pub(crate) fn restore_order_of_excluded_annotations(
    operator: &dyn ResourceOperator,
    stored: &Value,
    resource: &mut Value,
) {
    let Some(at) = operator.pointer_to_annotations_not_copied_to_pods() else { return };
    let (old, new) = (array_at(stored, at), array_at(resource, at));
    if old != new && sorted_names(old) == sorted_names(new) {
        let _ = edit::set(resource, &Pointer::new(at), Value::Array(old.to_vec())); // The list exists.
    }
}

fn sorted_names(names: &[Value]) -> Vec<Option<&str>> {
    let mut names: Vec<Option<&str>> = names.iter().map(Value::as_str).collect();
    names.sort_unstable();
    names
}

/// Adds `name` to the resource's list of annotations that the operator does not copy into Pod templates.
pub(crate) fn exclude_annotation_from_pod_templates(operator: &dyn ResourceOperator, resource: &mut Value, name: &str) {
    let is_copied = read_annotation_if_copied_to_pods(operator, resource, name).is_some();
    let Some(at) = operator.pointer_to_annotations_not_copied_to_pods().filter(|_| is_copied) else { return };
    let mut ignored = array_at(resource, at).to_vec();
    ignored.push(json!(name));
    // This fails only for a malformed spec, which the API server refuses anyway.
    let _ = edit::set(resource, &Pointer::new(at), Value::Array(ignored));
}
