//! Judges an edit that `plimsoll fix` has made in memory. Such an edit moves and removes no workload, so old and new
//! workloads need no pairing.

use serde_json::Value;

use super::differences::{ChangedObject, RandomPlaces, as_before, list_changed_objects, reading_context, scene_of};
use super::effect::Update;
use super::new_findings::drop_old;
use super::secrets::list_changed_secrets;
use crate::engine::{DetailedFinding, judge_manifest_change};
use crate::kubernetes::{ObjectRef, list_differing_fields, strip_kustomize_hash_suffix};
use crate::manifests::ManifestWorkload;
use crate::policy::Policies;
use crate::report::Change;
use crate::rules::{Transition, WorkloadBeforeChange, find_volume_shared_during_rollout};

/// The result of `check --before` for one edited workload.
pub(crate) struct JudgedEdit {
    pub(crate) change: Change,
    pub(crate) harms: Vec<DetailedFinding>,
    /// True if the rollout starts a new server on the data directory that the old server still writes to.
    pub(crate) overlaps: bool,
    /// True if the restart breaks up the Redis Cluster, so that it has to be created again.
    pub(crate) dissolves_cluster: bool,
    /// The objects that the edit changes: the workload itself, and related objects such as its ConfigMaps.
    pub(crate) objects: Vec<ObjectRef>,
}

/// Judges an edit of a workload as `check --before` would; `None` if the edit does not affect the workload.
pub(crate) fn judge_edit(
    old: &ManifestWorkload,
    new: &ManifestWorkload,
    random: &RandomPlaces,
    policies: &Policies,
) -> Option<JudgedEdit> {
    let mut update = update_of(old, new, list_changed_objects(old, new, random));
    update.secrets = list_changed_secrets(old, new, random);
    if update.is_empty() {
        return None;
    }
    let secrets = update.secrets.iter().map(|secret| secret.name.clone()).collect();
    let transition = Transition { rolls_out: update.rolls_out(), changed_secrets: secrets, ..Transition::default() };
    let before = WorkloadBeforeChange { transition: Some(&transition), ..as_before(old) };
    let harms = new.decide_with(policies, |policies, component| {
        judge_manifest_change(policies, component, before, new.manifests())
    });
    let mut change = update.describe(new.anchor_file().to_owned(), before, &harms);
    let overlaps = change.restarts && find_volume_shared_during_rollout(&new.workload).is_some();
    if overlaps {
        change.notes.push("its rolling update puts two servers on one folder".to_owned());
    }
    Some(JudgedEdit {
        change,
        harms,
        overlaps,
        dissolves_cluster: scene_of(&reading_context(), new)
            .with_state_before_change(Some(before))
            .rollout_loses_cluster_membership(),
        objects: update.objects.into_iter().map(|object| object.name).collect(),
    })
}

/// Lists the findings that an edit introduces or makes worse.
pub(crate) fn list_new_findings(
    old: &ManifestWorkload,
    new: &ManifestWorkload,
    policies: &Policies,
) -> Vec<DetailedFinding> {
    let mut findings = new.decide(policies);
    drop_old(&mut findings, &old.decide(policies), &old.workload, &new.workload);
    findings
}

/// Returns true if this change of one of a workload's objects would by itself replace its Pods.
pub(crate) fn restarts(workload: &ManifestWorkload, object_name: &ObjectRef, old: &Value, new: &Value) -> bool {
    let places = list_differing_fields(old, new);
    let object = ChangedObject { name: object_name.clone(), old: old.clone(), new: new.clone(), places };
    update_of(workload, workload, vec![object]).rolls_out()
}

fn update_of<'a>(old: &'a ManifestWorkload, new: &'a ManifestWorkload, objects: Vec<ChangedObject>) -> Update<'a> {
    let is_generated = |name: &ObjectRef| name.kind == "ConfigMap" && strip_kustomize_hash_suffix(&name.name).is_some();
    let renames_input = new.is_rendered() && objects.iter().any(|object| is_generated(&object.name));
    Update { old, new, relocation: None, objects, secrets: Vec::new(), renames_input }
}
