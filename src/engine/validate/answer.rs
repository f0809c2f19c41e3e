//! Builds the response to the API server from the judged findings: a denial, warnings and audit annotations.

use std::collections::{BTreeMap, BTreeSet};

use super::bad_config_map::explain_config_map_denial;
use super::denial::DenialFormatter;
use super::pruned_config_map::explain_denial_after_pruning;
use super::stored_config::{explain_config_map_changed_since_rollout, explain_half_applied_helm_release};
use super::terraform::UnappliedFixes;
use super::unknown_images::describe_unknown_images;
use crate::engine::message;
use crate::engine::message::exception::format_exception_command;
use crate::engine::message::warning::warn_of_unfixed_finding;
use crate::engine::notices::list_newly_owned_values;
use crate::engine::request::review::Review;
use crate::engine::verdict::{Judged, Verdict};
use crate::kubernetes::to_printable_line;
use crate::operators::find_operator_of_resource;
use crate::policy::{Action, Policies, Target};
use crate::rules::{self, Finding, Rank, SameCause, UNKNOWN_FACT};
use crate::workload::is_from_helm_chart;

/// The maximum number of findings that a denial lists.
const MAX_FINDINGS_IN_DENIAL: usize = 50;

const HELM_NOTE: &str = "Note: its settings are in the release's Helm values, where the key may stand below a subchart's \
    name, such as `redis`. If the chart has no such value, change its template or use a post-renderer";

/// Builds the verdict on a request.
pub(super) fn build_verdict(judged: Vec<Judged>, mut warnings: Vec<String>, denial: &DenialFormatter) -> Verdict {
    let DenialFormatter { policies, review, .. } = *denial;
    let denied = select_findings_with_action(&judged, Action::Deny, review);
    let unapplied =
        if denied.is_empty() { UnappliedFixes::default() } else { UnappliedFixes::for_review(policies, review) };
    let mut lines = format_denied_findings(&denied, &|finding, suffix| {
        denial.format_finding_lines(finding, !unapplied.has_fix_for(finding), suffix).join("\n")
    });
    if lines.is_empty() {
        if list_newly_owned_values(review.request, &review.marks).entries.is_empty() {
            message::prefix_with_plimsoll_name(&mut warnings); // Otherwise the mutation's first warning names Plimsoll.
        }
    } else {
        lines.insert(0, denial.format_first_line());
        warnings.clear();
        lines.extend(unapplied.lines.iter().map(|line| to_printable_line(line)));
        lines.extend(is_from_helm_chart(&review.request.object).then(|| HELM_NOTE.to_owned()));
        for clauses in describe_unknown_images(policies, review) {
            lines.push(to_printable_line(&format!("Note: {}", clauses.join("; "))));
        }
        lines.extend(explain_config_map_denial(review, &denied));
        let stored_config = explain_denial_after_pruning(review)
            .or_else(|| explain_config_map_changed_since_rollout(policies, review, &judged));
        lines.extend(stored_config.or_else(|| explain_half_applied_helm_release(review, &judged)));
        lines.extend(advise_exception(&denied, review, policies));
    }
    Verdict {
        denial: if lines.is_empty() { None } else { Some(lines.join("\n")) },
        warnings: message::fit_warnings_to_api_limits(warnings),
        audit_annotations: build_audit_annotations(&judged),
        judged: judged.into_iter().map(Judged::into_plain_text).collect(),
        ..Verdict::default()
    }
}

/// Formats a warning for each finding whose action is `Warn`.
pub(super) fn format_finding_warnings(review: &Review, judged: &[Judged]) -> Vec<String> {
    let target = &review.request.target;
    let mut warnings = Vec::new();
    for reported in message::group_findings(&select_findings_with_action(judged, Action::Warn, review)) {
        match reported {
            message::ReportedFinding::Unseen(text) => warnings.push(format!("{UNKNOWN_FACT}: {text}")),
            message::ReportedFinding::Finding(finding) => warnings.extend(warn_of_unfixed_finding(finding, target)),
        }
    }
    warnings
}

/// Returns true if a finding goes away when `cause` is fixed.
pub(super) fn is_caused_by(finding: &Finding, cause: &Finding) -> bool {
    let is_linked = match rules::entry(&finding.rule).and_then(|entry| entry.info.same_cause) {
        Some(SameCause::AsInContainer(rule)) => cause.rule == *rule && cause.subject == finding.subject,
        Some(SameCause::AsInWorkload(rule)) => cause.rule == *rule,
        Some(SameCause::After(_) | SameCause::AmongItself) | None => false,
    };
    is_linked && cause.workload == finding.workload
}

/// Returns the last line of a denial: the command that creates an exception for the denied rules.
fn advise_exception(denied: &[&Finding], review: &Review, policies: &Policies) -> Option<String> {
    let workload = &denied.first()?.workload;
    let policy = review.policy(policies).unwrap_or_else(|| policies.of(&Target::namespace(&workload.namespace)));
    let command = format_exception_command(workload, denied.iter().map(|finding| finding.rule.as_str()), policy);
    Some(to_printable_line(&format!("To deploy it as it is, {command}")))
}

/// Returns the findings that have `action` and that no exception covers.
pub(super) fn select_findings_with_action<'j>(
    judged: &'j [Judged],
    action: Action,
    review: &Review,
) -> Vec<&'j Finding> {
    let mut selected: Vec<&Finding> = Vec::new();
    for Judged { finding, .. } in judged.iter().filter(|judged| judged.counts_as(action)) {
        // Components that share a field would report the same finding twice.
        if review.new.len() < 2 || !selected.iter().any(|other| is_duplicate_finding(finding, other)) {
            selected.push(finding);
        }
    }
    // The findings of each workload are adjacent, and stay so.
    for findings in selected.chunk_by_mut(|first, second| first.workload == second.workload) {
        findings.sort_by_key(|finding| Rank::of(finding));
    }
    selected
}

fn is_duplicate_finding(first: &Finding, second: &Finding) -> bool {
    (&first.rule, &first.at, first.gap.to_bits(), first.fact, first.assumed_fact)
        == (&second.rule, &second.at, second.gap.to_bits(), second.fact, second.assumed_fact)
        && first.advice() == second.advice()
}

/// Formats the denied findings, merging duplicates. `format_finding` gets a finding and a suffix that counts the other
/// workloads with that finding.
fn format_denied_findings(denied: &[&Finding], format_finding: &dyn Fn(&Finding, &str) -> String) -> Vec<String> {
    let mut lines = Vec::new();
    let mut remaining = denied.to_vec();
    // Findings that another denied finding causes are omitted. The suggested exception still lists their rules.
    remaining.retain(|finding| !denied.iter().any(|cause| is_caused_by(finding, cause)));
    while let Some(&first) = remaining.first()
        && lines.len() < MAX_FINDINGS_IN_DENIAL
    {
        remaining.remove(0);
        let count_before = remaining.len();
        remaining.retain(|other| {
            !(is_same_finding_in_another_workload(first, other) || is_same_fix_in_another_component(first, other))
        });
        let suffix = match count_before - remaining.len() {
            0 => String::new(),
            1 => "; the same for 1 more workload".to_owned(),
            count => format!("; the same for {count} more workloads"),
        };
        lines.push(format_finding(first, &suffix));
    }
    if !remaining.is_empty() {
        lines.push(format!("and {} more", remaining.len()));
    }
    lines
}

/// Returns true if two workloads have the same finding, as happens when they share a ConfigMap with a wrong line.
fn is_same_finding_in_another_workload(first: &Finding, second: &Finding) -> bool {
    first.workload != second.workload && is_duplicate_finding(first, second) && first.message() == second.message()
}

/// Returns true if two findings on an operator's resource have the same rule and fix. A single field may fix all
/// components.
fn is_same_fix_in_another_component(first: &Finding, second: &Finding) -> bool {
    find_operator_of_resource(&first.workload).is_some()
        && first.rule == second.rule
        && first.fix.is_some()
        && first.advice() == second.advice()
}

/// Builds the audit annotations: `findings` lists each rule with its action, and `excepted` lists each rule with its
/// exception.
fn build_audit_annotations(judged: &[Judged]) -> BTreeMap<String, String> {
    let mut lists: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for judged in judged {
        let (key, value) = match &judged.suppressed_by {
            Some(exception) => ("excepted", exception.as_str()),
            None => ("findings", judged.action.name()),
        };
        lists.entry(key).or_default().insert(format!("{}={value}", judged.finding.rule));
    }
    lists.into_iter().map(|(key, list)| (key.to_owned(), Vec::from_iter(list).join(","))).collect()
}
