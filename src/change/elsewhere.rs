//! Searches the other overlays and releases, before and after a change, for a workload's Services and their clients.

use super::side::ProjectState;
use crate::engine::list_client_service_names;
use crate::kubernetes::{Inventory, ObjectRef};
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
        let definitions = new.index.count_service_definitions(&service);
        if definitions > 0 && definitions >= old.index.count_service_definitions(&service) {
            elsewhere.moved_services.push(name);
        } else if definitions == 0 {
            // The Service is defined nowhere now. If another environment still defined it, the clients might belong to
            // that environment.
            elsewhere.old_clients.extend_from_slice(old.index.list_service_clients(&service));
            elsewhere.new_clients.extend_from_slice(new.index.list_service_clients(&service));
        }
    }
    elsewhere
}
