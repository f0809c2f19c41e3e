//! Denies a new workload that is applied before its ConfigMap. If admitted, the workload would start without a
//! maxmemory as soon as the ConfigMap exists, and no later request could patch it. An argument added at this point
//! might override the user's own maxmemory. The denial costs nothing, because the Pods can't start without the
//! ConfigMap anyway.

use crate::engine::assess::assessment::Assessment;
use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::engine::resource::ComponentModel;
use crate::engine::verdict::Operation;
use crate::kubernetes::{Place, Pointer};
use crate::policy::Policies;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{self, Finding, Fix, Identity};
use crate::workload::FactName;

/// Lists a finding for each component whose maxmemory depends on a missing ConfigMap, if the policy requires a
/// maxmemory.
pub(super) fn list_findings_for_missing_config_maps<'p>(
    policies: &'p Policies,
    review: &Review,
) -> Vec<Assessment<'p>> {
    let mut assessments = Vec::new();
    let is_new = review.request.operation == Operation::Create && review.prior.recovery.is_none();
    if !is_new || review.kind != RequestKind::Workload {
        return assessments;
    }
    for (index, component) in review.new.iter().enumerate() {
        let policy = component.policy(policies, &review.request.object);
        if !has_unknown_maxmemory(component) {
            continue;
        }
        let Some(finding) = build_missing_config_map_violation(review, component) else { continue };
        if policy.denies_violation_if_unfixed(&finding) {
            assessments.push(Assessment { component_index: index, ..Assessment::new(policy, finding) });
        }
    }
    assessments
}

fn has_unknown_maxmemory(component: &ComponentModel) -> bool {
    component.model.unknown.iter().any(|unknown| matches!(unknown.fact, FactName::MaxmemoryBytes | FactName::Role))
}

fn build_missing_config_map_violation(review: &Review, component: &ComponentModel) -> Option<Finding> {
    let object = component.object(&review.request.object);
    let names = component.model.list_missing_config_maps(object, review.surroundings.inventory);
    if names.is_empty() {
        return None;
    }
    let rule = rules::entries().find(|entry| entry.info.adds_directive == Some(MAXMEMORY))?.info;
    let (target, names) = (&review.request.target, names.join(" and "));
    let identity = Identity { rule: rule.id.into(), workload: target.clone(), subject: "ConfigMap".to_owned() };
    let message = format!("ConfigMap {names} does not exist yet, so its maxmemory can't be checked or set");
    let advice = format!("apply ConfigMap {names} first; if it is among the same files, just apply them again");
    let place = Place::new(target.clone(), Pointer::root());
    Some(Finding::new(identity, rule.severity, place, message).with_fix(Fix::display(&advice)))
}
