//! Estimates the size of a server's data set, and the memory overhead and persistence that come with the data.

use super::lists::Scene;
use crate::rules::maxmemory::disk::SaveLoadSpeed;
use crate::rules::maxmemory::headroom::{Demand, Writes};
use crate::workload::{Container, Fact, Persistence, Topology, VolumeSource, Workload};

impl Scene<'_> {
    /// Returns the size of a full server's data in bytes: its maxmemory, or else the maxmemory that the policy derives.
    pub(crate) fn max_data_set_bytes(&self, server: &Container) -> Option<u64> {
        match &server.config.as_ref()?.maxmemory {
            Fact::Set(setting) if setting.value > 0 => Some(setting.value),
            Fact::Set(_) | Fact::Unset => {
                self.context().maxmemory_for(self.workload(), server, server.memory.limit_bytes()?)
            }
            Fact::Unknown(_) => None,
        }
    }

    /// Returns true if a server's data can be rebuilt: any key may be evicted, or the server is Argo CD's cache.
    pub(crate) fn has_disposable_data(workload: &Workload, server: &Container) -> bool {
        let policy = server.config.as_ref().and_then(|config| config.maxmemory_policy.value());
        policy.is_some_and(|policy| policy.value.to_ascii_lowercase().starts_with("allkeys-"))
            || ["argocd-redis", "argo-cd-redis"].iter().any(|name| workload.object.name.contains(name))
    }

    /// Returns the speed at which a server loads and saves data under its effective CPU limit.
    pub(crate) fn estimate_load_and_save_speed(&self, server: &Container) -> SaveLoadSpeed {
        SaveLoadSpeed::under_cpu_limit(
            self.effective_cpu_resources(server).and_then(|cpu| cpu.limit).map(|limit| limit.0),
        )
    }

    /// Returns the persistence mode that the user relies on. Redis' default save points count only if the data volume
    /// outlives the Pod.
    pub(crate) fn intended_persistence(server: &Container) -> Option<Persistence> {
        let config = server.config.as_ref()?;
        let volume = server.storage.as_ref().and_then(|storage| storage.volume.value());
        let lasts = volume.is_some_and(|volume| {
            !matches!(volume.source, VolumeSource::EmptyDir | VolumeSource::Memory | VolumeSource::EphemeralClaim(_))
        });
        let persistence = *config.persistence.value()?;
        Some(if config.persistence_chosen || lasts { persistence } else { Persistence::None })
    }

    /// Returns the memory that a server needs on top of its data under the given write load; `None` if the persistence
    /// mode or the topology is unknown.
    pub(crate) fn estimate_memory_overhead(&self, server: &Container, writes: Writes) -> Option<Demand> {
        let is_known = server.config.as_ref()?.persistence.is_known() && self.workload().topology != Topology::Unknown;
        is_known.then(|| Demand::of(self.workload(), server, writes))
    }
}
