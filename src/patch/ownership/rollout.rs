//! A rollout: owned values are taken out of the new object, which is then evaluated afresh.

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

/// A rollout: the new object without owned values, to be evaluated afresh.
#[derive(Debug, Clone)]
pub struct Rollout {
    /// The new object with the values we added taken out; replaced ones stay.
    pub object: Value,
    /// What was owned in the stored object.
    pub carried: Mark,
    /// The directives that waited in the stored object.
    pub waiting: Mark,
    /// Owned values that are still in `object`.
    pub mark: Mark,
}

/// The object of a request, and the one that is stored.
#[derive(Debug, Clone, Copy)]
pub struct ObjectStates<'a> {
    /// As received.
    pub received: &'a Value,
    /// Before the update; as received where nothing is stored.
    pub stored: &'a Value,
}

/// Removes the owned values from the new object. `carried` lists what was owned before.
#[must_use]
pub fn roll_out(new: &Value, carried: Mark) -> Rollout {
    let mut object = new.clone();
    let mut mark = Mark::default();
    for (key, entry) in &carried.entries {
        let entry = &as_of_revision(&object, key, entry);
        if let Some(delivered) = delivered(&carried, key)
            && let Some(value) = find_owned_value(&object, &delivered, key, entry)
        {
            let directive = Directive { name: &key.path, value: &value };
            delivered.take_out(&mut object, directive, entry.was.as_ref());
            continue;
        }
        startup_probe::give_way(&mut object, key, entry);
        if entry.via.is_some() || !value_of(&object, key).is_some_and(|value| same(value, &entry.set)) {
            continue; // The user's own word, or the user's old one.
        }
        if entry.was.is_some() {
            mark.entries.insert(key.clone(), entry.clone());
        } else if let Some(at) = container_path::of_key(&object, key) {
            edit::remove(&mut object, &at);
        }
    }
    overlay::sweep(&mut object);
    lower_requests(&mut object, &mut mark);
    Rollout { object, carried, waiting: Mark::default(), mark }
}

impl Rollout {
    /// What the rules need to know of what was owned.
    #[must_use]
    pub fn owned_values(&self) -> OwnedValues {
        list_values(&self.carried, &self.waiting)
    }

    /// Whether the memory limit of a container was owned.
    #[must_use]
    pub fn had_limit(&self, container: &str) -> bool {
        self.carried.entries.keys().any(|key| key.container == container && key.path == LIMIT)
    }

    /// Writes the limit that a default gave a container, and an added request with it. A replaced request is fitted to it.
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

    /// The mark to store: the present values, and the owned directives that now wait because somebody else `may_set`
    /// them. A directive that nobody sets and that was not added again is no longer owned.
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

    /// Puts an owned directive back where the effective configuration can't be seen, with the value that is `wanted`
    /// where that is not the old one.
    pub fn restore(&mut self, before: &ObjectStates, key: &Key, wanted: Option<&str>) {
        let Some(entry) = self.carried.entries.get(key) else { return };
        let Some((delivered, directive)) = delivered(&self.carried, key).zip(directive(key, entry)) else { return };
        let beside = self.mark.beside(key, entry.via.as_deref().unwrap_or_default());
        let was = beside.map_or_else(|| delivered.users_word(&self.object), |beside| beside.was.clone());
        let is_received = delivered.holds(before.received, directive);
        let from = if is_received { before.received } else { before.stored };
        if delivered.is_occupied(&self.object, directive.name)
            || delivered.put_back(&mut self.object, from, directive).is_err()
            || !delivered.holds(&self.object, directive)
        {
            return;
        }
        let mut entry = Entry { was, ..entry.clone() };
        if let Some(wanted) = wanted {
            delivered.rewrite(&mut self.object, directive, wanted);
            entry.set = Value::from(wanted);
        }
        self.mark.entries.insert(key.clone(), entry);
    }
}

/// Returns true if the user's manifest has the value that a rollout would take for an owned one.
pub(crate) fn is_in_manifest(manifest: &Value, received: &Value, owned: &Mark, key: &Key) -> bool {
    let Some(entry) = owned.entries.get(key) else { return false };
    if let Some(delivered) = delivered(owned, key) {
        let value = find_owned_value(received, &delivered, key, entry);
        return value.is_some_and(|value| delivered.holds(manifest, Directive { name: &key.path, value: &value }));
    }
    let set = as_of_revision(received, key, entry).set;
    [received, manifest].iter().all(|object| value_of(object, key).is_some_and(|value| same(value, &set)))
}

/// The owned value in an object: the entry's, or the one derived from the object's limit. A rollback restores an older
/// patched template, but not the older mark.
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

/// Lists the values that the derivation of an entry may make of the object's own limit.
fn derive_values(object: &Value, key: &Key, entry: &Entry) -> Option<Vec<String>> {
    let limit = declared_limit(object, &container_path::template(object), &key.container)?;
    if let Some(buffer) = Buffer::of_directive(&key.path) {
        return buffer.is_sized_under(limit).then(|| vec![buffer.value(limit)]);
    }
    let derivation = Derivation::parse(entry.derive.as_deref()?)?;
    let sizes = [Forks::Maybe, Forks::Never].map(|forks| derivation.maxmemory_if(forks, limit));
    Some(sizes.into_iter().flatten().map(size::directive).collect())
}

/// The entry of a request at the time this template was stored. A rollback restores an older owned request, which
/// equals its limit, but not the older mark.
fn as_of_revision(object: &Value, key: &Key, entry: &Entry) -> Entry {
    let set = find_raised_request(object, key, entry).unwrap_or_else(|| entry.set.clone());
    Entry { set, ..entry.clone() }
}

/// The memory request at `key`, if it equals the limit and is not what the user wrote.
fn find_raised_request(object: &Value, key: &Key, entry: &Entry) -> Option<Value> {
    let limit = Key { container: key.container.clone(), path: LIMIT.to_owned() };
    let request = value_of(object, key).filter(|_| key.path == REQUEST)?;
    let is_users = entry.was.as_ref().is_some_and(|was| same(request, was));
    let is_limit = value_of(object, &limit).is_some_and(|limit| same(request, limit));
    (is_limit && !is_users).then(|| request.clone())
}

/// An owned request that is now above its limit, because only the limit was lowered, becomes the limit.
pub(super) fn lower_requests(object: &mut Value, mark: &mut Mark) {
    for (key, entry) in mark.entries.iter_mut().filter(|(key, _)| key.path == REQUEST) {
        let Some(at) = container_path::container(object, &key.container) else { continue };
        let at_request = at.join("resources/requests/memory");
        let Some((request, _)) = read_amount(object, &at_request) else { continue };
        let Some((limit, value)) = read_amount(object, &at.join("resources/limits/memory")) else { continue };
        // A limit of 0 means no limit and gives no request: the user's request is restored.
        let value = entry.was.clone().filter(|_| limit.bytes() == Some(0)).unwrap_or(value);
        if request > limit && edit::set(object, &at_request, value.clone()).is_ok() {
            entry.set = value;
        }
    }
    // One that is back at what the user wrote is the user's again.
    mark.entries.retain(|_, entry| !entry.was.as_ref().is_some_and(|was| same(was, &entry.set)));
}

/// An amount with the value that it was read from.
pub(super) fn read_amount(object: &Value, at: &Pointer) -> Option<(Quantity, Value)> {
    let value = at.find(object)?;
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    Some((Quantity::parse(&text).ok()?, value.clone()))
}
