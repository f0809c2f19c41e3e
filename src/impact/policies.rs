//! The old or the new set of policies that `policy impact` compares.

use std::sync::Arc;

use serde_json::Value;

use super::fresh_namespace::FirstCreateInventory;
use crate::engine::{Outcome, simulate_admission};
use crate::manifests::{ManifestSet, ManifestWorkload};
use crate::policy::{Policies, Target, WebhookNamespaceSelectors};

/// The policy name that is shown for a cluster without Plimsoll.
pub(crate) const NO_POLICY: &str = "none";

/// A set of policies with a display name. If `policies` is `None`, every object is admitted unchanged.
pub(crate) struct NamedPolicies {
    /// The display name, such as `profile baseline`.
    pub(crate) name: String,
    pub(crate) policies: Option<Policies>,
}

impl NamedPolicies {
    /// Gives the policies the labels of the Namespace objects in `manifests`, which namespace selectors are matched
    /// against.
    pub(crate) fn with_namespace_labels_from(self, manifests: &ManifestSet) -> Self {
        let policies = self.policies.map(|policies| policies.with_namespaces(manifests.labels_by_namespace()));
        Self { name: self.name, policies }
    }

    /// Simulates the admission of `object`: an update if `old_object` is given, and otherwise a create.
    pub(crate) fn simulate_admission_of_create_or_update(
        &self,
        workload: &ManifestWorkload,
        object: &Arc<Value>,
        old_object: Option<&Arc<Value>>,
    ) -> Outcome {
        let surroundings = workload.inventory_without_operator_objects();
        let namespace = &workload.name().namespace;
        match self.policies.as_ref().filter(|policies| {
            WebhookNamespaceSelectors::default().explain_why_webhook_skips_namespace(policies, namespace).is_none()
        }) {
            Some(policies) if old_object.is_none() => {
                simulate_admission(policies, object, None, &FirstCreateInventory::new(surroundings, object))
            }
            Some(policies) => simulate_admission(policies, object, old_object, surroundings),
            None => Outcome { stored: Arc::clone(object), ..Outcome::default() },
        }
    }

    /// Returns the name of the policy that applies to `workload`.
    pub(crate) fn policy_name_for(&self, workload: &ManifestWorkload) -> String {
        let Some(policies) = &self.policies else { return NO_POLICY.to_owned() };
        policies.of(&Target::workload(&workload.workload, workload.object())).name.clone()
    }
}
