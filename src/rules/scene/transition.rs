//! Describes how a change of manifests reaches the cluster: which tool applies it, and which objects that tool deletes.
//!
//! Sources: Flux, "Kustomization" and "Helm Releases"; Argo CD, "Sync Options"; Helm, "Chart Development Tips and Tricks".

use std::fmt;
use std::sync::Arc;

use serde_json::Value;

use crate::kubernetes::{ObjectRef, string_in_map};

/// The tool that applies a workload's manifests.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum DeployTool {
    #[default]
    Unknown,
    /// Helm, run directly or by a Flux HelmRelease.
    Helm,
    /// A Flux Kustomization.
    Flux,
    Argo,
}

/// The method by which a deployment tool sends an update to the API server.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum ApplyMode {
    #[default]
    Unknown,
    ClientSide,
    ServerSide,
    /// The whole object is replaced, so fields that the API server had defaulted are not kept.
    Replace,
}

/// The action that a deployment tool takes when the API server refuses its update.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum RefusedUpdateAction {
    #[default]
    Stop,
    /// The tool deletes the object and creates it again.
    Force,
    /// The tool uninstalls the Helm release and installs it again.
    Reinstall,
}

/// A deployment tool (Helm, Flux or Argo CD) with the options that decide how it applies and deletes objects.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct DeployOptions {
    pub(crate) tool: DeployTool,
    pub(crate) mode: ApplyMode,
    pub(crate) on_refusal: RefusedUpdateAction,
    /// True if the tool deletes objects that are removed from the manifests; `None` if the files don't show this.
    pub(crate) prunes: Option<bool>,
}

/// The deletion of all objects of a Helm release, a Flux Kustomization or an Argo CD Application.
#[derive(Debug, Clone)]
pub(crate) struct Teardown {
    pub(crate) tool: DeployTool,
    pub(crate) cause: TeardownCause,
    pub(crate) is_certain: bool,
}

#[derive(Debug, Clone)]
pub(crate) enum TeardownCause {
    /// A field that identifies the Helm release changes, so Flux uninstalls it. The string names the field for the
    /// message.
    ReleaseIdentityChanged(&'static str),
    /// The object that used to deploy the workload, such as a Flux Kustomization, no longer deploys it.
    OwnerGone(ObjectRef),
    FailedUpgrade,
}

/// A move of a workload to another namespace or cluster that the workload's own manifests don't show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Relocation {
    Namespace,
    Cluster,
}

/// The way in which a step replaces a workload's Pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PodReplacement {
    /// The Pod template changes, and the controller follows its update strategy.
    Rollout,
    /// The Pods are deleted one at a time. No update strategy applies to that.
    Deletion,
}

/// The facts about a workload's update that show only when the old and the new revision of the repository are compared.
#[derive(Debug, Default)]
pub(crate) struct Transition {
    pub(crate) applier: DeployOptions,
    pub(crate) teardown: Option<Teardown>,
    pub(crate) relocation: Option<Relocation>,
    /// `None` if the Pods keep running.
    pub(crate) replacement: Option<PodReplacement>,
    /// The Secrets that the Pods use and that the update changes. Values that a Helm chart generates randomly don't
    /// count.
    pub(crate) changed_secrets: Vec<ObjectRef>,
    /// The passwords that are known to change, each as the name of a Secret and its key.
    pub(crate) changed_passwords: Vec<(String, String)>,
    pub(crate) dropped_objects: Vec<DroppedObject>,
}

/// The workload's Namespace or one of its claims, if the change removes that object from the manifests that deployed
/// it.
#[derive(Debug)]
pub(crate) struct DroppedObject {
    pub(crate) name: ObjectRef,
    pub(crate) object: Arc<Value>,
    pub(crate) applier: DeployOptions,
}

impl DeployOptions {
    /// Returns these options with the overrides from the Flux and Argo CD annotations of `object` applied.
    pub(crate) fn with_overrides_from_annotations(mut self, object: &Value) -> Self {
        if matches!(self.tool, DeployTool::Flux | DeployTool::Unknown)
            && has_flux_annotation_or_label(object, "force", "enabled")
        {
            self = Self {
                tool: DeployTool::Flux,
                mode: ApplyMode::ServerSide,
                on_refusal: RefusedUpdateAction::Force,
                ..self
            };
        }
        if matches!(self.tool, DeployTool::Argo | DeployTool::Unknown) {
            if has_argo_sync_option(object, "Force=true") {
                self = Self { tool: DeployTool::Argo, on_refusal: RefusedUpdateAction::Force, ..self };
            }
            if has_argo_sync_option(object, "Replace=true") {
                self.mode = ApplyMode::Replace;
            } else if has_argo_sync_option(object, "ServerSideApply=true") {
                self.mode = ApplyMode::ServerSide;
            } else if has_argo_sync_option(object, "ServerSideApply=false") {
                self.mode = ApplyMode::ClientSide;
            }
            if self.prunes == Some(false) && has_argo_sync_option(object, "Prune=true") {
                self.prunes = None;
            }
        }
        self
    }

    /// Returns true if each sync deletes and recreates the object, as `kubectl replace --force` does.
    pub(crate) fn recreates_object_at_every_sync(self) -> bool {
        self.on_refusal == RefusedUpdateAction::Force && self.mode == ApplyMode::Replace
    }
}

impl DeployTool {
    /// Returns true if `object` has an annotation that stops this tool from deleting it when it is removed from the
    /// manifests.
    pub(crate) fn keeps_object_when_pruning(self, object: &Value) -> bool {
        match self {
            Self::Helm => has_helm_keep_annotation(object),
            Self::Flux => {
                has_flux_annotation_or_label(object, "prune", "disabled")
                    || has_flux_annotation_or_label(object, "reconcile", "disabled")
                    || has_flux_annotation_or_label(object, "ssa", "ignore")
            }
            Self::Argo => has_argo_sync_option(object, "Prune=false") || has_argo_sync_option(object, "Prune=confirm"),
            Self::Unknown => {
                [Self::Helm, Self::Flux, Self::Argo].iter().any(|tool| tool.keeps_object_when_pruning(object))
            }
        }
    }

    /// Returns true if `object` has an annotation that stops this tool from deleting it in a [`Teardown`].
    pub(crate) fn keeps_object_when_uninstalling(self, object: &Value) -> bool {
        match self {
            Self::Argo => has_argo_sync_option(object, "Delete=false") || has_helm_keep_annotation(object),
            _ => self.keeps_object_when_pruning(object),
        }
    }

    /// Returns the annotation that stops this tool from deleting an object, both when pruning and in a [`Teardown`].
    pub(crate) fn annotation_that_prevents_deletion(self) -> Option<&'static str> {
        match self {
            Self::Helm => Some("helm.sh/resource-policy: keep"),
            Self::Flux => Some("kustomize.toolkit.fluxcd.io/prune: disabled"),
            Self::Argo => Some("argocd.argoproj.io/sync-options: Prune=false,Delete=false"),
            Self::Unknown => None,
        }
    }
}

impl fmt::Display for DeployTool {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Helm => "Helm",
            Self::Flux => "Flux",
            Self::Argo => "Argo CD",
            Self::Unknown => "your deployment tool",
        })
    }
}

impl fmt::Display for Relocation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Namespace => "namespace",
            Self::Cluster => "cluster",
        })
    }
}

impl fmt::Display for Teardown {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.cause {
            TeardownCause::ReleaseIdentityChanged(changed_field) => {
                write!(formatter, "Flux uninstalls the release, because its {changed_field} changes")
            }
            TeardownCause::FailedUpgrade => {
                formatter.write_str("Flux uninstalls the release when its upgrade is refused")
            }
            TeardownCause::OwnerGone(owner) => {
                let verb = if self.is_certain { "deletes" } else { "may delete" };
                write!(formatter, "{owner} no longer deploys the server, so {} {verb} its objects", self.tool)
            }
        }
    }
}

fn has_helm_keep_annotation(object: &Value) -> bool {
    string_in_map(object, "/metadata/annotations", "helm.sh/resource-policy") == Some("keep")
}

fn has_flux_annotation_or_label(object: &Value, name: &str, value: &str) -> bool {
    let key = format!("kustomize.toolkit.fluxcd.io/{name}");
    let mut written =
        ["/metadata/annotations", "/metadata/labels"].into_iter().filter_map(|map| string_in_map(object, map, &key));
    written.any(|written| written.eq_ignore_ascii_case(value))
}

fn has_argo_sync_option(object: &Value, option: &str) -> bool {
    let options = string_in_map(object, "/metadata/annotations", "argocd.argoproj.io/sync-options").unwrap_or_default();
    options.split(',').any(|written| written.trim() == option)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{DeployOptions, DeployTool, RefusedUpdateAction};

    #[test]
    fn a_tool_ignores_the_annotations_of_other_tools() {
        let for_flux = json!({"metadata": {"labels": {"kustomize.toolkit.fluxcd.io/force": "Enabled"}}});
        let for_argo =
            json!({"metadata": {"annotations": {"argocd.argoproj.io/sync-options": "Prune=false, Force=true"}}});
        for (tool, expected) in [
            (DeployTool::Unknown, [true, true]),
            (DeployTool::Flux, [true, false]),
            (DeployTool::Argo, [false, true]),
            (DeployTool::Helm, [false, false]),
        ] {
            let applier = DeployOptions { tool, ..DeployOptions::default() };
            let forces = [&for_flux, &for_argo]
                .map(|object| applier.with_overrides_from_annotations(object).on_refusal == RefusedUpdateAction::Force);
            assert_eq!(forces, expected, "{tool}");
        }
        assert!(
            DeployTool::Argo.keeps_object_when_pruning(&for_argo)
                && !DeployTool::Argo.keeps_object_when_uninstalling(&for_argo)
        );
    }
}
