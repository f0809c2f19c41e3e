//! Prepares a rollout: removes the owned values from the new object, so that the rules can evaluate it afresh.

use serde_json::Value;

use super::mark::{Entry, Key, Mark, same};
use super::owned::{delivered, directive, list_values, value_of};
use super::startup_probe;
use crate::kubernetes::{Pointer, Quantity};
use crate::patch::delivery::delivered::Delivered;
use crate::patch::delivery::directive::Directive;
use crate::patch::delivery::overlay;
use crate::patch::{container_path, edit};
use crate::rules::maxmemory::resilient::Forks;
use crate::rules::maxmemory::size;
use crate::rules::{Buffer, Derivation, OwnedValues};
use crate::workload::declared_limit;

pub(crate) const REQUEST: &str = "resources.requests.memory";
pub(crate) const LIMIT: &str = "resources.limits.memory";

/// The state of a rollout while Plimsoll decides which owned values the new object gets.
#[derive(Debug, Clone)]
pub struct Rollout {
    /// The new object without the values that Plimsoll added. Owned values that replaced a user's value remain.
    pub object: Value,
    /// The entries that were owned in the stored object.
    pub carried: Mark,
    /// The directives that were waiting in the stored object.
    pub waiting: Mark,
    /// The entries of the owned values that `object` currently has.
    pub mark: Mark,
}

/// The received and the stored object of an admission request.
#[derive(Debug, Clone, Copy)]
pub struct ObjectStates<'a> {
    /// The object in the request.
    pub received: &'a Value,
    /// The object before the update, or the received object if none is stored.
    pub stored: &'a Value,
}

/// Starts a rollout by removing the values that Plimsoll added from a copy of `new`. `previously_owned` lists the
/// values that were owned in the stored object.
#[must_use]
pub fn roll_out(new: &Value, previously_owned: Mark) -> Rollout {
    let mut object = new.clone();
    let mut mark = Mark::default();
    for (key, entry) in &previously_owned.entries {
        let entry = &as_of_revision(&object, key, entry);
        if let Some(delivered) = delivered(&previously_owned, key)
            && let Some(value) = find_owned_value(&object, &delivered, key, entry)
        {
            let directive = Directive { name: &key.path, value: &value };
            delivered.take_out(&mut object, directive, entry.was.as_ref());
            continue;
        }
        startup_probe::give_way(&mut object, key, entry);
        if entry.via.is_some() || !value_of(&object, key).is_some_and(|value| same(value, &entry.set)) {
            continue; // The object has the user's value, either a new one or the original.
        }
        if entry.was.is_some() {
            mark.entries.insert(key.clone(), entry.clone());
        } else if let Some(at) = container_path::of_key(&object, key) {
            edit::remove(&mut object, &at);
        }
    }
    overlay::sweep(&mut object);
    lower_requests(&mut object, &mut mark);
    Rollout { object, carried: previously_owned, waiting: Mark::default(), mark }
}

impl Rollout {
    /// Returns the values that were owned or waiting in the stored object, in the form that rules read.
    #[must_use]
    pub fn owned_values(&self) -> OwnedValues {
        list_values(&self.carried, &self.waiting)
    }

    /// Returns true if Plimsoll owned the memory limit of `container` in the stored object. A limit that the user set
    /// does not count.
    #[must_use]
    pub fn had_limit(&self, container: &str) -> bool {
        self.carried.entries.keys().any(|key| key.container == container && key.path == LIMIT)
    }

    /// Writes and owns the memory `limit` that comes from the default of a LimitRange, and restores a request that
    /// Plimsoll had added. An owned request above the limit is lowered to the limit.
    pub(crate) fn put_default_limit(&mut self, container: &str, limit: &Value) {
        let Some(at) = container_path::container(&self.object, container) else { return };
        let Ok(was) = edit::set(&mut self.object, &at.join("resources/limits/memory"), limit.clone()) else { return };
        self.mark
            .entries
            .insert(Key::directive(container, LIMIT), Entry { was, ..Entry::default_limit(limit.clone()) });
        let key = Key::directive(container, REQUEST);
        if let Some(entry) = self.carried.entries.get(&key).filter(|entry| entry.was.is_none())
            && value_of(&self.object, &key).is_none()
            && edit::set(&mut self.object, &at.join("resources/requests/memory"), entry.set.clone()).is_ok()
        {
            self.mark.entries.insert(key, entry.clone());
        }
        lower_requests(&mut self.object, &mut self.mark);
    }

    /// Returns the mark to store: the owned values that the object has, and the directives that wait because `may_set`
    /// reports that another source may set them. Any other directive that was not added again is no longer owned.
    #[must_use]
    pub fn mark_to_store(&self, may_set: &dyn Fn(&Key) -> bool) -> Mark {
        let mut mark = self.mark.clone();
        for (key, entry) in self.carried.entries.iter().chain(&self.waiting.entries) {
            let has_server = container_path::container(&self.object, &key.container).is_some();
            if has_server && entry.is_directive() && (key.is_amount() || may_set(key)) {
                mark.entries.entry(key.clone()).or_insert_with(|| entry.clone());
            }
        }
        mark
    }

    /// Restores the owned directive at `key`, for a server whose effective configuration can't be read. `new_value`, if
    /// given, replaces the directive's old value.
    pub fn restore(&mut self, states: &ObjectStates, key: &Key, new_value: Option<&str>) {
        let Some(entry) = self.carried.entries.get(key) else { return };
        let Some((delivered, directive)) = delivered(&self.carried, key).zip(directive(key, entry)) else { return };
        let sibling = self.mark.beside(key, entry.via.as_deref().unwrap_or_default());
        let was = sibling.map_or_else(|| delivered.users_word(&self.object), |sibling| sibling.was.clone());
        let is_received = delivered.holds(states.received, directive);
        let source = if is_received { states.received } else { states.stored };
        if delivered.is_occupied(&self.object, directive.name)
            || delivered.put_back(&mut self.object, source, directive).is_err()
            || !delivered.holds(&self.object, directive)
        {
            return;
        }
        let mut entry = Entry { was, ..entry.clone() };
        if let Some(new_value) = new_value {
            delivered.rewrite(&mut self.object, directive, new_value);
            entry.set = Value::from(new_value);
        }
        self.mark.entries.insert(key.clone(), entry);
    }
}

/// Returns true if the user's `manifest` itself has the value at `key` that a rollout would treat as owned.
pub(crate) fn is_in_manifest(manifest: &Value, received: &Value, owned: &Mark, key: &Key) -> bool {
    let Some(entry) = owned.entries.get(key) else { return false };
    if let Some(delivered) = delivered(owned, key) {
        let value = find_owned_value(received, &delivered, key, entry);
        return value.is_some_and(|value| delivered.holds(manifest, Directive { name: &key.path, value: &value }));
    }
    let set = as_of_revision(received, key, entry).set;
    [received, manifest].iter().all(|object| value_of(object, key).is_some_and(|value| same(value, &set)))
}

/// Finds the value of an owned directive in `object`: either the entry's value, or a value derived from the memory
/// limit of `object`. The latter occurs because a rollback restores an older patched template, but not its mark.
fn find_owned_value(object: &Value, delivered: &Delivered, key: &Key, entry: &Entry) -> Option<String> {
    let derived = derive_values(object, key, entry).unwrap_or_default();
    entry
        .set
        .as_str()
        .map(str::to_owned)
        .into_iter()
        .chain(derived)
        .find(|value| delivered.holds(object, Directive { name: &key.path, value }))
}

/// Lists the values that Plimsoll could have derived for this directive from the memory limit in `object`.
fn derive_values(object: &Value, key: &Key, entry: &Entry) -> Option<Vec<String>> {
    let limit = declared_limit(object, &container_path::template(object), &key.container)?;
    if let Some(buffer) = Buffer::of_directive(&key.path) {
        return buffer.is_sized_under(limit).then(|| vec![buffer.value(limit)]);
    }
    let derivation = Derivation::parse(entry.derive.as_deref()?)?;
    let sizes = [Forks::Maybe, Forks::Never].map(|forks| derivation.maxmemory_if(forks, limit));
    Some(sizes.into_iter().flatten().map(size::directive).collect())
}

/// Returns `entry` with the memory request that Plimsoll owned when the Pod template of `object` was stored. A rollback
/// restores an older owned request, which equals its limit, but does not restore the older mark.
fn as_of_revision(object: &Value, key: &Key, entry: &Entry) -> Entry {
    let set = find_raised_request(object, key, entry).unwrap_or_else(|| entry.set.clone());
    Entry { set, ..entry.clone() }
}

/// Returns the memory request at `key`, if the request equals the limit and differs from the user's original.
fn find_raised_request(object: &Value, key: &Key, entry: &Entry) -> Option<Value> {
    let limit = Key { container: key.container.clone(), path: LIMIT.to_owned() };
    let request = value_of(object, key).filter(|_| key.path == REQUEST)?;
    let is_users = entry.was.as_ref().is_some_and(|was| same(request, was));
    let is_limit = value_of(object, &limit).is_some_and(|limit| same(request, limit));
    (is_limit && !is_users).then(|| request.clone())
}

/// Lowers each owned memory request that exceeds its limit to that limit. This happens if an update lowers only the
/// limit.
pub(super) fn lower_requests(object: &mut Value, mark: &mut Mark) {
    for (key, entry) in mark.entries.iter_mut().filter(|(key, _)| key.path == REQUEST) {
        let Some(at) = container_path::container(object, &key.container) else { continue };
        let at_request = at.join("resources/requests/memory");
        let Some((request, _)) = read_amount(object, &at_request) else { continue };
        let Some((limit, value)) = read_amount(object, &at.join("resources/limits/memory")) else { continue };
        // A limit of 0 means no limit, so the user's original request is restored instead.
        let value = entry.was.clone().filter(|_| limit.bytes() == Some(0)).unwrap_or(value);
        if request > limit && edit::set(object, &at_request, value.clone()).is_ok() {
            entry.set = value;
        }
    }
    // A value that equals the user's original again is no longer owned.
    mark.entries.retain(|_, entry| !entry.was.as_ref().is_some_and(|was| same(was, &entry.set)));
}

/// Reads the quantity at `at`, and returns it with its original JSON value.
pub(super) fn read_amount(object: &Value, at: &Pointer) -> Option<(Quantity, Value)> {
    let value = at.find(object)?;
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    Some((Quantity::parse(&text).ok()?, value.clone()))
}
