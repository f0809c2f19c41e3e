//! Owned values of an operator's resource. One mark names them for all its components, by the field that holds each:
//!
//! `{"v":1,"spec.redis/maxmemory":{"via":"command","set":"768mb","limit":"1Gi","derive":"ratio:0.75"},
//! "spec.redis/resources.requests.memory":{"set":"1Gi","was":"256Mi"}}`. A `was` that is a list is the operator's default
//! command, which was written in front of the options.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::edit;
use super::ownership::mark::{ANNOTATION, Entry, Key, Mark, same};
use super::ownership::{MarkedObject, OverwrittenRequest, REQUEST, WithoutResubmitted};
use crate::kubernetes::{ObjectRef, Pointer, field as annotation, list, plain};
use crate::operators::{Field, Operator, operator_of};
use crate::rules::Derived;

/// Entries of a resource's mark.
pub(crate) type Entries = BTreeMap<Field, Entry>;

/// What the mark of a resource says.
#[derive(Debug, Clone, Default)]
pub(crate) struct Marked {
    /// The values that the resource holds.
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

    /// Compares the `listed` entries with a resource, whatever its own annotation is.
    pub(crate) fn new(resource: &Value, listed: &Mark) -> Self {
        let mut marked = Self::default();
        for (key, entry) in &listed.entries {
            let Some(field) = Field::parse(&key.container, &key.path, entry.via.as_deref()) else { continue };
            if holds(resource, &field, entry) {
                marked.owned.insert(field, entry.clone());
            } else if entry.is_directive() {
                marked.waiting.insert(field, entry.clone());
            }
        }
        marked
    }

    /// Returns the entries to store: the owned and the waiting ones.
    pub(crate) fn to_mark(&self) -> Mark {
        let entries = self.waiting.iter().chain(&self.owned);
        Mark { entries: entries.map(|(field, entry)| (key_of(field), entry.clone())).collect() }
    }
}

/// Returns true if a resource has the value of an entry.
pub(crate) fn holds(resource: &Value, field: &Field, entry: &Entry) -> bool {
    field.values(resource).iter().any(|value| same(value, &entry.set))
}

/// Returns true if a field has what the user wrote before Plimsoll changed it.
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

/// Takes out the values that the mark of a request claims and the stored one does not; `None` if there are none.
pub(crate) fn take_out_resubmitted(
    operator: &'static dyn Operator,
    received: MarkedObject,
    stored: MarkedObject,
) -> Option<WithoutResubmitted> {
    let (stored, mut brought) = (Marked::from_parsed(stored).owned, Marked::from_parsed(received).owned);
    brought.retain(|field, entry| stored.get(field) != Some(entry));
    if brought.is_empty() {
        return None;
    }
    let object = Draft::new(operator, received.object.clone()).without(&brought).object;
    Some(WithoutResubmitted { object, keys: brought.keys().map(key_of).collect() })
}

/// Lists the requests that an edit returns to their original and `patched` does not. An update that lacks the mark or other
/// owned values is the user's manifest again.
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

/// A resource that is being changed, with its future mark.
#[derive(Clone)]
pub(crate) struct Draft {
    pub(crate) operator: &'static dyn Operator,
    pub(crate) object: Value,
    pub(crate) marked: Marked,
}

impl Draft {
    /// Begins with a resource of which nothing is owned.
    pub(crate) fn new(operator: &'static dyn Operator, object: Value) -> Self {
        Self { operator, object, marked: Marked::default() }
    }

    /// Writes a value and owns it. Returns false if the resource has no place for it.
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

    /// Writes a limit that a LimitRange's default gave, and owns it as such.
    pub(crate) fn put_default_limit(&mut self, field: &Field, value: &Value) -> bool {
        let is_written = self.put(field, value, None);
        if is_written && let Some(entry) = self.marked.owned.get_mut(field) {
            *entry = Entry { was: entry.was.take(), ..Entry::default_limit(value.clone()) };
        }
        is_written
    }

    /// Writes the default command where the resource has none. Returns it if it was written now, or for another option.
    fn default_command(&mut self, field: &Field, at: &Pointer) -> Option<Value> {
        if at.find(&self.object).is_some_and(|command| !command.is_null() && *command != json!([])) {
            let mut beside = self.marked.owned.iter().filter(|(other, _)| other.list() == field.list());
            return beside.find_map(|(_, entry)| entry.was.clone().filter(Value::is_array));
        }
        let default = self.operator.default_command(&self.object)?;
        edit::set(&mut self.object, at, default.clone()).ok()?;
        Some(default)
    }

    /// Writes the value of an earlier entry again.
    pub(crate) fn put_back(&mut self, field: &Field, entry: &Entry) -> bool {
        if entry.is_default_limit() {
            return self.put_default_limit(field, &entry.set);
        }
        let derived = entry.limit.clone().zip(entry.derive.clone()).map(|(limit, by)| Derived { limit, by });
        self.put(field, &entry.set, derived.as_ref())
    }

    /// Returns a field to what the user wrote, if it holds the value of this entry.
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
            field.remove(&mut self.object, &entry.set); // It prunes the block.
        }
    }

    /// Takes out all of these entries.
    pub(crate) fn without(mut self, entries: &Entries) -> Self {
        for (field, entry) in entries {
            self.take_out(field, entry);
        }
        self
    }

    /// Gives the lists of owned directives the order that they have in `stored`, where nothing else differs: another order
    /// of `command` would restart the Pods.
    pub(crate) fn restore_order(&mut self, stored: &Value) {
        let owned = &self.marked.owned;
        let [new, old] =
            [&self.object, stored].map(|object| Self::new(self.operator, object.clone()).without(owned).object);
        for at in owned.keys().filter_map(Field::list).filter(|at| at.find(&new) == at.find(&old)) {
            if let Some(list) = at.find(stored) {
                let _ = edit::set(&mut self.object, &at, list.clone()); // The place holds an owned directive.
            }
        }
    }
}

/// Returns a resource with these values and no new mark; `None` if it has no place for one.
pub(crate) fn write_fields<'a>(
    resource: &Value,
    mut values: impl Iterator<Item = (&'a Field, &'a Value)>,
) -> Option<Value> {
    let mut draft = Draft::new(operator_of(&ObjectRef::of(resource))?, resource.clone());
    values.all(|(field, value)| draft.put(field, value, None)).then_some(draft.object)
}

/// Keeps the mark of a resource out of its Pod templates, where it would restart the Pods.
pub(crate) fn hide_mark(operator: &dyn Operator, resource: &mut Value) {
    hide_annotation(operator, resource, ANNOTATION);
}

/// Gives the list of annotations that are not copied its stored order, so that the same manifest stores the same spec.
pub(crate) fn order_hidden_annotations(operator: &dyn Operator, stored: &Value, resource: &mut Value) {
    let Some(at) = operator.ignored_annotations() else { return };
    let (old, new) = (list(stored, at), list(resource, at));
    if old != new && sorted(old) == sorted(new) {
        let _ = edit::set(resource, &Pointer::new(at), Value::Array(old.to_vec())); // The place holds a list.
    }
}

fn sorted(names: &[Value]) -> Vec<Option<&str>> {
    let mut names: Vec<Option<&str>> = names.iter().map(Value::as_str).collect();
    names.sort_unstable();
    names
}

/// Lists an annotation of a resource among those that the operator does not copy.
pub(crate) fn hide_annotation(operator: &dyn Operator, resource: &mut Value, name: &str) {
    let is_copied = copied_annotation(operator, resource, name).is_some();
    let Some(at) = operator.ignored_annotations().filter(|_| is_copied) else { return };
    let mut ignored = list(resource, at).to_vec();
    ignored.push(json!(name));
    let _ = edit::set(resource, &Pointer::new(at), Value::Array(ignored)); // A spec of another shape is refused anyway.
}
