//! The circumstances of an object that nobody is applying: a manifest, or what a cluster has stored.

use crate::engine::assess::assessor::{Assessor, Room};
use crate::engine::request::past::describe_old_claims;
use crate::engine::resource::Resource;
use crate::kubernetes::{Inventory, json};
use crate::patch::ownership::ParsedMark;
use crate::policy::Policies;
use crate::rules::{Door, Lifecycle};
use crate::workload::{ModelCache, Surroundings};

/// Calls `assess` with the assessor of a resource. One that has a uid, or whose servers were asked, counts as running.
pub(super) fn with_assessor<'p, T>(
    policies: &'p Policies,
    resource: Resource,
    inventory: &dyn Inventory,
    assess: impl FnOnce(Assessor<'p, '_>) -> T,
) -> T {
    let Resource { object, parts } = resource;
    let cache = ModelCache::default();
    let new = Assessor::new(policies, Surroundings::new(inventory, &cache).with_aliases(policies.image_aliases()));
    if json::at(object, "/metadata/uid").is_some() || parts.iter().any(|part| !part.model.live.is_empty()) {
        let mark = ParsedMark::read(object);
        return assess(Assessor {
            door: Door::Cluster,
            lifecycle: Lifecycle::MayHoldData,
            stored: Some(mark.on(object)),
            old: parts,
            keeps_requests: true,
            room: Room::ForRollout,
            ..new
        });
    }
    // The manifests may include claims that the workload left behind.
    let leftover =
        parts.iter().find_map(|part| describe_old_claims((&part.model.object, part.object(object)), inventory, None));
    assess(Assessor {
        door: Door::Files,
        lifecycle: if leftover.is_some() { Lifecycle::MayHoldData } else { Lifecycle::Creating },
        leftover: leftover.as_deref(),
        room: Room::ForNewPods,
        service_is_new: true,
        ..new
    })
}
