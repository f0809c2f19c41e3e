//! Plimsoll on the node: the binary itself, in the node's network, called by the node's API server.
//!
//! It guards the namespaces that ask for it, so that the same manifest can be applied with it and without it.

use std::sync::OnceLock;

use super::Node;
use crate::support::policy::{RULES_IN_CLUSTER_TESTS, file_with_only, only, policy_file};
use crate::support::webhook::{Serve, Webhook};

/// The label of a workload that gets a policy for its full memory.
pub(super) const EVICTING: &str = "tests.plimsoll.dev/evicting: here";

/// Creates a namespace whose objects are reviewed by Plimsoll.
#[track_caller]
pub(crate) fn guarded(node: &'static Node, name: &str) -> String {
    guard(node).namespace(name)
}

/// Plimsoll on the node. [`Webhook::cover`] puts a namespace under it that was there before.
pub(crate) fn guard(node: &'static Node) -> &'static Webhook {
    static GUARD: OnceLock<Webhook> = OnceLock::new();
    GUARD.get_or_init(|| {
        let baseline = file_with_only("baseline", &RULES_IN_CLUSTER_TESTS);
        let evicting = policy_file("evicting", &evicting_policy());
        Webhook::start(&node.cluster, "guard", Serve::policy(&baseline).flags(&["--policy", &evicting]))
    })
}

/// What holds for a workload that carries [`EVICTING`]: as a cache it gets what it evicts by, too.
fn evicting_policy() -> String {
    let spec = format!("priority: 1\nmatch: {{selector: {{matchLabels: {{{EVICTING}}}}}}}");
    only("cache", &["maxmemory-missing", "maxmemory-policy-missing"], &spec).replace("{name: only}", "{name: evicting}")
}
