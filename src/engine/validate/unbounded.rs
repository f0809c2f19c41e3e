//! The first warnings of an answer. After the servers that can't start, they name each that is admitted without a
//! maxmemory, or with one that may override its owner's or not outlast a restart.

use super::answer::select_findings_with_action;
use super::failed_start::warn_of_failed_starts;
use super::neighbours::inventory_before_request;
use super::pruned_config_map::describe_risk_after_pruning;
use super::raised_maxmemory::describe_raise_above_start_value;
use super::ratchet::component_at_last_rollout;
use super::unknown_images::describe_unknown_images;
use super::unplaced_maxmemory::describe_unplaced_maxmemory;
use crate::command::{AdoptAction, Scope, format_adopt_in_message};
use crate::engine::adoption::{find_adopted_maxmemory, may_give_pods_maxmemory};
use crate::engine::assess::assessor::Assessor;
use crate::engine::bound::{find_maxmemory, find_recorded_maxmemory};
use crate::engine::message::warning::{object_name_or_kind, pack_clauses_into_warnings};
use crate::engine::request::intent::{OPT_OUT, is_opted_out};
use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::engine::resource::find_component;
use crate::engine::unread_config::{format_adopt_command, list_overriding_maxmemory};
use crate::engine::verdict::Judged;
use crate::kubernetes::{ObjectRef, string_in_map};
use crate::patch::ownership::{ParsedMark, have_same_pod_template};
use crate::patch::{Key, Mark, add_and_record_directive};
use crate::policy::{Action, Mode, Policies, Policy, Target};
use crate::rules::maxmemory::size;
use crate::rules::{
    ADOPT, Finding, SettingGroup, has_no_maxmemory, rule_adds_limit, rule_adds_maxmemory, setting_group_of_rule,
};
use crate::workload::{Container, Needs, is_known_server_or_sentinel_image};

pub(crate) fn warn_of_unbounded_servers(policies: &Policies, review: &Review, judged: &[Judged]) -> Vec<String> {
    let policy = review.policy_of_workload_or_namespace(policies);
    if policies.effective_mode_of_policy(policy) == Mode::Observe {
        return Vec::new();
    }
    let warned = select_findings_with_action(judged, Action::Warn, review);
    let mut messages = Vec::from_iter(describe_risk_after_pruning(review, &warned));
    messages.extend(describe_lost_bounds(policies, policy, review));
    messages.extend(describe_unplaced_maxmemory(policies, policy, review));
    messages.extend(describe_overriding_maxmemory(policies, policy, review));
    messages.extend(describe_bounds_lost_with_config_map(policies, review));
    messages.extend(describe_new_server_without_limit(review, &warned));
    // Under `warn` the Pods of a new workload are not looked up, so their being unknown is no sign of data.
    let skipped_pods = policies.effective_mode_of_policy(policy) == Mode::Warn && review.prior.may_have_unknown_pods;
    let lacks_maxmemory = warned.iter().any(|finding| rule_adds_maxmemory(&finding.rule));
    if messages.is_empty() && !review.new.is_empty() && !skipped_pods && lacks_maxmemory {
        messages.extend(describe_unbounded_data(review));
        messages.extend(describe_adoption_before_rollout(policies, policy, review));
    }
    messages.extend(describe_raise_above_start_value(policy, review));
    messages.extend(describe_unknown_images(policies, review));
    messages.extend(describe_unread_scripts(review));
    let unbounded = messages.into_iter().flat_map(|clauses| pack_clauses_into_warnings("Plimsoll", clauses));
    warn_of_failed_starts(review, &warned).into_iter().chain(unbounded).collect()
}

/// Returns true if a finding shows that a bounded server loses its bound. That a revision once ran so is then no excuse.
pub(super) fn ends_last_bound(assessor: &Assessor, finding: &Finding) -> bool {
    let is_about_bound = rule_adds_limit(&finding.rule)
        || rule_adds_maxmemory(&finding.rule)
        || setting_group_of_rule(&finding.rule) == Some(SettingGroup::MaxmemoryValue);
    let (true, Some(policy), Some(old)) = (is_about_bound, assessor.policy, assessor.history.old_components.first())
    else {
        return false;
    };
    let is_unread = old.model.containers.iter().any(|old| {
        old.name == finding.subject && old.config.as_ref().is_none_or(|config| config.maxmemory.is_unknown())
    });
    assessor
        .read_last_bound(&finding.subject)
        .is_some_and(|last| last.is_complete(policy.derivation.ratio) || (is_unread && last.limit.is_some()))
}

/// Describes each container of a Redis image that may newly start a server without a maxmemory: its script is too large, or
/// its owner's maxmemory has left the places that Plimsoll reads.
fn describe_unread_scripts(review: &Review) -> Vec<Vec<String>> {
    let mut messages = Vec::new();
    let Some(new) = review.new.first().filter(|_| review.kind == RequestKind::Workload) else { return messages };
    let (name, old) = (object_name_or_kind(&review.request.target), review.old.first().map(|old| &*old.model));
    let is_too_large = |container: &Container| container.find_unread_source_of_maxmemory() == Some(&Needs::Budget);
    for container in &new.model.containers {
        let key = Key::directive(&container.name, size::MAXMEMORY);
        let is_owned = review
            .stored()
            .into_iter()
            .chain([review.received()])
            .any(|marked| marked.mark.owned.entries.contains_key(&key));
        let is_unread = container.find_unread_source_of_maxmemory().is_some_and(|needs| !needs.is_object());
        if !is_unread || is_owned || review.operator.is_some() || !is_known_server_or_sentinel_image(&container.image) {
            continue;
        }
        let was_too_large =
            old.is_some_and(|old| old.containers.iter().any(|old| old.name == container.name && is_too_large(old)));
        let cause = if is_too_large(container) && !was_too_large {
            format!("the start of container {} is too large to analyse", container.name)
        } else if find_maxmemory(old, &container.name).is_some() {
            format!("Plimsoll can no longer read the maxmemory of container {}", container.name)
        } else {
            continue;
        };
        messages.push(vec![
            format!("{name} may be unbounded, because {cause}"),
            "set a maxmemory of less than half its limit in its own configuration".to_owned(),
        ]);
    }
    messages
}

fn describe_overriding_maxmemory(policies: &Policies, policy: &Policy, review: &Review) -> Vec<Vec<String>> {
    let request = review.request;
    let new = review.new.first().filter(|new| new.expanded.is_none() && review.kind == RequestKind::Workload);
    let Some(new) = new else { return Vec::new() };
    let overriding = list_overriding_maxmemory(policies, policy, &request.object, &new.model, review.surroundings);
    overriding.iter().map(|found| found.to_clauses(&request.target)).collect()
}

/// Describes a new server that gets no default limit, because its own maxmemory is unknown and may be higher.
fn describe_new_server_without_limit(review: &Review, warned: &[&Finding]) -> Option<Vec<String>> {
    let new = review.new.first().filter(|_| review.kind == RequestKind::Workload && review.request.old.is_none())?;
    let server = new.model.servers().find(|server| {
        server.memory.most_bytes().is_none()
            && server.config.as_ref().is_some_and(|config| config.maxmemory.is_unknown())
    })?;
    let lacks_limit = warned.iter().any(|finding| {
        finding.subject == server.name && setting_group_of_rule(&finding.rule) == Some(SettingGroup::Limit)
    });
    lacks_limit.then(|| {
        vec![
            format!(
                "{} gets no memory limit and no maxmemory, because its own maxmemory is unknown",
                object_name_or_kind(&review.request.target)
            ),
            "write a limit above any maxmemory that it has, or it can use up the memory of its node".to_owned(),
        ]
    })
}

/// Describes a server that runs, or is created over existing data, and stays without a maxmemory.
fn describe_unbounded_data(review: &Review) -> Option<Vec<String>> {
    let is_recreated = review.prior.leftover.is_some() || review.prior.recovery.is_some();
    let request = review.request;
    let can_be_adopted = review.kind == RequestKind::Workload
        && request.old.is_some()
        && !is_opted_out(&request.object)
        && string_in_map(&request.object, "/metadata/annotations", ADOPT).is_none();
    if !(is_recreated || can_be_adopted) {
        return None;
    }
    let target = &review.request.target;
    Some(vec![
        format!("{} may hold data, so it stays without a maxmemory and can be OOMKilled", object_name_or_kind(target)),
        format!("once it runs, bound it with {}", format_adopt_command(target)),
    ])
}

/// Explains why an adopted workload still has findings about its memory, which would otherwise read as a failed adoption.
fn describe_adoption_before_rollout(policies: &Policies, policy: &Policy, review: &Review) -> Option<Vec<String>> {
    let request = review.request;
    if review.kind != RequestKind::Workload || !have_same_pod_template(request.old.as_deref()?, &request.object) {
        return None;
    }
    let server = review.new.first()?.model.servers().find(|server| has_no_maxmemory(server))?;
    let maxmemory = size::format_redis_size(find_adopted_maxmemory(policies, policy, &request.object, server)?);
    Some(vec![
        format!("{} is adopted, so its new Pods get maxmemory {maxmemory}", object_name_or_kind(&request.target)),
        "the next warnings are about its template, which Plimsoll changes only at a rollout".to_owned(),
    ])
}

/// Describes each server whose maxmemory an update takes out of its template, or away altogether.
fn describe_lost_bounds(policies: &Policies, policy: &Policy, review: &Review) -> Vec<Vec<String>> {
    let request = review.request;
    let mut messages = Vec::new();
    let Some(stored) = request.old.as_deref().filter(|_| review.kind == RequestKind::Workload) else { return messages };
    for component in &review.new {
        for server in component.model.servers().filter(|server| has_no_maxmemory(server)) {
            // The same apply may have just changed a ConfigMap.
            let at_rollout =
                component_at_last_rollout(review).filter(|_| !have_same_pod_template(stored, &request.object));
            let Some(old) = at_rollout.as_ref().or(find_component(&review.old, component.name())) else { continue };
            let Some(old_server) = old.model.servers().find(|old| old.name == server.name) else { continue };
            let written = find_maxmemory(Some(&old.model), &server.name);
            let Some(before) = written.or_else(|| find_adopted_maxmemory(policies, policy, stored, old_server)) else {
                continue;
            };
            match find_adopted_maxmemory(policies, policy, &request.object, server) {
                None => messages.push(describe_loss(review, before)),
                Some(after) if written.is_some() || after < before => {
                    messages.push(describe_return_to_adoption(&request.target, before, after));
                }
                Some(_) => {}
            }
        }
    }
    messages
}

/// Describes each server whose only maxmemory an update takes out of its ConfigMap.
fn describe_bounds_lost_with_config_map(policies: &Policies, review: &Review) -> Vec<Vec<String>> {
    let mut messages = Vec::new();
    if review.kind != RequestKind::ConfigMap || review.request.old.is_none() {
        return messages;
    }
    let inventory = inventory_before_request(review);
    for related in review.related.iter().filter(|related| related.workload.operator.is_none()) {
        let Some(server) = related.workload.servers().find(|server| has_no_maxmemory(server)) else { continue };
        let before = review.surroundings.with(&inventory).read_workload(&related.object);
        if find_maxmemory(before.as_deref(), &server.name).is_none() {
            continue;
        }
        let (workload, object) = (&related.workload.object, &*related.object);
        let (policy, mark) = (policies.of(&Target::workload(&related.workload, object)), ParsedMark::read(object));
        let (limit, ratio) = (server.memory.limit_bytes(), policy.derivation.ratio);
        let (key, mut draft) = (Key::directive(&server.name, size::MAXMEMORY), object.clone());
        let has_place =
            add_and_record_directive((&mut draft, &mut Mark::of(object)), &related.workload, &key, "1gb", None)
                == Ok(true);
        if !has_place {
            messages.push(vec![
                format!(
                    "{} loses its maxmemory at its next restart, and Plimsoll has no place to add one",
                    workload.name
                ),
                "put the maxmemory back into this ConfigMap".to_owned(),
            ]);
        } else if may_give_pods_maxmemory(policies, policy, object)
            && find_recorded_maxmemory(mark.with_object(object), &server.name, limit, ratio).is_some()
        {
            messages.push(vec![
                format!("{} loses its maxmemory if a container restarts in its present Pod", workload.name),
                "each new Pod gets one from Plimsoll".to_owned(),
            ]);
        } else {
            messages.push(vec![
                format!("{} loses its maxmemory at its next restart, unless a rollout gives it one", workload.name),
                format!("then bound it again with {}", format_adopt_command(workload)),
            ]);
        }
    }
    messages
}

fn describe_loss(review: &Review, maxmemory: u64) -> Vec<String> {
    let request = review.request;
    let (name, maxmemory) = (object_name_or_kind(&request.target), size::format_redis_size(maxmemory));
    let adopt = format_adopt_command(&request.target);
    let way_back = match string_in_map(&request.object, "/metadata/annotations", ADOPT) {
        _ if review.operator.is_some() => format!("write `maxmemory {maxmemory}` into it to bound it again"),
        _ if is_opted_out(&request.object) => format!("to bound it again, remove {OPT_OUT} and run {adopt}"),
        Some(value) if value != "true" => format!("to bound it again, remove {ADOPT} and run {adopt}"),
        _ => format!("once it runs, bound it again with {adopt}"),
    };
    vec![format!("{name} loses its maxmemory {maxmemory}, and can be OOMKilled"), way_back]
}

fn describe_return_to_adoption(target: &ObjectRef, before: u64, after: u64) -> Vec<String> {
    let (name, arguments) = (object_name_or_kind(target), Scope::of(target));
    let mut clauses = vec![format!(
        "{name} is still adopted, so its Pods get maxmemory {} although its template has none",
        size::format_redis_size(after)
    )];
    if after < before {
        let before = size::format_redis_size(before);
        clauses.push(format!(
            "that is below the earlier {before}, and a server that holds more evicts keys or refuses writes"
        ));
    }
    clauses.push(format!("{} ends that at once", format_adopt_in_message(arguments.clone(), AdoptAction::Undo)));
    clauses.push(format!("`kubectl annotate{arguments} {ADOPT}-` ends it for new Pods"));
    clauses
}
