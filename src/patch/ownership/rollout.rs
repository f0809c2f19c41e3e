//! Prepares a rollout: removes the owned values from the new object, so that the rules can evaluate it afresh.

use serde_json::Value;

use super::mark::{Entry, Key, Mark, are_equal_values_or_quantities};
use super::owned::{build_owned_values, directives_with_same_delivery, entry_as_directive, read_field_at_key};
use super::startup_probe;
use crate::kubernetes::{Pointer, Quantity};
use crate::patch::delivery::delivered::DeliveredDirectives;
use crate::patch::delivery::directive::Directive;
use crate::patch::delivery::overlay;
use crate::patch::{container_path, edit};
use crate::rules::maxmemory::resilient::ForkBehavior;
use crate::rules::maxmemory::size;
use crate::rules::{Derivation, OutputBufferClass, OwnedValues};
use crate::workload::declared_limit;

pub(crate) const MEMORY_REQUEST_PATH: &str = "resources.requests.memory";
pub(crate) const MEMORY_LIMIT_PATH: &str = "resources.limits.memory";

/// The state of a rollout while Plimsoll decides which owned values the new object gets.
#[derive(Debug, Clone)]
pub struct Rollout {
    /// The new object without the values that Plimsoll added. Owned values that replaced a user's value remain.
    pub object: Value,
    /// The entries that were owned in the stored object.
    pub(crate) carried: Mark,
    /// The directives that were waiting in the stored object.
    pub(crate) waiting: Mark,
    /// The entries of the owned values that `object` currently has.
    pub(crate) mark: Mark,
    /// The owned values of a revision whose Pods still run, if this rollout must not replace them.
    pub(crate) running_revision: Option<Mark>,
}

/// The received and the stored object of an admission request.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ObjectStates<'a> {
    /// The object in the request.
    pub(crate) received: &'a Value,
    /// The object before the update, or the received object if none is stored.
    pub(crate) stored: &'a Value,
}

/// Starts a rollout by removing the values that Plimsoll added from a copy of `new`. `previously_owned` lists the
/// values that were owned in the stored object.
#[must_use]
pub fn roll_out(new: &Value, previously_owned: Mark) -> Rollout {
    let mut object = new.clone();
    let mut mark = Mark::default();
    for (key, entry) in &previously_owned.entries {
        // Such a request never follows another limit, so any other value is the user's.
        let entry = if is_request_added_with_first_limit(&previously_owned, key, entry) {
            entry
        } else {
            &entry_with_request_restored_by_rollback(&object, key, entry)
        };
        if let Some(delivered) = directives_with_same_delivery(&previously_owned, key)
            && let Some(value) = find_owned_directive_value(&object, &delivered, key, entry)
        {
            let directive = Directive { name: &key.path, value: &value };
            delivered.remove_directive(&mut object, directive, entry.was.as_ref());
            continue;
        }
        startup_probe::remove_exec_if_user_added_handler(&mut object, key, entry);
        if entry.via.is_some()
            || !read_field_at_key(&object, key).is_some_and(|value| are_equal_values_or_quantities(value, &entry.set))
        {
            continue; // The object has the user's value, either a new one or the original.
        }
        if entry.was.is_some() {
            mark.entries.insert(key.clone(), entry.clone());
        } else if let Some(at) = container_path::pointer_for_mark_key(&object, key) {
            edit::remove(&mut object, &at);
        }
    }
    overlay::remove_unmounted_overlay_volumes(&mut object);
    lower_owned_requests_to_limits(&mut object, &mut mark);
    Rollout { object, carried: previously_owned, waiting: Mark::default(), mark, running_revision: None }
}

impl Rollout {
    /// Keeps each request that Plimsoll added, at the limit that the owner now has. `may_be_written` is true if the owner may
    /// have written that request too. The next deploy would then add it again, and restart the Pods.
    pub(crate) fn keep_added_requests(&mut self, received: &Value, may_be_written: bool) {
        for (key, entry) in &self.carried.entries {
            let limit = Key::directive(&key.container, MEMORY_LIMIT_PATH);
            let is_removed =
                read_field_at_key(received, key).is_some() && read_field_at_key(&self.object, key).is_none();
            let was_kept = !self.carried.entries.contains_key(&limit);
            if key.path == MEMORY_REQUEST_PATH
                && is_removed
                && (may_be_written || was_kept)
                && let Some(set) = read_field_at_key(&self.object, &limit).cloned()
                && let Some(at) = container_path::pointer_for_mark_key(&self.object, key)
                && edit::set(&mut self.object, &at, set.clone()).is_ok()
            {
                self.mark.entries.insert(key.clone(), Entry { set, ..entry.clone() });
            }
        }
    }

    /// Returns the values that were owned or waiting in the stored object, in the form that rules read.
    #[must_use]
    pub(crate) fn owned_values(&self) -> OwnedValues {
        build_owned_values(&self.carried, &self.waiting)
    }

    /// Returns true if Plimsoll owned the memory limit of `container` in the stored object. A limit that the user set
    /// does not count.
    #[must_use]
    pub(crate) fn had_limit(&self, container: &str) -> bool {
        self.carried.entries.keys().any(|key| key.container == container && key.path == MEMORY_LIMIT_PATH)
    }

    /// Writes and owns the memory `limit` that comes from the default of a LimitRange, and restores a request that
    /// Plimsoll had added. An owned request above the limit is lowered to the limit.
    pub(crate) fn write_limit_from_limit_range(&mut self, container: &str, limit: &Value) {
        let Some(at) = container_path::find_container_pointer(&self.object, container) else { return };
        let Ok(was) = edit::set(&mut self.object, &at.join("resources/limits/memory"), limit.clone()) else { return };
        self.mark.entries.insert(
            Key::directive(container, MEMORY_LIMIT_PATH),
            Entry { was, ..Entry::for_limit_from_limit_range(limit.clone()) },
        );
        let key = Key::directive(container, MEMORY_REQUEST_PATH);
        if let Some(entry) = self.carried.entries.get(&key).filter(|entry| entry.was.is_none())
            && read_field_at_key(&self.object, &key).is_none()
            && edit::set(&mut self.object, &at.join("resources/requests/memory"), entry.set.clone()).is_ok()
        {
            self.mark.entries.insert(key, entry.clone());
        }
        lower_owned_requests_to_limits(&mut self.object, &mut self.mark);
    }

    /// Returns the mark to store: the owned values that the object has, and the directives that wait because `may_be_set_elsewhere`
    /// reports that another source may set them. Any other directive that was not added again is no longer owned.
    #[must_use]
    pub(crate) fn mark_to_store(&self, may_be_set_elsewhere: &dyn Fn(&Key) -> bool) -> Mark {
        let mut mark = self.mark.clone();
        for (key, entry) in self.carried.entries.iter().chain(&self.waiting.entries) {
            let has_server = container_path::find_holder_pointer(&self.object, key).is_some();
            if has_server && entry.is_directive() && (key.is_request_or_limit() || may_be_set_elsewhere(key)) {
                mark.entries.entry(key.clone()).or_insert_with(|| entry.clone());
            }
        }
        mark
    }

    /// Restores the owned directive at `directive_key`, for a server whose effective configuration can't be read. `new_value`, if
    /// given, replaces the directive's old value.
    pub(crate) fn restore(&mut self, states: &ObjectStates, directive_key: &Key, new_value: Option<&str>) {
        let Some(entry) = self.carried.entries.get(directive_key) else { return };
        let Some((delivered, directive)) =
            directives_with_same_delivery(&self.carried, directive_key).zip(entry_as_directive(directive_key, entry))
        else {
            return;
        };
        let sibling =
            self.mark.find_other_entry_with_same_delivery(directive_key, entry.via.as_deref().unwrap_or_default());
        let was = sibling
            .map_or_else(|| delivered.read_original_env_value_or_command(&self.object), |sibling| sibling.was.clone());
        let is_received = delivered.contains_directive(states.received, directive);
        let source = if is_received { states.received } else { states.stored };
        if delivered.has_directive_named(&self.object, directive.name)
            || delivered.may_hide_new_env_from(&self.object, states.stored)
            || delivered.restore_directive_from_stored(&mut self.object, source, directive).is_err()
            || !delivered.contains_directive(&self.object, directive)
        {
            return;
        }
        let mut entry = Entry { was, ..entry.clone() };
        if let Some(new_value) = new_value {
            delivered.set_directive_value(&mut self.object, directive, new_value);
            entry.set = Value::from(new_value);
        }
        self.mark.entries.insert(directive_key.clone(), entry);
    }
}

/// Returns true if the user's `manifest` itself has the value at `key` that a rollout would treat as owned.
pub(crate) fn manifest_has_owned_value(manifest: &Value, received: &Value, owned: &Mark, key: &Key) -> bool {
    let Some(entry) = owned.entries.get(key) else { return false };
    if let Some(delivered) = directives_with_same_delivery(owned, key) {
        let value = find_owned_directive_value(received, &delivered, key, entry);
        return value
            .is_some_and(|value| delivered.contains_directive(manifest, Directive { name: &key.path, value: &value }));
    }
    let set = entry_with_request_restored_by_rollback(received, key, entry).set;
    [received, manifest]
        .iter()
        .all(|object| read_field_at_key(object, key).is_some_and(|value| are_equal_values_or_quantities(value, &set)))
}

/// Finds the value of an owned directive in `object`: either the entry's value, or a value derived from the memory
/// limit of `object`. The latter occurs because a rollback restores an older patched template, but not its mark.
fn find_owned_directive_value(
    object: &Value,
    delivered: &DeliveredDirectives,
    key: &Key,
    entry: &Entry,
) -> Option<String> {
    let derived = list_values_derivable_from_limit(object, key, entry).unwrap_or_default();
    entry
        .set
        .as_str()
        .map(str::to_owned)
        .into_iter()
        .chain(derived)
        .find(|value| delivered.contains_directive(object, Directive { name: &key.path, value }))
}

/// Lists the values that Plimsoll could have derived for this directive from the memory limit in `object`.
fn list_values_derivable_from_limit(object: &Value, key: &Key, entry: &Entry) -> Option<Vec<String>> {
    let limit = declared_limit(object, &container_path::pod_template_pointer(object), &key.container)?;
    if let Some(buffer) = OutputBufferClass::from_directive_name(&key.path) {
        return buffer.needs_directive_under_limit(limit).then(|| vec![buffer.format_directive_value(limit)]);
    }
    let derivation = Derivation::parse(entry.derive.as_deref()?)?;
    let sizes =
        [ForkBehavior::Maybe, ForkBehavior::Never].map(|forks| derivation.derive_maxmemory_from_limit(forks, limit));
    Some(sizes.into_iter().flatten().map(size::format_redis_size).collect())
}

fn is_request_added_with_first_limit(owned: &Mark, key: &Key, entry: &Entry) -> bool {
    if key.path != MEMORY_REQUEST_PATH || entry.was.is_some() {
        return false;
    }
    let limit = owned.entries.get(&Key::directive(&key.container, MEMORY_LIMIT_PATH));
    limit.is_some_and(|limit| !limit.is_limit_from_limit_range())
}

/// Returns `entry` with the memory request that Plimsoll owned when the Pod template of `object` was stored. A rollback
/// restores an older owned request, which equals its limit, but does not restore the older mark.
fn entry_with_request_restored_by_rollback(object: &Value, key: &Key, entry: &Entry) -> Entry {
    let set = find_request_raised_to_limit(object, key, entry).unwrap_or_else(|| entry.set.clone());
    Entry { set, ..entry.clone() }
}

/// Returns the memory request at `key`, if the request equals the limit and differs from the user's original.
fn find_request_raised_to_limit(object: &Value, key: &Key, entry: &Entry) -> Option<Value> {
    let limit = Key { container: key.container.clone(), path: MEMORY_LIMIT_PATH.to_owned() };
    let request = read_field_at_key(object, key).filter(|_| key.path == MEMORY_REQUEST_PATH)?;
    let is_users = entry.was.as_ref().is_some_and(|was| are_equal_values_or_quantities(request, was));
    let is_limit =
        read_field_at_key(object, &limit).is_some_and(|limit| are_equal_values_or_quantities(request, limit));
    (is_limit && !is_users).then(|| request.clone())
}

/// Lowers each owned memory request that exceeds its limit to that limit. This happens if an update lowers only the
/// limit.
pub(super) fn lower_owned_requests_to_limits(object: &mut Value, mark: &mut Mark) {
    for (key, entry) in mark.entries.iter_mut().filter(|(key, _)| key.path == MEMORY_REQUEST_PATH) {
        let Some(at) = container_path::find_holder_pointer(object, key) else { continue };
        let at_request = at.join("resources/requests/memory");
        let Some((request, _)) = read_quantity(object, &at_request) else { continue };
        let Some((limit, value)) = read_quantity(object, &at.join("resources/limits/memory")) else { continue };
        // A limit of 0 means no limit, so the user's original request is restored instead.
        let value = entry.was.clone().filter(|_| limit.bytes() == Some(0)).unwrap_or(value);
        if request > limit && edit::set(object, &at_request, value.clone()).is_ok() {
            entry.set = value;
        }
    }
    // A value that equals the user's original again is no longer owned.
    mark.entries
        .retain(|_, entry| !entry.was.as_ref().is_some_and(|was| are_equal_values_or_quantities(was, &entry.set)));
}

/// Reads the quantity at `at`, and returns it with its original JSON value.
pub(super) fn read_quantity(object: &Value, at: &Pointer) -> Option<(Quantity, Value)> {
    let value = at.find(object)?;
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    Some((Quantity::parse(&text).ok()?, value.clone()))
}
