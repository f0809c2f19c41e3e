//! What becomes of one workload under either policy: created anew, and rolled out.

use std::sync::Arc;

use super::change::Change;
use super::memory::StoredWorkload;
use super::policies::NamedPolicies;
use super::side_effects::SideEffects;
use crate::engine::{Outcome, changed_paths, with_pod_restart_change};
use crate::kubernetes::ObjectRef;
use crate::manifests::ManifestWorkload;

/// What becomes of one workload.
#[derive(Debug)]
pub(crate) struct WorkloadImpact {
    pub(crate) object: ObjectRef,
    /// The names of the policies that hold for it.
    pub(crate) policy: Change<String>,
    /// What happens when it is created anew.
    pub(crate) create: Change<Outcome>,
    /// What happens at its next rollout; nothing for a bare Pod.
    pub(crate) rollout: Option<Change<Outcome>>,
}

impl WorkloadImpact {
    /// Asks both policies about it.
    pub(crate) fn measure(policies: &Change<NamedPolicies>, workload: &ManifestWorkload) -> Self {
        let object = workload.resource();
        let create = policies.map(|policies| policies.simulate(workload, object, None));
        // What a cluster has stored is stored as it is; a manifest as the old policy left it.
        let is_stored = object.pointer("/metadata/uid").is_some();
        let stored = if is_stored { Arc::clone(object) } else { Arc::clone(&create.old.stored) };
        let restarted = with_pod_restart_change(object).map(Arc::new);
        let rollout =
            restarted.map(|restarted| policies.map(|policies| policies.simulate(workload, &restarted, Some(&stored))));
        let policy = policies.map(|policies| policies.policy_for(workload));
        Self { object: ObjectRef::of(object), policy, create, rollout }
    }

    /// How it is stored under either policy once it is rolled out.
    pub(crate) fn stored(&self) -> StoredWorkload {
        let outcomes = self.rollout.as_ref().unwrap_or(&self.create);
        StoredWorkload { object: self.object.clone(), stored: outcomes.map(|outcome| Arc::clone(&outcome.stored)) }
    }

    /// What the next rollout of its Pods brings that it would not have brought under the old policy: JSON pointers.
    pub(crate) fn changed_paths(&self) -> Vec<String> {
        let Some(rollout) = &self.rollout else { return Vec::new() };
        let mut paths = changed_paths(&rollout.old.stored, &rollout.new.stored);
        paths.retain(|path| path.starts_with("/spec/"));
        paths.dedup();
        paths
    }

    /// Compares Plimsoll's own values after the next rollout under either policy.
    pub(crate) fn side_effects(&self) -> SideEffects {
        match &self.rollout {
            Some(Change { old, new }) if new.denied.is_empty() => SideEffects::between(&old.stored, &new.stored),
            _ => SideEffects::default(),
        }
    }

    /// A readable path: containers by name, and without the prefix that leads to the Pod template.
    pub(crate) fn readable_path(&self, path: &str) -> String {
        let short = path.strip_prefix("/spec/template/spec/").unwrap_or(path.trim_start_matches('/'));
        let mut words: Vec<&str> = short.split('/').collect();
        words.retain(|word| *word != "-"); // The end of a list, in a JSON patch.
        if let [list, index, rest @ ..] = words.as_slice()
            && let Some(name) = self.element_name(list, index)
        {
            let element = format!("{} {name}", list.trim_end_matches('s'));
            return if rest.is_empty() { element } else { format!("{} of {element}", rest.join(".")) };
        }
        words.join(".")
    }

    /// The name of an element in a list of its Pods, such as a container.
    fn element_name(&self, list: &str, index: &str) -> Option<&str> {
        let object = &self.rollout.as_ref()?.new.stored;
        object.pointer(&format!("/spec/template/spec/{list}/{index}/name"))?.as_str()
    }
}
