//! The workloads and CronJobs that connect to a Redis through one of its Services.

use super::lists::Scene;
use crate::kubernetes::{Kind, Mention, NamedClient, Purpose, service_key, text};

/// A client with its mentions of the Redis under review.
pub(crate) struct Connection {
    pub(crate) from: NamedClient,
    pub(crate) mentions: Vec<Mention>,
}

impl Scene<'_> {
    /// Returns the clients that connect for this purpose, in any namespace that was read. Admission has none.
    pub(crate) fn connections(&self, purpose: Purpose) -> Vec<Connection> {
        let own = &self.workload().object;
        let services: Vec<&str> = self.services().iter().map(|service| text(service, "/metadata/name")).collect();
        let mut connections: Vec<Connection> = Vec::new();
        for service in &services {
            for summary in self.list_in(&Kind::CLIENTS, &service_key(&own.namespace, service)).unwrap_or_default() {
                let from = NamedClient::read(summary);
                let mut mentions = from.client.mentions.clone();
                mentions.retain(|Mention { host, purpose: its, .. }| {
                    *its == purpose
                        && host.namespace == own.namespace
                        && services.contains(&host.service.as_str())
                        && host
                            .pod
                            .as_ref()
                            .is_none_or(|pod| pod.rsplit_once('-').is_some_and(|(set, _)| set == own.name))
                });
                if !mentions.is_empty()
                    && from.name != *own
                    && !connections.iter().any(|known| known.from.name == from.name)
                {
                    connections.push(Connection { from, mentions });
                }
            }
        }
        connections
    }
}
