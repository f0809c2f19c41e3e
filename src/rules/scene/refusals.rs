//! Finds the objects that a change can't update in place, because the API server refuses the update or the deployment
//! tool deletes the object.

use std::fmt;

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{RefusalCause, RefusedChange, list_refused_changes};
use crate::rules::transition::{Applier, ApplyMode, OnRefusal, Relocation, Teardown, TeardownCause, Tool, Transition};

/// The versions of one object before and after a change.
pub(crate) struct Update<'a> {
    pub(crate) old: &'a Value,
    pub(crate) new: &'a Value,
}

/// The reason why a deployment tool, such as Helm or Argo CD, deletes an object.
#[derive(Debug, Clone)]
pub(crate) enum Removal {
    Teardown(Teardown),
    /// The deployment tool deletes and recreates the object to force the change.
    Forced {
        tool: Tool,
        kind: String,
        is_certain: bool,
    },
    /// The deployment tool prunes the object, because it was removed from the manifests.
    Pruned {
        tool: Tool,
        kind: String,
        is_certain: bool,
    },
}

impl Removal {
    /// Returns the removal of an object that is no longer in the manifests; `None` if the deployment tool does not
    /// prune it.
    pub(super) fn by_pruning(applier: Applier, object: &Value) -> Option<Self> {
        let (tool, prunes) = (applier.tool, applier.for_object(object).prunes);
        if prunes == Some(false) || tool.spares_at_pruning(object) {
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

impl fmt::Display for Removal {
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
    pub(super) fn transition(&self) -> Option<&'a Transition> {
        self.before?.transition
    }

    pub(crate) fn relocation(&self) -> Option<Relocation> {
        self.transition()?.relocation
    }

    pub(crate) fn applier_of(&self, object: &Value) -> Applier {
        self.transition().map(|transition| transition.applier).unwrap_or_default().for_object(object)
    }

    /// Lists the old and new versions of the workload and of its related objects. The list is empty if an operator
    /// manages the workload.
    pub(crate) fn list_updates(&self) -> Vec<Update<'a>> {
        let mut updates = Vec::new();
        let Some(old_scene) = self.old_scene() else { return updates };
        if self.is_removed() || self.relocation().is_some() || self.operator_kind().is_some() {
            return updates;
        }
        if self.is_updated() {
            updates.push(Update { old: old_scene.object(), new: self.object() });
        }
        let secrets = self.transition().map(|transition| transition.secrets.as_slice()).unwrap_or_default();
        for name in self.name_neighbours().iter().chain(secrets) {
            if let (Some(old), Some(new)) = (old_scene.find_counterpart(name), self.find_counterpart(name)) {
                updates.push(Update { old, new });
            }
        }
        updates
    }

    /// Lists the changes from `old` to `new` that the API server may refuse, given the deployment tool's apply mode.
    pub(crate) fn list_refusals(&self, old: &Value, new: &Value) -> Vec<RefusedChange> {
        let mode = self.applier_of(new).mode;
        let mut refusals = list_refused_changes(old, new);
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
            RefusalCause::StoredDefaultOnServerSide => self.applier_of(new).mode == ApplyMode::ServerSide,
            _ => true,
        }
    }

    /// Finds the reason why the deployment tool deletes an object. `new` is `None` if the change removes the object
    /// from the manifests.
    pub(crate) fn find_removal(&self, old: &Value, new: Option<&Value>) -> Option<Removal> {
        let teardown = self.find_teardown();
        let own = match new {
            Some(new) => self.find_forcing(old, new),
            // After a teardown, the new owner of the manifests never managed the object, and so does not prune it.
            None if teardown.is_some() => None,
            None => Removal::by_pruning(self.transition()?.applier, old),
        };
        match teardown {
            Some(teardown) if !teardown.tool.spares_at_teardown(old) && (teardown.is_certain || own.is_none()) => {
                Some(Removal::Teardown(teardown))
            }
            _ => own,
        }
    }

    /// Finds the reason why the deployment tool deletes the old workload.
    pub(crate) fn find_own_removal(&self) -> Option<Removal> {
        self.find_removal(self.before?.object, self.is_updated().then(|| self.object()))
    }

    fn find_teardown(&self) -> Option<Teardown> {
        let transition = self.transition()?;
        if transition.teardown.is_none() && transition.applier.on_refusal == OnRefusal::Reinstall {
            for Update { old, new } in self.list_updates() {
                if self.list_refusals(old, new).iter().any(|refusal| self.is_refusal_certain(refusal, new)) {
                    return Some(Teardown { tool: Tool::Helm, cause: TeardownCause::FailedUpgrade, is_certain: true });
                }
            }
        }
        transition.teardown.clone()
    }

    fn find_forcing(&self, old: &Value, new: &Value) -> Option<Removal> {
        // Since version 3.4, Argo CD also honours the sync options on the live object.
        let live = self.applier_of(old);
        let applier = if live.always_recreates() { live } else { self.applier_of(new) };
        if applier.on_refusal != OnRefusal::Force || self.operator_kind().is_some() {
            return None;
        }
        let refusals = self.list_refusals(old, new);
        let is_certain =
            applier.always_recreates() || refusals.iter().any(|refusal| self.is_refusal_certain(refusal, new));
        if !is_certain && refusals.is_empty() {
            return None;
        }
        Some(Removal::Forced { tool: applier.tool, kind: old["kind"].as_str()?.to_owned(), is_certain })
    }
}
