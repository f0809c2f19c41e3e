//! Finds the clients that reach a Redis server through one or more proxies.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::clients::{ClientRole, NamedClient};
use super::hosts::ServiceHost;
use super::object::ObjectRef;
use crate::purpose::{KnownPurpose, Purpose, PurposeEvidence};

/// A client that uses Redis as a queue or a store through a proxy. Clients that use Redis as a cache are left out,
/// since the proxy may send them to another of its servers.
pub(crate) struct ProxiedClient {
    pub(crate) name: ObjectRef,
    /// The proxy workload that the client connects to.
    pub(crate) proxy: ObjectRef,
    pub(crate) sign: PurposeEvidence,
}

/// A Service that leads to the Redis server, directly or through a proxy.
struct ServiceLeadingToRedis {
    namespace: String,
    service: String,
    /// The proxy workload behind the Service; `None` for the Redis server's own Service.
    proxy: Option<ObjectRef>,
}

impl ProxiedClient {
    pub(crate) fn to_inferred_server_purpose(&self) -> KnownPurpose {
        self.sign.to_inferred_purpose(&format!("{}, through {}", self.name, self.proxy))
    }
}

/// Finds the queue and store clients that reach a server's `services` through proxies. `list_clients` takes a namespace
/// and a Service name, and returns the clients that name that Service.
pub(crate) fn find_queue_and_store_clients_behind_proxies<'a>(
    namespace: &str,
    services: &[impl AsRef<str>],
    list_clients: impl Fn(&str, &str) -> Vec<&'a Arc<Value>>,
) -> Vec<ProxiedClient> {
    let mut pending = Vec::new();
    for service in services {
        pending.push(ServiceLeadingToRedis {
            namespace: namespace.to_owned(),
            service: service.as_ref().to_owned(),
            proxy: None,
        });
    }
    let mut followed = BTreeSet::new();
    let mut proxied_clients = Vec::new();
    while let Some(route) = pending.pop() {
        for summary in list_clients(&route.namespace, &route.service) {
            let named_client = NamedClient::from_workload_or_stub_object(summary);
            proxied_clients.extend(route.detect_queue_or_store_client_via_proxy(&named_client));
            let Some(proxy) = named_client.client.proxy else { continue };
            if !proxy.upstreams.iter().any(|host| route.matches_host(host)) {
                continue;
            }
            for service in proxy.services {
                let namespace = named_client.name.namespace.clone();
                // Each Service is followed only once, because proxies may refer to each other in a cycle.
                if followed.insert((namespace.clone(), service.clone())) {
                    pending.push(ServiceLeadingToRedis { namespace, service, proxy: Some(named_client.name.clone()) });
                }
            }
        }
    }
    proxied_clients
}

impl ServiceLeadingToRedis {
    fn matches_host(&self, host: &ServiceHost) -> bool {
        host.namespace == self.namespace && host.service == self.service
    }

    fn detect_queue_or_store_client_via_proxy(&self, named_client: &NamedClient) -> Option<ProxiedClient> {
        let proxy = self.proxy.as_ref()?;
        let mut signs = Vec::new();
        for mention in &named_client.client.mentions {
            if self.matches_host(&mention.host) && matches!(mention.role, ClientRole::Application | ClientRole::Gateway)
            {
                signs.extend(named_client.client.signs.strictest_evidence_for_server_in_setting(&mention.usage));
            }
        }
        signs.retain(|sign| sign.purpose != Purpose::Cache);
        let sign = signs.into_iter().max_by_key(|sign| sign.purpose)?;
        Some(ProxiedClient { name: named_client.name.clone(), proxy: proxy.clone(), sign: sign.clone() })
    }
}
