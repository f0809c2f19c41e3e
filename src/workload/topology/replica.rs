//! Finds the master that a server replicates from at startup.

use crate::redis::has_placeholder;
use crate::workload::config::Config;
use crate::workload::config::load::ExecutionPathConfig;
use crate::workload::model::{Container, Workload};

use super::Topology;

impl Config {
    /// Lists the master's host for each possible start command; `None` for a command that starts the server as a
    /// master.
    pub(crate) fn replicaof_host_per_start_command(&self) -> impl Iterator<Item = Option<&str>> {
        self.directives
            .path_configs
            .iter()
            .map(|loaded_config| read_replicaof_host(loaded_config).or(self.master_from_environment.as_deref()))
    }
}

fn read_replicaof_host(loaded_config: &ExecutionPathConfig) -> Option<&str> {
    let host = loaded_config.loaded.last("replicaof")?.words.first()?.text()?;
    (!host.eq_ignore_ascii_case("no")).then_some(host)
}

impl Workload {
    /// Returns true if a server starts as a replica, or may become a replica in a failover.
    pub(crate) fn may_start_as_or_become_replica(&self, server: &Container) -> bool {
        let follows = server
            .config
            .as_ref()
            .is_some_and(|config| config.replicaof_host_per_start_command().any(|host| host.is_some()));
        follows || self.sentinels.is_some() || self.topology == Topology::Cluster
    }

    /// Returns true if a server always starts as a replica of another workload, and no known Sentinel may promote it.
    pub(crate) fn is_permanent_replica_of_other_workload(&self, server: &Container) -> bool {
        if self.topology != Topology::Replication {
            return false;
        }
        let Some(config) = &server.config else { return false };
        config
            .replicaof_host_per_start_command()
            .all(|host| host.is_some_and(|host| !self.is_hostname_of_own_stateful_set_pod(host)))
    }

    /// Returns true if the workload's servers are replicas that don't rely on per-Pod DNS names under `service`:
    /// neither their master's host nor their `replica-announce-ip` can be `<pod>.<service>`.
    pub(crate) fn is_replica_that_uses_no_pod_dns_name_of_service(&self, service: &str) -> bool {
        let mut follows = false;
        for config in self.servers().filter_map(|server| server.config.as_ref()) {
            let announced = config.directive("replica-announce-ip");
            if announced.is_unknown()
                || announced.value().is_some_and(|host| may_be_pod_dns_name_under_service(&host.value, service))
            {
                return false;
            }
            for host in config.replicaof_host_per_start_command().flatten() {
                if may_be_pod_dns_name_under_service(host, service) {
                    return false;
                }
                follows = true;
            }
        }
        follows
    }

    pub(crate) fn is_hostname_of_own_stateful_set_pod(&self, host: &str) -> bool {
        let first = host.split('.').next().unwrap_or_default();
        stateful_set_name_of_pod(first) == Some(&self.object.name)
    }
}

/// Returns the StatefulSet's name within a Pod's name, such as `cart` for `cart-0`; `None` if the name does not end in
/// an ordinal.
pub(super) fn stateful_set_name_of_pod(pod_name: &str) -> Option<&str> {
    let (set, ordinal) = pod_name.rsplit_once('-')?;
    ordinal.parse::<u32>().is_ok().then_some(set)
}

/// Returns true if a host may be `<pod>.<service>` once its placeholders are filled in.
fn may_be_pod_dns_name_under_service(host: &str, service: &str) -> bool {
    let mut labels = host.split('.');
    let first = labels.next().unwrap_or_default();
    let is_under_service = labels.next().is_some_and(|second| second == service || may_contain_placeholder(second));
    may_contain_placeholder(first) || (stateful_set_name_of_pod(first).is_some() && is_under_service)
}

fn may_contain_placeholder(dns_label: &str) -> bool {
    // A DNS label results from splitting a host at dots, so it may contain only the opening of a placeholder such as
    // `{{ .Values.x }}`.
    has_placeholder(dns_label.as_bytes()) || dns_label.contains(['{', '<', '$'])
}
