//! Finds the objects that a change can't update in place, because the API server refuses the update or the deployment
//! tool deletes the object.

use std::fmt;

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{RefusalCause, RefusedChange, list_changes_api_server_would_reject};
use crate::rules::scene::transition::{
    ApplyMode, DeployOptions, DeployTool, RefusedUpdateAction, Relocation, Teardown, TeardownCause, Transition,
};

/// The versions of one object before and after a change.
pub(crate) struct ObjectVersions<'a> {
    pub(crate) old: &'a Value,
    pub(crate) new: &'a Value,
}

/// The reason why a deployment tool, such as Helm or Argo CD, deletes an object.
#[derive(Debug, Clone)]
pub(crate) enum RemovalCause {
    Teardown(Teardown),
    /// The deployment tool deletes and recreates the object to force the change.
    Forced {
        tool: DeployTool,
        kind: String,
        is_certain: bool,
    },
    /// The deployment tool prunes the object, because it was removed from the manifests.
    Pruned {
        tool: DeployTool,
        kind: String,
        is_certain: bool,
    },
}

impl RemovalCause {
    /// Returns the removal of an object that is no longer in the manifests; `None` if the deployment tool does not
    /// prune it.
    pub(super) fn from_pruning(applier: DeployOptions, object: &Value) -> Option<Self> {
        let (tool, prunes) = (applier.tool, applier.with_overrides_from_annotations(object).prunes);
        if prunes == Some(false) || tool.keeps_object_when_pruning(object) {
            return None;
        }
        Some(Self::Pruned { tool, kind: object["kind"].as_str()?.to_owned(), is_certain: prunes.is_some() })
    }

    pub(crate) fn is_certain(&self) -> bool {
        match self {
            Self::Teardown(Teardown { is_certain, .. })
            | Self::Forced { is_certain, .. }
            | Self::Pruned { is_certain, .. } => *is_certain,
        }
    }
}

impl fmt::Display for RemovalCause {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = if self.is_certain() { "deletes" } else { "may delete" };
        match self {
            Self::Teardown(teardown) => write!(formatter, "{teardown}"),
            Self::Forced { tool, kind, .. } => write!(formatter, "{tool} {verb} the {kind} to force the change"),
            Self::Pruned { tool, kind, .. } => {
                write!(formatter, "the {kind} leaves the manifests, so {tool} {verb} it")
            }
        }
    }
}

impl<'a> Scene<'a> {
    pub(super) fn deployment_facts_of_change(&self) -> Option<&'a Transition> {
        self.before?.transition
    }

    pub(crate) fn workload_relocation(&self) -> Option<Relocation> {
        self.deployment_facts_of_change()?.relocation
    }

    pub(crate) fn deployer_settings_for_object(&self, object: &Value) -> DeployOptions {
        self.deployment_facts_of_change()
            .map(|transition| transition.applier)
            .unwrap_or_default()
            .with_overrides_from_annotations(object)
    }

    /// Lists the old and new versions of the workload and of its related objects. The list is empty if an operator
    /// manages the workload.
    pub(crate) fn list_old_and_new_object_versions(&self) -> Vec<ObjectVersions<'a>> {
        let mut updates = Vec::new();
        let Some(old_scene) = self.scene_before_change() else { return updates };
        if self.is_workload_removed() || self.workload_relocation().is_some() || self.custom_resource_kind().is_some() {
            return updates;
        }
        if self.is_workload_updated_in_place() {
            updates.push(ObjectVersions { old: old_scene.object(), new: self.object() });
        }
        let secrets = self
            .deployment_facts_of_change()
            .map(|transition| transition.changed_secrets.as_slice())
            .unwrap_or_default();
        for name in self.list_related_object_refs().iter().chain(secrets) {
            if let (Some(old), Some(new)) =
                (old_scene.find_own_version_of_object(name), self.find_own_version_of_object(name))
            {
                updates.push(ObjectVersions { old, new });
            }
        }
        updates
    }

    /// Lists the changes from `old` to `new` that the API server may refuse, given the deployment tool's apply mode.
    pub(crate) fn list_api_server_refusals(&self, old: &Value, new: &Value) -> Vec<RefusedChange> {
        let mode = self.deployer_settings_for_object(new).mode;
        let mut refusals = list_changes_api_server_would_reject(old, new);
        refusals.retain(|refusal| match refusal.cause {
            RefusalCause::StoredDefault => mode != ApplyMode::Replace,
            RefusalCause::StoredDefaultOnServerSide => matches!(mode, ApplyMode::ServerSide | ApplyMode::Unknown),
            _ => true,
        });
        refusals
    }

    pub(crate) fn is_refusal_certain(&self, refusal: &RefusedChange, new: &Value) -> bool {
        match refusal.cause {
            RefusalCause::ChosenByCluster => false,
            RefusalCause::StoredDefaultOnServerSide => {
                self.deployer_settings_for_object(new).mode == ApplyMode::ServerSide
            }
            _ => true,
        }
    }

    /// Finds the reason why the deployment tool deletes an object. `new` is `None` if the change removes the object
    /// from the manifests.
    pub(crate) fn find_removal_by_deployer(&self, old: &Value, new: Option<&Value>) -> Option<RemovalCause> {
        let teardown = self.find_deployer_teardown();
        let own = match new {
            Some(new) => self.find_forced_recreation(old, new),
            // After a teardown, the new owner of the manifests never managed the object, and so does not prune it.
            None if teardown.is_some() => None,
            None => RemovalCause::from_pruning(self.deployment_facts_of_change()?.applier, old),
        };
        match teardown {
            Some(teardown)
                if !teardown.tool.keeps_object_when_uninstalling(old) && (teardown.is_certain || own.is_none()) =>
            {
                Some(RemovalCause::Teardown(teardown))
            }
            _ => own,
        }
    }

    /// Finds the reason why the deployment tool deletes the old workload.
    pub(crate) fn find_removal_of_old_workload(&self) -> Option<RemovalCause> {
        self.find_removal_by_deployer(self.before?.object, self.is_workload_updated_in_place().then(|| self.object()))
    }

    fn find_deployer_teardown(&self) -> Option<Teardown> {
        let transition = self.deployment_facts_of_change()?;
        if transition.teardown.is_none() && transition.applier.on_refusal == RefusedUpdateAction::Reinstall {
            for ObjectVersions { old, new } in self.list_old_and_new_object_versions() {
                if self.list_api_server_refusals(old, new).iter().any(|refusal| self.is_refusal_certain(refusal, new)) {
                    return Some(Teardown {
                        tool: DeployTool::Helm,
                        cause: TeardownCause::FailedUpgrade,
                        is_certain: true,
                    });
                }
            }
        }
        transition.teardown.clone()
    }

    fn find_forced_recreation(&self, old: &Value, new: &Value) -> Option<RemovalCause> {
        // Since version 3.4, Argo CD also honours the sync options on the live object.
        let live = self.deployer_settings_for_object(old);
        let applier = if live.recreates_object_at_every_sync() { live } else { self.deployer_settings_for_object(new) };
        if applier.on_refusal != RefusedUpdateAction::Force || self.custom_resource_kind().is_some() {
            return None;
        }
        let refusals = self.list_api_server_refusals(old, new);
        let is_certain = applier.recreates_object_at_every_sync()
            || refusals.iter().any(|refusal| self.is_refusal_certain(refusal, new));
        if !is_certain && refusals.is_empty() {
            return None;
        }
        Some(RemovalCause::Forced { tool: applier.tool, kind: old["kind"].as_str()?.to_owned(), is_certain })
    }
}
