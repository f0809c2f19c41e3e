//! Rules on how Helm, Flux and Argo CD render the user's files into a workload.

mod flux_variable_undefined;
mod helm_value_ignored;
mod password_regenerated;

use super::define::registry::Entry;

/// The rules on Helm, Flux and Argo CD releases, in the order in which Plimsoll prints them.
pub(crate) const RULES: &[Entry] = &[
    Entry::for_scene_rule::<helm_value_ignored::HelmValueIgnored>(),
    Entry::for_scene_rule::<password_regenerated::PasswordRegenerated>(),
    Entry::for_scene_rule::<flux_variable_undefined::FluxVariableUndefined>(),
];
