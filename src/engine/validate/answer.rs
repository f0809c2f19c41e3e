//! From judged findings to what the API server gets: a denial, warnings and audit annotations.

use std::collections::{BTreeMap, BTreeSet};

use super::bad_config_map::explain_refusal;
use super::denial::Denial;
use super::stored_config::{explain_half_applied, explain_stored_config};
use crate::engine::message;
use crate::engine::message::quotes::Quotes;
use crate::engine::message::warning::{warn_of_unfixed, warn_of_worded};
use crate::engine::notices::new_values;
use crate::engine::request::review::Review;
use crate::engine::verdict::{Judged, Verdict};
use crate::kubernetes::{printable, shell_word};
use crate::operators::operator_of;
use crate::policy::{Action, Policies, Target};
use crate::rules::ruleset::denies_alone;
use crate::rules::{self, Finding, SameCause, UNKNOWN_FACT, Violation};

/// Findings that one denial lists.
const MAX_DENIAL_LINES: usize = 50;

/// The verdict on a request. `violations` holds the denied findings.
pub(super) fn build_verdict(
    judged: Vec<Judged>,
    violations: &[Violation],
    mut warnings: Vec<String>,
    denial: &Denial,
    policies: &Policies,
) -> Verdict {
    let review = denial.review;
    let is_brief = review.answers_briefly(policies);
    let is_alone = denies_alone(review.answering_policy(policies).ruleset);
    let denied = select_findings(&judged, Action::Deny, review);
    let mut lines = list_denials(&denied, is_brief, &|finding, others| {
        if is_alone {
            denial.list_lines(finding, find_violation(violations, finding), others).join("\n")
        } else {
            message::denial_line(finding, &review.request.target) + others
        }
    });
    if is_alone && !lines.is_empty() {
        lines.insert(0, denial.write_opening());
        warnings.clear();
    } else if is_alone && new_values(review.request).entries.is_empty() {
        message::sign(&mut warnings); // Otherwise the mutation has begun the answer.
    }
    if !lines.is_empty() {
        lines.extend(explain_refusal(review, &denied));
        let stored_config = explain_stored_config(policies, review, &judged);
        if is_brief {
            lines.extend(stored_config.or_else(|| explain_half_applied(review, &judged)));
            lines.extend(offer_exception(&judged, review, policies));
        } else {
            lines.extend(stored_config);
        }
    }
    Verdict {
        denial: if lines.is_empty() { None } else { Some(lines.join("\n")) },
        warnings: message::fit(warnings),
        audit_annotations: annotate_findings(&judged),
        judged,
        ..Verdict::default()
    }
}

/// Words the warnings of the findings. `violations` holds those that have remarks.
pub(super) fn warn_of_findings(
    review: &Review,
    quotes: &Quotes,
    judged: &[Judged],
    violations: &[Violation],
) -> Vec<String> {
    let target = &review.request.target;
    let mut warnings = Vec::new();
    for reported in message::group_findings(&select_findings(judged, Action::Warn, review)) {
        match reported {
            message::ReportedFinding::Unseen(text) => warnings.push(format!("{UNKNOWN_FACT}: {text}")),
            message::ReportedFinding::Finding(finding) => {
                warnings.extend(match find_violation(violations, finding) {
                    Some(violation) => warn_of_unfixed(violation, target, &|finding| quotes.hide(finding)),
                    None => warn_of_worded(finding, target),
                });
            }
        }
    }
    warnings
}

pub(super) fn find_violation<'v>(violations: &'v [Violation], finding: &Finding) -> Option<&'v Violation> {
    violations.iter().find(|violation| violation.is_same(finding) && violation.at == finding.at)
}

/// Returns true if a finding goes away when `cause` is fixed.
pub(super) fn follows_from(finding: &Finding, cause: &Finding) -> bool {
    let is_linked = match rules::entry(&finding.rule).and_then(|entry| entry.traits.same_cause) {
        Some(SameCause::AsInContainer(rule)) => cause.rule == *rule && cause.subject == finding.subject,
        Some(SameCause::AsInWorkload(rule)) => cause.rule == *rule,
        Some(SameCause::After(_) | SameCause::AmongItself) | None => false,
    };
    is_linked && cause.workload == finding.workload
}

/// Returns the last line of a denial: the exception that would lift it.
fn offer_exception(judged: &[Judged], review: &Review, policies: &Policies) -> Option<String> {
    let denied = select_findings(judged, Action::Deny, review);
    let workload = &denied.first()?.workload;
    let options: BTreeSet<String> = denied.iter().map(|finding| format!("--rule {}", finding.rule)).collect();
    let policy = review.policy(policies).unwrap_or_else(|| policies.of(&Target::namespace(&workload.namespace)));
    let (request, ending) = match policy.exceptions.namespaces.first() {
        Some(home) => ("run", format!(" --in {home} | kubectl apply -f -")),
        None => ("allow and apply this exception", String::new()),
    };
    Some(printable(&format!(
        "To deploy it as it is, ask an administrator to {request}: plimsoll exception create {}/{} -n {} {} --for 7d \
         --reason TEXT{ending}",
        workload.kind.to_lowercase(),
        shell_word(&workload.name),
        shell_word(&workload.namespace),
        Vec::from_iter(options).join(" ")
    )))
}

/// The findings with this action that no exception covers.
pub(super) fn select_findings<'j>(judged: &'j [Judged], action: Action, review: &Review) -> Vec<&'j Finding> {
    let mut selected: Vec<&Finding> = Vec::new();
    for Judged { finding, .. } in
        judged.iter().filter(|judged| judged.action == action && judged.suppressed_by.is_none())
    {
        // Components that share a field would repeat each other.
        if review.new.len() < 2 || !selected.iter().any(|other| is_repeated(finding, other)) {
            selected.push(finding);
        }
    }
    selected
}

fn is_repeated(one: &Finding, other: &Finding) -> bool {
    let [advice, other_advice] = [one, other].map(|finding| finding.fix.as_ref().map(|fix| &fix.description));
    (&one.rule, &one.at, one.gap.to_bits(), one.fact, advice)
        == (&other.rule, &other.at, other.gap.to_bits(), other.fact, other_advice)
}

/// Words each cause once. `word` gets a finding, and the words on the other workloads that have it too.
fn list_denials(denied: &[&Finding], is_brief: bool, word: &dyn Fn(&Finding, &str) -> String) -> Vec<String> {
    let mut lines = Vec::new();
    let mut rest = denied.to_vec();
    // The exception's line names their rules.
    rest.retain(|finding| !is_brief || !denied.iter().any(|cause| follows_from(finding, cause)));
    while let Some(&first) = rest.first()
        && lines.len() < MAX_DENIAL_LINES
    {
        rest.remove(0);
        let before = rest.len();
        rest.retain(|other| {
            !(is_same_in_another_workload(first, other) || (is_brief && is_same_in_another_component(first, other)))
        });
        let others = match before - rest.len() {
            0 => String::new(),
            1 => "; the same for 1 more workload".to_owned(),
            count => format!("; the same for {count} more workloads"),
        };
        lines.push(word(first, &others));
    }
    if !rest.is_empty() {
        lines.push(format!("and {} more", rest.len()));
    }
    lines
}

/// Workloads that share a ConfigMap each have a finding for its wrong line.
fn is_same_in_another_workload(one: &Finding, other: &Finding) -> bool {
    one.workload != other.workload && one.message == other.message && is_repeated(one, other)
}

/// The workloads of an operator's resource may all be mended by one field.
fn is_same_in_another_component(first: &Finding, other: &Finding) -> bool {
    let (Some(fix), Some(other_fix)) = (&first.fix, &other.fix) else { return false };
    operator_of(&first.workload).is_some() && first.rule == other.rule && fix.description == other_fix.description
}

/// `findings` lists each rule with its action, `excepted` with its exception.
fn annotate_findings(judged: &[Judged]) -> BTreeMap<String, String> {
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
