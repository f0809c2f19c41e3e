//! The masters that a workload's replicas follow. A replica ignores its own maxmemory, so its master's decides its size.

use std::collections::BTreeMap;

use super::server::Sample;
use crate::manifests::ManifestWorkload;
use crate::rules::maxmemory::headroom::floor_of_use;
use crate::rules::{Context, Derivation, Door, Lifecycle, Scene, is_unbounded};
use crate::workload::Container;

/// A master and its size. Amounts are in bytes.
#[derive(Debug, Clone)]
pub(super) struct Master {
    /// Its Pod, or its workload if it was not asked.
    pub(super) name: String,
    /// The maxmemory that it has or would get; `None` if there is none, or it is unknown.
    pub(super) maxmemory: Option<u64>,
    pub(super) limit: Option<u64>,
    /// True if it runs with that maxmemory, or the plan gives it one.
    pub(super) is_bounded: bool,
}

/// The masters of one workload's replicas.
#[derive(Debug, Default)]
pub(super) struct Masters {
    /// Those that have answered, by replication id.
    pub(super) running: BTreeMap<String, Master>,
    /// The one that the configuration names. It stands in where the plan leaves the master out.
    declared: Option<Master>,
}

impl Masters {
    pub(super) fn read(manifest: &ManifestWorkload, derivation: Derivation) -> Self {
        Self { running: BTreeMap::new(), declared: read_declared(manifest, derivation) }
    }

    pub(super) fn of(&self, replica: &Sample) -> Option<&Master> {
        self.running.get(&replica.replication_id).or(self.declared.as_ref())
    }
}

impl Master {
    /// Returns the limit to advise for a replica; `None` if its own holds a full master, or is no lower than the master's.
    pub(super) fn advise_replica(&self, limit: u64) -> Option<u64> {
        let needed = floor_of_use(self.maxmemory?);
        if limit >= needed.min(self.limit.unwrap_or(u64::MAX)) {
            return None;
        }
        Some(needed.max(self.limit.unwrap_or(0)))
    }
}

/// Returns true if a server keeps to its maxmemory even as a replica.
pub(super) fn evicts_by_itself(container: &Container) -> bool {
    let Some(config) = &container.config else { return false };
    config.directive("replica-ignore-maxmemory").value().is_some_and(|setting| setting.value == "no")
}

fn read_declared(manifest: &ManifestWorkload, derivation: Derivation) -> Option<Master> {
    let context = Context::new(Door::Cluster, Lifecycle::MayHoldData, derivation);
    let scene = Scene::new(&context, &manifest.workload, manifest.object(), manifest.inventory());
    let config = manifest.workload.servers().next()?.config.as_ref()?;
    let workload = scene.master_at(config.master_hosts().flatten().next()?)?.workload;
    let server = workload.servers().next()?;
    let limit = server.memory.limit_bytes();
    let name = workload.object.name.clone();
    if is_unbounded(server) {
        let maxmemory = limit.and_then(|limit| derivation.maxmemory_for(&workload, server, limit));
        return Some(Master { name, maxmemory, limit, is_bounded: false });
    }
    let maxmemory = server.config.as_ref()?.maxmemory.value()?.value;
    Some(Master { name, maxmemory: Some(maxmemory), limit, is_bounded: true })
}
