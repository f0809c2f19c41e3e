//! Handles an update whose mark lists owned values that the stored mark does not. These are the claimed values, and
//! such an update has two interpretations.
//!
//! The claimed values may be Plimsoll's own patch: another mutating webhook ran after this one, and the API server
//! reinvokes Plimsoll. Or the manifest was copied from a stored object, and its mark is outdated. A mark in a request
//! proves nothing, so the claimed values are removed, and the update is patched as on a first invocation. That result
//! is then compared with the received update, and the choice between them must never let a claim restart the Pods.

use serde_json::Value;

use crate::engine::request::review::Review;
use crate::patch::ownership::receipt::has_valid_receipt;
use crate::patch::ownership::{self, MarkedObject, ParsedMark, Record, Update, WithoutResubmitted};
use crate::patch::{Entry, Key, resource};

/// Returns the received object without the values that may be Plimsoll's own patch; `None` if there are none.
pub(super) fn without_values_new_in_received_mark(review: &Review) -> Option<WithoutResubmitted> {
    let (stored, received) = (review.stored()?, review.received());
    match review.operator {
        Some(operator) => resource::remove_values_not_owned_in_stored(operator, received, stored),
        // A patch changes the mark. The stored one claims more only if the user writes a value that Plimsoll once had.
        None if ownership::mark_text(received.object) == ownership::mark_text(stored.object) => None,
        None if received_mark_owns_users_directive(stored, received) => None,
        None => ownership::remove_values_not_owned_in_stored(received, stored.mark),
    }
}

/// Returns true if the received mark has no receipt and claims a directive that the user has taken over. The first
/// apply of a copied manifest makes its directives the user's, whereas Plimsoll's own patch would have a receipt.
fn received_mark_owns_users_directive(stored: MarkedObject, received: MarkedObject) -> bool {
    let claimed = &received.mark.owned;
    let is_taken_over = claimed.entries.iter().any(|(key, entry)| {
        entry.is_directive()
            && stored.all_mark_entries().entries.get(key) == Some(&Entry::awaited())
            && ownership::has_marked_value(stored.object, claimed, key)
    });
    is_taken_over && !has_valid_receipt(stored.object, received.mark)
}

/// Returns true if the `claimed` values are Plimsoll's, and false if they are the user's. `repatched` is the result of
/// removing them from the update and patching it again.
pub(super) fn are_claimed_values_plimsolls(review: &Review, claimed: &[Key], repatched: &Value) -> bool {
    let Some(stored) = review.stored() else { return false };
    let is_resource = review.operator.is_some();
    // Prefer the interpretation that keeps the Pods running, except in a rollback, which is meant to restart them.
    if !is_resource && ownership::have_same_pod_template(repatched, stored.object) {
        if Record::find_rollback_target(stored, &review.request.object).is_none() {
            return true;
        }
    } else if matches!(review.update, Some(Update::Unchanged(_))) {
        return false;
    }
    // A later webhook may have changed the limit, so that the new patch needs fewer values than the first one.
    if has_valid_receipt(stored.object, review.received().mark) {
        return true;
    }
    // The effect on the Pods does not decide, so accept the claim if the new patch owns every claimed value.
    let mark = ParsedMark::read(repatched);
    let owned = resource::read_owned_entries(mark.with_object(repatched), is_resource);
    claimed.iter().all(|key| owned.entries.contains_key(key))
}
