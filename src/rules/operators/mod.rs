//! Rules on operators' custom resources, for fields that the API server accepts but the operator ignores or refuses.

pub(crate) mod operator_field_ignored;
pub(crate) mod operator_refuses_resource;

use super::define::registry::Entry;

/// The rules on operators' custom resources, in the order in which Plimsoll prints them.
pub(crate) const RULES: &[Entry] = &[
    Entry::for_scene_rule::<operator_refuses_resource::OperatorRefusesResource>(),
    Entry::for_scene_rule::<operator_field_ignored::OperatorFieldIgnored>(),
];
