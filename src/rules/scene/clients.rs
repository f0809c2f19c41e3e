//! The workloads and CronJobs that connect to a Redis through one of its Services.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{
    ClientRole, HostMention, Kind, NamedClient, ProxiedClient, find_queue_and_store_clients_behind_proxies,
    format_namespace_slash_service_key, text_at,
};

/// The most Services whose clients are searched for one workload. The continuous audit remembers each look-up.
const MAX_SEARCHED_SERVICES: usize = 512;

/// A client workload, with the settings in which the client names the address of this Redis.
pub(crate) struct ClientConnection {
    pub(crate) from: NamedClient,
    pub(crate) mentions: Vec<HostMention>,
}

impl<'a> Scene<'a> {
    /// Returns the clients that connect in `role`, from every namespace that was read. The list is empty at admission.
    pub(crate) fn list_client_connections(&self, role: ClientRole) -> Vec<ClientConnection> {
        self.select_connections_to_workload(&self.list_client_summaries(), &[role])
    }

    /// Returns false if no client connects in `role` to any Service of the workload's namespace.
    pub(crate) fn may_have_client_in_namespace(&self, role: ClientRole) -> bool {
        if self.redis_candidates_in_namespace().len() > MAX_SEARCHED_SERVICES {
            return true;
        }
        let Some(services) = self.list_in_own_namespace(&Kind::SERVICE) else { return true };
        if services.len() > MAX_SEARCHED_SERVICES {
            return true;
        }
        for service in services {
            let name = text_at(service, "/metadata/name");
            let key = format_namespace_slash_service_key(&self.workload().object.namespace, name);
            for summary in self.list_in_namespace(&Kind::CLIENTS, &key).unwrap_or_default() {
                let client = NamedClient::from_workload_or_stub_object(summary).client;
                if client.mentions.iter().any(|mention| mention.role == role) {
                    return true;
                }
            }
        }
        false
    }

    /// Lists the workload's clients of all roles, without duplicates.
    pub(crate) fn list_all_clients(&self) -> Vec<NamedClient> {
        let roles = [ClientRole::Application, ClientRole::Gateway, ClientRole::Exporter, ClientRole::Backup];
        let mut clients: Vec<NamedClient> =
            self.list_connections_from_all_sources(&roles).into_iter().map(|connection| connection.from).collect();
        clients.sort_by(|first, second| first.name.cmp(&second.name));
        clients.dedup_by(|first, second| first.name == second.name);
        clients
    }

    /// Returns the clients that connect in one of `roles`, including clients in the repository's other releases and
    /// files. Applications that connect to the workload's Sentinels are included too.
    pub(crate) fn list_connections_from_all_sources(&self, roles: &[ClientRole]) -> Vec<ClientConnection> {
        let mut summaries = self.list_client_summaries();
        summaries.extend(self.repository.iter().flat_map(|repository| &repository.clients));
        let mut connections = self.select_connections_to_workload(&summaries, roles);
        if self.workload().servers().next().is_some() {
            for partner in self.list_watching_sentinel_workloads() {
                connections
                    .extend(self.scene_for_peer_workload(&partner).list_client_connections(ClientRole::Application));
            }
        }
        connections
    }

    /// Returns the applications that refer to a Service of the workload's namespace, even if the Service does not
    /// exist.
    pub(crate) fn list_connections_to_service(&self, service_name: &str) -> Vec<ClientConnection> {
        let namespace = &self.workload().object.namespace;
        let mut connections = Vec::new();
        for summary in self
            .list_in_namespace(&Kind::CLIENTS, &format_namespace_slash_service_key(namespace, service_name))
            .unwrap_or_default()
        {
            let from = NamedClient::from_workload_or_stub_object(summary);
            let mut mentions = from.client.mentions.clone();
            mentions.retain(|HostMention { host, role, .. }| {
                *role == ClientRole::Application && host.namespace == *namespace && host.service == service_name
            });
            connections.push(ClientConnection { from, mentions });
        }
        connections
    }

    /// Returns the names of the Services that select the workload's Pods.
    pub(crate) fn selecting_service_names(&self) -> Vec<&'a str> {
        self.selecting_services().iter().map(|service| text_at(service, "/metadata/name")).collect()
    }

    /// Lists the inventory's summaries of the clients that refer to a Service that selects the workload's Pods.
    pub(super) fn list_client_summaries(&self) -> Vec<&'a Arc<Value>> {
        let mut summaries = Vec::new();
        for service in self.selecting_service_names() {
            let key = format_namespace_slash_service_key(&self.workload().object.namespace, service);
            summaries.extend(self.list_in_namespace(&Kind::CLIENTS, &key).unwrap_or_default());
        }
        summaries
    }

    /// Returns the names of the Services that select all of the workload's Pods or a single Pod. A proxy that searches
    /// for the master addresses each Pod by its own Service.
    pub(crate) fn service_names_including_single_pod(&self) -> Vec<&'a str> {
        let mut names = self.selecting_service_names();
        names.extend(self.list_single_pod_services().map(|service| text_at(service, "/metadata/name")));
        names
    }

    /// Lists the clients that reach this Redis through a proxy and use it as a queue or a store.
    pub(super) fn list_proxied_clients(&self) -> Vec<ProxiedClient> {
        find_queue_and_store_clients_behind_proxies(
            &self.workload().object.namespace,
            &self.service_names_including_single_pod(),
            |namespace, service| {
                self.list_in_namespace(&Kind::CLIENTS, &format_namespace_slash_service_key(namespace, service))
                    .unwrap_or_default()
                    .iter()
                    .collect()
            },
        )
    }

    /// Selects the clients in `summaries` that connect to this workload in one of `roles`.
    pub(super) fn select_connections_to_workload(
        &self,
        client_summaries: &[&Arc<Value>],
        roles: &[ClientRole],
    ) -> Vec<ClientConnection> {
        let own = &self.workload().object;
        let services = self.selecting_service_names();
        let (mut connections, mut known) = (Vec::new(), BTreeSet::new());
        for summary in client_summaries {
            let from = NamedClient::from_workload_or_stub_object(summary);
            let mut mentions = from.client.mentions.clone();
            mentions.retain(|HostMention { host, role, .. }| {
                roles.contains(role)
                    && host.namespace == own.namespace
                    && services.contains(&host.service.as_str())
                    && host.pod.as_ref().is_none_or(|pod| pod.rsplit_once('-').is_some_and(|(set, _)| set == own.name))
            });
            if !mentions.is_empty() && from.name != *own && known.insert(from.name.clone()) {
                connections.push(ClientConnection { from, mentions });
            }
        }
        connections
    }
}
