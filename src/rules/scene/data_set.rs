//! The size of a server's data set, and the memory and files that go with it.

use super::lists::Scene;
use crate::rules::maxmemory::disk::Speed;
use crate::rules::maxmemory::headroom::{Demand, Writes};
use crate::workload::{Container, Fact, Persistence, Topology, VolumeSource, Workload};

impl Scene<'_> {
    /// Returns the bytes that a full server holds: its maxmemory, else the one that the policy derives.
    pub(crate) fn full_data_set(&self, server: &Container) -> Option<u64> {
        match &server.config.as_ref()?.maxmemory {
            Fact::Set(setting) if setting.value > 0 => Some(setting.value),
            Fact::Set(_) | Fact::Unset => {
                self.context().maxmemory_for(self.workload(), server, server.memory.limit_bytes()?)
            }
            Fact::Unknown(_) => None,
        }
    }

    /// Returns true if a server's data can be made again: any key may be evicted, or it is Argo CD's cache.
    pub(crate) fn is_cache(workload: &Workload, server: &Container) -> bool {
        let policy = server.config.as_ref().and_then(|config| config.maxmemory_policy.value());
        policy.is_some_and(|policy| policy.value.to_ascii_lowercase().starts_with("allkeys-"))
            || ["argocd-redis", "argo-cd-redis"].iter().any(|name| workload.object.name.contains(name))
    }

    /// Returns the pace at which a server loads and saves under the CPU limit that it gets.
    pub(crate) fn disk_speed(&self, server: &Container) -> Speed {
        Speed::under(self.cpu(server).and_then(|cpu| cpu.limit).map(|limit| limit.0))
    }

    /// Returns the persistence that somebody relies on. Default save points count only on a volume that outlives the Pod.
    pub(crate) fn kept_persistence(server: &Container) -> Option<Persistence> {
        let config = server.config.as_ref()?;
        let volume = server.storage.as_ref().and_then(|storage| storage.volume.value());
        let lasts = volume.is_some_and(|volume| {
            !matches!(volume.source, VolumeSource::EmptyDir | VolumeSource::Memory | VolumeSource::EphemeralClaim(_))
        });
        let persistence = *config.persistence.value()?;
        Some(if config.persistence_chosen || lasts { persistence } else { Persistence::None })
    }

    /// Returns a server's need beside its data set under these writes; `None` if persistence or topology is unknown.
    pub(crate) fn demand(&self, server: &Container, writes: Writes) -> Option<Demand> {
        let is_known = server.config.as_ref()?.persistence.is_known() && self.workload().topology != Topology::Unknown;
        is_known.then(|| Demand::of(self.workload(), server, writes))
    }
}
