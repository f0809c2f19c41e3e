//! Follows the proxies in front of a server back to their clients.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::clients::{ClientRole, NamedClient};
use super::hosts::Host;
use super::object::ObjectRef;
use crate::purpose::{KnownPurpose, Purpose, Sign};

/// A client that keeps a queue or a store behind a proxy. A cache proves nothing there, since a proxy may have several servers.
pub(crate) struct ProxiedClient {
    pub(crate) name: ObjectRef,
    /// The proxy that the client names.
    pub(crate) proxy: ObjectRef,
    pub(crate) sign: Sign,
}

/// A Service that leads to the server.
struct Entrance {
    namespace: String,
    service: String,
    /// `None` for the server's own Service.
    proxy: Option<ObjectRef>,
}

impl ProxiedClient {
    pub(crate) fn to_purpose(&self) -> KnownPurpose {
        self.sign.to_purpose(&format!("{}, through {}", self.name, self.proxy))
    }
}

/// Finds such clients of a server's Services. `list_clients` returns the summaries for a namespace and a Service.
pub(crate) fn find_proxied_clients<'a>(
    namespace: &str,
    services: &[impl AsRef<str>],
    list_clients: impl Fn(&str, &str) -> Vec<&'a Arc<Value>>,
) -> Vec<ProxiedClient> {
    let mut entrances = Vec::new();
    for service in services {
        entrances.push(Entrance { namespace: namespace.to_owned(), service: service.as_ref().to_owned(), proxy: None });
    }
    let mut followed = BTreeSet::new();
    let mut found = Vec::new();
    while let Some(entrance) = entrances.pop() {
        for summary in list_clients(&entrance.namespace, &entrance.service) {
            let from = NamedClient::read(summary);
            found.extend(entrance.read_client(&from));
            let Some(proxy) = from.client.proxy else { continue };
            if !proxy.upstreams.iter().any(|host| entrance.is_named_by(host)) {
                continue;
            }
            for service in proxy.services {
                let namespace = from.name.namespace.clone();
                // Proxies may name each other.
                if followed.insert((namespace.clone(), service.clone())) {
                    entrances.push(Entrance { namespace, service, proxy: Some(from.name.clone()) });
                }
            }
        }
    }
    found
}

impl Entrance {
    fn is_named_by(&self, host: &Host) -> bool {
        host.namespace == self.namespace && host.service == self.service
    }

    fn read_client(&self, from: &NamedClient) -> Option<ProxiedClient> {
        let proxy = self.proxy.as_ref()?;
        let mut signs = Vec::new();
        for mention in &from.client.mentions {
            if self.is_named_by(&mention.host) && matches!(mention.role, ClientRole::Application | ClientRole::Gateway)
            {
                signs.extend(from.client.signs.sign_for(&mention.usage));
            }
        }
        signs.retain(|sign| sign.purpose != Purpose::Cache);
        let sign = signs.into_iter().max_by_key(|sign| sign.purpose)?;
        Some(ProxiedClient { name: from.name.clone(), proxy: proxy.clone(), sign: sign.clone() })
    }
}
