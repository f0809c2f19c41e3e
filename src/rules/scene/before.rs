//! The state of a workload before a change, for the rules that compare the old and the new state.

use std::sync::Arc;

use serde_json::Value;

use crate::kubernetes::Inventory;
use crate::operators::Component;
use crate::rules::scene::transition::Transition;
use crate::workload::Workload;

/// A workload as it was before a change. In files, the old workload may have another name or kind than the new one.
#[derive(Clone, Copy)]
pub(crate) struct WorkloadBeforeChange<'a> {
    pub(crate) workload: &'a Workload,
    pub(crate) object: &'a Value,
    /// The stored custom resource if an operator makes the workload from one, and otherwise `object`.
    pub(crate) resource: &'a Value,
    /// The component that the workload was, if the files have an operator's resource.
    pub(crate) component: Option<&'a Component>,
    /// The other objects before the change. The update of a workload changes none of them.
    pub(crate) inventory: &'a dyn Inventory,
    /// True if the change removes the workload. The scene then has the old workload, with the new inventory.
    pub(crate) is_removed: bool,
    pub(crate) other_releases: Option<&'a ServicesInOtherReleases>,
    /// The way in which a deployment tool applies the change; `None` at admission.
    pub(crate) transition: Option<&'a Transition>,
}

/// The facts about a workload's Services that come from the repository's other Kustomize overlays and Helm releases.
#[derive(Default)]
pub(crate) struct ServicesInOtherReleases {
    /// The names of the workload's Services that another Kustomize overlay or Helm release defines after the change.
    pub(crate) moved_services: Vec<String>,
    /// The summaries of the clients that, before the change, use a Service that the change removes everywhere.
    pub(crate) old_clients: Vec<Arc<Value>>,
    /// The summaries of the clients that, after the change, still use a Service that the change removes everywhere.
    pub(crate) new_clients: Vec<Arc<Value>>,
}

/// The harm that a rule finds in a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ChangeHarm {
    /// The API server refuses the change.
    Refused,
    /// The new server finds the old server's data files, and may fail to load them.
    NotLoaded,
    /// Some Pods are removed, and the part of the data that they store is lost.
    PartLost,
    Other,
}

impl<'a> WorkloadBeforeChange<'a> {
    pub(crate) fn new(workload: &'a Workload, object: &'a Value, inventory: &'a dyn Inventory) -> Self {
        Self {
            workload,
            object,
            resource: object,
            component: None,
            inventory,
            is_removed: false,
            other_releases: None,
            transition: None,
        }
    }
}
