//! Values that the request's mark claims and the stored mark does not. They are our own recent patch, when the API
//! server calls again after another mutating webhook, or somebody copied them.

use serde_json::Value;

use super::annotation::MarkContent;
use super::mark::{Key, Mark};
use super::marked::{MarkedObject, ParsedMark};
use super::owned::{delivered, directive};
use crate::patch::container_path;
use crate::patch::delivery::overlay;
use crate::patch::edit;

/// A request's object as it was before what it brings along was written into it.
#[derive(Debug)]
pub struct WithoutResubmitted {
    /// The object.
    pub object: Value,
    /// What was taken out.
    pub keys: Vec<Key>,
}

/// Takes out of a received object what it brings along; nothing where there is nothing of the kind.
#[must_use]
pub fn take_out_resubmitted(received: &Value, stored: &Value) -> Option<WithoutResubmitted> {
    remove_resubmitted(ParsedMark::read(received).on(received), &ParsedMark::read(stored))
}

/// Removes the values that the received object owns and the stored one does not; `None` if there are none.
pub(crate) fn remove_resubmitted(received: MarkedObject, stored: &ParsedMark) -> Option<WithoutResubmitted> {
    let mut resubmitted = received.mark.owned.clone();
    resubmitted.entries.retain(|key, entry| stored.owned.entries.get(key) != Some(entry));
    if resubmitted.entries.is_empty() {
        return None;
    }
    let mut object = received.object.clone();
    take_out(&mut object, &received.mark.owned, &resubmitted);
    let mut listed = received.listed().clone();
    listed.entries.retain(|key, _| !resubmitted.entries.contains_key(key));
    MarkContent { listed, ..received.mark.content.clone() }.write(&mut object);
    Some(WithoutResubmitted { object, keys: resubmitted.entries.into_keys().collect() })
}

/// Restores what the object held before these entries, a subset of its owned values, were written.
pub(crate) fn take_out(object: &mut Value, owned: &Mark, entries: &Mark) {
    for (key, entry) in &entries.entries {
        if let Some((delivered, directive)) = delivered(owned, key).zip(directive(key, entry)) {
            delivered.take_out(object, directive, entry.was.as_ref());
            continue;
        }
        let Some(at) = container_path::of_key(object, key) else { continue };
        match &entry.was {
            // The value exists, so the place can be written.
            Some(was) => drop(edit::set(object, &at, was.clone())),
            None => drop(edit::remove(object, &at)),
        }
    }
    overlay::sweep(object);
}
