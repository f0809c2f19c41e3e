//! Finds the Services and ports that a change removes from a workload, and the clients before and after the change.

use std::sync::Arc;

use serde_json::Value;

use super::hosts::pod_labels_of;
use super::lists::Scene;
use super::services::is_headless;
use crate::kubernetes::{
    ClientRole, HostMention, Kind, NamedClient, ObjectRef, Search, array_at, format_namespace_slash_service_key,
    may_be_same_namespace, service_selects_labels, text_at,
};

/// A Service address that reached the workload before a change, and no longer does.
pub(crate) struct LostAddress {
    pub(crate) service: ObjectRef,
    pub(crate) loss: AddressLoss,
    /// The clients that still use the address after the change.
    pub(crate) remaining_clients: Vec<ObjectRef>,
    /// True if a client in the manifests used the address before the change.
    pub(crate) had_clients: bool,
    /// True if the Service is not meant for clients, such as a headless Service beside a Service with a cluster IP.
    pub(crate) is_for_peers: bool,
    /// True if another Service for clients still works after the change.
    pub(crate) has_alternative: bool,
}

/// The part of an address that a change removes: the Service, one of its ports, or the Pods behind it.
#[derive(Clone, Copy)]
pub(crate) enum AddressLoss {
    Service,
    Port(u64),
    Pods,
}

/// An application that connects to the workload, and exists both before and after a change.
pub(crate) struct RetainedClient<'a> {
    pub(crate) old: &'a Value,
    pub(crate) new: &'a Value,
    /// True if the change modifies the client's spec, or a ConfigMap that gives the client the server's address.
    pub(crate) is_changed: bool,
}

impl<'a> Scene<'a> {
    /// Returns true if no Pod runs after the change.
    pub(crate) fn is_removed_or_scaled_to_zero(&self) -> bool {
        self.is_workload_removed() || self.workload().replicas.value() == Some(&0)
    }

    /// Lists the Services that forward to a server or Sentinel. Headless Services are listed only if there are no
    /// others.
    pub(crate) fn list_client_facing_services(&self) -> Vec<&'a Value> {
        let mut services = self.selecting_services().to_vec();
        services.retain(|service| !self.list_service_ports_to_redis(service).is_empty());
        if !services.iter().all(|service| is_headless(service)) {
            services.retain(|service| !is_headless(service));
        }
        services
    }

    pub(crate) fn list_addresses_lost_by_change(&self, old_scene: &Scene<'a>) -> Vec<LostAddress> {
        let mut lost: Vec<LostAddress> = Vec::new();
        if old_scene.is_removed_or_scaled_to_zero() {
            return lost;
        }
        let elsewhere = self.before.and_then(|before| before.other_releases);
        let for_clients = old_scene.list_client_facing_services();
        for old_service in old_scene.selecting_services().iter().copied().chain(old_scene.list_single_pod_services()) {
            let service = ObjectRef::of(old_service);
            let is_moved = elsewhere.is_some_and(|elsewhere| elsewhere.moved_services.contains(&service.name));
            // A Service with the same name in another folder belongs to another environment.
            if is_moved || old_scene.find_own_version_of_object(&service) != Some(old_service) {
                continue;
            }
            let Some(loss) = self.find_address_loss(old_scene, old_service) else { continue };
            let old_others = elsewhere.map(|elsewhere| elsewhere.old_clients.as_slice()).unwrap_or_default();
            let new_others = elsewhere.map(|elsewhere| elsewhere.new_clients.as_slice()).unwrap_or_default();
            lost.push(LostAddress {
                remaining_clients: self.list_clients_of_lost_address(&service, loss, new_others),
                had_clients: !old_scene.list_clients_of_lost_address(&service, loss, old_others).is_empty(),
                is_for_peers: !for_clients.contains(&old_service),
                has_alternative: for_clients.iter().any(|other| self.find_address_loss(old_scene, other).is_none()),
                service,
                loss,
            });
        }
        lost.dedup_by(|next, first| next.service == first.service);
        lost
    }

    fn find_address_loss(&self, old_scene: &Scene, old_service: &Value) -> Option<AddressLoss> {
        let Some(service) = self.find_own_version_of_object(&ObjectRef::of(old_service)) else {
            return Some(AddressLoss::Service);
        };
        let selects_own = service_selects_labels(service, self.pod_labels()) || self.selects_single_pod(service);
        if selects_own && !self.is_removed_or_scaled_to_zero() {
            // Clients of a headless Service connect to the Pods' own ports.
            if is_headless(service) {
                let ports = self.redis_ports();
                let closed =
                    old_scene.redis_ports().into_iter().find(|port| !ports.is_empty() && !ports.contains(port));
                return closed.map(|port| AddressLoss::Port(port.into()));
            }
            let is_gone = |port: &u64| array_at(service, "/spec/ports").iter().all(|entry| entry["port"] != *port);
            return old_scene.list_service_ports_to_redis(old_service).into_iter().find(is_gone).map(AddressLoss::Port);
        }
        let is_redirected = service["spec"]["selector"] != old_service["spec"]["selector"];
        let search = Search::having(service["spec"]["selector"].as_object().into_iter().flatten());
        let mut others = self
            .search_redis_candidates(&search)
            .into_iter()
            .filter(|other| ObjectRef::of(other) != self.workload().object);
        if is_redirected || others.any(|other| service_selects_labels(service, pod_labels_of(other))) {
            return None;
        }
        Some(AddressLoss::Pods)
    }

    /// Lists the ports of a Service that forward to a server or Sentinel. If the Redis ports are unknown, lists all
    /// ports except those for metrics.
    fn list_service_ports_to_redis(&self, service: &Value) -> Vec<u64> {
        let own_ports = self.redis_ports();
        let mut served = Vec::new();
        for entry in array_at(service, "/spec/ports") {
            let is_served = match self.resolve_target_port(entry) {
                _ if own_ports.is_empty() => !text_at(entry, "/name").contains("metrics"),
                target => target.is_some_and(|target| own_ports.contains(&target)),
            };
            if is_served {
                served.extend(entry["port"].as_u64());
            }
        }
        served
    }

    /// Lists the clients that use a lost address, from this scene's inventory and from `other_clients`.
    fn list_clients_of_lost_address(
        &self,
        service: &ObjectRef,
        loss: AddressLoss,
        other_clients: &[Arc<Value>],
    ) -> Vec<ObjectRef> {
        let own_namespace = &self.workload().object.namespace;
        let namespace =
            if may_be_same_namespace(&service.namespace, own_namespace) { own_namespace } else { &service.namespace };
        let is_use = |mention: &HostMention| {
            let has_port = match loss {
                AddressLoss::Port(port) => mention.host.port.map(u64::from) == Some(port),
                AddressLoss::Service | AddressLoss::Pods => true,
            };
            has_port && mention.host.service == service.name && mention.role != ClientRole::Exporter
        };
        let own = self
            .list_in_namespace(&Kind::CLIENTS, &format_namespace_slash_service_key(namespace, &service.name))
            .unwrap_or_default();
        let mut clients = Vec::new();
        for summary in own.iter().chain(other_clients) {
            let NamedClient { name, client } = NamedClient::from_workload_or_stub_object(summary);
            if client.mentions.iter().any(is_use) && name != self.workload().object && !clients.contains(&name) {
                clients.push(name);
            }
        }
        clients
    }

    pub(crate) fn list_clients_retained_by_change(&self, old_scene: &Scene<'a>) -> Vec<RetainedClient<'a>> {
        let mut clients = Vec::new();
        for connection in self.list_client_connections(ClientRole::Application) {
            let name = &connection.from.name;
            let (Some(old), Some(new)) =
                (old_scene.find_own_version_of_object(name), self.find_own_version_of_object(name))
            else {
                continue;
            };
            let mut sources =
                connection.mentions.iter().map(|mention| connection.from.place_of_host_mention(mention).object);
            let is_changed = old["spec"] != new["spec"]
                || sources.any(|source| {
                    old_scene.find_own_version_of_object(&source) != self.find_own_version_of_object(&source)
                });
            clients.push(RetainedClient { old, new, is_changed });
        }
        clients
    }
}
