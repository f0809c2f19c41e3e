//! Reads a workload as a client of Redis. For a proxy, this also finds the Services that select the proxy; the manifest
//! set's lists omit those Services because they select no Redis.

use serde_json::Value;

use super::document::{Document, hash_labels};
use crate::kubernetes::{NamedClient, service_selects_labels};

pub(super) fn read_client<'a>(workload: &Document, services: impl Iterator<Item = &'a Document>) -> NamedClient {
    let mut named = workload.read_client();
    let Some(proxy) = &mut named.client.proxy else { return named };
    let labels = hash_labels(&Value::Object(proxy.pod_labels.clone()), "");
    for service in services {
        // Compare the label hashes first, so that most Services need not be parsed again.
        if service.name.namespace == workload.name.namespace
            && service.selector.iter().all(|label| labels.contains(label))
            && service_selects_labels(&service.peek(), Some(&proxy.pod_labels))
        {
            proxy.services.push(service.name.name.clone());
        }
    }
    named
}
