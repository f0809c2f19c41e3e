//! The effect of a change on one running Redis: whether it restarts, and why.

use serde_json::Value;

use super::causes::{describe_changed_field, describe_changed_object};
use super::data::{flag_risk_of_first_memory_limit, set_worst_data_outcome, worsen_outcome_for_finding};
use super::differences::{ChangedObject, build_scene_for_workload, context_for_read_only_scene};
use super::pairing::is_different_object;
use super::secrets::{ChangedSecret, SecretEffect};
use crate::engine::{Judged, differ_only_in_owned_values, restarts_component};
use crate::kubernetes::{ObjectRef, Pointer, json, string_in_map, text_at};
use crate::manifests::{ManifestSet, ManifestWorkload};
use crate::next::{ChangeKind, DataOutcome, RedisChange};
use crate::rules::{Context, Relocation, Scene, WorkloadBeforeChange, has_lasting_volume};
use crate::workload::Config;

/// A workload before and after a manifest change, with the objects and Secrets that differ.
pub(super) struct WorkloadUpdate<'a> {
    pub(super) old: &'a ManifestWorkload<'a>,
    pub(super) new: &'a ManifestWorkload<'a>,
    pub(super) relocation: Option<Relocation>,
    pub(super) objects: Vec<ChangedObject>,
    pub(super) secrets: Vec<ChangedSecret>,
    /// True if a changed ConfigMap has a hash suffix, so that Kustomize will rename it and thereby change the Pod
    /// template.
    pub(super) renames_generated_config_map: bool,
}

/// Returns the report entry for a changed workload, with no causes or effects filled in yet.
pub(super) fn new_change_entry(workload: &ManifestWorkload, file: String, kind: ChangeKind) -> RedisChange {
    RedisChange {
        workload: workload.name().clone(),
        component: workload.component().map(|component| component.name.clone()),
        file,
        kind,
        restarts: matches!(kind, ChangeKind::Restarted | ChangeKind::Replaced),
        replaces: None,
        causes: Vec::new(),
        data: None,
        data_in: None,
        not_in_effect: Vec::new(),
        refused: false,
        data_reason: None,
        needs_measuring: false,
        accepting_annotation: None,
        may_leave_no_master: false,
        has_sentinels_of_unknown_master: false,
        misses_final_save: false,
        shares_folder: false,
        dissolves_cluster: false,
        notes: Vec::new(),
    }
}

/// Builds the report entry for a removed workload. `remaining` contains the objects that the change keeps.
pub(super) fn build_removal_entry(
    workload: &ManifestWorkload,
    file: String,
    before: WorkloadBeforeChange,
    remaining: &ManifestSet,
) -> RedisChange {
    let mut change = new_change_entry(workload, file, ChangeKind::Removed);
    let context = context_for_read_only_scene();
    set_worst_data_outcome(
        &mut change,
        &Scene::new(&context, &workload.workload, workload.object(), remaining).with_state_before_change(Some(before)),
    );
    change
}

impl WorkloadUpdate<'_> {
    pub(super) fn has_no_changes(&self) -> bool {
        self.objects.is_empty()
            && self.secrets.is_empty()
            && self.relocation.is_none()
            && !is_different_object(self.old, self.new)
    }

    /// Lists the passwords that are known to change, each as the name of a Secret and its key.
    pub(super) fn list_changed_passwords(&self) -> Vec<(String, String)> {
        let mut passwords = Vec::new();
        for secret in &self.secrets {
            passwords.extend(secret.password_keys.iter().map(|key| (secret.name.name.clone(), key.clone())));
        }
        passwords
    }

    /// Returns true if the workload's controller replaces the Pods.
    pub(super) fn triggers_rollout(&self) -> bool {
        let mut inputs = self
            .list_changed_startup_config_maps()
            .map(|file| &file.name)
            .chain(self.secrets.iter().map(|secret| &secret.name));
        (self.has_new_pod_template()
            || self.renames_generated_config_map
            || inputs.any(|input| is_restarted_by_reloader(self.new.object(), input)))
            && replaces_pods_on_template_change(self.new.object())
    }

    pub(super) fn build_change_entry(
        &self,
        file: String,
        before: WorkloadBeforeChange,
        harmful_findings: &[Judged],
    ) -> RedisChange {
        let Self { old, new, .. } = *self;
        let context = Context { old: Some(&old.workload), ..context_for_read_only_scene() };
        let scene = build_scene_for_workload(&context, new).with_state_before_change(Some(before));
        let removal = scene.find_removal_of_old_workload().filter(|_| scene.is_workload_updated_in_place());
        let has_pods = [old, new].iter().all(|side| side.workload.replicas.value() != Some(&0));
        let kind = if is_different_object(old, new) || self.relocation.is_some() {
            ChangeKind::Replaced
        } else if scene.restarts_pods_in_place() {
            ChangeKind::Restarted
        } else {
            ChangeKind::Changed
        };
        let mut change = new_change_entry(new, file, kind);
        if kind == ChangeKind::Replaced {
            change.replaces = Some(old.name().clone());
            change.causes = describe_identity_changes(old, new, self.relocation);
        } else {
            change.causes = describe_changed_fields(new, &self.objects);
            change.causes.extend(self.secrets.iter().map(|secret| format!("Secret {}", secret.name.name)));
        }
        if has_pods && !change.restarts {
            change.data = Some(DataOutcome::Untouched);
            self.add_changes_pending_restart(&mut change);
        }
        self.note_config_maps_that_are_not_read_again(&mut change);
        set_worst_data_outcome(&mut change, &scene);
        // A workload without Pods has no keys in memory, and a component that its resource leaves out has no claim either.
        if old.workload.replicas.value() == Some(&0) {
            change.data.take_if(|data| {
                *data == DataOutcome::Lost || (*data == DataOutcome::Loaded && old.component().is_some())
            });
        }
        let shares_volume =
            matches!(change.data, Some(DataOutcome::Loaded | DataOutcome::Unknown | DataOutcome::NoLongerSaved));
        if is_different_object(old, new)
            && shares_volume
            && !scene.find_removal_of_old_workload().is_some_and(|removal| removal.is_certain())
        {
            let name = old.name();
            change.notes.push(format!("no known tool prunes {name}, so delete it first, or both write to one volume"));
        }
        // The note on the removal is skipped if the reason for a deleted claim already mentions it.
        if change.data < Some(DataOutcome::AtRisk) || change.data_reason.is_none() {
            change.notes.extend(removal.map(|removal| removal.to_string()));
        }
        if scene.find_cause_of_all_pods_stopping().is_some() {
            change.notes.push("all its Pods stop at once, so none takes over".to_owned());
        }
        flag_risk_of_first_memory_limit(&mut change, &scene);
        for finding in harmful_findings {
            worsen_outcome_for_finding(&mut change, finding);
        }
        if change.dissolves_cluster && change.keeps_data() {
            change.data = Some(DataOutcome::AtRisk);
        }
        change
    }

    /// Adds to `change.not_in_effect` the changes that running Pods don't pick up until they restart.
    fn add_changes_pending_restart(&self, change: &mut RedisChange) {
        change.not_in_effect = self.list_changed_startup_config_maps().map(describe_changed_object).collect();
        if self.has_new_pod_template() {
            change.not_in_effect.push("the Pod template".to_owned());
        }
        for secret in self.secrets.iter().filter(|secret| secret.effect > SecretEffect::Unread) {
            change.not_in_effect.push(format!("Secret {}", secret.name.name));
        }
        let condition = match self.secrets.iter().map(|secret| secret.effect).max() {
            Some(SecretEffect::Password) => "the password changes, but",
            Some(SecretEffect::HiddenPassword) => "if the password changes,",
            _ => return,
        };
        change.notes.push(format!("{condition} running servers keep the old one and refuse each client that restarts"));
    }

    /// Says so if a changed redis.conf reaches only a server with an empty volume.
    fn note_config_maps_that_are_not_read_again(&self, change: &mut RedisChange) {
        let keeps_old_file =
            self.new.workload.servers().any(|server| {
                has_lasting_volume(server) && server.config.as_ref().is_some_and(Config::is_written_once)
            });
        let has_only_config = |object: &&ChangedObject| object.places.iter().all(|at| at.as_str().ends_with(".conf"));
        for object in self.list_changed_startup_config_maps().filter(|_| keeps_old_file).filter(has_only_config) {
            let name = describe_changed_object(object);
            change.not_in_effect.retain(|pending| *pending != name);
            change.notes.push(format!("the change of {name} has no effect, because the volume keeps its first copy"));
        }
    }

    fn has_new_pod_template(&self) -> bool {
        self.objects.iter().any(|object| object.name == *self.new.name() && changes_pod_template(self.new, object))
            && !differ_only_in_owned_values(self.old.written_object(), self.new.written_object())
    }

    fn list_changed_startup_config_maps(&self) -> impl Iterator<Item = &ChangedObject> {
        self.objects.iter().filter(|object| is_config_map_read_at_start(object, self.new))
    }
}

fn changes_pod_template(workload: &ManifestWorkload, workload_object: &ChangedObject) -> bool {
    match workload.component() {
        Some(component) => restarts_component(&workload_object.old, &workload_object.new, component),
        None if workload_object.name.kind == "Pod" => {
            workload_object.places.iter().any(|place| place.as_str().starts_with("/spec/"))
        }
        None => workload_object.places.iter().any(|place| place.is_within(&workload.workload.template)),
    }
}

/// Returns true if a new Pod template makes the controller replace the Pods, and false if a user must delete them.
fn replaces_pods_on_template_change(workload: &Value) -> bool {
    let count = |pointer: &str| json::at(workload, pointer).and_then(Value::as_u64);
    text_at(workload, "/spec/updateStrategy/type") != "OnDelete"
        && !matches!(text_at(workload, "/kind"), "ReplicaSet" | "ReplicationController")
        && workload["spec"]["paused"] != true
        && count("/spec/updateStrategy/rollingUpdate/partition").unwrap_or(0) < count("/spec/replicas").unwrap_or(1)
}

/// Returns true if `object` is a ConfigMap with a changed key that the server reads at start. Scripts that only probes
/// and hooks run don't count.
fn is_config_map_read_at_start(object: &ChangedObject, workload: &ManifestWorkload) -> bool {
    if object.name.kind != "ConfigMap" || object.old.is_null() || object.new.is_null() {
        return false;
    }
    let is_started = |script: &str| {
        let mut containers =
            workload.workload.containers.iter().filter_map(|container| container.at.find(workload.object()));
        containers.any(|container| {
            json::mentions(&container["command"], script) || json::mentions(&container["args"], script)
        })
    };
    let mut keys = object.places.iter().filter_map(|place| place.as_str().strip_prefix("/data/"));
    keys.any(|key| !key.ends_with(".sh") || is_started(key))
}

/// Returns true if the workload's annotations make Stakater Reloader restart it when this ConfigMap or Secret changes.
fn is_restarted_by_reloader(workload: &Value, config_map_or_secret: &ObjectRef) -> bool {
    let kind = config_map_or_secret.kind.to_ascii_lowercase();
    ["/metadata/annotations", "/spec/template/metadata/annotations"].into_iter().any(|annotations| {
        let read = |key: &str| string_in_map(workload, annotations, key).unwrap_or_default();
        read("reloader.stakater.com/auto") == "true"
            || read(&format!("{kind}.reloader.stakater.com/auto")) == "true"
            || read(&format!("{kind}.reloader.stakater.com/reload"))
                .split(',')
                .any(|name| name.trim() == config_map_or_secret.name)
    })
}

fn describe_identity_changes(
    old: &ManifestWorkload,
    new: &ManifestWorkload,
    relocation: Option<Relocation>,
) -> Vec<String> {
    let mut causes = Vec::from_iter(relocation.map(|place| format!("another {place}")));
    if old.name().kind != new.name().kind {
        causes.push("another kind".to_owned());
    }
    if old.name().namespace != new.name().namespace && relocation != Some(Relocation::Namespace) {
        causes.push("another namespace".to_owned());
    }
    if old.workload.object.name != new.workload.object.name {
        causes.push("another name".to_owned());
    }
    causes
}

/// Describes each changed field, those of the Pod template first. Object metadata is listed only if nothing else
/// changes.
fn describe_changed_fields(workload: &ManifestWorkload, changed: &[ChangedObject]) -> Vec<String> {
    let template = &workload.workload.template;
    let is_metadata = |place: &Pointer| place.as_str().starts_with("/metadata/");
    let has_only_metadata = changed.iter().flat_map(|object| &object.places).all(is_metadata);
    let mut causes = Vec::new();
    for object in changed {
        let mut places = object.places.clone();
        places.retain(|place| has_only_metadata || !is_metadata(place));
        places.sort_by_key(|place| (!place.is_within(&template.key("spec")), !place.is_within(template)));
        for place in &places {
            let cause = if object.name == *workload.name() {
                describe_changed_field(object, place, template)
            } else {
                describe_changed_object(object)
            };
            if !causes.contains(&cause) {
                causes.push(cause);
            }
        }
    }
    causes
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::Snapshot;
    use crate::operators::expand_including_identical_workloads;

    #[test]
    fn every_node_of_a_valkey_cluster_restarts_with_the_first() {
        let cluster = |limit: &str| {
            json!({"apiVersion": "valkey.io/v1alpha1", "kind": "ValkeyCluster", "metadata": {"name": "nodes"},
                "spec": {"shards": 2, "replicas": 1, "resources": {"limits": {"memory": limit}}}})
        };
        let (old, new) = (cluster("1Gi"), cluster("2Gi"));
        let nodes = expand_including_identical_workloads(&new, &Snapshot::new()).unwrap().components;
        assert_eq!(nodes.len(), 4);
        for node in &nodes {
            assert!(restarts_component(&old, &new, node) && !restarts_component(&new, &new, node), "{}", node.name);
        }
    }
}
