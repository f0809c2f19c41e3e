//! Determines the replication role of a workload's servers: master, replica or both.

use super::lists::Scene;
use super::scripts::CommandScope;
use crate::redis::has_placeholder;
use crate::workload::{Config, Container, Persistence, Topology, Workload};

/// The roles in which the servers of a workload start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StartupRole<'a> {
    /// No server of the workload replicates from a master.
    Master,
    /// All servers replicate from this host, which may contain a placeholder.
    Replica(&'a str),
    /// One server of the workload is the master, and the others are its replicas.
    Both,
}

impl<'a> Scene<'a> {
    /// Returns the number of servers across all of the workload's Pods; `None` if the number of Pods is unknown.
    pub(crate) fn count_own_servers(&self) -> Option<u64> {
        let workload = self.workload();
        let pods = if workload.object.kind == "Pod" { 1 } else { *workload.replicas.value()? };
        Some(pods.saturating_mul(u64::try_from(workload.servers().count()).ok()?))
    }

    /// Returns the role in which the servers start; `None` for a Redis Cluster, an unknown topology, or a workload
    /// without servers.
    pub(crate) fn find_startup_role(&self) -> Option<StartupRole<'a>> {
        let workload = self.workload();
        if matches!(workload.topology, Topology::Cluster | Topology::Unknown) || self.count_own_servers() == Some(0) {
            return None;
        }
        let configs = workload.servers().filter_map(|server| server.config.as_ref());
        let hosts: Vec<Option<&str>> = configs.flat_map(Config::replicaof_host_per_start_command).collect();
        let has_several = self.count_own_servers().is_some_and(|count| count > 1);
        let Some(host) = hosts.iter().flatten().next().copied() else {
            // A script or an operator may later make replicas of servers that start without `replicaof`.
            let is_joined = has_several && workload.topology != Topology::Standalone;
            return hosts.first().map(|_| if is_joined { StartupRole::Both } else { StartupRole::Master });
        };
        let has_master = hosts.contains(&None) || hosts.iter().flatten().any(|host| self.may_be_own_pod(host));
        Some(if has_master { StartupRole::Both } else { StartupRole::Replica(host) })
    }

    /// Returns true if Sentinels may promote the servers, and demote the master.
    pub(crate) fn is_watched_by_sentinels(&self) -> bool {
        self.workload().topology == Topology::Sentinel || !self.list_watching_sentinel_workloads().is_empty()
    }

    /// Returns true if replicas are known to replicate from a server of this workload, now or after a failover.
    pub(crate) fn has_replicas_now_or_after_failover(&self) -> bool {
        match self.find_startup_role() {
            Some(StartupRole::Both) => {
                self.count_own_servers().is_some_and(|count| count > 1) || self.has_replicas_in_other_workloads()
            }
            // The scripts in a chart's master workload reveal that the release also has replicas.
            Some(StartupRole::Master) => {
                self.workload().topology == Topology::Replication || self.has_replicas_in_other_workloads()
            }
            Some(StartupRole::Replica(_)) => {
                self.workload().servers().any(may_be_promoted_to_master) && self.is_watched_by_sentinels()
            }
            None => false,
        }
    }

    /// Returns true if the workload's own manifest looks standalone, but another workload replicates from it.
    pub(crate) fn is_standalone_with_external_replicas(&self) -> bool {
        self.workload().topology == Topology::Standalone && self.has_replicas_in_other_workloads()
    }

    /// Returns a copy of the model in which the servers are marked as having replicas, which need extra memory. Returns
    /// `None` unless the workload looks standalone and another workload replicates from it.
    pub(crate) fn model_with_external_replicas(&self) -> Option<Workload> {
        let mut workload = self.is_standalone_with_external_replicas().then(|| self.workload().clone())?;
        for config in workload.containers.iter_mut().filter_map(|container| container.config.as_mut()) {
            config.has_replicas_elsewhere = true;
        }
        Some(workload)
    }

    /// Returns true if `host` may be a Pod of this workload. If a script writes `replicaof` for only some Pods, the
    /// model has a placeholder as the host.
    fn may_be_own_pod(&self, host: &str) -> bool {
        let workload = self.workload();
        if !has_placeholder(host.as_bytes()) {
            return self.resolve_host(host).statefulset_name == Some(&workload.object.name);
        }
        let first_pod = format!("{}-0", workload.object.name);
        workload.sentinels.is_some()
            || (workload.object.kind == "StatefulSet"
                && self.script_text(CommandScope::Start).contains_phrase(&first_pod))
    }
}

/// Returns true if a server is known to write neither snapshots nor an append-only file.
pub(crate) fn has_persistence_disabled(server: &Container) -> bool {
    server.config.as_ref().is_some_and(|config| config.persistence.value() == Some(&Persistence::None))
}

fn may_be_promoted_to_master(server: &Container) -> bool {
    let Some(config) = &server.config else { return false };
    let priority = config.directive("replica-priority");
    priority.is_unset() || priority.value().is_some_and(|setting| setting.value != "0")
}
