//! A change that the API server refuses.

use serde_json::{Value, json};

use crate::kubernetes::{
    CLAIM_SIZE, FieldConflict, ObjectRef, Place, Pointer, RefusalCause, RefusedChange, array_at, quote_for_shell,
    text_at,
};
use crate::rules::advice::precaution::name_for_deletion;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::Scene;
use crate::rules::scene::before::ChangeHarm;
use crate::rules::scene::transition::DeployTool;

rule! {
    /// A change touches a field that the API server won't change
    ///
    /// ## What it checks
    /// `check --before` compares the workload, its claims, Services, ConfigMaps and Secrets with their earlier state.
    ///
    /// | kind | fields that can't change |
    /// |---|---|
    /// | StatefulSet | `selector`, `serviceName`, `podManagementPolicy`, and all of `volumeClaimTemplates`, their labels too |
    /// | Deployment, DaemonSet, ReplicaSet | `selector` |
    /// | Pod | the `spec`, except for images, more tolerations, fewer scheduling gates and a shorter deadline |
    /// | PersistentVolumeClaim | the access modes, class, volume mode, volume, data source, limit and selector; the size can only grow |
    /// | Service | `clusterIP`, also to `None`, `loadBalancerClass` and `healthCheckNodePort` |
    /// | ConfigMap, Secret | the data under `immutable: true`; a Secret's `type` |
    ///
    /// Writing out a default is no change. Naming a class, volume or address for the first time is low, because the cluster may have
    /// chosen the same one. An object passes if Argo CD or Flux deletes it and creates it again; `data-left-behind` then checks the data.
    /// Operators' resources are not checked.
    ///
    /// The rule also finds fields that begin to contradict each other: Pod labels that miss the selector, `rollingUpdate` beside another
    /// strategy or with two zeros, a mount without a volume, a headless Service that is exposed, and an unnamed port among several.
    ///
    /// A running workload keeps its default `rollingUpdate`, so a change of its strategy to `Recreate` or `OnDelete` can be refused.
    /// For a Deployment, or with `rollingUpdate: null`, that happens only with server-side apply. The finding is then high under a Flux
    /// Kustomization, and wherever the files turn server-side apply on. It is medium for a chart, because Helm 4 applies that way, and
    /// low if the files name no tool.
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
    /// Tried with the API server of Kubernetes 1.34, with client-side and server-side apply.
    pub(crate) struct ImmutableFieldChanged = RuleInfo {
        id: "immutable-field-changed",
        group: "changes",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        doors: Doors::CHANGED_FILES,
        needs: &["NetworkPolicy"],
        change_harm: Some(ChangeHarm::Refused),
    }
}

impl SceneRule for ImmutableFieldChanged {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        for update in scene.list_old_and_new_object_versions() {
            let is_recreated = scene
                .find_removal_by_deployer(update.old, Some(update.new))
                .is_some_and(|removal| removal.is_certain());
            for change in scene.list_api_server_refusals(update.old, update.new) {
                if !is_recreated || matches!(change.cause, RefusalCause::Invalid(_)) {
                    findings.push(report_refused_change(scene, update.old, update.new, &change));
                }
            }
        }
    }
}

fn report_refused_change(scene: &Scene, old: &Value, new: &Value, change: &RefusedChange) -> Finding {
    let object = ObjectRef::of(new);
    let field = Pointer::new(change.field).segments().collect::<Vec<String>>().join(".");
    let verb = if change.field == CLAIM_SIZE { "lower" } else { "change" };
    let reason = match change.cause {
        RefusalCause::Immutable => "",
        RefusalCause::ChosenByCluster => ", unless the cluster has already chosen this value",
        RefusalCause::StoredDefault => ": its default rollingUpdate stays",
        RefusalCause::StoredDefaultOnServerSide => {
            " under server-side apply, which Flux and Helm 4 use: its default rollingUpdate stays"
        }
        RefusalCause::Invalid(FieldConflict::LabelsMismatchSelector) => ": the labels don't match the selector",
        RefusalCause::Invalid(FieldConflict::RollingUpdateForbiddenByType(_)) => ": this type allows no rollingUpdate",
        RefusalCause::Invalid(FieldConflict::ZeroSurgeAndUnavailable) => ": maxSurge and maxUnavailable are both 0",
        RefusalCause::Invalid(FieldConflict::MountWithoutVolume) => ": a mount has no volume",
        RefusalCause::Invalid(FieldConflict::HeadlessExposed) => ": a headless Service can't be exposed",
        RefusalCause::Invalid(FieldConflict::UnnamedPort) => ": one of several ports has no name",
    };
    let severity = match change.cause {
        _ if scene.is_refusal_certain(change, new) => Severity::High,
        RefusalCause::StoredDefaultOnServerSide if scene.deployer_settings_for_object(new).tool == DeployTool::Helm => {
            Severity::Medium
        }
        _ => Severity::Low,
    };
    // A report quotes the lines around a finding's place, so the place must never be inside a Secret.
    let place = match object.kind.as_str() {
        "Secret" => scene.workload().place(Pointer::new("/metadata/name")),
        _ => Place::new(object.clone(), change.at.clone()),
    };
    let message = format!("the API server refuses to {verb} {field} of {} {}{reason}", object.kind, object.name);
    let subject = format!("{}/{}/{field}", object.kind, object.name);
    let is_name_guessed = scene.rendering_facts().is_some_and(|facts| facts.guesses_name_of(&object));
    let fix =
        Fix::display(&format_advice_for_refused_change(&name_for_deletion(&object, is_name_guessed), old, new, change));
    ImmutableFieldChanged::finding(scene.workload(), &subject, place, message).with_severity(severity).with_fix(fix)
}

fn format_advice_for_refused_change(object: &ObjectRef, old: &Value, new: &Value, change: &RefusedChange) -> String {
    let advice = match (change.cause, object.kind.as_str()) {
        (RefusalCause::Invalid(contradiction), _) => match contradiction {
            FieldConflict::LabelsMismatchSelector => "keep the labels that the selector names",
            FieldConflict::RollingUpdateForbiddenByType(_) => "remove rollingUpdate",
            FieldConflict::ZeroSurgeAndUnavailable => "set `maxUnavailable: 1`",
            FieldConflict::MountWithoutVolume => "add the volume, or remove its mount",
            FieldConflict::HeadlessExposed => "keep the headless Service, and add a second one of that type",
            FieldConflict::UnnamedPort => "give each port a name",
        },
        (RefusalCause::StoredDefault | RefusalCause::StoredDefaultOnServerSide, kind) => {
            let defaults = if kind == "Deployment" { "maxSurge: 25%, maxUnavailable: 25%" } else { "partition: 0" };
            return format!(
                "first deploy the old strategy with `rollingUpdate: {{{defaults}}}`; then remove that and change the type"
            );
        }
        (_, "StatefulSet") => return format_advice_for_refused_statefulset_change(object, old, new, change),
        (_, "PersistentVolumeClaim") => "keep the field; or create a claim with another name, and copy the data to it",
        (_, "Service") => {
            "add a second Service and move the clients to it; or delete the Service before you apply, which breaks its connections"
        }
        (_, "ConfigMap") => "put the new data into a ConfigMap with another name",
        (_, "Secret") => "put the new data into a Secret with another name",
        _ => {
            "keep the field; or delete the workload before you apply, which stops the server and loses the keys that are on no claim"
        }
    };
    advice.to_owned()
}

fn format_advice_for_refused_statefulset_change(
    object: &ObjectRef,
    old: &Value,
    new: &Value,
    change: &RefusedChange,
) -> String {
    let namespace = format!(" -n {}", quote_for_shell(&object.namespace));
    let orphan_advice = format!(
        "run `kubectl delete statefulset {}{namespace} --cascade=orphan`, which keeps its Pods and claims",
        quote_for_shell(&object.name)
    );
    // The StatefulSet controller can't add a claim to a Pod that it adopts, and then stops replacing Pods.
    let old_templates = array_at(old, "/spec/volumeClaimTemplates");
    let is_new =
        |template: &Value| old_templates.iter().all(|old| old["metadata"]["name"] != template["metadata"]["name"]);
    if array_at(new, "/spec/volumeClaimTemplates").iter().any(is_new) {
        return format!(
            "keep the field; or {orphan_advice}, apply, and then delete each Pod, lowest ordinal first: \
             only a new Pod mounts the new claim, which is empty"
        );
    }
    if let Some(template) = change.at.as_str().strip_suffix(CLAIM_SIZE).and_then(|at| new.pointer(at)) {
        let first = new["spec"]["ordinals"]["start"].as_u64().unwrap_or(0);
        let claim = quote_for_shell(&format!("{}-{}-{first}", text_at(template, "/metadata/name"), object.name));
        let patch = quote_for_shell(
            &json!({"spec": {"resources": {"requests": {"storage": change.at.find(new)}}}}).to_string(),
        );
        return format!(
            "a claim can only grow: enlarge each, as in `kubectl patch pvc {claim}{namespace} -p {patch}`; {orphan_advice}, and then apply"
        );
    }
    if change.field == "/spec/selector" {
        return format!("keep the selector; or {orphan_advice}, give those Pods the new labels, and then apply");
    }
    if change.field == "/spec/serviceName" {
        return format!(
            "keep the field; or {orphan_advice}, and then apply: each Pod trades its DNS name for a new one when it is replaced"
        );
    }
    format!("keep the field; or {orphan_advice}, and then apply")
}
