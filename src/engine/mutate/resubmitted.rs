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

/// The interpretation of an update whose mark claims new owned values. It selects the object that is mutated.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum ClaimInterpretation {
    /// The claimed values are Plimsoll's own patch, so the mutation starts from the received object without them.
    WithoutClaimedValues,
    /// The claimed values are the user's, so the mutation starts from the object as received.
    AsReceived,
}

/// The effect that an interpretation of the update has on the running Pods.
#[derive(Clone, Copy)]
enum EffectOnPods {
    KeepsPods,
    RollsOut,
}

/// Returns the received object without the values that may be Plimsoll's own patch; `None` if there are none.
pub(super) fn without_values_new_in_received_mark(review: &Review) -> Option<WithoutResubmitted> {
    let (stored, received) = (review.stored()?, review.received());
    match review.operator {
        Some(operator) => resource::remove_values_not_owned_in_stored(operator, received, stored),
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

/// Decides whether the `keys_new_in_mark` values are Plimsoll's or the user's. `repatched` is the result of removing those
/// values from the update and patching it again.
pub(super) fn decide_if_values_are_plimsolls_or_users(
    review: &Review,
    keys_new_in_mark: &[Key],
    repatched: &Value,
) -> ClaimInterpretation {
    let Some(stored) = review.stored() else { return ClaimInterpretation::AsReceived };
    let is_resource = review.operator.is_some();
    let keeps_template = !is_resource && ownership::have_same_pod_template(repatched, stored.object);
    let as_received = match review.update {
        Some(Update::Unchanged(_)) => EffectOnPods::KeepsPods,
        Some(Update::Rollout(_)) | None => EffectOnPods::RollsOut,
    };
    let without_claimed = if keeps_template { EffectOnPods::KeepsPods } else { EffectOnPods::RollsOut };
    match (without_claimed, as_received) {
        // Prefer the interpretation that keeps the Pods running, except in a rollback, which is meant to restart them.
        (EffectOnPods::KeepsPods, _) if Record::find_rollback_target(stored, &review.request.object).is_none() => {
            ClaimInterpretation::WithoutClaimedValues
        }
        (EffectOnPods::RollsOut, EffectOnPods::KeepsPods) => ClaimInterpretation::AsReceived,
        // A later webhook may have changed the limit, so that the new patch needs fewer values than the first one.
        _ if has_valid_receipt(stored.object, review.received().mark) => ClaimInterpretation::WithoutClaimedValues,
        // The effect on the Pods does not decide, so accept the claim if the new patch owns every claimed value.
        _ if are_all_keys_owned(repatched, keys_new_in_mark, is_resource) => ClaimInterpretation::WithoutClaimedValues,
        _ => ClaimInterpretation::AsReceived,
    }
}

fn are_all_keys_owned(object: &Value, keys: &[Key], is_custom_resource: bool) -> bool {
    let owned = resource::read_owned_entries(ParsedMark::read(object).with_object(object), is_custom_resource);
    keys.iter().all(|key| owned.entries.contains_key(key))
}
