//! Finds the eviction policies that an adoption would activate. A `maxmemory-policy` has no effect until its server has
//! a maxmemory.

use std::collections::BTreeSet;

use super::server::QueriedServer;
use super::subject::AdoptionCandidate;

/// Lists the eviction policies that would begin to delete keys after the adoption, at once or at the next rollout.
pub(super) fn list_eviction_policies_activated_by_adoption(
    subject: &AdoptionCandidate,
    servers: &[QueriedServer],
) -> BTreeSet<String> {
    let mut policies = BTreeSet::new();
    for server in servers {
        let Ok(sample) = &server.info else { continue };
        let at_rollout = subject.rollout.eviction_policies.get(&server.container);
        for policy in [&sample.eviction_policy].into_iter().chain(at_rollout) {
            let is_active = sample.maxmemory > 0 && *policy == sample.eviction_policy;
            if is_evicting_policy(policy) && !is_active {
                policies.insert(policy.clone());
            }
        }
    }
    policies
}

/// Finds an eviction policy that the adoption would activate without `--allow-eviction` in this or an earlier run;
/// `None` if there is none.
pub(super) fn find_eviction_policy_needing_allow_eviction_flag(
    subject: &AdoptionCandidate,
    servers: &[QueriedServer],
) -> Option<String> {
    if subject.allows_eviction {
        return None;
    }
    let mut dormant = list_eviction_policies_activated_by_adoption(subject, servers).into_iter();
    dormant.find(|policy| subject.measurement.as_ref().is_none_or(|measurement| !measurement.evicts.contains(policy)))
}

/// Describes the behaviour of a server that has reached its maxmemory under this eviction policy.
pub(super) fn describe_behaviour_at_maxmemory(maxmemory_policy: &str) -> &'static str {
    if !is_evicting_policy(maxmemory_policy) {
        "refuses writes, which can stop a queue's workers too"
    } else if maxmemory_policy.starts_with("volatile-") {
        "deletes keys that have an expiry, such as locks and sessions, and then refuses writes"
    } else {
        "deletes any key without an error, so a queue loses jobs"
    }
}

pub(super) fn is_evicting_policy(maxmemory_policy: &str) -> bool {
    !maxmemory_policy.is_empty() && maxmemory_policy != "noeviction"
}
