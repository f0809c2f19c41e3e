//! Rules on changes: both sides are valid, and the step from one to the other does harm.

mod clients_cut_off;
mod cluster_loses_slots;
mod data_left_behind;
mod immutable_field_changed;

use super::before::ChangeHarm;
use super::harm::Harm;
use super::registry::Entry;

/// The rules of this group, in the order of every table that we print.
pub(crate) const RULES: &[Entry] = &[
    Entry::with_scene::<immutable_field_changed::ImmutableFieldChanged>().judging_changes(ChangeHarm::Refused),
    Entry::with_scene::<data_left_behind::DataLeftBehind>().judging_changes(ChangeHarm::Other).about_durability(),
    Entry::with_scene::<cluster_loses_slots::ClusterLosesSlots>().judging_changes(ChangeHarm::PartLost),
    Entry::with_scene::<clients_cut_off::ClientsCutOff>()
        .leads_to(Harm::Unreachable)
        .judging_changes(ChangeHarm::Other),
];
