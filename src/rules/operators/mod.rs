//! Rules on operators' resources: fields that the API server accepts and the operator does not follow.

pub(crate) mod operator_field_ignored;
pub(crate) mod operator_refuses_resource;

use super::registry::Entry;

/// The rules of this group, in the order of every table that we print.
pub(crate) const RULES: &[Entry] = &[
    Entry::with_scene::<operator_refuses_resource::OperatorRefusesResource>(),
    Entry::with_scene::<operator_field_ignored::OperatorFieldIgnored>(),
];
