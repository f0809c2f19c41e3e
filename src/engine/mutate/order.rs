//! Keeps the `redis-server` options in the same order in the webhook and in `plimsoll fix`, because a different order
//! changes the Pod template and restarts the Pods.

use serde_json::Value;

use crate::patch::Mark;
use crate::patch::ownership::order;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Edit, Finding, OutputBufferClass};

/// Sorts the fix that limits the output buffer of pub/sub clients first, if the last round of fixes wrote a maxmemory.
///
/// A new server gets that buffer limit in the same round as its maxmemory. A running server qualifies for the buffer
/// limit only after it has a maxmemory, but its options must end up in the same order.
pub(super) fn sort_pubsub_buffer_fix_first_after_maxmemory(
    applicable: &mut [Finding],
    fixed_in_last_round: &[Finding],
) {
    if fixed_in_last_round.iter().any(|finding| writes_directive(finding, MAXMEMORY)) {
        applicable.sort_by_key(|finding| !writes_directive(finding, OutputBufferClass::Subscriber.directive_name()));
    }
}

fn writes_directive(finding: &Finding, directive: &str) -> bool {
    let mut edits = finding.fix.iter().flat_map(|fix| &fix.edits);
    edits.any(|edit| matches!(edit, Edit::Directive { name, .. } if name == directive))
}

/// Returns a warning for each container whose options are in a different order in `to_store` than in `received`.
pub(super) fn warn_of_reordered_options(received: &Value, to_store: &Value) -> Vec<String> {
    let mut warnings = Vec::new();
    for order::ReorderedContainer { container, option_names: names, .. } in
        order::find_containers_with_reordered_options(to_store, &Mark::of(to_store), received)
    {
        warnings.push(format!(
            "container {container}: its options keep their order, so no Pod restarts; before you remove Plimsoll, write them \
             as --{}",
            names.join(", --")
        ));
    }
    warnings
}
