//! A change that the API server refuses.

use serde_json::Value;

use crate::kubernetes::{CLAIM_SIZE, ObjectRef, Place, RefusedChange, field, list_refused_changes};
use crate::rules::before::ChangeHarm;
use crate::rules::finding::{Fix, Severity};
use crate::rules::info::{Doors, FixSafety};
use crate::rules::profile::{Profiles, WARN};
use crate::rules::registry::rule;
use crate::rules::rule::SceneRule;
use crate::rules::scene::Scene;
use crate::rules::violation::Violation;

rule! {
    /// A change touches a field that the API server won't change
    ///
    /// ## What it checks
    /// `check --before` compares the workload, its claims, its Services and its ConfigMaps with their earlier state.
    ///
    /// | kind | fields that can't change |
    /// |---|---|
    /// | StatefulSet | `selector`, `serviceName`, `podManagementPolicy`, and all of `volumeClaimTemplates`, their labels too; an omitted `updateStrategy` can't simply become `OnDelete` |
    /// | Deployment, DaemonSet, ReplicaSet | `selector` |
    /// | Pod | the `spec`, except for images, tolerations, scheduling gates and the deadline |
    /// | PersistentVolumeClaim | the access modes, class, volume mode, volume, data source and selector; the size can only grow |
    /// | Service | `clusterIP`, also to `None`, and `loadBalancerClass` |
    /// | ConfigMap with `immutable: true` | its data |
    ///
    /// Writing out a default is no change. Naming a class, volume or address for the first time is low, because the cluster may have
    /// chosen the same one. A workload, Service or ConfigMap passes if its annotations tell Argo CD or Flux to force the change.
    /// Operators' resources are not checked.
    ///
    /// ## Why it matters
    /// The deployment stops halfway. The other objects of the release are already updated, so a Service may select no Pod.
    ///
    /// ## Fails
    /// ```yaml
    /// # before
    /// set: {serviceName: cache}
    /// ---
    /// # after
    /// set: {serviceName: cache-headless}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// # before
    /// set: {serviceName: cache}
    /// ---
    /// # after
    /// set: {serviceName: cache, podManagementPolicy: OrderedReady}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: the object has to be deleted and created again. The finding says how to keep the data meanwhile.
    ///
    /// ## Sources
    /// Tried with the API server of Kubernetes 1.34.
    pub(crate) struct ImmutableFieldChanged = RuleInfo {
        id: "immutable-field-changed",
        group: "changes",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        doors: Doors::CHANGED_FILES,
        needs: &["NetworkPolicy"],
        since: (0, 4),
    }
    RuleTraits {
        change_harm: Some(ChangeHarm::Refused),
    }
}

impl SceneRule for ImmutableFieldChanged {
    fn check(&self, scene: &Scene, findings: &mut Vec<Violation>) {
        let Some(old_scene) = scene.old_scene() else { return };
        if scene.is_removed() || scene.operator_kind().is_some() {
            return;
        }
        if scene.is_updated() {
            compare(scene, old_scene.object(), scene.object(), findings);
        }
        for name in scene.name_neighbours() {
            if let (Some(old), Some(new)) = (old_scene.find_counterpart(&name), scene.find_counterpart(&name)) {
                compare(scene, old, new, findings);
            }
        }
    }
}

fn compare(scene: &Scene, old: &Value, new: &Value, findings: &mut Vec<Violation>) {
    let object = ObjectRef::of(new);
    // A claim that is created again is empty.
    if is_forced(new) && object.kind != "PersistentVolumeClaim" {
        return;
    }
    for change in list_refused_changes(old, new) {
        let field = change.field.trim_start_matches('/').replace('/', ".");
        let verb = if change.field == CLAIM_SIZE { "lower" } else { "change" };
        let mut message = format!("the API server refuses to {verb} {field} of {} {}", object.kind, object.name);
        let mut severity = Severity::High;
        if !change.is_certain {
            message.push_str(", unless the cluster has already chosen this value");
            severity = Severity::Low;
        }
        let subject = format!("{}/{}/{field}", object.kind, object.name);
        let fix = Fix::display(advise(&object.kind, &change));
        let place = Place::new(object.clone(), change.at);
        findings.push(
            ImmutableFieldChanged::finding(scene.workload(), &subject, place, message).severity(severity).fix(fix),
        );
    }
}

/// Returns true if the deployer deletes the object and creates it again.
fn is_forced(object: &Value) -> bool {
    let annotation = |key| field(object, "/metadata/annotations", key).unwrap_or_default();
    annotation("argocd.argoproj.io/sync-options").contains("Force=true")
        || annotation("kustomize.toolkit.fluxcd.io/force").eq_ignore_ascii_case("enabled")
}

fn advise(kind: &str, change: &RefusedChange) -> &'static str {
    match (kind, change.field) {
        ("StatefulSet", _) if change.at.as_str().ends_with(CLAIM_SIZE) => {
            "to grow, enlarge each claim with `kubectl edit`, delete the StatefulSet with `--cascade=orphan`, and then apply; \
             a claim can't shrink"
        }
        ("StatefulSet", "/spec/selector") => {
            "keep the selector; or give the running Pods the new labels, delete the StatefulSet with `--cascade=orphan`, and then apply"
        }
        ("StatefulSet", "/spec/updateStrategy") => {
            "write `rollingUpdate: null` beside the type, which removes the stored default"
        }
        ("StatefulSet", _) => {
            "keep the field; or delete the StatefulSet with `--cascade=orphan`, which leaves its Pods and claims as they are, \
             and then apply"
        }
        ("PersistentVolumeClaim", _) => "keep the field; or create a claim with another name, and copy the data to it",
        ("Service", _) => {
            "add a second Service and move the clients to it; or delete the Service before you apply, which breaks its connections"
        }
        ("ConfigMap", _) => "put the new data into a ConfigMap with another name",
        _ => "keep the field; or delete the workload before you apply, which stops the server",
    }
}
