//! One order of options for the webhook and for `fix`, since another order restarts the Pods.

use serde_json::Value;

use crate::patch::ownership::{Rollout, order};
use crate::patch::{Entry, Mark};
use crate::rules::Buffer;

/// Lets a running server await the buffer limits that `patched` gives it first. Their fixes then come in the same rounds as for a
/// new server. Returns false if there are none.
pub(super) fn await_new_buffers(rollout: &mut Rollout, patched: &Value) -> bool {
    let mut has_new = false;
    for key in Mark::of(patched).entries.into_keys().filter(|key| Buffer::of_directive(&key.path).is_some()) {
        if !rollout.carried.entries.contains_key(&key) && !rollout.waiting.entries.contains_key(&key) {
            rollout.waiting.entries.insert(key, Entry::awaited());
            has_new = true;
        }
    }
    has_new
}

/// Tells the user that `kept` has the options of `received` in another order.
pub(super) fn warn_of_order(received: &Value, kept: &Value) -> Vec<String> {
    let mut warnings = Vec::new();
    for order::Reordered { container, names, .. } in order::find_reordered(kept, received) {
        warnings.push(format!(
            "container {container}: its options keep their order, so no Pod restarts; before you remove Plimsoll, write them \
             as --{}",
            names.join(", --")
        ));
    }
    warnings
}
