//! Softens denials in a dry run. A dry run stores nothing, so each object of an apply is judged against the old
//! versions of the other objects. A denial that depends on another object becomes a warning, because the real apply may
//! change that object first.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::action::select_denied_findings;
use crate::engine::assess::assessor::{Assessor, CapacityCheck, OwnedValueSource};
use crate::engine::history::History;
use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::engine::request::sentinels::OtherWorkloads;
use crate::engine::resource::{ComponentModel, Resource, expand_components};
use crate::engine::verdict::Judged;
use crate::kubernetes::{Kind, Layered, Lookup, Seen, Snapshot};
use crate::policy::{Action, Policies, Target};
use crate::rules::{ConfigLoadEffect, Finding};
use crate::workload::split_repository_and_tag;

/// Turns the denials that depend on other objects into warnings, and returns a warning that explains this.
pub(super) fn downgrade_uncertain_dry_run_denials(
    policies: &Policies,
    review: &Review,
    judged: &mut [Judged],
) -> Option<String> {
    if !review.is_dry_run || !judged.iter().any(Judged::is_denied) {
        return None;
    }
    let hidden = build_inventory_of_unknown_objects(review);
    let assessor = Assessor {
        surroundings: review.surroundings.with(&hidden),
        // Each workload that reads a ConfigMap has its own mark, so the owned values are read from there.
        owned: OwnedValueSource::ObjectMark,
        history: History { keeps_stored_memory_requests: false, ..review.history() },
        capacity_check: CapacityCheck::Unchecked,
        ..review.assessor(policies)
    };
    let certain_denials = match review.kind {
        RequestKind::Workload => list_denials_from_workload_alone(&assessor, review),
        RequestKind::ConfigMap => list_denials_ignoring_image_tags(&assessor, review),
        _ => return None, // An apply contains no scale or resize request.
    };
    let mut rules = BTreeSet::new();
    for judged in judged.iter_mut().filter(|judged| judged.is_denied()) {
        if !certain_denials.iter().any(|finding| finding.is_same(&judged.finding)) {
            judged.action = Action::Warn;
            rules.insert(judged.finding.rule.to_string());
        }
    }
    let rules = Vec::from_iter(rules).join(", ");
    (!rules.is_empty()).then(|| {
        format!(
            "dry run: checked against the other objects as they are stored; unless the same apply changes them first, it is \
             denied for {rules}"
        )
    })
}

/// Returns the denied findings that the workload under review has when all other objects are unknown.
fn list_denials_from_workload_alone(assessor: &Assessor, review: &Review) -> Vec<Finding> {
    let object = &review.request.object;
    let mut components = expand_components(object, assessor.surroundings);
    if let Some(workload) =
        assessor.policies.parse_redis_workload_using_image_aliases(object, assessor.surroundings.inventory)
    {
        let mut workload = Arc::new(workload);
        OtherWorkloads::default().add_sentinels_to(&mut workload);
        components.push(ComponentModel::from_plain_workload(workload));
    }
    select_denied_findings(assessor.assess(Resource { object, components: &components }))
}

/// Returns the denied findings of the workloads that read the ConfigMap under review. Their image tags are ignored,
/// because the same apply may upgrade the images.
fn list_denials_ignoring_image_tags(assessor: &Assessor, review: &Review) -> Vec<Finding> {
    let policies = assessor.policies;
    let after = Layered::with(review.surroundings.inventory, Arc::clone(&review.request.object));
    let mut denials = Vec::new();
    for related in &review.related {
        let mut untagged = Value::clone(&related.object);
        for container in related.workload.redis_containers() {
            if let Some(image) = untagged.pointer_mut(container.at.key("image").as_str()) {
                *image = split_repository_and_tag(&container.image).0.into();
            }
        }
        if let Some(workload) = policies.parse_redis_workload_using_image_aliases(&Arc::new(untagged), &after) {
            let policy = Some(policies.of(&Target::workload(&related.workload, &related.object)));
            let mut assessments =
                Assessor { policy, ..*assessor }.assess_workload(&related.object, &Arc::new(workload));
            // The same apply may also raise the memory limit.
            assessments.retain(|assessment| assessment.finding.when_loaded != Some(ConfigLoadEffect::OutgrowsLimit));
            denials.extend(select_denied_findings(assessments));
        }
    }
    denials
}

/// Returns an inventory in which every object is unknown. Only the absence of LimitRanges stays known, because
/// otherwise no dry run could deny a missing limit.
fn build_inventory_of_unknown_objects(review: &Review) -> Snapshot {
    let inventory = review.surroundings.inventory;
    let mut hidden = Snapshot::new();
    if let Some(budget) = inventory.budget() {
        hidden.draw_on(budget.clone());
    }
    let limit_ranges = Lookup::All(&Kind::LIMIT_RANGE, review.request.target.namespace.clone());
    if inventory.first(&limit_ranges) == Seen::Absent {
        hidden.insert(limit_ranges, Seen::Absent);
    }
    hidden
}
