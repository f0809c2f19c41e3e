//! Rules on the way in which Helm, Flux and Argo CD turn the user's files into a workload.

mod flux_variable_undefined;
mod helm_value_ignored;
mod password_regenerated;

use super::registry::Entry;

/// The rules of this group, in the order of every table that we print.
pub(crate) const RULES: &[Entry] = &[
    Entry::with_scene::<helm_value_ignored::HelmValueIgnored>(),
    Entry::with_scene::<password_regenerated::PasswordRegenerated>(),
    Entry::with_scene::<flux_variable_undefined::FluxVariableUndefined>(),
];
