//! Reads a workload as a client of Redis. For a proxy, this also finds the Services that select the proxy; the manifest
//! set's lists omit those Services because they select no Redis.

use serde_json::Value;

use super::document::ManifestDocument;
use crate::kubernetes::{NamedClient, hash_each_label, service_selects_labels};

pub(super) fn read_as_redis_client_with_services_if_proxy<'a>(
    workload: &ManifestDocument,
    services: impl Iterator<Item = &'a ManifestDocument>,
) -> NamedClient {
    let mut named = workload.read_connections_as_redis_client();
    let Some(proxy) = &mut named.client.proxy else { return named };
    let labels = hash_each_label(&Value::Object(proxy.pod_labels.clone()), "");
    for service in services {
        // Compare the label hashes first, so that most Services need not be parsed again.
        if service.name.namespace == workload.name.namespace
            && service.selector_hashes.iter().all(|label| labels.contains(label))
            && service_selects_labels(&service.load_object_without_caching(), Some(&proxy.pod_labels))
        {
            proxy.services.push(service.name.name.clone());
        }
    }
    named
}
