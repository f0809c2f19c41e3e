//! The short answer of a validation: the worst findings in full, and the others by their rule.

use std::cmp::Reverse;

use super::answer::{find_violation, follows_from, select_findings};
use crate::engine::message::quotes::Quotes;
use crate::engine::message::warning::{name_object, pack_list, warn_briefly};
use crate::engine::message::{ReportedFinding, group_findings};
use crate::engine::notices::new_values;
use crate::engine::request::review::Review;
use crate::engine::verdict::Judged;
use crate::kubernetes::shell_word;
use crate::policy::{Action, Policies};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::ruleset::denies_alone;
use crate::rules::{self, Finding, Harm, SameCause, Severity, UNKNOWN_FACT, Violation};

/// The usual length of an answer: the warnings of both hooks together.
const WARNINGS: usize = 5;
/// The warnings of a mutation: its changes and their costs.
const OF_MUTATION: usize = 2;

/// Words the warnings of the findings. `violations` holds those that have remarks.
pub(super) fn warn_of_worst(
    policies: &Policies,
    review: &Review,
    quotes: &Quotes,
    judged: &[Judged],
    violations: &[Violation],
) -> Vec<String> {
    let target = &review.request.target;
    let denied = select_findings(judged, Action::Deny, review);
    // Most readers don't have the command.
    let is_whole = denies_alone(review.answering_policy(policies).ruleset);
    let mut warned = select_findings(judged, Action::Warn, review);
    warned.sort_by_key(|finding| {
        let is_urgent = is_whole && may_stop_start(finding);
        Reverse((is_only_told_here(finding), is_urgent, finding.severity, is_harmful(finding)))
    });
    let reported = [denied.as_slice(), &warned].concat();
    let written = new_values(review.request).entries;
    let gets_maxmemory = written.keys().any(|key| key.path == MAXMEMORY);
    let command = name_command(policies, review, denied.is_empty() && !review.is_dry_run);

    let mut unseen = Vec::new();
    let mut causes: Vec<&Finding> = Vec::new();
    let mut others = Vec::new();
    for grouped in group_findings(&warned) {
        match grouped {
            ReportedFinding::Unseen(text) => unseen.push(format!("{UNKNOWN_FACT}: {text}")),
            ReportedFinding::Finding(finding) => {
                let is_repeated = is_explained(finding, &reported, gets_maxmemory)
                    || (!is_only_told_here(finding) && causes.iter().any(|earlier| earlier.rule == finding.rule));
                if is_repeated { others.push(finding) } else { causes.push(finding) }
            }
        }
    }

    let mut room = if written.is_empty() { WARNINGS } else { WARNINGS - OF_MUTATION }.saturating_sub(unseen.len());
    if causes.len() > room || !others.is_empty() {
        room = room.saturating_sub(1); // The list of the others.
    }
    let mut warnings = Vec::new();
    for finding in causes {
        let is_needed = is_only_told_here(finding);
        if !is_needed && warnings.len() >= room.max(1) {
            others.push(finding);
            continue;
        }
        let command = if is_needed || is_whole { None } else { Some(command.as_str()) };
        warnings.extend(match find_violation(violations, finding) {
            Some(violation) => warn_briefly(violation, target, command, &|finding| quotes.hide(finding)),
            None => warn_briefly(&finding.clone().into(), target, command, &|_| {}),
        });
    }
    warnings.extend(unseen);
    let opening = format!("also found: {}", name_object(target));
    warnings.extend(pack_list(&opening, list_rules(others), ", ", &format!("; `{command} --all` shows them")));
    warnings
}

/// Returns true if no command shows it later: it is about this update, or says why this request got no fix.
fn is_only_told_here(finding: &Finding) -> bool {
    let is_held = finding.fix.as_ref().is_some_and(|fix| fix.withheld.is_some() || fix.no_room.is_some());
    // A custom rule is in a policy that its reader may not have.
    is_held || rules::entry(&finding.rule).is_none_or(|entry| !entry.info.doors.cluster)
}

/// Returns true if the server may not start. Without proof such a finding is not high, but its reader must see it.
fn may_stop_start(finding: &Finding) -> bool {
    let harm = rules::entry(&finding.rule).and_then(|entry| entry.traits.harm);
    finding.severity >= Severity::Medium && harm == Some(Harm::FailedStart)
}

/// Returns true if it can stop a server or lose its data, and does not only slow it down.
fn is_harmful(finding: &Finding) -> bool {
    rules::entry(&finding.rule).is_some_and(|entry| entry.traits.harm.is_some() || entry.info.group == "storage")
}

/// Returns true if another finding is its cause, or if the cost of a new maxmemory has said the same.
fn is_explained(finding: &Finding, reported: &[&Finding], gets_maxmemory: bool) -> bool {
    match rules::entry(&finding.rule).and_then(|entry| entry.traits.same_cause) {
        Some(SameCause::After(rule)) => gets_maxmemory || reported.iter().any(|earlier| earlier.rule == *rule),
        _ => reported.iter().any(|cause| follows_from(finding, cause)),
    }
}

/// Returns the command that shows the findings. The audit sees only what is stored.
fn name_command(policies: &Policies, review: &Review, is_stored: bool) -> String {
    let mut command = if is_stored {
        format!("plimsoll audit -n {}", shell_word(&review.request.target.namespace))
    } else {
        "plimsoll check PATH".to_owned()
    };
    let defaults = policies.defaults();
    if defaults.profile != "baseline" {
        command = format!("{command} --profile {}", defaults.profile);
    }
    match review.policy(policies).and_then(|policy| policy.ruleset) {
        Some(ruleset) => format!("{command} --ruleset {ruleset}"),
        None => command,
    }
}

fn list_rules(mut findings: Vec<&Finding>) -> Vec<String> {
    findings.sort_by_key(|finding| Reverse(finding.severity));
    let mut ids = Vec::new();
    for finding in findings {
        let id = finding.rule.to_string();
        if !ids.contains(&id) {
            ids.push(id);
        }
    }
    ids
}
