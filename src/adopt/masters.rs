//! The masters that a workload's replicas follow. A replica ignores its own maxmemory, so the master's maxmemory
//! decides how much memory the replica needs.

use std::collections::BTreeMap;

use super::server::ServerInfo;
use crate::manifests::ManifestWorkload;
use crate::rules::maxmemory::headroom::memory_needed_without_fork;
use crate::rules::{Context, Derivation, Door, Lifecycle, Scene, has_no_maxmemory};
use crate::workload::Container;

/// The maxmemory and the memory limit of a master, in bytes.
#[derive(Debug, Clone)]
pub(super) struct MasterMemory {
    /// The name of the master's Pod, or of its workload if the master was not queried.
    pub(super) name: String,
    /// The maxmemory that the master has or would get; `None` if there is none, or if it is unknown.
    pub(super) maxmemory: Option<u64>,
    pub(super) limit: Option<u64>,
    /// True if the master already runs with a maxmemory, or the adoption plan sets it.
    pub(super) has_or_gets_maxmemory: bool,
}

/// The memory settings of the masters that one workload's replicas follow.
#[derive(Debug, Default)]
pub(super) struct KnownMasters {
    /// The masters that answered `INFO`, by replication ID.
    pub(super) running: BTreeMap<String, MasterMemory>,
    /// The master that the replicas' configuration names. It is used if the running master was not queried.
    declared: Option<MasterMemory>,
}

impl KnownMasters {
    pub(super) fn from_manifest(manifest: &ManifestWorkload, derivation: Derivation) -> Self {
        Self { running: BTreeMap::new(), declared: read_memory_of_master_named_in_config(manifest, derivation) }
    }

    pub(super) fn find_master_of(&self, replica: &ServerInfo) -> Option<&MasterMemory> {
        self.running.get(&replica.replication_id).or(self.declared.as_ref())
    }
}

impl MasterMemory {
    /// Returns the master's maxmemory, unless a replica's limit is enough for a full master, or is at least the master's.
    pub(super) fn find_maxmemory_above_replica_limit(&self, replica_limit: u64) -> Option<u64> {
        let maxmemory = self.maxmemory?;
        (replica_limit < memory_needed_without_fork(maxmemory).min(self.limit.unwrap_or(u64::MAX))).then_some(maxmemory)
    }
}

/// Returns true if the server has `replica-ignore-maxmemory no`, and so enforces its maxmemory even as a replica.
pub(super) fn enforces_maxmemory_as_replica(container: &Container) -> bool {
    let Some(config) = &container.config else { return false };
    config.directive("replica-ignore-maxmemory").value().is_some_and(|setting| setting.value == "no")
}

fn read_memory_of_master_named_in_config(manifest: &ManifestWorkload, derivation: Derivation) -> Option<MasterMemory> {
    let context = Context::new(Door::Cluster, Lifecycle::MayHoldData, derivation);
    let scene = Scene::new(&context, &manifest.workload, manifest.object(), manifest.inventory());
    let config = manifest.workload.servers().next()?.config.as_ref()?;
    let workload =
        scene.find_master_workload_at_host(config.replicaof_host_per_start_command().flatten().next()?)?.workload;
    let server = workload.servers().next()?;
    let limit = server.memory.limit_bytes();
    let name = workload.object.name.clone();
    if has_no_maxmemory(server) {
        let maxmemory = limit.and_then(|limit| derivation.maxmemory_for(&workload, server, limit));
        return Some(MasterMemory { name, maxmemory, limit, has_or_gets_maxmemory: false });
    }
    let maxmemory = server.config.as_ref()?.maxmemory.value()?.value;
    Some(MasterMemory { name, maxmemory: Some(maxmemory), limit, has_or_gets_maxmemory: true })
}
