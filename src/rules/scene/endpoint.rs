//! Finds the addresses that a client should use to connect to the workload.

use std::fmt;

use schemars::JsonSchema;
use serde::Serialize;

use super::lists::Scene;
use super::services::is_headless;
use crate::kubernetes::{array_at, text_at};
use crate::workload::{Container, Role, Topology};

/// The maximum number of Pods of a Redis Cluster that are listed as seed addresses for a client.
const MAX_SEED_PODS: u64 = 3;

/// Where a client connects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(deny_unknown_fields, rename = "endpoint")]
pub(crate) struct ClientEndpoint {
    /// The kind of client: `sentinel`, `cluster` or `standalone`.
    client: &'static str,
    /// Each as `host:port`: the Sentinels' Service, the seeds of a Cluster, or the server's Service.
    addresses: Vec<String>,
    /// The name to ask the Sentinels for; null for other clients, and where it is unknown.
    master: Option<String>,
}

impl fmt::Display for ClientEndpoint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} client at {}", self.client, self.addresses.join(", "))?;
        self.master.as_ref().map_or(Ok(()), |master| write!(formatter, ", master name {master}"))
    }
}

impl Scene<'_> {
    /// Returns the addresses that clients should use; `None` if there is no Service, or if clients must not connect to
    /// these servers directly.
    pub(crate) fn find_client_endpoint(&self) -> Option<ClientEndpoint> {
        let workload = self.workload();
        if let Some(sentinel) = workload.containers.iter().find(|container| container.role == Role::Sentinel) {
            let master = workload.sentinels.as_ref()?.masters.first().map(|master| master.name.clone());
            return Some(ClientEndpoint {
                client: "sentinel",
                addresses: vec![self.find_service_address(sentinel)?],
                master,
            });
        }
        let server = workload.servers().next().filter(|_| workload.watched_by.is_none())?;
        let mut addresses: Vec<String> = self.find_service_address(server).into_iter().collect();
        let client = match workload.topology {
            Topology::Cluster => {
                addresses.extend(self.list_seed_pod_addresses(server).unwrap_or_default());
                "cluster"
            }
            Topology::Standalone => "standalone",
            Topology::Replication | Topology::Sentinel | Topology::Unknown => return None,
        };
        (!addresses.is_empty()).then_some(ClientEndpoint { client, addresses, master: None })
    }

    /// Returns `host:port` of a Service that forwards to the container. A Service with a cluster IP is preferred.
    fn find_service_address(&self, container: &Container) -> Option<String> {
        let target = self.client_port(container);
        let mut services = self.selecting_services().to_vec();
        services.sort_by_key(|service| is_headless(service));
        for service in services {
            if let Some(entry) =
                array_at(service, "/spec/ports").iter().find(|entry| self.resolve_target_port(entry) == Some(target))
            {
                let port = if is_headless(service) { target.into() } else { entry["port"].as_u64()? };
                return Some(format!("{}:{port}", self.qualify_with_namespace(text_at(service, "/metadata/name"))));
            }
        }
        None
    }

    fn list_seed_pod_addresses(&self, server: &Container) -> Option<Vec<String>> {
        let (workload, port) = (self.workload(), self.client_port(server));
        let domain = self.qualify_with_namespace(text_at(self.governing_service()?, "/metadata/name"));
        let pods = 0..MAX_SEED_PODS.min(*workload.replicas.value()?);
        Some(pods.map(|index| format!("{}-{index}.{domain}:{port}", workload.object.name)).collect())
    }

    fn client_port(&self, container: &Container) -> u16 {
        let auth = self.ports_and_auth(container);
        let default = if container.role == Role::Sentinel { 26379 } else { 6379 };
        auth.tls_port.number().or(auth.port.number()).unwrap_or(default)
    }

    fn qualify_with_namespace(&self, service_name: &str) -> String {
        match self.workload().object.namespace.as_str() {
            "" => service_name.to_owned(),
            namespace => format!("{service_name}.{namespace}.svc"),
        }
    }
}
