//! An update whose mark claims values that the stored mark does not. It has two readings.
//!
//! The values may be Plimsoll's own patch: another mutating webhook ran after this one, and the API server calls again. Or
//! the manifest was copied from a stored object, and its mark is outdated. A mark in a request proves nothing, so the
//! claimed values are removed, and the update is patched as if it came for the first time. One rule then chooses between
//! that result and the update as received: a claim must never restart the Pods.

use serde_json::Value;

use crate::engine::request::review::Review;
use crate::patch::ownership::receipt::has_receipt;
use crate::patch::ownership::{self, MarkedObject, ParsedMark, Record, Update, WithoutResubmitted};
use crate::patch::{Entry, Key, resource};

/// The object from which a mutation starts.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Reading {
    /// The received object without the claimed values, which are Plimsoll's.
    WithoutClaimedValues,
    /// The received object, in which the claimed values are the user's.
    AsReceived,
}

/// The effect of a reading on the running Pods.
#[derive(Clone, Copy)]
enum Effect {
    KeepsPods,
    RollsOut,
}

/// Returns the received object without the values that may be Plimsoll's own patch; `None` if there are none.
pub(super) fn remove_claimed_values(review: &Review) -> Option<WithoutResubmitted> {
    let (stored, received) = (review.stored()?, review.received());
    match review.operator {
        Some(operator) => resource::take_out_resubmitted(operator, received, stored),
        None if claims_users_directive(stored, received) => None,
        None => ownership::remove_resubmitted(received, stored.mark),
    }
}

/// Returns true if the mark claims a directive that the user has taken over, and has no receipt. The first apply of a copied
/// manifest makes its directives the user's, and Plimsoll's own patch would have a receipt.
fn claims_users_directive(stored: MarkedObject, received: MarkedObject) -> bool {
    let claimed = &received.mark.owned;
    let is_taken_over = claimed.entries.iter().any(|(key, entry)| {
        entry.is_directive()
            && stored.listed().entries.get(key) == Some(&Entry::awaited())
            && ownership::holds(stored.object, claimed, key)
    });
    is_taken_over && !has_receipt(stored.object, received.mark)
}

/// Chooses the reading of an update. `repatched` is the result of patching it without the `claimed` values.
pub(super) fn choose_reading(review: &Review, claimed: &[Key], repatched: &Value) -> Reading {
    let Some(stored) = review.stored() else { return Reading::AsReceived };
    let is_resource = review.operator.is_some();
    let keeps_template = !is_resource && ownership::same_template(repatched, stored.object);
    let as_received = match review.update {
        Some(Update::Unchanged(_)) => Effect::KeepsPods,
        Some(Update::Rollout(_)) | None => Effect::RollsOut,
    };
    let without_claimed = if keeps_template { Effect::KeepsPods } else { Effect::RollsOut };
    match (without_claimed, as_received) {
        // A rollback is meant to restart the Pods.
        (Effect::KeepsPods, _) if Record::revision_returned_to(stored, &review.request.object).is_none() => {
            Reading::WithoutClaimedValues
        }
        (Effect::RollsOut, Effect::KeepsPods) => Reading::AsReceived,
        // The Pods decide nothing, so the claim counts if the patch confirms it.
        _ if owns_all(repatched, claimed, is_resource) => Reading::WithoutClaimedValues,
        _ => Reading::AsReceived,
    }
}

fn owns_all(object: &Value, keys: &[Key], is_resource: bool) -> bool {
    let owned = resource::still_owned(ParsedMark::read(object).on(object), is_resource);
    keys.iter().all(|key| owned.entries.contains_key(key))
}
