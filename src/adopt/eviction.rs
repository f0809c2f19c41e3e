//! Eviction policies that an adoption wakes. A policy does nothing until its server has a maxmemory.

use std::collections::BTreeSet;

use super::server::Server;
use super::subject::Subject;

/// Lists the policies that would begin to delete keys, at once or at the next rollout.
pub(super) fn list_dormant(subject: &Subject, servers: &[Server]) -> BTreeSet<String> {
    let mut policies = BTreeSet::new();
    for server in servers {
        let Ok(sample) = &server.sample else { continue };
        let at_rollout = subject.rollout.policies.get(&server.container);
        for policy in [&sample.policy].into_iter().chain(at_rollout) {
            let is_awake = sample.maxmemory > 0 && *policy == sample.policy;
            if evicts(policy) && !is_awake {
                policies.insert(policy.clone());
            }
        }
    }
    policies
}

/// Finds a dormant policy that the user has not allowed, in this run or an earlier one.
pub(super) fn find_unallowed(subject: &Subject, servers: &[Server]) -> Option<String> {
    if subject.allows_eviction {
        return None;
    }
    let mut dormant = list_dormant(subject, servers).into_iter();
    dormant.find(|policy| subject.measurement.as_ref().is_none_or(|measurement| !measurement.evicts.contains(policy)))
}

/// Says what a full server does under a policy.
pub(super) fn describe_when_full(policy: &str) -> &'static str {
    if !evicts(policy) {
        "refuses writes, which can stop a queue's workers too"
    } else if policy.starts_with("volatile-") {
        "deletes keys that have an expiry, such as locks and sessions, and then refuses writes"
    } else {
        "deletes any key without an error, so a queue loses jobs"
    }
}

fn evicts(policy: &str) -> bool {
    !policy.is_empty() && policy != "noeviction"
}
