//! Filters a workload's findings down to those that a change introduces or makes worse.

use crate::engine::Judged;
use crate::policy::Action;
use crate::rules::{self, Finding, Harm, IGNORE_UNUSED, Severity, Urgency, is_made_worse};
use crate::workload::{Fact, Obstacle, Storage, Workload};

/// The UID that the official images run the server as.
const IMAGE_USER: i64 = 999;

/// Drops the findings that the old workload already had, in the same or a worse form. Returns how many of them `check`
/// would show.
pub(super) fn drop_and_count_preexisting_findings(
    decisions: &mut Vec<Judged>,
    old_decisions: &[Judged],
    old: &Workload,
    new: &Workload,
) -> usize {
    let mut earlier: Vec<&Finding> = old_decisions.iter().map(|decision| &decision.finding).collect();
    let mut count =
        decisions.extract_if(.., |decision| is_revealed_by_pinning_image_tag(&decision.finding, old, new)).count();
    // Match by subject (a container or object name) first, and then without it, because the change may rename it.
    for needs_same_subject in [true, false] {
        decisions.retain(|judged| {
            let finding = &judged.finding;
            let matching_index = earlier.iter().position(|earlier| {
                earlier.rule == finding.rule
                    && (earlier.subject == finding.subject || !needs_same_subject)
                    && !is_made_worse(earlier, finding, old, new)
            });
            let Some(matching_index) = matching_index else { return true };
            earlier.remove(matching_index);
            count += usize::from(is_shown_in_report(judged));
            false
        });
    }
    let has_one_server = new.redis_containers().count() <= 1;
    let repairs = decisions.extract_if(.., |judged| {
        // A denied finding is kept even if it replaces a worse one, because the webhook would reject the workload.
        judged.action != Action::Deny
            && earlier.iter().any(|resolved_finding| {
                is_milder_replacement_of(&judged.finding, resolved_finding)
                    && (has_one_server || resolved_finding.subject == judged.finding.subject)
            })
    });
    count + repairs.filter(is_shown_in_report).count()
}

fn is_shown_in_report(judged: &Judged) -> bool {
    judged.suppressed_by.is_none() && judged.finding.severity > Severity::Info
}

/// Returns true if `finding` is milder than `resolved_finding`, which the change removed, and is about the same
/// setting.
fn is_milder_replacement_of(finding: &Finding, resolved_finding: &Finding) -> bool {
    finding.severity < resolved_finding.severity
        && rules::entry(&finding.rule)
            .is_some_and(|entry| entry.info.replaces.contains(&resolved_finding.rule.as_str()))
}

/// Returns true if a finding is about the Redis version, and the change only pins a moving image tag to that version.
/// The old tag may have pointed to the same version, so the finding is not new.
fn is_revealed_by_pinning_image_tag(finding: &Finding, old: &Workload, new: &Workload) -> bool {
    let stops_server = rules::entry(&finding.rule).is_none_or(|entry| entry.info.harm.is_some());
    let mut containers = old.redis_containers().zip(new.redis_containers());
    !stops_server
        && containers.any(|(old, new)| {
            finding.at.at == new.at.key("image") && is_more_specific_image_tag(&old.image, &new.image)
        })
}

/// Returns true if the new image only makes the old tag more specific, as `7.4.2` does for `7` and for `latest`.
fn is_more_specific_image_tag(old_image: &str, new_image: &str) -> bool {
    let [old_image, new_image] = [old_image, new_image].map(|image| image.rsplit('/').next().unwrap_or_default());
    let (name, tag) = old_image.split_once(':').unwrap_or((old_image, ""));
    let numbers = tag.split(|letter: char| !letter.is_ascii_digit() && letter != '.').next().unwrap_or_default();
    let prefix = if numbers.is_empty() { format!("{name}:") } else { format!("{name}:{numbers}.") };
    old_image != new_image && new_image.starts_with(&prefix)
}

/// Drops the findings that the entrypoint of a new image tag may fail to take ownership of a fresh, root-owned volume.
/// Call this only for a server that keeps its existing volume.
pub(super) fn drop_fresh_volume_ownership_findings(decisions: &mut Vec<Judged>, old: &Workload, new: &Workload) {
    for (old, new) in old.servers().zip(new.servers()) {
        let Some(Storage {
            obstacle: Some(Obstacle::OwnedByRoot { user: IMAGE_USER }), volume: Fact::Set(volume), ..
        }) = &new.storage
        else {
            continue;
        };
        if old.image == new.image || old.image.split(':').next() != new.image.split(':').next() {
            continue;
        }
        decisions.retain(|judged| {
            judged.finding.at.at != volume.mount
                || judged.finding.severity == Severity::High
                || find_harm_of_rule(&judged.finding) != Some(Harm::FailedStart)
        });
    }
}

fn find_harm_of_rule(finding: &Finding) -> Option<Harm> {
    rules::entry(&finding.rule)?.info.harm
}

/// Adds `harms`, the findings about the change itself, ahead of the other findings of the same urgency.
pub(super) fn merge_harms_into_findings(decisions: &mut Vec<Judged>, harms: Vec<Judged>) {
    decisions.retain(|judged| {
        judged.finding.rule != IGNORE_UNUSED || harms.iter().all(|harm| harm.finding.rule != *judged.finding.subject)
    });
    // If a harm already reports unreachable clients, drop the ordinary findings that would name the same clients.
    let cuts_off_clients = |judged: &Judged| {
        judged.finding.severity == Severity::High
            && judged.suppressed_by.is_none()
            && find_harm_of_rule(&judged.finding) == Some(Harm::Unreachable)
    };
    if harms.iter().any(cuts_off_clients) {
        decisions.retain(|decision| !cuts_off_clients(decision));
    }
    decisions.splice(..0, harms);
    decisions.sort_by_key(|judged| Urgency::from_rule_and_severity(&judged.finding.rule, judged.finding.severity));
}
