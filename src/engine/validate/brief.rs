//! The brief style of validation warnings: the worst findings in full, and only the rule ids of the others.

use std::cmp::Reverse;

use serde_json::Value;

use super::answer::{is_caused_by, select_findings_with_action};
use super::bad_config_map::predicts_failed_start;
use super::failed_start::is_proved_failed_start;
use super::pruned_config_map::name_pruned_config_maps;
use super::ratchet::PriorFindings;
use crate::engine::message::warning::{format_brief_warnings, object_name_or_kind, pack_items_into_warnings};
use crate::engine::message::{ReportedFinding, group_findings};
use crate::engine::notices::list_newly_owned_values;
use crate::engine::request::review::Review;
use crate::engine::verdict::Judged;
use crate::kubernetes::{quote_for_shell, string_in_map};
use crate::policy::{Action, DEFAULT_PROFILE, Policies};
use crate::purpose::PURPOSE;
use crate::rules::{self, Finding, SameCause, Severity, UNKNOWN_FACT};

/// The usual maximum number of warnings for a request, from both webhooks together.
const USUAL_WARNING_COUNT: usize = 5;
/// The number of warnings reserved for a mutation: one for its changes and one for their costs.
const MUTATION_WARNING_COUNT: usize = 2;

/// Formats full warnings for the worst new findings, and lists the rules of the others.
pub(super) fn format_brief_finding_warnings(
    policies: &Policies,
    review: &Review,
    judged: &[Judged],
    prior: &PriorFindings,
) -> Vec<String> {
    let target = &review.request.target;
    let denied = select_findings_with_action(judged, Action::Deny, review);
    let mut warned = select_findings_with_action(judged, Action::Warn, review);
    warned.sort_by_key(|finding| {
        Reverse((
            is_only_reported_at_admission(finding),
            may_prevent_server_start(finding),
            finding.severity,
            can_cause_outage_or_data_loss(finding),
            rules::is_about_memory(&finding.rule),
        ))
    });
    let reported = [denied.as_slice(), &warned].concat();
    warned.retain(|finding| !is_proved_failed_start(review, finding)); // These lead the answer.
    let written = list_newly_owned_values(review.request, &review.marks).entries;
    let command = format_command_to_show_findings(policies, review, denied.is_empty() && !review.is_dry_run);

    let (unchanged, warned): (Vec<&Finding>, Vec<&Finding>) =
        warned.into_iter().partition(|finding| is_unchanged_by_update(review, prior, finding));
    let (mut unseen, mut others) = (Vec::new(), Vec::new());
    let mut causes: Vec<&Finding> = Vec::new();
    for grouped in group_findings(&warned) {
        match grouped {
            ReportedFinding::Unseen(text) => unseen.push(format!("{UNKNOWN_FACT}: {text}")),
            ReportedFinding::Finding(finding) => {
                let is_repeated = is_implied_by_another_finding(finding, &reported)
                    || (!is_only_reported_at_admission(finding)
                        && causes.iter().any(|cause| cause.rule == finding.rule));
                if is_repeated { others.push(finding) } else { causes.push(finding) }
            }
        }
    }

    let max_warnings =
        if written.is_empty() { USUAL_WARNING_COUNT } else { USUAL_WARNING_COUNT - MUTATION_WARNING_COUNT }
            .saturating_sub(unseen.len());
    let cause_count = causes.len();
    let mut warnings = Vec::new();
    for (index, finding) in causes.into_iter().enumerate() {
        let must_show = is_only_reported_at_admission(finding);
        // The list of the other rules takes one warning.
        let may_need_list = !others.is_empty() || index + 1 < cause_count;
        if !must_show && warnings.len() >= max_warnings.saturating_sub(usize::from(may_need_list)).max(1) {
            others.push(finding);
            continue;
        }
        warnings.extend(format_brief_warnings(finding, target));
    }
    warnings.extend(unseen);
    warnings.extend(format_rule_list("also found", others, review, &command));
    warnings.extend(format_rule_list("as before", unchanged, review, &command));
    warnings
}

/// Returns true if the stored workload had the finding, so that its owner has seen the advice. One that may keep the
/// restarted server from starting is told again.
fn is_unchanged_by_update(review: &Review, prior: &PriorFindings, finding: &Finding) -> bool {
    let keeps_purpose = |old: &Value| {
        ["/metadata/annotations", "/spec/template/metadata/annotations"]
            .iter()
            .all(|at| string_in_map(old, at, PURPOSE) == string_in_map(&review.request.object, at, PURPOSE))
    };
    // The prior findings are those under the new purpose.
    review.request.old.as_deref().is_some_and(keeps_purpose)
        && prior.contains_same_or_worse(finding)
        && !may_prevent_server_start(finding)
        && !is_withheld_despite_adoption(review, finding)
        // Without the old ConfigMap, a finding only may have been there.
        && name_pruned_config_maps(review).is_none()
}

/// Returns true if the owner of an adopted workload expects this update to bring a fix, and must learn why it does not.
fn is_withheld_despite_adoption(review: &Review, finding: &Finding) -> bool {
    let request = review.request;
    string_in_map(&request.object, "/metadata/annotations", rules::ADOPT) == Some("true")
        && request.old.as_deref().is_some_and(|old| old["spec"] != request.object["spec"])
        && finding.fix.as_ref().is_some_and(|fix| fix.withheld.is_some() || fix.no_room.is_some())
}

fn format_rule_list(heading: &str, findings: Vec<&Finding>, review: &Review, command: &str) -> Vec<String> {
    let opening = format!("{heading}: {}", object_name_or_kind(&review.request.target));
    pack_items_into_warnings(
        &opening,
        list_rule_ids_by_severity(findings),
        ", ",
        &format!("; `{command} --all` shows them"),
    )
}

/// Returns true if no `plimsoll` command can show the finding later: the finding is about this update, or explains why
/// this request got no fix.
fn is_only_reported_at_admission(finding: &Finding) -> bool {
    let is_withheld = finding.fix.as_ref().is_some_and(|fix| fix.withheld.is_some() || fix.no_room.is_some());
    // A custom rule is defined in a policy that the user may not have.
    is_withheld || rules::entry(&finding.rule).is_none_or(|entry| !entry.info.doors.cluster)
}

/// Returns true if the finding may keep the server from starting. Without proof its severity is below high, but the
/// user must still see the finding.
fn may_prevent_server_start(finding: &Finding) -> bool {
    finding.severity >= Severity::Medium && predicts_failed_start(&finding.rule)
}

/// Returns true if the finding can stop a server or lose its data, rather than only slow the server down.
fn can_cause_outage_or_data_loss(finding: &Finding) -> bool {
    rules::entry(&finding.rule).is_some_and(|entry| entry.info.harm.is_some() || entry.info.group == "storage")
}

/// Returns true if another reported finding is the cause of `finding`.
fn is_implied_by_another_finding(finding: &Finding, reported: &[&Finding]) -> bool {
    match rules::entry(&finding.rule).and_then(|entry| entry.info.same_cause) {
        Some(SameCause::After(rule)) => reported.iter().any(|cause| cause.rule == *rule),
        _ => reported.iter().any(|cause| is_caused_by(finding, cause)),
    }
}

/// Returns the command that shows the findings: `audit` if the object gets stored, and otherwise `check`, because the
/// audit reads only stored objects.
fn format_command_to_show_findings(policies: &Policies, review: &Review, will_be_stored: bool) -> String {
    let mut command = if will_be_stored {
        format!("plimsoll audit -n {}", quote_for_shell(&review.request.target.namespace))
    } else {
        "plimsoll check PATH".to_owned()
    };
    let defaults = policies.installation_defaults();
    if defaults.profile != DEFAULT_PROFILE {
        command = format!("{command} --profile {}", defaults.profile);
    }
    command
}

fn list_rule_ids_by_severity(mut findings: Vec<&Finding>) -> Vec<String> {
    findings.sort_by_key(|finding| Reverse((finding.severity, rules::is_about_memory(&finding.rule))));
    let mut ids = Vec::new();
    for finding in findings {
        let id = finding.rule.to_string();
        if !ids.contains(&id) {
            ids.push(id);
        }
    }
    ids
}
