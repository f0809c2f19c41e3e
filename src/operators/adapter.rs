//! The interface of one operator.

use serde_json::Value;

use super::expansion::Expansion;
use super::resource::Resource;
use crate::kubernetes::{ObjectRef, controller};

/// Translates the resources of one API group.
pub(super) trait Adapter: Sync {
    /// The API group of the operator's resources.
    fn group(&self) -> &'static str;

    /// Returns the workloads that the operator would make, with the operator's defaults.
    fn expand(&self, resource: &Resource) -> Expansion;

    /// Returns the resource that a child was made from.
    fn resource_of(&self, child: &Value) -> Option<ObjectRef> {
        controller(child).filter(|owner| owner.group() == self.group())
    }
}
