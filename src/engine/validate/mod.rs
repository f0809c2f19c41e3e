//! The validating webhook's denials and warnings. A finding gets the policy's action, limited by the mode, the kind of
//! request and the ratchet.

mod accepted_loss;
mod action;
mod answer;
mod bad_config_map;
mod brief;
mod caps;
mod denial;
mod dry_run;
mod existing_data;
mod failed_start;
mod lower_maxmemory;
mod missed_mutation;
mod missed_update;
mod missing_config_map;
mod neighbours;
pub(super) mod next_rollout;
mod pruned_config_map;
mod raised_maxmemory;
pub(super) mod ratchet;
pub(super) mod recorded_findings;
mod requests;
pub(super) mod small_replicas;
mod stored_config;
mod terraform;
pub(super) mod unbounded;
pub(super) mod unknown_images;
mod unplaced_maxmemory;
mod withheld_limit;

use std::sync::Arc;

use serde_json::Value;

use self::accepted_loss::waive_accepted_losses;
use self::action::{action_at_admission, action_for_unfixed_finding, action_if_workload_had_never_run};
use self::answer::{build_verdict, format_finding_warnings};
use self::brief::format_brief_finding_warnings;
use self::denial::DenialFormatter;
use self::dry_run::downgrade_uncertain_dry_run_denials;
use self::existing_data::add_withhold_reasons_for_existing_data;
use self::lower_maxmemory::warn_of_lower_maxmemory;
use self::missed_mutation::add_withhold_reasons_for_missed_mutation;
use self::missed_update::{MissedUpdate, ask_to_try_again_if_patch_is_missing, check_update_for_missed_mutation};
use self::missing_config_map::list_findings_for_missing_config_maps;
use self::neighbours::{collect_findings_of_related_workloads, warn_of_edits_overridden_by_owned_values};
use self::next_rollout::warn_of_denial_or_fix_at_next_rollout;
use self::pruned_config_map::explain_denial_after_pruning;
use self::ratchet::{PriorFindings, RequestFindings, RolloutHistory, component_at_last_rollout};
use self::recorded_findings::ConfigMapChange;
use self::requests::replace_memory_request_advice;
use self::small_replicas::warn_of_small_replicas;
use self::unbounded::{ends_last_bound, warn_of_unbounded_servers};
use self::unplaced_maxmemory::list_findings_for_unplaced_maxmemory;
use self::withheld_limit::explain_withheld_limits;
use super::assess::assessment::Assessment;
use super::assess::assessor::{Assessor, CapacityCheck, OwnedValueSource};
use super::capacity::shortage::list_quota_shortage_warnings;
use super::findings::charts::ChartMessages;
use super::message::redactor::Redactor;
use super::notices::Notices;
use super::request::kind::RequestKind;
use super::request::needs::LookupNeeds;
use super::request::review::Review;
use super::request::sender::Client;
use super::resource::{ComponentModel, Resource, find_component};
use super::verdict::{Hook, Judged, Verdict};
use crate::engine::history::History;
use crate::engine::resize::warn_of_resize_below_adopted_maxmemory;
use crate::patch::ownership;
use crate::policy::{Action, Mode, Policies, Replaces, Target};
use crate::rules::{Finding, Measurement, rule_adds_maxmemory};

pub(crate) fn validate(policies: &Policies, review: &Review) -> Verdict {
    let mut findings = match review.kind {
        RequestKind::Workload | RequestKind::Child | RequestKind::Scale | RequestKind::Resize => {
            collect_workload_findings(policies, review)
        }
        RequestKind::ConfigMap | RequestKind::Service | RequestKind::Claim => {
            collect_findings_of_related_workloads(policies, review)
        }
        RequestKind::Other => return Verdict::default(),
    };
    waive_accepted_losses(policies, review, &mut findings.current);
    if review.is_simulation() {
        let mut judged = assign_actions_to_findings(policies, review, findings.current, &findings.prior);
        downgrade_uncertain_dry_run_denials(policies, review, &mut judged);
        return Verdict { judged: judged.into_iter().map(Judged::into_plain_text).collect(), ..Verdict::default() };
    }
    let waiver_warning = warn_of_denial_waived_by_old_pods_or_claims(policies, review, &findings);
    let quotes = Redactor::for_review(review);
    let mut judged = assign_actions_to_findings(policies, review, findings.current, &findings.prior);
    for judged in &mut judged {
        quotes.redact_finding(&mut judged.finding);
    }
    let dry_run_warning = downgrade_uncertain_dry_run_denials(policies, review, &mut judged);
    let existing =
        review.prior.leftover.clone().filter(|_| waiver_warning.is_some() || judged.iter().any(has_withheld_fix));

    let mut warnings = match check_update_for_missed_mutation(policies, review) {
        // The denial omits the findings, because the retry will be mutated and so have different findings.
        Some(MissedUpdate::Denied(denial)) => {
            let lines: Vec<String> = [denial].into_iter().chain(explain_denial_after_pruning(review)).collect();
            return Verdict { denial: Some(lines.join("\n")), must_retry: true, ..Verdict::default() };
        }
        Some(MissedUpdate::Warned(warning)) => vec![warning],
        None => Vec::new(),
    };
    let mut all_warnings = None;
    if !is_update_without_change(review) {
        warnings.splice(..0, warn_of_unbounded_servers(policies, review, &judged));
        warnings.extend(warn_of_resize_below_adopted_maxmemory(policies, review));
        warnings.extend(warn_of_unchecked_workloads(policies, review));
        warnings.extend(warn_of_lower_maxmemory(policies, review));
        warnings.extend(warn_of_small_replicas(policies, review));
        let mut trailing_warnings = warn_of_side_effects(policies, review, &judged);
        trailing_warnings.extend(waiver_warning.into_iter().chain(dry_run_warning));
        let finding_warnings = if review.kind == RequestKind::Workload {
            if Notices::is_request_from_service_account(review.request) {
                let full_warnings = format_finding_warnings(review, &judged);
                all_warnings = Some([warnings.as_slice(), &full_warnings, &trailing_warnings].concat());
            }
            format_brief_finding_warnings(policies, review, &judged, &findings.prior)
        } else {
            format_finding_warnings(review, &judged)
        };
        warnings.extend(finding_warnings.into_iter().chain(trailing_warnings));
    }
    let denial = DenialFormatter { policies, review, quotes: &quotes };
    let mut verdict = build_verdict(judged, warnings, &denial);
    ask_to_try_again_if_patch_is_missing(policies, review, &mut verdict);
    verdict.audit_annotations.extend(existing.map(|leftover| ("existing".to_owned(), leftover)));
    if review.has_unread_related {
        verdict.audit_annotations.insert("unchecked".to_owned(), "workloads".to_owned());
    }
    Verdict { all_warnings, ..verdict }
}

/// Returns true for an update that leaves the object as it is stored, as when the same manifest is deployed again.
fn is_update_without_change(review: &Review) -> bool {
    let (Some(old), new) = (&review.request.old, &review.request.object) else { return false };
    ["/spec", "/data", "/binaryData", "/metadata/labels", "/metadata/annotations"]
        .iter()
        .all(|field| old.pointer(field) == new.pointer(field))
}

/// Gives each finding its action, and drops those whose action is `Off`.
fn assign_actions_to_findings(
    policies: &Policies,
    review: &Review,
    assessments: Vec<Assessment>,
    prior: &PriorFindings,
) -> Vec<Judged> {
    let mut judged = Vec::new();
    for mut assessment in assessments {
        let mode = policies.effective_mode_of_policy(assessment.policy);
        let action = action_at_admission(review, &assessment, prior).min(mode.cap());
        if action == Action::Off {
            continue;
        }
        if mode != Mode::Enforce || !assessment.is_policy_action_mutate() {
            // The policy doesn't ask for the fix, so the message needs no reason for withholding it.
            assessment.withhold_reasons.retain(|reason| reason.to_withheld().is_none());
        }
        let suppressed_by = assessment.find_exception_title(policies);
        judged.push(Judged::new(assessment.into_finding(), action, suppressed_by));
    }
    judged
}

/// Returns a warning if a create escapes a denial only because Pods or claims of an earlier workload still exist.
fn warn_of_denial_waived_by_old_pods_or_claims(
    policies: &Policies,
    review: &Review,
    findings: &RequestFindings,
) -> Option<String> {
    let leftover = review.prior.leftover.as_ref().or(review.prior.recovery.as_ref())?;
    let is_waived = findings.current.iter().any(|assessment| {
        policies.effective_mode_of_policy(assessment.policy).cap() == Action::Deny
            && action_if_workload_had_never_run(review, assessment) == Action::Deny
            && action_at_admission(review, assessment, &findings.prior) < Action::Deny
    });
    let kind = &review.request.target.kind;
    is_waived.then(|| format!("{leftover}: findings that would deny a new {kind} are only warnings"))
}

/// Returns the warnings that belong to no finding: the effect of a ConfigMap on later rollouts, or of a workload on its
/// quota and its servers.
fn warn_of_side_effects(policies: &Policies, review: &Review, judged: &[Judged]) -> Vec<String> {
    if review.kind == RequestKind::ConfigMap {
        if judged.iter().any(Judged::is_denied) {
            return Vec::new();
        }
        return [
            warn_of_edits_overridden_by_owned_values(policies, review),
            warn_of_denial_or_fix_at_next_rollout(policies, review, judged),
        ]
        .concat();
    }
    let mut warnings =
        Vec::from_iter(review.assessor(policies).warn_of_maxmemory_above_running_limit(&review.request.object));
    warnings.extend(list_quota_shortage_warnings(policies, review));
    warnings.extend(review.assessor(policies).warn_of_adoption_without_measurement(&review.request.object));
    warnings.extend(review.assessor(policies).warn_of_restart_by_copied_annotations(&review.request.object));
    warnings
}

/// Returns a warning if some workloads that may use the object under review could not be checked.
fn warn_of_unchecked_workloads(policies: &Policies, review: &Review) -> Option<String> {
    // A claim or Service without a known Redis workload probably belongs to another application.
    let concerns_redis = review.kind == RequestKind::ConfigMap || !review.related.is_empty();
    let namespace = &review.request.target.namespace;
    if !review.has_unread_related
        || !concerns_redis
        || policies.effective_mode_of_policy(policies.of(&Target::namespace(namespace))).cap() < Action::Warn
    {
        return None;
    }
    let namespace = crate::kubernetes::quote_for_shell(namespace);
    Some(format!("it was not checked with all workloads that may use it; run `plimsoll audit -n {namespace}`"))
}

/// Returns true if the finding's fix is withheld to protect the data of a server that may be running.
fn has_withheld_fix(judged: &Judged) -> bool {
    judged.finding.fix.as_ref().is_some_and(|fix| fix.withheld.is_some())
}

fn collect_workload_findings<'p>(policies: &'p Policies, review: &Review) -> RequestFindings<'p> {
    let Some(policy) = review.policy(policies) else { return RequestFindings::default() };
    let request = review.request;
    let stored = if review.operator.is_none() { review.stored() } else { None };
    // The same apply may have just changed a ConfigMap, so a rollout is compared with the settings of the last rollout.
    // A dry run has changed no ConfigMap.
    let rolls_out = stored
        .is_some_and(|stored| !review.is_dry_run && !ownership::have_same_pod_template(stored.object, &request.object));
    let at_rollout = if rolls_out { component_at_last_rollout(review) } else { None };
    let mut assessor = review.assessor(policies);
    assessor.history.old_components = at_rollout.as_ref().map_or(assessor.history.old_components, std::slice::from_ref);
    // Under `replaces: deny`, no memory request in a Pod template is raised anyway, so only the ratchet decides.
    assessor.history.keeps_stored_memory_requests &= policy.replaces != Replaces::Deny || review.operator.is_some();
    let revision = review.find_rollback(policies);
    assessor.history.rollback_revision = revision.as_ref();
    let mut assessments = assessor.assess(review.resource());
    // An object that no active rule needs was not looked up, so the user is not warned that it is unknown.
    assessments.retain(|assessment| {
        let unseen = assessment.finding.needs.as_ref();
        unseen.is_none_or(|needs| {
            LookupNeeds::for_hook(Hook::Validate, policies, assessment.policy, request, review.received())
                .includes_missing_input(needs)
        })
    });
    ChartMessages::rewrite_all_advice_as_helm_values(&assessor, review.resource(), &mut assessments);
    let missing_config_maps = list_findings_for_missing_config_maps(policies, review);
    if !missing_config_maps.is_empty() {
        // The advice on a memory limit also depends on the missing ConfigMap, and the next apply may not need that
        // advice.
        assessments.retain(|assessment| assessment.finding.fix.as_ref().is_none_or(|fix| fix.needs.is_none()));
        assessments.splice(..0, missing_config_maps);
    }
    add_withhold_reasons_for_existing_data(policies, review, &mut assessments);
    let unplaced = list_findings_for_unplaced_maxmemory(policies, policy, review);
    if !unplaced.is_empty() {
        // An owned limit comes back with the maxmemory.
        assessments.retain(|assessment| assessment.finding.fix.as_ref().is_none_or(|fix| fix.needs.is_none()));
        assessments.splice(..0, unplaced);
    }
    let mut prior_findings = collect_prior_findings(policies, review, &assessments);
    if !review.is_rollout_unfinished() {
        prior_findings.inherited.retain(|finding| !ends_last_bound(&assessor, finding));
    }
    add_withhold_reasons_for_missed_mutation(policies, review, &mut assessments);
    replace_memory_request_advice(review, &prior_findings, &mut assessments);
    explain_withheld_limits(&mut assessments);
    RequestFindings { current: assessments, prior: prior_findings }
}

/// Returns the findings on the stored object, which the ratchet lets an update keep. The rules run with the current
/// ConfigMaps. At a rollout they also run with the settings of the last rollout, and of any revision that the update
/// rolls back to.
fn collect_prior_findings(policies: &Policies, review: &Review, assessments: &[Assessment]) -> PriorFindings {
    let Some(stored) = review.stored() else { return PriorFindings::default() };
    let denied: Vec<&Assessment> =
        assessments.iter().filter(|assessment| action_for_unfixed_finding(assessment) == Action::Deny).collect();
    // Prior findings only downgrade denials and shorten warnings.
    if (denied.is_empty() && !may_shorten_warnings(review, assessments)) || review.prior.is_forgeable {
        return PriorFindings::default();
    }
    let purpose_from = Some(review.resource());
    let assessor = Assessor {
        history: History { stored: None, old_components: &[], ..review.history() },
        owned: OwnedValueSource::ParsedEntries(stored.all_mark_entries()),
        purpose_from,
        capacity_check: CapacityCheck::Unchecked,
        ..review.assessor(policies)
    };
    let mut old = review.old.clone();
    for old in &mut old {
        if let Some(new) = find_component(&review.new, old.name()) {
            Arc::make_mut(&mut old.model).fill_unknown(&new.model);
        }
    }
    let mut prior_findings = PriorFindings {
        in_stored_objects: list_deniable_findings(&assessor, stored.object, &old),
        ..PriorFindings::default()
    };
    // A new component, such as embedded Sentinels, may keep a finding that the same field already caused in another
    // component. An undo returns an adopted resource to the missing maxmemory that it had before.
    let is_undo = review.client == Client::Adopt && Measurement::read_if_adopted(stored.object).is_some();
    for Assessment { component_index, finding, .. } in assessments {
        let is_added =
            review.new.get(*component_index).is_some_and(|component| find_component(&old, component.name()).is_none());
        let mut earlier = prior_findings.in_stored_objects.iter();
        if (is_undo && rule_adds_maxmemory(&finding.rule) && review.operator.is_some())
            || (is_added
                && earlier.any(|old| old.rule == finding.rule && old.at == finding.at && finding.gap <= old.gap))
        {
            prior_findings.inherited.push(finding.clone());
        }
    }
    if review.kind != RequestKind::Workload {
        return prior_findings;
    }
    let (Some(rollout), Some(old)) = (RolloutHistory::from_review(review), old.first()) else { return prior_findings };
    prior_findings.at_last_rollout = rollout
        .stored_component_with_startup_settings(&old.model)
        .map(|component| list_deniable_findings(&assessor, stored.object, &[component]));
    // A harmful change to a ConfigMap also shows in the stored object, so its findings must not count as prior
    // findings.
    let change = ConfigMapChange::since_last_rollout(policies, review);
    if let Some(change) = &change {
        prior_findings.in_stored_objects.retain(|finding| !change.has_caused(finding));
    }
    if denied.iter().any(|assessment| !prior_findings.contains_same_or_worse(&assessment.finding)) {
        let change = change.filter(|_| rollout.is_pod_restart_only());
        for (object, component) in rollout.list_rollback_targets() {
            let mut findings = list_deniable_findings(&assessor, &object, &[component]);
            findings.retain(|finding| change.as_ref().is_none_or(|change| !change.has_caused(finding)));
            prior_findings.inherited.extend(findings);
        }
    }
    prior_findings
}

fn may_shorten_warnings(review: &Review, assessments: &[Assessment]) -> bool {
    review.kind == RequestKind::Workload
        && !review.is_simulation()
        && !is_update_without_change(review)
        && assessments.iter().any(|assessment| action_for_unfixed_finding(assessment) == Action::Warn)
}

fn list_deniable_findings(assessor: &Assessor, object: &Value, components: &[ComponentModel]) -> Vec<Finding> {
    let mut assessments = assessor.assess(Resource { object, components });
    // A prior finding that is never denied must not excuse a new finding that is denied.
    assessments.retain(|assessment| !assessment.finding.is_never_denied);
    assessments.into_iter().map(Assessment::into_finding).collect()
}
