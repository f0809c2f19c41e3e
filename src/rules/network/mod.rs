//! Rules on Services and NetworkPolicies: how servers are found, and who may reach them.

pub(crate) mod governing_service_missing;
pub(crate) mod governing_service_not_headless;
mod network_policy_missing;

use super::registry::Entry;

/// The rules of this group, in the order of every table that we print.
pub(crate) const RULES: &[Entry] = &[
    Entry::new::<governing_service_missing::GoverningServiceMissing>(),
    Entry::new::<governing_service_not_headless::GoverningServiceNotHeadless>(),
    Entry::with_scene::<network_policy_missing::NetworkPolicyMissing>(),
];
