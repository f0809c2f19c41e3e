//! The findings that can be fixed by editing the manifest of an operator's resource.

use serde_json::Value;

use super::judge::read_past;
use super::part::read_parts;
use super::state::State;
use crate::engine::judge::fixable::Fixable;
use crate::kubernetes::{Inventory, json};
use crate::operators::writer_of;
use crate::patch::resource::Marked;
use crate::policy::Policies;
use crate::rules::Door;
use crate::workload::{ModelCache, Surroundings};

/// Lists what can be fixed in all components of a resource.
pub(crate) fn find_fixable_in_resource(
    policies: &Policies,
    resource: &Value,
    inventory: &dyn Inventory,
) -> Vec<Fixable> {
    let Some(writer) = writer_of(resource) else { return Vec::new() };
    let cache = ModelCache::default();
    let surroundings = Surroundings::new(inventory, &cache).with_aliases(policies.image_aliases());
    let parts = read_parts(resource, surroundings);
    let stored = json::at(resource, "/metadata/uid").map(|_| resource);
    let state = State {
        door: if stored.is_some() { Door::Cluster } else { Door::Files },
        stored,
        old: if stored.is_some() { parts.clone() } else { Vec::new() },
        past: read_past(&parts, inventory, stored.is_some()),
        ..State::new(policies, surroundings, writer)
    };
    let mut found = Vec::new();
    for one in state.survey(resource, &parts, &Marked::of(resource)) {
        let fields: Vec<_> = one.writes.into_iter().map(|write| (write.field, write.value)).collect();
        let fixable = Fixable::new(policies, one.policy, resource, one.finding).filter(|_| !fields.is_empty());
        found.extend(fixable.map(|fixable| Fixable { fields, ..fixable }));
    }
    found
}
