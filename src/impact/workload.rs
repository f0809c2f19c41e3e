//! Simulates the create and the next rollout of one workload, under the old and the new policy.

use std::sync::Arc;

use super::change::UnderBothPolicies;
use super::memory::WorkloadUnderBothPolicies;
use super::policies::NamedPolicies;
use super::side_effects::OwnedValueSideEffects;
use crate::engine::{Outcome, changed_paths, with_pod_restart_change};
use crate::kubernetes::ObjectRef;
use crate::manifests::ManifestWorkload;

/// The admission outcomes of one workload under the old and the new policy.
#[derive(Debug)]
pub(crate) struct WorkloadImpact {
    pub(crate) object: ObjectRef,
    /// The names of the old and the new policy that apply to the workload.
    pub(crate) policy: UnderBothPolicies<String>,
    /// The outcomes of creating the workload anew.
    pub(crate) create: UnderBothPolicies<Outcome>,
    /// The outcomes of the workload's next rollout; `None` for a bare Pod.
    pub(crate) rollout: Option<UnderBothPolicies<Outcome>>,
}

impl WorkloadImpact {
    pub(crate) fn simulate_under_both_policies(
        policies: &UnderBothPolicies<NamedPolicies>,
        workload: &ManifestWorkload,
    ) -> Self {
        let object = workload.written_object();
        let create = policies.map(|policies| policies.simulate_admission_of_create_or_update(workload, object, None));
        // The rollout is an update, so it needs a stored object. An object from a cluster is already stored. For a
        // manifest, the result of the create under the old policy takes its place.
        let is_stored = object.pointer("/metadata/uid").is_some();
        let stored = if is_stored { Arc::clone(object) } else { Arc::clone(&create.old.stored) };
        let restarted = with_pod_restart_change(object).map(Arc::new);
        let rollout = restarted.map(|restarted| {
            policies
                .map(|policies| policies.simulate_admission_of_create_or_update(workload, &restarted, Some(&stored)))
        });
        let policy = policies.map(|policies| policies.policy_name_for(workload));
        Self { object: ObjectRef::of(object), policy, create, rollout }
    }

    /// Returns the workload as each policy would store it after the next rollout, or after the create for a bare Pod.
    pub(crate) fn stored_after_rollout(&self) -> WorkloadUnderBothPolicies {
        let outcomes = self.rollout.as_ref().unwrap_or(&self.create);
        WorkloadUnderBothPolicies {
            object: self.object.clone(),
            stored: outcomes.map(|outcome| Arc::clone(&outcome.stored)),
        }
    }

    /// Lists the JSON pointers under `/spec` at which the next rollout's result differs between the two policies.
    pub(crate) fn list_spec_pointers_new_policy_changes_at_rollout(&self) -> Vec<String> {
        let Some(rollout) = &self.rollout else { return Vec::new() };
        let mut paths = changed_paths(&rollout.old.stored, &rollout.new.stored);
        paths.retain(|path| path.starts_with("/spec/"));
        paths.dedup();
        paths
    }

    /// Returns the owned values that the next rollout removes, or moves out of a plan, under the new policy but not the
    /// old. The result is empty if there is no rollout, or if the new policy denies it.
    pub(crate) fn owned_values_lost_or_moved_at_rollout(&self) -> OwnedValueSideEffects {
        match &self.rollout {
            Some(UnderBothPolicies { old, new }) if new.denied.is_empty() => {
                OwnedValueSideEffects::from_owned_values_diff(&old.stored, &new.stored)
            }
            _ => OwnedValueSideEffects::default(),
        }
    }

    /// Formats a JSON pointer into the workload for users, such as `resources.limits of container redis`.
    pub(crate) fn format_pointer_for_display(&self, json_pointer: &str) -> String {
        let short = json_pointer.strip_prefix("/spec/template/spec/").unwrap_or(json_pointer.trim_start_matches('/'));
        let mut segments: Vec<&str> = short.split('/').collect();
        segments.retain(|segment| *segment != "-"); // In a JSON patch, `-` means the end of a list.
        if let [list, index, rest @ ..] = segments.as_slice()
            && let Some(name) = self.find_pod_spec_item_name(list, index)
        {
            let element = format!("{} {name}", list.trim_end_matches('s'));
            return if rest.is_empty() { element } else { format!("{} of {element}", rest.join(".")) };
        }
        segments.join(".")
    }

    /// Returns the name of the item at `index` in a list of the Pod spec, such as `containers`; `None` if there is no
    /// such item after the rollout.
    fn find_pod_spec_item_name(&self, list_key: &str, index: &str) -> Option<&str> {
        let object = &self.rollout.as_ref()?.new.stored;
        object.pointer(&format!("/spec/template/spec/{list_key}/{index}/name"))?.as_str()
    }
}
