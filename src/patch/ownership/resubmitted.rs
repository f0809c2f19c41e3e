//! Removes resubmitted values: the values that are owned in the received object but not in the stored object. They come
//! from Plimsoll's own patch, if the API server calls the webhook again after another mutating webhook, or from a user
//! who copied them.

use serde_json::Value;

use super::annotation::MarkContent;
use super::mark::{Key, Mark};
use super::marked::{MarkedObject, ParsedMark};
use super::owned::{directives_with_same_delivery, entry_as_directive};
use super::rollout::{MEMORY_LIMIT_PATH, MEMORY_REQUEST_PATH};
use crate::patch::container_path;
use crate::patch::delivery::overlay;
use crate::patch::edit;

/// A received object without its resubmitted values, which are owned in that object but not in the stored object.
#[derive(Debug)]
pub(crate) struct WithoutResubmitted {
    /// The object, with the user's original values restored.
    pub(crate) object: Value,
    /// The keys of the removed values.
    pub(crate) keys: Vec<Key>,
}

/// Removes the values that are owned in `received` but not in `stored`; `None` if there are none.
#[must_use]
pub(crate) fn take_out_resubmitted(received: &Value, stored: &Value) -> Option<WithoutResubmitted> {
    remove_values_not_owned_in_stored(ParsedMark::read(received).with_object(received), &ParsedMark::read(stored))
}

/// Removes the values that the received object owns and the stored one does not; `None` if there are none.
pub(crate) fn remove_values_not_owned_in_stored(
    received: MarkedObject,
    stored: &ParsedMark,
) -> Option<WithoutResubmitted> {
    let mut resubmitted = received.mark.owned.clone();
    resubmitted.entries.retain(|key, entry| stored.owned.entries.get(key) != Some(entry));
    if resubmitted.entries.is_empty() {
        return None;
    }
    // One fix replaces a limit of zero and adds the request. Without that zero, the request would not be added again.
    for (key, limit) in &received.mark.owned.entries {
        let request = resubmitted.entries.get(&Key::directive(&key.container, MEMORY_REQUEST_PATH));
        if key.path == MEMORY_LIMIT_PATH && limit.was.is_some() && request.is_some_and(|request| request.was.is_none())
        {
            resubmitted.entries.insert(key.clone(), limit.clone());
        }
    }
    let mut object = received.object.clone();
    revert_owned_values(&mut object, &received.mark.owned, &resubmitted);
    let mut listed = received.all_mark_entries().clone();
    listed.entries.retain(|key, _| !resubmitted.entries.contains_key(key));
    MarkContent { listed, ..received.mark.content.clone() }.write_to_object(&mut object);
    Some(WithoutResubmitted { object, keys: resubmitted.entries.into_keys().collect() })
}

/// Reverts `to_revert`, a subset of `owned`, in `object`: removes the added values and restores the replaced values.
pub(crate) fn revert_owned_values(object: &mut Value, owned: &Mark, to_revert: &Mark) {
    for (key, entry) in &to_revert.entries {
        if let Some((delivered, directive)) =
            directives_with_same_delivery(owned, key).zip(entry_as_directive(key, entry))
        {
            delivered.remove_directive(object, directive, entry.was.as_ref());
            continue;
        }
        let Some(at) = container_path::pointer_for_mark_key(object, key) else { continue };
        match &entry.was {
            // The field exists, so the write can't fail.
            Some(was) => drop(edit::set(object, &at, was.clone())),
            None => drop(edit::remove(object, &at)),
        }
    }
    overlay::remove_unmounted_overlay_volumes(object);
}
