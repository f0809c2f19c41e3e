//! Predicts whether the next rollout of a workload will be denied or patched once the ConfigMap under review is stored.
//! The ConfigMap itself only gets a warning.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};

use super::bad_config_map::predicts_failed_start;
use crate::engine::request::related::RelatedWorkload;
use crate::engine::request::review::Review;
use crate::engine::simulate::simulate_admission;
use crate::engine::verdict::Judged;
use crate::kubernetes::{Layered, ObjectRef, RESTARTED_AT_ANNOTATION, json};
use crate::operators::find_operator_of_resource;
use crate::policy::{Action, Policies};
use crate::rules::{SettingGroup, rule_adds_maxmemory, setting_group_of_rule};

/// The maximum number of workloads whose rollout is simulated. A thousand workloads may read one ConfigMap.
const MAX_SIMULATED_WORKLOADS: usize = 8;
/// The maximum size of a simulated workload in memory, in bytes. The simulation copies the workload a dozen times, and
/// the review reserved memory only for its own object.
const MAX_WORKLOAD_BYTES: usize = 256 << 10;

/// Returns warnings for each workload whose next rollout will be denied or patched because of a reported finding.
pub(crate) fn warn_of_denial_or_fix_at_next_rollout(
    policies: &Policies,
    review: &Review,
    judged: &[Judged],
) -> Vec<String> {
    let after = Layered::with(review.surroundings.inventory, Arc::clone(&review.request.object));
    let mut warnings = Vec::new();
    let mut simulated_count = 0;
    for RelatedWorkload { workload, object } in &review.related {
        let reported =
            judged.iter().filter(|judged| judged.finding.workload == workload.object && judged.counts_as(Action::Warn));
        let rules: BTreeSet<&str> = reported.map(|judged| judged.finding.rule.as_str()).collect();
        if rules.is_empty() || json::left_after(object, MAX_WORKLOAD_BYTES).is_none() {
            continue;
        }
        simulated_count += 1;
        if simulated_count > MAX_SIMULATED_WORKLOADS {
            break;
        }
        let Some(restarted) = with_pod_restart_change(object) else { continue };
        let outcome = simulate_admission(policies, &Arc::new(restarted), Some(object), &after);
        let ObjectRef { kind, name, .. } = &workload.object;
        // A release applies its ConfigMaps first, so a later object may still raise the memory limit.
        let may_fit = rules.iter().all(|rule| is_maxmemory_too_high_rule(rule) || !outcome.denied.contains(*rule));
        let denied = if may_fit {
            "will be denied unless it raises the limit"
        } else if rules.iter().any(|rule| outcome.denied.contains(*rule) && predicts_failed_start(rule)) {
            "will be denied unless its new Pod template can start with this"
        } else {
            "will be denied"
        };
        for (outcome_rules, consequence) in [(&outcome.denied, denied), (&outcome.patched, "fixes it")] {
            let matching: Vec<&str> = rules.iter().copied().filter(|rule| outcome_rules.contains(*rule)).collect();
            if !matching.is_empty() {
                warnings.push(format!("{}: the next rollout of {kind}/{name} {consequence}", matching.join(", ")));
            }
        }
        if rules.iter().any(|rule| outcome.denied.contains(*rule) || rule_adds_maxmemory(rule)) {
            warnings
                .push(format!("any Pod of {kind}/{name} that restarts loads this ConfigMap, even without a rollout"));
        }
    }
    warnings
}

fn is_maxmemory_too_high_rule(rule: &str) -> bool {
    setting_group_of_rule(rule) == Some(SettingGroup::MaxmemoryValue)
}

/// Returns a copy of `object` with a change that restarts its Pods; `None` if the object has no Pod template to change.
pub(crate) fn with_pod_restart_change(object: &Value) -> Option<Value> {
    let mut object = object.clone();
    if let Some(operator) = find_operator_of_resource(&ObjectRef::of(&object)) {
        let change = operator.build_pod_restart_patch(&object, &json!({"plimsoll.example/restarted": "true"}));
        json_patch::merge(&mut object, &change);
        return Some(object);
    }
    let template = object.pointer_mut("/spec/template")?.as_object_mut()?;
    let metadata = template.entry("metadata").or_insert_with(|| json!({})).as_object_mut()?;
    let annotations = metadata.entry("annotations").or_insert_with(|| json!({}));
    if annotations.is_null() {
        *annotations = json!({});
    }
    annotations.as_object_mut()?.insert(RESTARTED_AT_ANNOTATION.to_owned(), json!("2006-01-02T15:04:05Z"));
    Some(object)
}
