//! Detects a workload whose files remain, but which Argo CD or Flux no longer deploys after a change.

use serde_json::Value;

use super::deployers::{Deployers, cascades, read_applier};
use super::side::Side;
use crate::manifests::Owner;
use crate::rules::{DeployOptions, Teardown, TeardownCause};

pub(super) struct Withdrawal<'a> {
    /// The workload's nearest deployer that is still deployed, in its state after the change.
    pub(super) survivor: Option<Owner<'a>>,
    /// The tool and the prune setting of the surviving deployer.
    pub(super) applier: DeployOptions,
    /// The deletion of a parent deployer that removes the workload; `None` if the surviving deployer prunes the
    /// workload directly.
    pub(super) teardown: Option<Teardown>,
}

impl<'a> Withdrawal<'a> {
    /// Returns how the workload stops being deployed; `None` if it keeps running, or if a deployer with an unknown path
    /// may have taken it over.
    pub(super) fn find(old_deployers: &Deployers, workload: &Value, old: &Side, new: &Side<'a>) -> Option<Self> {
        let mut removed_deployers = old_deployers.chain.clone();
        let mut survivor = None;
        while let Some(next) = removed_deployers.last().and_then(|owner| find_successor(*owner, survivor, old, new)) {
            survivor = Some(next);
            removed_deployers.pop();
        }
        let applier = survivor.map(|owner| read_applier(owner.object())).unwrap_or_default();
        let is_spared = applier.prunes == Some(false)
            || applier
                .tool
                .keeps_object_when_pruning(removed_deployers.last().map_or(workload, |owner| owner.object()))
            || removed_deployers.iter().any(|owner| !cascades(owner.object()))
            || removed_deployers
                .windows(2)
                .any(|pair| read_applier(pair[1].object()).tool.keeps_object_when_uninstalling(pair[0].object()));
        if old_deployers.chain.is_empty() || is_spared || has_new_unknown_path(old, new) {
            return None;
        }
        let teardown = removed_deployers.last().map(|owner| Teardown {
            tool: old_deployers.applier().tool,
            cause: TeardownCause::OwnerGone(owner.document.name.clone()),
            is_certain: applier.prunes == Some(true),
        });
        Some(Self { survivor, applier, teardown })
    }
}

/// Finds the version of an old deployer after the change. It must be deployed by `parent` or, without a parent, have a
/// unique name or be in the same folder.
fn find_successor<'a>(old_deployer: Owner, parent: Option<Owner<'a>>, old: &Side, new: &Side<'a>) -> Option<Owner<'a>> {
    let namesakes = new.owners.list_namesakes(old_deployer);
    let is_unique = namesakes.len() == 1 && old.owners.list_namesakes(old_deployer).len() == 1;
    namesakes.into_iter().find(|other| match parent {
        Some(parent) => new.owners.list_above(*other).contains(&parent),
        None => is_unique || new.folder_of(*other) == old.folder_of(old_deployer),
    })
}

/// Returns true if the change adds a deployer whose folders are unknown, for example because its path has a variable.
fn has_new_unknown_path(old: &Side, new: &Side) -> bool {
    new.owners.list().iter().any(|owner| {
        matches!(owner.document.name.kind.as_str(), "Kustomization" | "ApplicationSet")
            && !owner.has_folder
            && old
                .owners
                .list_namesakes(*owner)
                .iter()
                .all(|earlier| earlier.object()["spec"] != owner.object()["spec"])
    })
}
