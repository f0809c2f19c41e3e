//! Finds the eviction policies that an adoption would activate. A `maxmemory-policy` has no effect until its server has
//! a maxmemory.

use std::collections::BTreeSet;

use super::server::Server;
use super::subject::Subject;

/// Lists the eviction policies that would begin to delete keys after the adoption, at once or at the next rollout.
pub(super) fn list_dormant(subject: &Subject, servers: &[Server]) -> BTreeSet<String> {
    let mut policies = BTreeSet::new();
    for server in servers {
        let Ok(sample) = &server.sample else { continue };
        let at_rollout = subject.rollout.policies.get(&server.container);
        for policy in [&sample.policy].into_iter().chain(at_rollout) {
            let is_active = sample.maxmemory > 0 && *policy == sample.policy;
            if evicts(policy) && !is_active {
                policies.insert(policy.clone());
            }
        }
    }
    policies
}

/// Finds an eviction policy that the adoption would activate, and that no `--allow-eviction` has allowed so far.
pub(super) fn find_unallowed(subject: &Subject, servers: &[Server]) -> Option<String> {
    if subject.allows_eviction {
        return None;
    }
    let mut dormant = list_dormant(subject, servers).into_iter();
    dormant.find(|policy| subject.measurement.as_ref().is_none_or(|measurement| !measurement.evicts.contains(policy)))
}

/// Describes the behaviour of a server that has reached its maxmemory under this eviction policy.
pub(super) fn describe_when_full(maxmemory_policy: &str) -> &'static str {
    if !evicts(maxmemory_policy) {
        "refuses writes, which can stop a queue's workers too"
    } else if maxmemory_policy.starts_with("volatile-") {
        "deletes keys that have an expiry, such as locks and sessions, and then refuses writes"
    } else {
        "deletes any key without an error, so a queue loses jobs"
    }
}

fn evicts(maxmemory_policy: &str) -> bool {
    !maxmemory_policy.is_empty() && maxmemory_policy != "noeviction"
}
