//! Denials and warnings: the policy's action, capped by mode and door, then the ratchet.

mod action;
mod answer;
mod bad_config_map;
mod brief;
mod caps;
mod copied_images;
mod denial;
mod dry_run;
mod lower_maxmemory;
mod missed_mutation;
mod missed_update;
mod missing_config_map;
mod neighbours;
pub(super) mod next_rollout;
pub(super) mod ratchet;
pub(super) mod recorded_findings;
mod requests;
mod stored_config;
mod withheld;

use std::sync::Arc;

use serde_json::Value;

use self::action::{action_at_admission, action_when_new, action_without_fix};
use self::answer::{build_verdict, warn_of_findings};
use self::brief::warn_of_worst;
use self::copied_images::warn_of_copied_images;
use self::denial::Denial;
use self::dry_run::defer_denials;
use self::lower_maxmemory::warn_of_lower_maxmemory;
use self::missed_mutation::explain_unmutated;
use self::missed_update::{MissedUpdate, check_missed_update};
use self::missing_config_map::find_missing_config_maps;
use self::neighbours::{hidden_directives, neighbour_findings};
use self::next_rollout::warn_of_next_rollouts;
use self::ratchet::{Before, Findings, RolloutHistory, part_at_last_rollout};
use self::recorded_findings::ConfigMapChange;
use self::requests::advise_on_requests;
use self::withheld::mark_withheld;
use super::assess::assessment::Assessment;
use super::assess::assessor::{Assessor, Owned, Room};
use super::capacity::shortage::warn_of_shortage;
use super::findings::charts::ChartWording;
use super::message::quotes::Quotes;
use super::notices::Notices;
use super::request::kind::RequestKind;
use super::request::needs::LookupNeeds;
use super::request::review::Review;
use super::resource::{Part, Resource, find_part};
use super::verdict::{Answer, Hook, Judged, Verdict};
use crate::patch::ownership::{self, Record};
use crate::policy::{Action, Mode, Policies, Replaces, Target};
use crate::rules::{Finding, Violation};

pub(crate) fn validate(policies: &Policies, review: &Review) -> Answer {
    let findings = match review.kind {
        RequestKind::Workload | RequestKind::Child | RequestKind::Scale | RequestKind::Resize => {
            workload_findings(policies, review)
        }
        RequestKind::ConfigMap | RequestKind::Service | RequestKind::Claim => neighbour_findings(policies, review),
        RequestKind::Other => return Answer::default(),
    };
    if review.is_simulation() {
        let mut judged = judge_findings(policies, review, findings, &mut Vec::new());
        defer_denials(policies, review, &mut judged);
        return Verdict { judged, ..Verdict::default() }.into();
    }
    let waiver = explain_waived_denial(policies, review, &findings);
    let quotes = Quotes::of(review);
    let mut violations = Vec::new();
    let mut judged = judge_findings(policies, review, findings, &mut violations);
    for judged in &mut judged {
        quotes.hide(&mut judged.finding);
    }
    let deferred = defer_denials(policies, review, &mut judged);
    let existing = review.past.leftover.clone().filter(|_| waiver.is_some() || judged.iter().any(is_withheld));

    let mut first = match check_missed_update(policies, review) {
        // The findings are left out: the retry has others.
        Some(MissedUpdate::Refused(denial)) => return Verdict { denial: Some(denial), ..Verdict::default() }.into(),
        Some(MissedUpdate::Warned(warning)) => vec![warning],
        None => Vec::new(),
    };
    first.extend(warn_of_unread(policies, review));
    first.extend(warn_of_lower_maxmemory(policies, review));
    let mut last = warn_of_side_effects(policies, review, &judged);
    last.extend(waiver.into_iter().chain(deferred));
    let is_brief = review.answers_briefly(policies);
    let mut all_warnings = None;
    let of_findings = if is_brief && review.kind == RequestKind::Workload {
        if Notices::are_wanted(review.request) {
            let of_all = warn_of_findings(review, &quotes, &judged, &violations);
            all_warnings = Some([first.as_slice(), &of_all, &last].concat());
        }
        warn_of_worst(policies, review, &quotes, &judged, &violations)
    } else {
        warn_of_findings(review, &quotes, &judged, &violations)
    };

    let denial = Denial { review, quotes: &quotes };
    let mut verdict = build_verdict(judged, &violations, [first, of_findings, last].concat(), &denial, policies);
    verdict.audit_annotations.extend(existing.map(|leftover| ("existing".to_owned(), leftover)));
    if review.has_unread {
        verdict.audit_annotations.insert("unchecked".to_owned(), "workloads".to_owned());
    }
    Answer { verdict, all_warnings }
}

/// The findings that are not off, each with its action. `violations` gets those that are denied, or whose warnings can be
/// shortened.
fn judge_findings(
    policies: &Policies,
    review: &Review,
    findings: Findings,
    violations: &mut Vec<Violation>,
) -> Vec<Judged> {
    let mut judged = Vec::new();
    for mut one in findings.now {
        let mode = policies.mode(one.policy);
        let action = action_at_admission(review, &one, &findings.before).min(mode.cap());
        if action == Action::Off {
            continue;
        }
        if mode != Mode::Enforce || !one.is_asked_for() {
            one.holds.retain(|hold| hold.to_withheld().is_none()); // The policy does not ask for the fix.
        }
        let suppressed_by = one.exception(policies);
        let violation = one.into_violation();
        if !review.is_simulation()
            && action >= Action::Warn
            && (action == Action::Deny || !violation.remarks.is_empty())
        {
            violations.push(violation.clone());
        }
        judged.push(Judged::new(violation.into_finding(), action, suppressed_by));
    }
    judged
}

/// The warning for a create that would be denied if no Pods or claims were left of the workload.
fn explain_waived_denial(policies: &Policies, review: &Review, findings: &Findings) -> Option<String> {
    let leftover = review.past.leftover.as_ref().or(review.past.recovery.as_ref())?;
    let is_waived = findings.now.iter().any(|one| {
        policies.mode(one.policy).cap() == Action::Deny
            && action_when_new(review, one) == Action::Deny
            && action_at_admission(review, one, &findings.before) < Action::Deny
    });
    let kind = &review.request.target.kind;
    is_waived.then(|| format!("{leftover}: findings that would deny a new {kind} are only warnings"))
}

/// Warnings that belong to no finding: what a ConfigMap does to later rollouts, or a workload to its quota and its servers.
fn warn_of_side_effects(policies: &Policies, review: &Review, judged: &[Judged]) -> Vec<String> {
    if review.kind == RequestKind::ConfigMap {
        if judged.iter().any(Judged::is_denied) {
            return Vec::new();
        }
        return [hidden_directives(policies, review), warn_of_next_rollouts(policies, review, judged)].concat();
    }
    let mut warnings = Vec::from_iter(review.assessor(policies).warn_of_early_raise(&review.request.object));
    warnings.extend(warn_of_shortage(policies, review));
    warnings.extend(warn_of_copied_images(policies, review, judged));
    warnings.extend(review.assessor(policies).warn_of_adoption(&review.request.object));
    warnings.extend(review.assessor(policies).warn_of_copied_annotations(&review.request.object));
    warnings
}

/// Says that not all workloads around an object were judged.
fn warn_of_unread(policies: &Policies, review: &Review) -> Option<String> {
    // A claim or Service of which no workload is known is likely a stranger's.
    let concerns_redis = review.kind == RequestKind::ConfigMap || !review.related.is_empty();
    let namespace = &review.request.target.namespace;
    if !review.has_unread
        || !concerns_redis
        || policies.mode(policies.of(&Target::namespace(namespace))).cap() < Action::Warn
    {
        return None;
    }
    let namespace = crate::kubernetes::shell_word(namespace);
    Some(format!("it was not checked with all workloads that may use it; run `plimsoll audit -n {namespace}`"))
}

/// Whether a fix is left out for the sake of data that may be running.
fn is_withheld(judged: &Judged) -> bool {
    judged.finding.fix.as_ref().is_some_and(|fix| fix.withheld.is_some())
}

fn workload_findings<'p>(policies: &'p Policies, review: &Review) -> Findings<'p> {
    let Some(policy) = review.policy(policies) else { return Findings::default() };
    let request = review.request;
    let stored = if review.operator.is_none() { review.stored() } else { None };
    // The same apply may have changed a ConfigMap a moment ago; its dry run has not.
    let rolls_out =
        stored.is_some_and(|stored| !review.is_dry_run && !ownership::same_template(stored.object, &request.object));
    let at_rollout = if rolls_out { part_at_last_rollout(review) } else { None };
    let mut assessor = review.assessor(policies);
    assessor.old = at_rollout.as_ref().map_or(assessor.old, std::slice::from_ref);
    // Under `replaces: deny` no request of a Pod template is raised anyway, and the ratchet alone decides.
    assessor.keeps_requests &= policy.replaces != Replaces::Deny || review.operator.is_some();
    let revision = stored.and_then(|stored| Record::revision_returned_to(stored, &request.object));
    assessor.revision = revision.as_ref();
    let mut now = assessor.assess(review.resource());
    // What no active rule needs was not looked up, so nobody has to hear that it could not be seen.
    now.retain(|one| {
        let unseen = one.violation.needs.as_ref();
        unseen.is_none_or(|it| {
            LookupNeeds::of_hook(Hook::Validate, policies, one.policy, request, review.received()).include_unseen(it)
        })
    });
    ChartWording::rewrite_all(&assessor, review.resource(), &mut now);
    let waiting = find_missing_config_maps(policies, review);
    if !waiting.is_empty() {
        // The advice on a limit depends on the ConfigMap too, and the next apply may need none.
        now.retain(|one| one.violation.fix.as_ref().is_none_or(|fix| fix.needs.is_none()));
        now.splice(..0, waiting);
    }
    mark_withheld(policies, review, &mut now);
    let before = find_before(policies, review, &now);
    explain_unmutated(policies, review, &mut now);
    advise_on_requests(review, &before, &mut now);
    Findings { now, before }
}

/// The findings on the stored object, which an update may keep. They are found with today's ConfigMaps. At a rollout
/// they are also found with the settings of its last rollout, and of a revision that it returns to.
fn find_before(policies: &Policies, review: &Review, now: &[Assessment]) -> Before {
    let Some(stored) = review.stored() else { return Before::default() };
    // The ratchet only lowers denials.
    let denied: Vec<&Assessment> = now.iter().filter(|one| action_without_fix(one) == Action::Deny).collect();
    if denied.is_empty() || review.past.is_forgeable {
        return Before::default();
    }
    let purpose_from = Some(review.resource());
    let assessor = Assessor {
        stored: None,
        old: &[],
        owned: Owned::Listed(stored.listed()),
        purpose_from,
        room: Room::Unchecked,
        ..review.assessor(policies)
    };
    let mut old = review.old.clone();
    for old in &mut old {
        if let Some(new) = find_part(&review.new, old.name()) {
            Arc::make_mut(&mut old.model).fill_unknown(&new.model);
        }
    }
    let mut before = Before { found: find(&assessor, stored.object, &old), ..Before::default() };
    // A component that is added, such as embedded Sentinels, may have what the same field gave others.
    for Assessment { part, violation, .. } in now {
        let is_added = review.new.get(*part).is_some_and(|part| find_part(&old, part.name()).is_none());
        if is_added
            && before
                .found
                .iter()
                .any(|old| old.rule == violation.rule && old.at == violation.at && violation.gap <= old.gap)
        {
            before.returned.push(Finding::clone(violation));
        }
    }
    if review.kind != RequestKind::Workload {
        return before;
    }
    let (Some(rollout), Some(old)) = (RolloutHistory::of(review), old.first()) else { return before };
    before.at_rollout = rollout.part_at_rollout(&old.model).map(|part| find(&assessor, stored.object, &[part]));
    // Today's ConfigMaps make the stored object look as bad as the update.
    let change = ConfigMapChange::since_last_rollout(policies, review);
    if let Some(change) = &change {
        before.found.retain(|finding| !change.has_brought(finding));
    }
    if denied.iter().any(|one| !before.holds(&one.violation)) {
        let change = change.filter(|_| rollout.is_restart());
        for (object, part) in rollout.returned_parts() {
            let mut found = find(&assessor, &object, &[part]);
            found.retain(|finding| change.as_ref().is_none_or(|change| !change.has_brought(finding)));
            before.returned.extend(found);
        }
    }
    before
}

fn find(assessor: &Assessor, object: &Value, parts: &[Part]) -> Vec<Finding> {
    let mut found = assessor.assess(Resource { object, parts });
    // A case that is always admitted must not excuse one that is denied.
    found.retain(|one| !one.violation.is_never_denied);
    found.into_iter().map(Assessment::into_finding).collect()
}
