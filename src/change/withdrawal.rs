//! Detects a workload whose files remain, but which Argo CD or Flux no longer deploys after a change.

use serde_json::Value;

use super::deployers::{DeployerChain, deletion_cascades, read_apply_settings};
use super::side::ProjectState;
use crate::manifests::DeployingObject;
use crate::rules::{DeployOptions, Teardown, TeardownCause};

pub(super) struct Undeployment<'a> {
    /// The workload's nearest deployer that is still deployed, in its state after the change.
    pub(super) surviving_deployer: Option<DeployingObject<'a>>,
    /// The tool and the prune setting of the surviving deployer.
    pub(super) applier: DeployOptions,
    /// The deletion of a parent deployer that removes the workload; `None` if the surviving deployer prunes the
    /// workload directly.
    pub(super) teardown: Option<Teardown>,
}

impl<'a> Undeployment<'a> {
    /// Returns how the workload stops being deployed; `None` if it keeps running, or if a deployer with an unknown path
    /// may have taken it over.
    pub(super) fn detect_for_workload(
        old_deployers: &DeployerChain,
        workload: &Value,
        old: &ProjectState,
        new: &ProjectState<'a>,
    ) -> Option<Self> {
        let mut removed_deployers = old_deployers.chain.clone();
        let mut survivor = None;
        while let Some(next) =
            removed_deployers.last().and_then(|owner| find_deployer_after_change(*owner, survivor, old, new))
        {
            survivor = Some(next);
            removed_deployers.pop();
        }
        let applier = survivor.map(|owner| read_apply_settings(owner.object())).unwrap_or_default();
        let is_spared = applier.prunes == Some(false)
            || applier
                .tool
                .keeps_object_when_pruning(removed_deployers.last().map_or(workload, |owner| owner.object()))
            || removed_deployers.iter().any(|owner| !deletion_cascades(owner.object()))
            || removed_deployers.windows(2).any(|pair| {
                read_apply_settings(pair[1].object()).tool.keeps_object_when_uninstalling(pair[0].object())
            });
        if old_deployers.chain.is_empty()
            || is_spared
            || *new.adds_unknown_deployer.get_or_init(|| adds_deployer_with_unknown_path(old, new))
        {
            return None;
        }
        let teardown = removed_deployers.last().map(|owner| Teardown {
            tool: old_deployers.apply_settings().tool,
            cause: TeardownCause::OwnerGone(owner.document.name.clone()),
            is_certain: applier.prunes == Some(true),
        });
        Some(Self { surviving_deployer: survivor, applier, teardown })
    }
}

/// Finds the version of an old deployer after the change. It must be deployed by `parent` or, without a parent, have a
/// unique name or be in the same folder.
fn find_deployer_after_change<'a>(
    old_deployer: DeployingObject,
    parent: Option<DeployingObject<'a>>,
    old: &ProjectState,
    new: &ProjectState<'a>,
) -> Option<DeployingObject<'a>> {
    let namesakes = new.owners.list_with_same_kind_and_name(old_deployer);
    let is_unique = namesakes.len() == 1 && old.owners.list_with_same_kind_and_name(old_deployer).len() == 1;
    namesakes.into_iter().find(|other| match parent {
        Some(parent) => new.owners.list_deployers_of_object(*other).contains(&parent),
        None => is_unique || new.display_deployer_folder(*other) == old.display_deployer_folder(old_deployer),
    })
}

/// Returns true if the change adds a deployer whose folders are unknown, for example because its path has a variable.
fn adds_deployer_with_unknown_path(old: &ProjectState, new: &ProjectState) -> bool {
    new.owners.list_all().iter().any(|owner| {
        matches!(owner.document.name.kind.as_str(), "Kustomization" | "ApplicationSet")
            && !owner.has_folder
            && old
                .owners
                .list_with_same_kind_and_name(*owner)
                .iter()
                .all(|earlier| earlier.object()["spec"] != owner.object()["spec"])
    })
}
