//! Judges an edit that `plimsoll fix` has made in memory. Such an edit moves and removes no workload, so old and new
//! workloads need no pairing.

use serde_json::Value;

use super::differences::{ChangedObject, RandomFieldDetector, list_changed_objects, to_state_before_change};
use super::effect::WorkloadUpdate;
use super::harms::judge_harms_of_update;
use super::new_findings::drop_and_count_preexisting_findings;
use super::secrets::list_changed_secrets;
use crate::engine::{Judged, extend_ignore_annotation, read_ignored_rule_ids, with_pod_restart_change};
use crate::kubernetes::{ObjectRef, list_differing_fields, strip_kustomize_hash_suffix};
use crate::manifests::ManifestWorkload;
use crate::next::{DataOutcome, RedisChange};
use crate::policy::Policies;
use crate::rules::{
    AOF_RULE, FIRST_BOUND_RULE, PodReplacement, RESTART_RULE, Transition, WorkloadBeforeChange,
    has_dormant_eviction_policy,
};

/// The result of `check --before` for one edited workload.
pub(crate) struct JudgedEdit {
    pub(crate) change: RedisChange,
    pub(crate) harms: Vec<Judged>,
    /// The objects that the edit changes: the workload itself, and related objects such as its ConfigMaps.
    pub(crate) objects: Vec<ObjectRef>,
}

impl JudgedEdit {
    /// Returns the value of the ignore annotation that accepts the harms which need consent or a step that files
    /// can't show, and no others.
    pub(crate) fn find_accepting_annotation(&self, edited: &ManifestWorkload) -> Option<String> {
        let harms = self.harms.iter().filter(|harm| {
            (harm.finding.needs_consent || harm.finding.rule == *AOF_RULE) && harm.suppressed_by.is_none()
        });
        let rule_ids: Vec<&str> = harms.map(|harm| harm.finding.rule.as_str()).collect();
        let object = edited.written_object();
        // If the annotation lists them already, it has accepted an earlier change, and needs a new reason.
        let listed = || read_ignored_rule_ids(object).collect::<Vec<_>>().join(", ");
        (!rule_ids.is_empty()).then(|| extend_ignore_annotation(object, &rule_ids).unwrap_or_else(listed))
    }
}

/// Judges an edit of a workload as `check --before` would; `None` if the edit does not affect the workload.
pub(crate) fn judge_edit(
    old: &ManifestWorkload,
    new: &ManifestWorkload,
    random: &RandomFieldDetector,
    policies: &Policies,
) -> Option<JudgedEdit> {
    let mut update = build_workload_update(old, new, list_changed_objects(old, new, random));
    update.secrets = list_changed_secrets(old, new, random);
    if update.has_no_changes() {
        return None;
    }
    Some(judge_update(update, PodReplacement::Rollout, policies))
}

/// Predicts what a step does to a running workload and its data; `None` if it has no Pod template.
pub(crate) fn predict_restart(
    workload: &ManifestWorkload,
    step: PodReplacement,
    policies: &Policies,
) -> Option<RedisChange> {
    let old = Value::clone(workload.written_object());
    let new = with_pod_restart_change(&old)?;
    let object = ChangedObject { name: workload.name().clone(), places: list_differing_fields(&old, &new), old, new };
    let mut change = judge_update(build_workload_update(workload, workload, vec![object]), step, policies).change;
    if workload.find_purpose(policies).is_some_and(|purpose| purpose.is_declared_queue_or_store()) {
        let starts_empty = change.data == Some(DataOutcome::Lost);
        let mut rule_ids = Vec::from_iter(starts_empty.then_some(RESTART_RULE));
        for server in workload.workload.servers() {
            let maxmemory = server.config.as_ref().and_then(|config| config.maxmemory.value());
            let is_unbounded =
                server.memory.most_bytes().is_none() && maxmemory.is_none_or(|setting| setting.value == 0);
            if (is_unbounded && !starts_empty) || has_dormant_eviction_policy(server) {
                rule_ids.push(FIRST_BOUND_RULE);
            }
        }
        change.accepting_annotation = extend_ignore_annotation(workload.written_object(), &rule_ids);
    }
    Some(change)
}

fn judge_update(update: WorkloadUpdate, step: PodReplacement, policies: &Policies) -> JudgedEdit {
    let WorkloadUpdate { old, new, .. } = update;
    let secrets = update.secrets.iter().map(|secret| secret.name.clone()).collect();
    let replacement = (step == PodReplacement::Deletion || update.triggers_rollout()).then_some(step);
    let transition = Transition { replacement, changed_secrets: secrets, ..Transition::default() };
    let before = WorkloadBeforeChange { transition: Some(&transition), ..to_state_before_change(old) };
    let harms = judge_harms_of_update((old, policies), (new, policies), before);
    let change = update.build_change_entry(new.source_file().to_owned(), before, &harms);
    JudgedEdit { change, harms, objects: update.objects.into_iter().map(|object| object.name).collect() }
}

/// Lists the findings that an edit introduces or makes worse.
pub(crate) fn list_new_findings(old: &ManifestWorkload, new: &ManifestWorkload, policies: &Policies) -> Vec<Judged> {
    let mut findings = new.judge(policies);
    drop_and_count_preexisting_findings(&mut findings, &old.judge(policies), &old.workload, &new.workload);
    findings
}

/// Returns true if this change of one of a workload's objects would by itself replace its Pods.
pub(crate) fn object_change_restarts_pods(
    workload: &ManifestWorkload,
    object_name: &ObjectRef,
    old: &Value,
    new: &Value,
) -> bool {
    let places = list_differing_fields(old, new);
    let object = ChangedObject { name: object_name.clone(), old: old.clone(), new: new.clone(), places };
    build_workload_update(workload, workload, vec![object]).triggers_rollout()
}

fn build_workload_update<'a>(
    old: &'a ManifestWorkload,
    new: &'a ManifestWorkload,
    objects: Vec<ChangedObject>,
) -> WorkloadUpdate<'a> {
    let is_generated = |name: &ObjectRef| name.kind == "ConfigMap" && strip_kustomize_hash_suffix(&name.name).is_some();
    let renames_input = new.is_rendered() && objects.iter().any(|object| is_generated(&object.name));
    WorkloadUpdate {
        old,
        new,
        relocation: None,
        objects,
        secrets: Vec::new(),
        renames_generated_config_map: renames_input,
    }
}
