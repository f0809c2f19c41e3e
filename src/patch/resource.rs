//! Tracks the owned values of an operator's custom resource. One mark covers all components, and each key names a field
//! of the resource:
//!
//! `{"v":1,"spec.redis/maxmemory":{"via":"command","set":"768mb","limit":"1Gi","derive":"ratio:0.75"},
//! "spec.redis/resources.requests.memory":{"set":"1Gi","was":"256Mi"}}`. If `was` is a list, it is the operator's
//! default command, which Plimsoll wrote before the options.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::edit;
use super::ownership::mark::{ANNOTATION, Entry, Key, Mark, same};
use super::ownership::{MarkedObject, OverwrittenRequest, REQUEST, WithoutResubmitted};
use crate::kubernetes::{ObjectRef, Pointer, field as annotation, list, plain};
use crate::operators::{Field, Operator, operator_of};
use crate::rules::Derived;

/// The entries of the mark of an operator's resource, by field.
pub(crate) type Entries = BTreeMap<Field, Entry>;

/// The mark of an operator's resource, with the entries sorted into owned and waiting.
#[derive(Debug, Clone, Default)]
pub(crate) struct Marked {
    /// The entries whose values the resource still has.
    pub(crate) owned: Entries,
    /// Directives that were owned until the user set another value.
    pub(crate) waiting: Entries,
}

impl Marked {
    pub(crate) fn of(resource: &Value) -> Self {
        Self::new(resource, &Mark::of(resource))
    }

    pub(crate) fn from_parsed(resource: MarkedObject) -> Self {
        Self::new(resource.object, resource.listed())
    }

    /// Sorts the `listed` entries into owned and waiting by comparing them with `resource`. The annotation of
    /// `resource` is not read.
    pub(crate) fn new(resource: &Value, listed: &Mark) -> Self {
        let mut field_mark = Self::default();
        for (key, entry) in &listed.entries {
            let Some(field) = Field::parse(&key.container, &key.path, entry.via.as_deref()) else { continue };
            if holds(resource, &field, entry) {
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
        Mark { entries: entries.map(|(field, entry)| (key_of(field), entry.clone())).collect() }
    }
}

/// Returns true if `field` of `resource` still has the value that `entry` records.
pub(crate) fn holds(resource: &Value, field: &Field, entry: &Entry) -> bool {
    field.values(resource).iter().any(|value| same(value, &entry.set))
}

/// Returns true if `field` is as the user wrote it before Plimsoll changed it.
pub(crate) fn has_original(resource: &Value, field: &Field, entry: &Entry) -> bool {
    match (field.get(resource), original(entry)) {
        (Some(value), Some(was)) => same(&value, was),
        (value, was) => value.is_none() && was.is_none(),
    }
}

fn original(entry: &Entry) -> Option<&Value> {
    entry.was.as_ref().filter(|was| !was.is_array())
}

pub(crate) fn key_of(field: &Field) -> Key {
    Key { container: field.block().to_owned(), path: field.name().to_owned() }
}

/// Returns the entries whose values a plain workload or an operator's resource still has.
pub(crate) fn still_owned(marked: MarkedObject, is_resource: bool) -> Mark {
    if !is_resource {
        return marked.mark.owned.clone();
    }
    Marked { waiting: Entries::new(), ..Marked::from_parsed(marked) }.to_mark()
}

/// Removes the values that are owned in `received` but not in `stored`; `None` if there are none.
pub(crate) fn take_out_resubmitted(
    operator: &'static dyn Operator,
    received: MarkedObject,
    stored: MarkedObject,
) -> Option<WithoutResubmitted> {
    let (stored, mut resubmitted) = (Marked::from_parsed(stored).owned, Marked::from_parsed(received).owned);
    resubmitted.retain(|field, entry| stored.get(field) != Some(entry));
    if resubmitted.is_empty() {
        return None;
    }
    let object = Draft::new(operator, received.object.clone()).without(&resubmitted).object;
    Some(WithoutResubmitted { object, keys: resubmitted.keys().map(key_of).collect() })
}

/// Lists the owned memory requests that `received` resets to the user's original and `patched` restores. The list is
/// empty if `received` lacks the mark or other owned values, because that update is just the user's manifest, applied
/// again.
pub(crate) fn overwritten_requests(
    stored: MarkedObject,
    received: MarkedObject,
    patched: &Value,
) -> Vec<OverwrittenRequest> {
    let mut lacking = Marked::from_parsed(stored).owned;
    lacking.retain(|field, entry| !holds(received.object, field, entry));
    if lacking.keys().any(|field| field.name() != REQUEST) || received.listed().entries.is_empty() {
        return Vec::new();
    }
    let mut overwritten = Vec::new();
    for (field, entry) in &lacking {
        if let Some(was) = &entry.was
            && has_original(received.object, field, entry)
            && holds(patched, field, entry)
        {
            overwritten.push(OverwrittenRequest { place: field.path(), asked: plain(was), kept: plain(&entry.set) });
        }
    }
    overwritten
}

/// Returns true if the operator copies the mark of this resource into Pod templates.
pub(crate) fn exposes_mark(operator: &dyn Operator, resource: &Value) -> bool {
    copied_annotation(operator, resource, ANNOTATION).is_some()
}

/// Returns the value of a resource's annotation, if the operator copies it into Pod templates.
pub(crate) fn copied_annotation<'a>(operator: &dyn Operator, resource: &'a Value, name: &str) -> Option<&'a str> {
    let ignored = list(resource, operator.ignored_annotations()?);
    annotation(resource, "/metadata/annotations", name).filter(|_| !ignored.iter().any(|listed| listed == name))
}

/// A working copy of an operator's resource, with the mark that will be stored with it.
#[derive(Clone)]
pub(crate) struct Draft {
    pub(crate) operator: &'static dyn Operator,
    pub(crate) object: Value,
    pub(crate) marked: Marked,
}

impl Draft {
    /// Creates a draft of `object` with an empty mark.
    pub(crate) fn new(operator: &'static dyn Operator, object: Value) -> Self {
        Self { operator, object, marked: Marked::default() }
    }

    /// Sets `field` to `value` and records it as owned. Returns false if the field can't be set in this resource.
    pub(crate) fn put(&mut self, field: &Field, value: &Value, derived: Option<&Derived>) -> bool {
        let owned = self.marked.owned.get(field).filter(|entry| holds(&self.object, field, entry));
        let mut was = owned.map_or_else(|| field.get(&self.object), |entry| entry.was.clone());
        if let Some(command) = field.list().filter(|_| !field.is_live() && was.is_none()) {
            was = self.default_command(field, &command);
        }
        if !field.set(&mut self.object, value) {
            return false;
        }
        let (limit, derive) = derived.map(|derived| (derived.limit.clone(), derived.by.clone())).unzip();
        let entry = Entry { via: field.via().map(str::to_owned), set: value.clone(), was, limit, derive };
        self.marked.owned.insert(field.clone(), entry);
        true
    }

    /// Writes a memory limit that comes from the default of a LimitRange, and records that origin in the mark.
    pub(crate) fn put_default_limit(&mut self, field: &Field, value: &Value) -> bool {
        let is_written = self.put(field, value, None);
        if is_written && let Some(entry) = self.marked.owned.get_mut(field) {
            *entry = Entry { was: entry.was.take(), ..Entry::default_limit(value.clone()) };
        }
        is_written
    }

    /// Writes the operator's default command at `at` if the resource has no command. Returns the default command if
    /// Plimsoll wrote it, either in this call or for another owned option.
    fn default_command(&mut self, field: &Field, at: &Pointer) -> Option<Value> {
        if at.find(&self.object).is_some_and(|command| !command.is_null() && *command != json!([])) {
            let mut siblings = self.marked.owned.iter().filter(|(other, _)| other.list() == field.list());
            return siblings.find_map(|(_, entry)| entry.was.clone().filter(Value::is_array));
        }
        let default = self.operator.default_command(&self.object)?;
        edit::set(&mut self.object, at, default.clone()).ok()?;
        Some(default)
    }

    /// Writes the value of a previously owned `entry` again, and records it as owned.
    pub(crate) fn put_back(&mut self, field: &Field, entry: &Entry) -> bool {
        if entry.is_default_limit() {
            return self.put_default_limit(field, &entry.set);
        }
        let derived = entry.limit.clone().zip(entry.derive.clone()).map(|(limit, by)| Derived { limit, by });
        self.put(field, &entry.set, derived.as_ref())
    }

    /// Stops owning `field`, and restores the user's original if the field still has the value of `entry`.
    pub(crate) fn take_out(&mut self, field: &Field, entry: &Entry) {
        self.marked.owned.remove(field);
        if !holds(&self.object, field, entry) {
            return;
        }
        match original(entry) {
            Some(was) if field.get(&self.object).is_some_and(|value| same(&value, &entry.set)) => {
                field.set(&mut self.object, was);
            }
            _ => field.remove(&mut self.object, &entry.set),
        }
        if let Some(at) = field.list().filter(|at| entry.was.is_some() && at.find(&self.object) == entry.was.as_ref()) {
            edit::remove(&mut self.object, &at);
            field.remove(&mut self.object, &entry.set); // This call removes the parent block if it is empty.
        }
    }

    /// Returns the draft with all `entries` reverted to the user's original values.
    pub(crate) fn without(mut self, entries: &Entries) -> Self {
        for (field, entry) in entries {
            self.take_out(field, entry);
        }
        self
    }

    /// Restores the order from `stored` in each list that contains owned directives, if nothing else in the list
    /// differs. A different order in `command` would restart the Pods.
    pub(crate) fn restore_order(&mut self, stored: &Value) {
        let owned = &self.marked.owned;
        let [new, old] =
            [&self.object, stored].map(|object| Self::new(self.operator, object.clone()).without(owned).object);
        for at in owned.keys().filter_map(Field::list).filter(|at| at.find(&new) == at.find(&old)) {
            if let Some(list) = at.find(stored) {
                let _ = edit::set(&mut self.object, &at, list.clone()); // The list exists, so this can't fail.
            }
        }
    }
}

/// Returns a copy of `resource` with `values` written and the mark unchanged; `None` if a field can't be set.
pub(crate) fn write_fields<'a>(
    resource: &Value,
    mut values: impl Iterator<Item = (&'a Field, &'a Value)>,
) -> Option<Value> {
    let mut draft = Draft::new(operator_of(&ObjectRef::of(resource))?, resource.clone());
    values.all(|(field, value)| draft.put(field, value, None)).then_some(draft.object)
}

/// Stops the operator from copying the mark into its Pod templates, which would restart the Pods.
pub(crate) fn hide_mark(operator: &dyn Operator, resource: &mut Value) {
    hide_annotation(operator, resource, ANNOTATION);
}

/// Restores the stored order of the annotations that the operator is told not to copy, so that applying the same
/// manifest stores the same spec.
pub(crate) fn order_hidden_annotations(operator: &dyn Operator, stored: &Value, resource: &mut Value) {
    let Some(at) = operator.ignored_annotations() else { return };
    let (old, new) = (list(stored, at), list(resource, at));
    if old != new && sorted(old) == sorted(new) {
        let _ = edit::set(resource, &Pointer::new(at), Value::Array(old.to_vec())); // The list exists.
    }
}

fn sorted(names: &[Value]) -> Vec<Option<&str>> {
    let mut names: Vec<Option<&str>> = names.iter().map(Value::as_str).collect();
    names.sort_unstable();
    names
}

/// Adds `name` to the resource's list of annotations that the operator does not copy into Pod templates.
pub(crate) fn hide_annotation(operator: &dyn Operator, resource: &mut Value, name: &str) {
    let is_copied = copied_annotation(operator, resource, name).is_some();
    let Some(at) = operator.ignored_annotations().filter(|_| is_copied) else { return };
    let mut ignored = list(resource, at).to_vec();
    ignored.push(json!(name));
    // This fails only for a malformed spec, which the API server refuses anyway.
    let _ = edit::set(resource, &Pointer::new(at), Value::Array(ignored));
}
