//! A dry run stores nothing, so each object of an apply is judged with the others as they were. A denial that depends on
//! another object becomes a warning: the real apply may change that object first.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::action::action_without_fix;
use crate::engine::findings::derivation::derivation_for;
use crate::engine::findings::evaluate::evaluate;
use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::engine::request::sentinels::OtherWorkloads;
use crate::engine::verdict::Judged;
use crate::kubernetes::{Inventory, Kind, Layered, Lookup, Seen, Snapshot};
use crate::patch::ownership;
use crate::policy::{Action, Policies, Target};
use crate::rules::{Context, Door, Finding, Scene};
use crate::workload::Workload;

/// Turns the denials that depend on other objects into warnings, and returns the warning that says so.
pub(super) fn defer_denials(policies: &Policies, review: &Review, judged: &mut [Judged]) -> Option<String> {
    if !review.is_dry_run || !judged.iter().any(is_denied) {
        return None;
    }
    let certain = match review.kind {
        RequestKind::Workload => denials_of_workload_alone(policies, review),
        RequestKind::ConfigMap => denials_in_any_version(policies, review),
        _ => return None, // A scale or a resize is no part of an apply.
    };
    let mut rules = BTreeSet::new();
    for judged in judged.iter_mut().filter(|judged| is_denied(judged)) {
        if !certain.iter().any(|finding| finding.is_same(&judged.finding)) {
            judged.action = Action::Warn;
            rules.insert(judged.finding.rule.to_string());
        }
    }
    describe_deferred(rules)
}

/// Words the warning for the rules whose denials were deferred; `None` if there are none.
pub(crate) fn describe_deferred(rules: BTreeSet<String>) -> Option<String> {
    let rules = Vec::from_iter(rules).join(", ");
    (!rules.is_empty()).then(|| {
        format!(
            "dry run: checked against the other objects as they are stored; unless the same apply changes them first, it is \
             denied for {rules}"
        )
    })
}

fn is_denied(judged: &Judged) -> bool {
    judged.action == Action::Deny && judged.suppressed_by.is_none()
}

/// Judges the workload under review with all other objects unknown.
fn denials_of_workload_alone(policies: &Policies, review: &Review) -> Vec<Finding> {
    let object = &review.request.object;
    let (Some(new), Some(alone)) = (&review.new, policies.read_workload(object, &hide_surroundings(review))) else {
        return Vec::new();
    };
    let mut alone = Arc::new(alone);
    OtherWorkloads::default().add_sentinels_to(&mut alone);
    find_denials(policies, review, (new, object), &alone)
}

/// Judges the readers of the ConfigMap under review without the tags of their images: the same apply may upgrade them.
fn denials_in_any_version(policies: &Policies, review: &Review) -> Vec<Finding> {
    let after = Layered::with(review.surroundings.inventory, Arc::clone(&review.request.object));
    let mut denials = Vec::new();
    for related in &review.related {
        let mut untagged = Value::clone(&related.object);
        for container in related.workload.redis_containers() {
            if let Some(image) = untagged.pointer_mut(container.at.key("image").as_str()) {
                *image = without_tag(&container.image).into();
            }
        }
        if let Some(workload) = policies.read_workload(&Arc::new(untagged), &after) {
            denials.extend(find_denials(policies, review, (&related.workload, &related.object), &workload));
        }
    }
    denials
}

fn without_tag(image: &str) -> &str {
    let image = image.split('@').next().unwrap_or(image);
    image.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(image, |(name, _)| name)
}

/// Lists what the policy of a workload denies in `variant`, another model of it.
fn find_denials(
    policies: &Policies,
    review: &Review,
    (workload, object): (&Workload, &Value),
    variant: &Workload,
) -> Vec<Finding> {
    let policy = policies.of(&Target::workload(workload, object));
    let context = Context::new(Door::Admission, review.lifecycle, derivation_for(policy, object))
        .owned(ownership::owned_values(object))
        .old(review.old.as_deref());
    let mut findings = evaluate(policy, &Scene::new(&context, variant, object, &hide_surroundings(review)));
    findings.retain(|finding| action_without_fix(policy, finding) == Action::Deny);
    findings
}

fn hide_surroundings(review: &Review) -> Snapshot {
    hide_objects(review.surroundings.inventory, &review.request.target.namespace)
}

/// Returns an inventory in which every object is unknown. A namespace without LimitRanges stays so: else no dry run could
/// deny a missing limit.
pub(crate) fn hide_objects(inventory: &dyn Inventory, namespace: &str) -> Snapshot {
    let mut hidden = Snapshot::new();
    if let Some(budget) = inventory.budget() {
        hidden.draw_on(budget.clone());
    }
    let limit_ranges = Lookup::All(&Kind::LIMIT_RANGE, namespace.to_owned());
    if inventory.first(&limit_ranges) == Seen::Absent {
        hidden.insert(limit_ranges, Seen::Absent);
    }
    hidden
}
