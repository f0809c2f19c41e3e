//! The policies that are compared.

use std::sync::Arc;

use serde_json::Value;

use super::fresh_namespace::FreshNamespace;
use crate::engine::{Outcome, simulate_admission};
use crate::manifests::{ManifestSet, ManifestWorkload};
use crate::policy::{Policies, Reach, Target};

/// How a cluster without Plimsoll is called.
pub(crate) const NO_POLICY: &str = "none";

/// Policies under a name; nobody is asked where there are none.
pub(crate) struct NamedPolicies {
    /// Such as `profile baseline`.
    pub(crate) name: String,
    pub(crate) policies: Option<Policies>,
}

impl NamedPolicies {
    /// With the labels of the Namespaces among the manifests.
    pub(crate) fn with_namespaces_of(self, manifests: &ManifestSet) -> Self {
        let policies = self.policies.map(|policies| policies.with_namespaces(manifests.namespaces()));
        Self { name: self.name, policies }
    }

    /// What becomes of `object`, created or updated from `old`.
    pub(crate) fn simulate(
        &self,
        workload: &ManifestWorkload,
        object: &Arc<Value>,
        old: Option<&Arc<Value>>,
    ) -> Outcome {
        let surroundings = workload.manifests();
        let namespace = &workload.name().namespace;
        match self.policies.as_ref().filter(|policies| Reach::default().why_excluded(policies, namespace).is_none()) {
            Some(policies) if old.is_none() => {
                simulate_admission(policies, object, None, &FreshNamespace::new(surroundings, object))
            }
            Some(policies) => simulate_admission(policies, object, old, surroundings),
            None => Outcome { stored: Arc::clone(object), ..Outcome::default() },
        }
    }

    /// The name of the policy that holds for a workload.
    pub(crate) fn policy_for(&self, workload: &ManifestWorkload) -> String {
        let Some(policies) = &self.policies else { return NO_POLICY.to_owned() };
        policies.of(&Target::workload(&workload.workload, workload.object())).name.clone()
    }
}
