//! Builds the `Assessor` for an object outside admission: a manifest, or an object that is stored in a cluster.

use crate::engine::assess::assessor::{Assessor, CapacityCheck};
use crate::engine::history::History;
use crate::engine::request::prior::describe_claim_that_may_have_data;
use crate::engine::resource::Resource;
use crate::kubernetes::{Inventory, json};
use crate::patch::ownership::ParsedMark;
use crate::policy::Policies;
use crate::rules::Door;
use crate::workload::{ModelCache, Surroundings};

/// Calls `assess` with an `Assessor` for `resource`. A resource counts as running if it has a uid or its servers were
/// queried.
pub(super) fn with_assessor_outside_admission<'p, T>(
    policies: &'p Policies,
    resource: Resource,
    inventory: &dyn Inventory,
    shared_models: Option<&ModelCache>,
    assess: impl FnOnce(Assessor<'p, '_>) -> T,
) -> T {
    let Resource { object, components } = resource;
    let own_models = ModelCache::default();
    let cache = shared_models.unwrap_or(&own_models);
    let defaults =
        Assessor::new(policies, Surroundings::new(inventory, cache).with_image_aliases(policies.image_aliases()));
    if json::at(object, "/metadata/uid").is_some()
        || components.iter().any(|component| !component.model.live.is_empty())
    {
        let mark = ParsedMark::read(object);
        return assess(Assessor {
            door: Door::Cluster,
            history: History {
                stored: Some(mark.with_object(object)),
                old_components: components,
                keeps_stored_memory_requests: true,
                ..History::running()
            },
            capacity_check: CapacityCheck::ForRollout,
            ..defaults
        });
    }
    // The manifests may include PersistentVolumeClaims that an earlier instance of the workload left behind.
    let leftover = components.iter().find_map(|component| {
        describe_claim_that_may_have_data((&component.model.object, component.object(object)), inventory, None)
    });
    assess(Assessor {
        door: Door::Files,
        history: History::created(leftover.as_deref()),
        capacity_check: CapacityCheck::ForNewPods,
        service_is_new: true,
        ..defaults
    })
}
