//! The changes of a rollout that no rule reports: owned values that Plimsoll removes, or moves out of a plan.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::kubernetes::{Kind, ObjectRef};
use crate::patch::ownership::still_owned;
use crate::patch::plan;
use crate::patch::resource::FieldMark;

/// The owned values that one state of a workload has lost, or has moved out of its plan, compared with another state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OwnedValueSideEffects {
    /// True if the owned values move from a plan into the Pod template, which then differs from its manifest.
    pub(crate) drifts: bool,
    /// The names of the owned values that are removed, such as `save`.
    pub(crate) lost: BTreeSet<String>,
}

impl OwnedValueSideEffects {
    pub(super) fn from_owned_values_diff(before: &Arc<Value>, after: &Arc<Value>) -> Self {
        let mut effects = Self::default();
        if Kind::of(&ObjectRef::of(before)).is_some_and(Kind::is_redis_operator_custom_resource) {
            let kept = FieldMark::read(after).owned;
            for field in FieldMark::read(before).owned.keys().filter(|field| !kept.contains_key(field)) {
                effects.lost.insert(field.directive_name_or_path_in_block().to_owned());
            }
            return effects;
        }
        let before = plan::expand_plan_if_present(before);
        let after = plan::expand_plan_if_present(after);
        let kept = still_owned(&after).entries;
        for key in still_owned(&before).entries.into_keys().filter(|key| !kept.contains_key(key)) {
            effects.lost.insert(key.path);
        }
        effects.drifts = plan::has_expanded_plan(&before) && !plan::has_expanded_plan(&after) && !kept.is_empty();
        effects
    }

    pub(crate) fn is_empty(&self) -> bool {
        !self.drifts && self.lost.is_empty()
    }
}
