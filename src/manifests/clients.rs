//! Reads a workload as a client. A proxy also gets its Services, which the set's lists leave out since they select no Redis.

use serde_json::Value;

use super::document::{Document, hash_labels};
use crate::kubernetes::{NamedClient, service_selects};

pub(super) fn read_client<'a>(workload: &Document, services: impl Iterator<Item = &'a Document>) -> NamedClient {
    let mut named = workload.read_client();
    let Some(proxy) = &mut named.client.proxy else { return named };
    let labels = hash_labels(&Value::Object(proxy.pod_labels.clone()), "");
    for service in services {
        // The hashes spare most Services a second reading.
        if service.name.namespace == workload.name.namespace
            && service.selector.iter().all(|label| labels.contains(label))
            && service_selects(&service.peek(), Some(&proxy.pod_labels))
        {
            proxy.services.push(service.name.name.clone());
        }
    }
    named
}
