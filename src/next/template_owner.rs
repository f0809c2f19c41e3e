//! The tools that take a `kubectl rollout restart`, or the values that it brings, out of a Pod template again.

use serde_json::Value;

use crate::engine::find_managing_owner_kind;
use crate::kubernetes::managers::{ARGO_CD, TERRAFORM_MANIFEST, TERRAFORM_TYPED, has_field_manager};
use crate::workload::Workload;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum TemplateOwner {
    /// Argo CD or Flux.
    GitOps(&'static str),
    Terraform,
    /// The kind of the custom resource that owns the workload.
    Resource(String),
}

impl TemplateOwner {
    pub(crate) fn find(workload: &Workload, object: &Value) -> Option<Self> {
        if let Some(kind) = find_managing_owner_kind(object) {
            return Some(Self::Resource(kind));
        }
        if has_field_manager(object, TERRAFORM_MANIFEST) || has_field_manager(object, TERRAFORM_TYPED) {
            return Some(Self::Terraform);
        }
        workload.gitops.or(has_field_manager(object, ARGO_CD).then_some("Argo CD")).map(Self::GitOps)
    }

    /// Says how an adopted maxmemory becomes permanent. `amounts` names the values to write.
    pub(crate) fn describe_lasting_step(&self, amounts: &str) -> String {
        match self {
            Self::GitOps(tool) => format!("{tool} deploys it, so commit {amounts} in Git"),
            Self::Terraform => format!("Terraform deploys it, so write {amounts} into its resource, and apply that"),
            Self::Resource(kind) => {
                format!("its {kind} resets the Pod template, so write {amounts} into that resource")
            }
        }
    }
}
