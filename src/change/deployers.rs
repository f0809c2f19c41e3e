//! Reads how Helm, Flux or Argo CD applies a change, and whether the tool first deletes all objects that it has
//! deployed.
//!
//! The fields that identify a Helm release follow `ReleaseTargetChanged` in fluxcd/helm-controller.

use serde_json::Value;

use super::side::ProjectState;
use crate::kubernetes::{array_at, may_be_same_namespace, text_at};
use crate::manifests::{DeployingObject, InstalledRelease, ManifestSet};
use crate::rules::{ApplyMode, DeployOptions, DeployTool, RefusedUpdateAction, Teardown, TeardownCause};

const HELM_RELEASE_GROUP: &str = "helm.toolkit.fluxcd.io";

/// The Helm release and the chain of GitOps objects (deployers) through which a workload reaches one cluster.
#[derive(Default)]
pub(super) struct DeployerChain<'a> {
    pub(super) release: Option<InstalledRelease>,
    /// The object that deploys the workload, such as a HelmRelease, then the object that deploys that one, and so on.
    pub(super) chain: Vec<DeployingObject<'a>>,
}

impl<'a> DeployerChain<'a> {
    /// Lists each chain that deploys `file`. The result is never empty.
    pub(super) fn list_for_file(set: &ManifestSet, file: &str, side: &ProjectState<'a>) -> Vec<Self> {
        let release = side.owners.find_installed_release_that_rendered_set(set);
        side.owners
            .list_chains_of_deployers_from_file_upwards(set, file)
            .into_iter()
            .map(|chain| Self { release: release.clone(), chain })
            .collect()
    }

    fn without_direct_deployer(&self) -> Self {
        Self { release: None, chain: self.chain.iter().skip(1).copied().collect() }
    }

    /// Counts the objects at the start of both chains that have the same names.
    pub(super) fn count_common_prefix(&self, other: &DeployerChain) -> usize {
        self.chain.iter().zip(&other.chain).take_while(|(own, other)| own.has_same_kind_and_name(**other)).count()
    }

    pub(super) fn apply_settings(&self) -> DeployOptions {
        match self.chain.first() {
            Some(owner) => read_apply_settings(owner.object()),
            None if self.release.is_some() => read_helm_apply_settings(&Value::Null),
            None => DeployOptions::default(),
        }
    }

    /// Returns the apply settings for a removed workload. If its GitOps object is removed too, pruning is off.
    pub(super) fn apply_settings_for_removed_workload(&self, new: &ProjectState) -> DeployOptions {
        let is_gone =
            self.chain.first().is_some_and(|owner| new.owners.list_with_same_kind_and_name(*owner).is_empty());
        if is_gone { DeployOptions { prunes: Some(false), ..self.apply_settings() } } else { self.apply_settings() }
    }

    /// Finds the ApplicationSet that no longer generates the workload's Application.
    pub(super) fn find_application_set_that_dropped_application(
        &self,
        new: &ProjectState,
    ) -> Option<DeployingObject<'a>> {
        let owner = *self.chain.first().filter(|owner| owner.document.name.kind == "ApplicationSet")?;
        let name = text_at(self.release.as_ref()?.application.as_deref()?, "/metadata/name");
        let mut applications =
            new.owners.list_installed_releases().into_iter().filter_map(|release| release.application);
        applications.all(|application| text_at(&application, "/metadata/name") != name).then_some(owner)
    }
}

/// Detects that the change makes the workload's old GitOps object delete everything that it deployed. That object may
/// itself be deleted by its parent in the chain.
pub(super) fn find_cascading_deletion(
    old_chain: &DeployerChain,
    new_chain: &DeployerChain,
    old: &ProjectState,
    new: &ProjectState,
) -> Option<Teardown> {
    if let Some(teardown) = find_cascading_deletion_by_direct_deployer(old_chain, new_chain, old, new) {
        return Some(teardown);
    }
    let object = old_chain.chain.first()?.object();
    let parent = find_cascading_deletion_by_direct_deployer(
        &old_chain.without_direct_deployer(),
        &new_chain.without_direct_deployer(),
        old,
        new,
    )?;
    if parent.tool.keeps_object_when_uninstalling(object) || !deletion_cascades(object) {
        return None;
    }
    Some(Teardown { tool: read_apply_settings(object).tool, ..parent })
}

fn find_cascading_deletion_by_direct_deployer(
    old_chain: &DeployerChain,
    new_chain: &DeployerChain,
    old: &ProjectState,
    new: &ProjectState,
) -> Option<Teardown> {
    let owner = *old_chain.chain.first()?;
    let (name, object) = (&owner.document.name, owner.object());
    if old_chain.count_common_prefix(new_chain) > 0 {
        let (HELM_RELEASE_GROUP, Some(old), Some(new)) = (name.group(), &old_chain.release, &new_chain.release) else {
            return None;
        };
        let cause = TeardownCause::ReleaseIdentityChanged(name_changed_release_identity_field(old, new)?);
        return Some(Teardown { tool: DeployTool::Helm, cause, is_certain: true });
    }
    let DeployOptions { tool, prunes, .. } = read_apply_settings(object);
    let parent = old_chain.without_direct_deployer().apply_settings();
    // Objects are counted, because another environment may have an object of the same name.
    let is_deleted = new.owners.list_with_same_kind_and_name(owner).len()
        < old.owners.list_with_same_kind_and_name(owner).len()
        || (tool == DeployTool::Helm && !new_chain.chain.is_empty());
    let takes_objects_along = if is_deleted {
        parent.prunes != Some(false) && !parent.tool.keeps_object_when_pruning(object) && deletion_cascades(object)
    } else {
        !new_chain.chain.is_empty() && prunes == Some(true)
    };
    // Flux and Argo CD keep an object that its new owner has applied in time. Helm always deletes it.
    let is_certain = tool == DeployTool::Helm && parent.prunes == Some(true);
    takes_objects_along.then(|| Teardown { tool, cause: TeardownCause::OwnerGone(name.clone()), is_certain })
}

/// Finds the deletion of an Application that its ApplicationSet no longer generates.
pub(super) fn find_deletion_of_dropped_application(old_chain: &DeployerChain, new: &ProjectState) -> Option<Teardown> {
    let owner = old_chain.find_application_set_that_dropped_application(new)?;
    let set = new.owners.list_with_same_kind_and_name(owner).first()?.object();
    if matches!(text_at(set, "/spec/syncPolicy/applicationsSync"), "create-only" | "create-update")
        || !deletion_cascades(owner.object())
    {
        return None;
    }
    let cause = TeardownCause::OwnerGone(owner.document.name.clone());
    Some(Teardown { tool: DeployTool::Argo, cause, is_certain: true })
}

/// Names the part of a HelmRelease's identity that changes, such as `target namespace`; `None` if none does.
fn name_changed_release_identity_field(old: &InstalledRelease, new: &InstalledRelease) -> Option<&'static str> {
    let objects = [old.installer.as_deref()?, new.installer.as_deref()?];
    let moves = |field: &str| {
        let [from, to] = objects.map(|object| match text_at(object, field) {
            "" => text_at(object, "/metadata/namespace"),
            written => written,
        });
        !may_be_same_namespace(from, to)
    };
    if moves("/spec/storageNamespace") {
        Some("storage namespace")
    } else if moves("/spec/targetNamespace") {
        Some("target namespace")
    } else if old.name != new.name {
        Some("name")
    } else if old.chart != new.chart && text_at(objects[1], "/spec/upgrade/chartNameChangeStrategy") != "InPlaceUpdate"
    {
        Some("chart's name")
    } else {
        None
    }
}

/// Returns true if deleting a HelmRelease, Kustomization or Argo CD object also deletes the objects that it has
/// deployed.
pub(super) fn deletion_cascades(deployer: &Value) -> bool {
    let spec = &deployer["spec"];
    match text_at(deployer, "/kind") {
        "Application" | "ApplicationSet" => {
            requests_argo_cascading_deletion(deployer) && !has_delete_false_option(deployer)
        }
        _ if spec["suspend"] == true => false,
        "Kustomization" => match text_at(spec, "/deletionPolicy") {
            "" | "MirrorPrune" => spec["prune"] == true,
            policy => policy != "Orphan",
        },
        _ => true,
    }
}

/// Returns true if only the `Delete=false` of a whole Application keeps its objects when it is deleted.
pub(super) fn relies_on_delete_option(deployer: &Value) -> bool {
    has_delete_false_option(deployer) && requests_argo_cascading_deletion(deployer)
}

fn requests_argo_cascading_deletion(deployer: &Value) -> bool {
    let spec = &deployer["spec"];
    if deployer["kind"] == "ApplicationSet" {
        return spec["syncPolicy"]["preserveResourcesOnDeletion"] != true
            || has_argo_resources_finalizer(&spec["template"]);
    }
    has_argo_resources_finalizer(deployer)
}

fn has_delete_false_option(deployer: &Value) -> bool {
    let application = if deployer["kind"] == "ApplicationSet" { &deployer["spec"]["template"] } else { deployer };
    has_sync_option(&application["spec"]["syncPolicy"], "Delete=false")
}

fn has_argo_resources_finalizer(application: &Value) -> bool {
    let mut finalizers = array_at(application, "/metadata/finalizers").iter().filter_map(Value::as_str);
    finalizers.any(|finalizer| finalizer.starts_with("resources-finalizer.argocd.argoproj.io"))
}

fn has_sync_option(sync_policy: &Value, option: &str) -> bool {
    array_at(sync_policy, "/syncOptions").iter().any(|written| written == option)
}

pub(super) fn read_apply_settings(deployer: &Value) -> DeployOptions {
    let spec = &deployer["spec"];
    match text_at(deployer, "/kind") {
        "Kustomization" => DeployOptions {
            tool: DeployTool::Flux,
            mode: ApplyMode::ServerSide,
            on_refusal: if spec["force"] == true { RefusedUpdateAction::Force } else { RefusedUpdateAction::Stop },
            prunes: Some(spec["prune"] == true),
        },
        "Application" => read_argo_apply_settings(&spec["syncPolicy"]),
        "ApplicationSet" => read_argo_apply_settings(&spec["template"]["spec"]["syncPolicy"]),
        _ => read_helm_apply_settings(&spec["upgrade"]),
    }
}

fn read_argo_apply_settings(sync_policy: &Value) -> DeployOptions {
    let has = |option: &str| has_sync_option(sync_policy, option);
    let mode = if has("Replace=true") {
        ApplyMode::Replace
    } else if has("ServerSideApply=true") {
        ApplyMode::ServerSide
    } else {
        ApplyMode::ClientSide
    };
    let prunes = if has("Prune=false") || has("Prune=confirm") {
        Some(false)
    } else {
        // Without automated pruning the result is unknown, because a manual sync may prune too.
        (sync_policy["automated"]["prune"] == true).then_some(true)
    };
    DeployOptions { tool: DeployTool::Argo, mode, on_refusal: RefusedUpdateAction::Stop, prunes }
}

fn read_helm_apply_settings(upgrade_spec: &Value) -> DeployOptions {
    let mode = match text_at(upgrade_spec, "/serverSideApply") {
        "enabled" => ApplyMode::ServerSide,
        "disabled" => ApplyMode::ClientSide,
        _ => ApplyMode::Unknown,
    };
    let remediation = &upgrade_spec["remediation"];
    let remediates = remediation["retries"].as_i64().unwrap_or(0) != 0 || remediation["remediateLastFailure"] == true;
    let uninstalls = remediation["strategy"] == "uninstall" && upgrade_spec["strategy"]["name"] != "RetryOnFailure";
    let on_refusal = if remediates && uninstalls { RefusedUpdateAction::Reinstall } else { RefusedUpdateAction::Stop };
    DeployOptions { tool: DeployTool::Helm, mode, on_refusal, prunes: Some(true) }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::deletion_cascades;

    #[test]
    fn deletion_cascades_according_to_kind_and_spec() {
        for (kind, spec, expected) in [
            ("HelmRelease", json!({}), true),
            ("HelmRelease", json!({"suspend": true}), false),
            ("Kustomization", json!({"prune": true}), true),
            ("Kustomization", json!({"prune": true, "deletionPolicy": "Orphan"}), false),
            ("Kustomization", json!({"prune": false, "deletionPolicy": "Delete"}), true),
            ("Application", json!({}), false),
            ("ApplicationSet", json!({}), true),
        ] {
            assert_eq!(deletion_cascades(&json!({"kind": kind, "spec": spec})), expected, "{kind} {spec}");
        }
    }
}
