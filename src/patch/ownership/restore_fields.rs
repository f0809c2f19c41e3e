//! Writes owned requests, limits and probe settings again if an update resets them to the user's original values.

use serde_json::Value;

use super::earlier_revision::EarlierRevision;
use super::mark::{Entry, Key, are_equal_values_or_quantities};
use super::marked::MarkedObject;
use super::owned::{has_marked_value, read_field_at_key};
use super::rollout::{MEMORY_LIMIT_PATH, MEMORY_REQUEST_PATH, Rollout, lower_owned_requests_to_limits, read_quantity};
use super::startup_probe::is_outdated_startup_probe;
use crate::kubernetes::capacity::parse_quantity_as_bytes;
use crate::kubernetes::{Pointer, scalar_to_string};
use crate::patch::{container_path, edit};

/// Returns true if the field at `key` is as the user wrote it before Plimsoll changed it: equal to `entry.was`, or
/// unset if Plimsoll added the field.
pub(super) fn has_users_original_value(object: &Value, key: &Key, entry: &Entry) -> bool {
    match (read_field_at_key(object, key), &entry.was) {
        (None, None) => {
            let parent = container_path::pointer_for_mark_key(object, key).and_then(|at| at.parent());
            key.is_request_or_limit() || parent.is_some_and(|parent| parent.find(object).is_some())
        }
        (Some(value), Some(was)) => are_equal_values_or_quantities(value, was),
        _ => false,
    }
}

impl Rollout {
    /// Writes the owned values other than directives again, without running any rule. A rollback gets the requests and
    /// limits of `rollback_target`. `users_maxmemory_of_container` returns the maxmemory that the user set for a container, in bytes: an owned
    /// limit is restored only if the limit is higher.
    pub(crate) fn restore_owned_fields(
        &mut self,
        rollback_target: Option<&EarlierRevision>,
        users_maxmemory_of_container: &dyn Fn(&str) -> Option<u64>,
    ) {
        let mut entries = self.carried.entries.clone();
        if let Some(revision) = rollback_target {
            entries.retain(|key, _| key.path != MEMORY_REQUEST_PATH);
            entries.extend(revision.mark.entries.clone());
        }
        for (key, mut entry) in entries {
            if entry.is_directive()
                || !has_users_original_value(&self.object, &key, &entry)
                || is_outdated_startup_probe(&self.object, &key, &entry)
                || may_be_below_requests_of_containers(&self.object, &key, &entry)
            {
                continue;
            }
            let Some(at) = container_path::pointer_for_mark_key(&self.object, &key) else { continue };
            if key.path == MEMORY_LIMIT_PATH {
                let Some(limit) =
                    choose_limit_to_restore(&self.object, &key, &entry, users_maxmemory_of_container(&key.container))
                else {
                    continue;
                };
                entry.set = limit;
            }
            if edit::set(&mut self.object, &at, entry.set.clone()).is_ok() {
                self.mark.entries.insert(key, entry);
            }
        }
        lower_owned_requests_to_limits(&mut self.object, &mut self.mark);
    }
}

/// Returns true for a Pod-level request that Plimsoll added, if the Pod's limit has since been raised or removed.
/// Kubernetes refuses a Pod whose containers request more than it does.
fn may_be_below_requests_of_containers(object: &Value, key: &Key, entry: &Entry) -> bool {
    if !key.is_of_pod() || entry.was.is_some() {
        return false;
    }
    let limit = read_field_at_key(object, &Key::directive(&key.container, MEMORY_LIMIT_PATH));
    limit.is_none_or(|limit| parse_quantity_as_bytes(limit) > parse_quantity_as_bytes(&entry.set))
}

/// Returns the owned memory limit, raised to the request if that is higher, because Kubernetes refuses a request above
/// the limit. Returns `None` if the result is not above `users_maxmemory`.
fn choose_limit_to_restore(object: &Value, key: &Key, entry: &Entry, users_maxmemory: Option<u64>) -> Option<Value> {
    let limit = read_quantity(&entry.set, &Pointer::root())?;
    let request = container_path::find_container_pointer(object, &key.container)?.join("resources/requests/memory");
    let (amount, value) = read_quantity(object, &request).filter(|request| request.0 > limit.0).unwrap_or(limit);
    (users_maxmemory < amount.bytes()).then_some(value)
}

/// An owned memory request that an update tried to lower, and that Plimsoll set back to the owned value.
pub(crate) struct OverwrittenRequest {
    /// The container, or the field of an operator's resource, as messages name it.
    pub(crate) place: String,
    /// The memory request that the update asked for.
    pub(crate) requested: String,
    /// The owned memory request, which is stored instead.
    pub(crate) owned: String,
}

/// Lists the owned memory requests that `received` resets to the user's original and `patched` restores. The list is
/// empty unless `received` has all other owned values, as after `kubectl set resources`. An update that also lacks
/// other owned values is just the user's manifest, applied again.
pub(crate) fn list_user_requests_overwritten_by_patch(
    stored: MarkedObject,
    received: MarkedObject,
    patched: &Value,
) -> Vec<OverwrittenRequest> {
    let owned = &stored.mark.owned;
    let lacking: Vec<_> =
        owned.entries.iter().filter(|(key, _)| !has_marked_value(received.object, owned, key)).collect();
    if lacking.iter().any(|(key, _)| key.path != MEMORY_REQUEST_PATH) || received.all_mark_entries().entries.is_empty()
    {
        return Vec::new();
    }
    let mut overwritten = Vec::new();
    for (key, entry) in lacking {
        // If the update asks for an amount other than the user's original, Plimsoll reports its change as a fix
        // instead.
        if let Some(was) = &entry.was
            && has_users_original_value(received.object, key, entry)
            && has_marked_value(patched, owned, key)
        {
            overwritten.push(OverwrittenRequest {
                place: key.describe_holder(),
                requested: scalar_to_string(was),
                owned: scalar_to_string(&entry.set),
            });
        }
    }
    overwritten
}
