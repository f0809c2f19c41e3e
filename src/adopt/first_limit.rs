//! Chooses the memory limit of servers that have none. Their maxmemory is derived from it, and the next rollout writes it.

use std::collections::BTreeMap;

use super::server::QueriedServer;
use super::subject::{AdoptionCandidate, configured_nonzero_maxmemory};
use crate::rules::maxmemory::first_limit::FirstLimit;
use crate::rules::maxmemory::headroom::memory_needed_without_fork;
use crate::rules::maxmemory::limit::{Need, Sizing};
use crate::workload::Container;

/// Returns the limit in bytes of each container that lacks one.
pub(super) fn choose_first_limits(subject: &AdoptionCandidate, servers: &[QueriedServer]) -> BTreeMap<String, u64> {
    let mut limits = BTreeMap::new();
    if subject.obstacle.is_some() {
        return limits;
    }
    for container in subject.workload.servers().filter(|container| container.memory.most_bytes().is_none()) {
        let servers: Vec<&QueriedServer> = servers.iter().filter(|server| server.container == container.name).collect();
        if servers.iter().all(|server| server.limit.is_none_or(|limit| limit == 0)) {
            limits.insert(container.name.clone(), choose_first_limit(subject, container, &servers));
        }
    }
    limits
}

fn choose_first_limit(subject: &AdoptionCandidate, container: &Container, servers: &[&QueriedServer]) -> u64 {
    let configured = configured_nonzero_maxmemory(container);
    let (mut maxmemory, mut for_master) = (configured.unwrap_or(0), 0);
    for server in servers {
        let Ok(sample) = &server.info else { continue };
        maxmemory = maxmemory.max(if configured.is_some() {
            sample.used_bytes
        } else {
            sample.lowest_maxmemory_with_headroom()
        });
        if let Some(master) =
            subject.masters.find_master_of(sample).filter(|_| subject.is_replica_ignoring_maxmemory(server))
        {
            let Some(bytes) = master.maxmemory else { continue };
            let needed = subject.derivation.smallest_limit_for_server(&subject.workload, container, bytes);
            for_master = for_master.max(master.limit.unwrap_or(needed)).max(memory_needed_without_fork(bytes));
        }
    }
    let first = FirstLimit::for_server(container, subject.default_memory);
    let need = if configured == Some(maxmemory) { Need::Maxmemory(maxmemory) } else { Need::Data(maxmemory) };
    let (need, floor) = match (subject.given_memory, subject.recorded_limit(&container.name)) {
        (Some(given), _) => (need, first.at_least(given)),
        // A bound that followed the data at each run would be none.
        (None, Some(recorded)) if configured.is_none() => (Need::Data(0), recorded),
        (None, Some(recorded)) => (need, first.at_least(recorded)),
        (None, None) => (need, first.bytes()),
    };
    Sizing::for_server(subject.derivation, &subject.workload, container).limit(need, floor.max(for_master))
}
