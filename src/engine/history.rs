//! All that is known of a workload's past, read once for a request.

use std::sync::Arc;

use super::resource::{ComponentModel, find_component};
use crate::patch::ownership::{EarlierRevision, MarkedObject};
use crate::rules::{Lifecycle, WorkloadBeforeChange};
use crate::workload::{Container, Workload};

/// The past of a workload. `Review::history` reads that of a request.
#[derive(Clone, Copy)]
pub(crate) struct History<'a> {
    pub(crate) lifecycle: Lifecycle,
    /// A description, for messages, of an existing Pod or claim that may contain data.
    pub(crate) leftover: Option<&'a str>,
    /// True if the workload is created over a volume that may hold data, and nothing shows how it ran before.
    pub(crate) has_only_volume: bool,
    /// The models of the Pods or revisions that remain from a deleted workload.
    pub(crate) leftover_models: &'a [LeftoverModel],
    /// The prior object: the stored object, or on a create the deleted workload whose Pods still run.
    pub(crate) stored: Option<MarkedObject<'a>>,
    /// The components of `stored`.
    pub(crate) old_components: &'a [ComponentModel],
    /// The prior state for the rules that check a change.
    pub(crate) comparison_base: ComparisonBase<'a>,
    /// The earlier revision that an update rolls back to.
    pub(crate) rollback_revision: Option<&'a EarlierRevision>,
    /// True if the memory requests of `stored` stay unless they are owned or adopted.
    pub(crate) keeps_stored_memory_requests: bool,
    /// True if the user lowers a memory request while a Pod is waiting for a node.
    pub(crate) accepts_lowered_memory_request: bool,
}

/// The state that a change starts from.
#[derive(Clone, Copy)]
pub(crate) enum ComparisonBase<'a> {
    Nothing,
    /// The stored object, which a request updates.
    Stored,
    /// The workload in an earlier version of the manifest files, or with the stored version of a ConfigMap.
    Given(WorkloadBeforeChange<'a>),
}

/// The model of a Pod or revision that remains after its workload was deleted.
pub(crate) struct LeftoverModel {
    /// The name of the component.
    pub(crate) component: String,
    pub(crate) model: Arc<Workload>,
}

impl<'a> History<'a> {
    /// A new workload, or with `leftover` one that is created again over what may hold data.
    pub(crate) fn created(leftover: Option<&'a str>) -> Self {
        Self {
            lifecycle: if leftover.is_some() { Lifecycle::MayHoldData } else { Lifecycle::Creating },
            leftover,
            has_only_volume: false,
            leftover_models: &[],
            stored: None,
            old_components: &[],
            comparison_base: ComparisonBase::Nothing,
            rollback_revision: None,
            keeps_stored_memory_requests: false,
            accepts_lowered_memory_request: false,
        }
    }

    /// A workload of which it is only known that it runs.
    pub(crate) fn running() -> Self {
        Self { lifecycle: Lifecycle::MayHoldData, ..Self::created(None) }
    }

    /// Finds a component in the prior object.
    pub(crate) fn find_old(&self, component: &ComponentModel) -> Option<&'a Workload> {
        find_component(self.old_components, component.name()).map(|old| &*old.model)
    }

    /// Finds a component as it ran before its workload was deleted.
    pub(crate) fn find_model_before_deletion(&self, component: &ComponentModel) -> Option<&'a Workload> {
        self.leftover_models.iter().find(|run| run.component == component.name()).map(|run| &*run.model)
    }

    /// Finds a container as it ran before its workload was deleted. An operator names its container differently from
    /// the model, so that container is matched by role.
    pub(crate) fn find_container_before_deletion(
        &self,
        component: &ComponentModel,
        container_name: &str,
    ) -> Option<&'a Container> {
        let previous = self.find_model_before_deletion(component)?;
        match component.operator_generated_container() {
            Some(modelled) => previous
                .redis_containers()
                .find(|previous| previous.role == modelled.role && modelled.name == container_name),
            None => previous.redis_containers().find(|previous| previous.name == container_name),
        }
    }
}
