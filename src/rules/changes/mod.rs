//! Rules on changes in which the old and the new manifests are both valid, but the transition does harm.

mod clients_cut_off;
mod cluster_loses_slots;
mod data_left_behind;
mod immutable_field_changed;

use super::define::registry::Entry;

/// The rules of this group, in the order of every table that we print.
pub(crate) const RULES: &[Entry] = &[
    Entry::for_scene_rule::<immutable_field_changed::ImmutableFieldChanged>(),
    Entry::for_scene_rule::<data_left_behind::DataLeftBehind>(),
    Entry::for_scene_rule::<cluster_loses_slots::ClusterLosesSlots>(),
    Entry::for_scene_rule::<clients_cut_off::ClientsCutOff>(),
];
