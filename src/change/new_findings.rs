//! Keeps the findings that a change brings or makes worse.

use crate::engine::{DetailedFinding, Judged};
use crate::policy::Action;
use crate::rules::{self, Finding, Harm, IGNORE_UNUSED, Ruleset, Severity, Urgency};
use crate::workload::{Container, Fact, Obstacle, Storage, Workload};

/// The user of the official images.
const IMAGE_USER: i64 = 999;
/// Gaps that differ by less are the same.
const TOLERANCE: f64 = 1e-7;

/// Drops the findings that the old workload had too or in a worse form, and counts those that `check` would show.
pub(super) fn drop_old(
    decisions: &mut Vec<DetailedFinding>,
    old_decisions: &[DetailedFinding],
    old: &Workload,
    new: &Workload,
) -> usize {
    let compares_gaps = !has_only_more_memory(old, new);
    let is_no_worse = |finding: &Finding, earlier: &Finding| {
        let is_further = compares_gaps && finding.gap > earlier.gap + TOLERANCE * earlier.gap.max(1.0);
        finding.severity < earlier.severity || (finding.severity == earlier.severity && !is_further)
    };
    let mut earlier: Vec<&Finding> = old_decisions.iter().map(|decision| &decision.judged.finding).collect();
    let mut count =
        decisions.extract_if(.., |decision| is_shown_by_pinning(&decision.judged.finding, old, new)).count();
    // A subject is the name of a container or an object, which the change may rename.
    for needs_same_subject in [true, false] {
        decisions.retain(|DetailedFinding { judged, .. }| {
            let finding = &judged.finding;
            let same = earlier.iter().position(|earlier| {
                earlier.rule == finding.rule
                    && (earlier.subject == finding.subject || !needs_same_subject)
                    && is_no_worse(finding, earlier)
            });
            let Some(same) = same else { return true };
            earlier.remove(same);
            count += usize::from(is_shown(judged));
            false
        });
    }
    let has_one_server = new.redis_containers().count() <= 1;
    let repairs = decisions.extract_if(.., |DetailedFinding { judged, .. }| {
        // The webhook would refuse to deploy a denied one.
        judged.action != Action::Deny
            && earlier.iter().any(|gone| {
                replaces(&judged.finding, gone) && (has_one_server || gone.subject == judged.finding.subject)
            })
    });
    count + repairs.filter(|repair| is_shown(&repair.judged)).count()
}

fn is_shown(judged: &Judged) -> bool {
    judged.suppressed_by.is_none() && judged.finding.severity > Severity::Info
}

/// Returns true if a finding is milder than one that is gone, and is about the same setting.
fn replaces(finding: &Finding, gone: &Finding) -> bool {
    finding.severity < gone.severity
        && rules::entry(&finding.rule).is_some_and(|entry| entry.traits.replaces.contains(&gone.rule.as_str()))
}

/// Returns true for a flaw of the release that a moving tag is pinned to. That tag may have meant the same release.
fn is_shown_by_pinning(finding: &Finding, old: &Workload, new: &Workload) -> bool {
    let stops_server = rules::entry(&finding.rule).is_none_or(|entry| entry.traits.harm.is_some());
    let mut containers = old.redis_containers().zip(new.redis_containers());
    !stops_server
        && containers.any(|(old, new)| finding.at.at == new.at.key("image") && is_pinned_to(&old.image, &new.image))
}

/// Returns true if the new image only adds numbers to the old one's tag, as `7.4.2` does to `7` and to `latest`.
fn is_pinned_to(old: &str, new: &str) -> bool {
    let [old, new] = [old, new].map(|image| image.rsplit('/').next().unwrap_or_default());
    let (name, tag) = old.split_once(':').unwrap_or((old, ""));
    let numbers = tag.split(|letter: char| !letter.is_ascii_digit() && letter != '.').next().unwrap_or_default();
    let start = if numbers.is_empty() { format!("{name}:") } else { format!("{name}:{numbers}.") };
    old != new && new.starts_with(&start)
}

/// Drops the doubt whether a new tag's entrypoint takes over a fresh volume. Call it for a server that keeps its old one.
pub(super) fn drop_fresh_volume(decisions: &mut Vec<DetailedFinding>, old: &Workload, new: &Workload) {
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
        decisions.retain(|DetailedFinding { judged, .. }| {
            judged.finding.at.at != volume.mount
                || judged.finding.severity == Severity::High
                || harm_of(&judged.finding) != Some(Harm::FailedStart)
        });
    }
}

fn harm_of(finding: &Finding) -> Option<Harm> {
    rules::entry(&finding.rule)?.traits.harm
}

/// Returns true if a limit rises, no request falls and no maxmemory changes. Gaps to the limit then grow, but no risk does.
fn has_only_more_memory(old: &Workload, new: &Workload) -> bool {
    let maxmemory = |server: &Container| Some(server.config.as_ref()?.maxmemory.value()?.value);
    let request = |server: &Container| server.memory.request.as_ref().map(|request| request.bytes);
    old.servers().zip(new.servers()).any(|(old, new)| {
        old.memory.limit_bytes().is_some_and(|limit| Some(limit) < new.memory.limit_bytes())
            && request(old) <= request(new)
            && maxmemory(old) == maxmemory(new)
    })
}

/// Puts the harms of the change first among the findings of their urgency, and lets all count for the exit code.
pub(super) fn add_harms(decisions: &mut Vec<DetailedFinding>, harms: Vec<DetailedFinding>) {
    decisions.retain(|DetailedFinding { judged, .. }| {
        judged.finding.rule != IGNORE_UNUSED
            || harms.iter().all(|harm| harm.judged.finding.rule != *judged.finding.subject)
    });
    // The rules on the new state would name the same clients again.
    let cuts_off = |DetailedFinding { judged, .. }: &DetailedFinding| {
        judged.finding.severity == Severity::High
            && judged.suppressed_by.is_none()
            && harm_of(&judged.finding) == Some(Harm::Unreachable)
    };
    if harms.iter().any(cuts_off) {
        decisions.retain(|decision| !cuts_off(decision));
    }
    decisions.splice(..0, harms);
    decisions.sort_by_key(|DetailedFinding { judged, .. }| Urgency::of(&judged.finding.rule, judged.finding.severity));
    for decision in decisions {
        decision.fail_adjustments.ruleset_to_count.take_if(|ruleset| *ruleset <= Ruleset::OF_CHANGES);
    }
}
