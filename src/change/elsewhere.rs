//! Searches the other overlays and releases, before and after a change, for a workload's Services and their clients.

use std::sync::Arc;

use serde_json::Value;

use super::side::ProjectState;
use crate::engine::list_client_service_names;
use crate::kubernetes::{Inventory, ObjectRef, format_namespace_slash_service_key};
use crate::manifests::{ManifestSet, ManifestWorkload};
use crate::rules::ServicesInOtherReleases;

/// Looks in other overlays and releases for the Services of the old `workload` that are missing from `new_set`, its
/// manifests after the change. Also lists the clients of each Service that no longer exists anywhere.
pub(super) fn find_moved_services_and_clients(
    workload: &ManifestWorkload,
    new_set: &ManifestSet,
    old: &ProjectState,
    new: &ProjectState,
) -> ServicesInOtherReleases {
    let mut elsewhere = ServicesInOtherReleases::default();
    for name in list_client_service_names(&workload.workload, workload.object(), workload.inventory()) {
        let service = ObjectRef::new("v1", "Service", &workload.name().namespace, &name);
        if new_set.object(&service).found().is_some() {
            continue;
        }
        let definitions = count_service_definitions(new, &service);
        if definitions > 0 && definitions >= count_service_definitions(old, &service) {
            elsewhere.moved_services.push(name);
        } else if definitions == 0 {
            // The Service is defined nowhere now. If another environment still defined it, the clients might belong to
            // that environment.
            elsewhere.old_clients.extend(list_service_clients(old, &service));
            elsewhere.new_clients.extend(list_service_clients(new, &service));
        }
    }
    elsewhere
}

fn count_service_definitions(side: &ProjectState, service: &ObjectRef) -> usize {
    let defining_sets = side.project.manifest_sets().filter(|set| set.object(service).found().is_some());
    let components = side.workloads.iter().filter_map(ManifestWorkload::component);
    defining_sets.count() + components.filter(|component| component.has_generated_object(service)).count()
}

fn list_service_clients(side: &ProjectState, service: &ObjectRef) -> Vec<Arc<Value>> {
    let key = format_namespace_slash_service_key(&service.namespace, &service.name);
    side.project.manifest_sets().filter_map(|set| set.redis_clients_by_service().get(&key)).flatten().cloned().collect()
}
