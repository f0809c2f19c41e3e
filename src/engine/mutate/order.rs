//! One order of options for the webhook and for `fix`, since another order restarts the Pods.

use serde_json::Value;

use crate::patch::Mark;
use crate::patch::ownership::order;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Buffer, Edit, Violation};

/// Moves the limit on subscribers' buffers before the other fixes, if the last round wrote a maxmemory.
///
/// A new server gets that limit in the same round as its maxmemory. A running server qualifies only once it has the
/// maxmemory, and its options must still end up in the same order.
pub(super) fn order_as_for_new_server(applicable: &mut [Violation], last_round: &[Violation]) {
    if last_round.iter().any(|violation| writes_directive(violation, MAXMEMORY)) {
        applicable.sort_by_key(|violation| !writes_directive(violation, Buffer::Subscriber.directive()));
    }
}

fn writes_directive(violation: &Violation, directive: &str) -> bool {
    let mut edits = violation.fix.iter().flat_map(|fix| &fix.edits);
    edits.any(|edit| matches!(edit, Edit::Directive { name, .. } if name == directive))
}

/// Tells the user that `kept` has the options of `received` in another order.
pub(super) fn warn_of_order(received: &Value, kept: &Value) -> Vec<String> {
    let mut warnings = Vec::new();
    for order::Reordered { container, names, .. } in order::find_reordered(kept, &Mark::of(kept), received) {
        warnings.push(format!(
            "container {container}: its options keep their order, so no Pod restarts; before you remove Plimsoll, write them \
             as --{}",
            names.join(", --")
        ));
    }
    warnings
}
