//! Detects an update for which the API server skipped the mutating webhook, because the call failed. If stored
//! unchanged, the update would drop the owned values and restart Redis without them.
//!
//! An update with a [receipt](ownership::receipt) was mutated, and always passes. For any other update the mutation is
//! computed here. Only the values that this mutation would keep count as dropped, because an exception or the user's
//! own setting may rightly remove a value.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::ratchet::component_at_last_rollout;
use crate::engine::bound::find_maxmemory;
use crate::engine::findings::evaluate::Scope;
use crate::engine::mutate::config_map::{choose_config_map_policy, patch_config_map};
use crate::engine::request::kind::RequestKind;
use crate::engine::request::options::{CachedReads, PriorSource, ReviewOptions};
use crate::engine::request::review::Review;
use crate::engine::verdict::{Hook, Judged, Request, Verdict};
use crate::kubernetes::{quote_for_shell, to_printable_line};
use crate::operators::ResourceOperator;
use crate::patch::ownership::receipt::has_valid_receipt;
use crate::patch::ownership::{self, MarkedObject, ParsedMark, Record, mark_text};
use crate::patch::resource::{FieldMark, copies_mark_to_pod_templates, has_marked_value};
use crate::patch::{self, plan};
use crate::policy::{Mode, Policies};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{rule_adds_limit, rule_adds_maxmemory};

/// The response to an update that would drop owned values, with the message for the user.
pub(super) enum MissedUpdate {
    Denied(String),
    Warned(String),
}

/// Denies an update that missed the mutating webhook and would drop owned values. The mode `warn` gives only a warning.
pub(super) fn check_update_for_missed_mutation(policies: &Policies, review: &Review) -> Option<MissedUpdate> {
    let request = review.request;
    if review.prior.object.as_deref().is_some_and(|stored| has_valid_receipt(stored, review.received().mark)) {
        return None;
    }
    let (policy, mut dropped) = match (review.kind, review.policy(policies), review.operator) {
        (RequestKind::Workload, Some(policy), None) => (policy, list_dropped_owned_values(policies, review)),
        (RequestKind::Workload, Some(policy), Some(operator)) => {
            (policy, list_dropped_operator_fields(policies, review, operator))
        }
        (RequestKind::ConfigMap, ..) => {
            (choose_config_map_policy(policies, review), list_dropped_config_map_directives(policies, review))
        }
        _ => return None,
    };
    if dropped.is_empty() {
        return None;
    }
    dropped.sort_unstable();
    dropped.dedup();
    let dropped = dropped.join(", ");
    match policies.effective_mode_of_policy(policy) {
        Mode::Enforce => {
            let denial = format!(
                "try again: the mutating webhook gave no answer, so this update would drop what Plimsoll wrote ({dropped}). \
                 To store it as it is, suspend GitOps syncs, then: kubectl label namespace {} plimsoll.dev/mode=off --overwrite",
                quote_for_shell(&request.target.namespace)
            );
            Some(MissedUpdate::Denied(to_printable_line(&denial)))
        }
        Mode::Warn => Some(MissedUpdate::Warned(format!(
            "the mutating webhook gave no answer, so this update drops what Plimsoll wrote: {dropped}"
        ))),
        Mode::Observe => None,
    }
}

/// Turns the denial of a workload that its patch would let pass into `try again`. While the mode changes, a replica that
/// only observes may have answered the mutation.
pub(super) fn ask_to_try_again_if_patch_is_missing(policies: &Policies, review: &Review, verdict: &mut Verdict) {
    if verdict.denial.is_none() || review.kind != RequestKind::Workload || was_patched_in_vain(review) {
        return;
    }
    let denied = verdict.judged.iter().filter(|judged| judged.is_denied());
    let rule_ids: BTreeSet<&str> = denied.map(|judged| judged.finding.rule.as_str()).collect();
    // Every mode keeps the owned values of an update, but only `enforce` gives a bound back.
    if review.request.old.is_some() && !rule_ids.iter().any(|id| rule_adds_maxmemory(id) || rule_adds_limit(id)) {
        return;
    }
    let Some(mutated) = recompute_mutated_object(policies, review) else { return };
    let request = Request { object: plan::expand_plan_if_present(&Arc::new(mutated)), ..review.request.clone() };
    let Review { surroundings, now, is_dry_run, client, .. } = *review;
    let options = ReviewOptions { scope: Scope::FirstWarnings, now, is_dry_run, client, prior: PriorSource::Inventory };
    let validation = Review::read(Hook::Validate, &request, surroundings, options, CachedReads::default());
    if !validation.list_validated_findings(policies).iter().any(Judged::is_denied) {
        verdict.denial = Some(format!(
            "try again: this {} lacks Plimsoll's patch for {}, because the mutating webhook gave no answer or is still in its \
             old mode. If this lasts, check Plimsoll's rollout and its MutatingWebhookConfiguration",
            request.target.kind,
            Vec::from_iter(rule_ids).join(" and ")
        ));
        verdict.must_retry = true;
    }
}

/// Returns true if the mark shows a patch that a CRD or another webhook has undone, as it would at every try.
fn was_patched_in_vain(review: &Review) -> bool {
    let received = review.received();
    if review.operator.is_some() {
        return !FieldMark::from_marked_object(received).waiting.is_empty();
    }
    let mut listed = received.all_mark_entries().entries.iter();
    (review.request.old.is_none() && Record::from_mark(&received.mark.content).is_some())
        || listed.any(|(key, entry)| !entry.set.is_null() && !received.mark.owned.entries.contains_key(key))
}

/// Returns the names of the owned values that a mutation would keep, but that the workload under review lacks.
fn list_dropped_owned_values(policies: &Policies, review: &Review) -> Vec<String> {
    let new = review.received();
    let Some(stored) = review.stored().filter(|stored| may_have_missed_mutation(*stored, new)) else {
        return Vec::new();
    };
    let Some(mutated) = recompute_mutated_object(policies, review) else { return Vec::new() };
    let ParsedMark { content, owned, .. } = ParsedMark::read(&mutated);
    let at_rollout = component_at_last_rollout(review);
    let old = at_rollout.as_ref().or(review.old.first()).map(|old| &*old.model);
    let mut dropped = Vec::new();
    for (key, entry) in content.listed.entries {
        let had_maxmemory = key.path == MAXMEMORY && find_maxmemory(old, &key.container).is_some();
        let was_there = stored.all_mark_entries().entries.contains_key(&key) || had_maxmemory;
        let marked = new.all_mark_entries().entries.get(&key);
        let is_dropped = if !owned.entries.contains_key(&key) {
            was_there && marked.is_none() && !key.is_request_or_limit() // An awaited directive exists only in the mark.
        } else if ownership::has_marked_value(new.object, &owned, &key) {
            // `kubectl rollout undo` restores values that the mark doesn't list, and the next sync would remove them.
            new.has_mark() && marked.is_none_or(|marked| marked.set != entry.set)
        } else {
            was_there
        };
        if is_dropped {
            dropped.push(key.path);
        }
    }
    dropped
}

/// Returns the names of the owned fields that a mutation would keep, but that the operator's resource under review
/// lacks.
fn list_dropped_operator_fields(policies: &Policies, review: &Review, operator: &dyn ResourceOperator) -> Vec<String> {
    let (new, Some(stored)) = (review.received(), review.stored()) else { return Vec::new() };
    let (mut lacking, received_fields) =
        (FieldMark::from_marked_object(stored).owned, FieldMark::from_marked_object(new).owned);
    let mut dropped = Vec::new();
    if !lacking.is_empty()
        && copies_mark_to_pod_templates(operator, new.object)
        && !copies_mark_to_pod_templates(operator, stored.object)
    {
        dropped.extend(
            operator
                .pointer_to_annotations_not_copied_to_pods()
                .and_then(|at| at.rsplit('/').next())
                .map(str::to_owned),
        );
    }
    lacking.retain(|field, entry| !has_marked_value(new.object, field, entry) && !received_fields.contains_key(field));
    if !lacking.is_empty()
        && let Some(mutated) = recompute_mutated_object(policies, review)
    {
        let kept = FieldMark::read(&mutated).owned;
        dropped.extend(
            lacking
                .keys()
                .filter(|field| kept.contains_key(field))
                .map(|field| field.directive_name_or_path_in_block().to_owned()),
        );
    }
    dropped
}

/// Returns the object under review as the mutating webhook would patch it; `None` if the patch is empty.
fn recompute_mutated_object(policies: &Policies, review: &Review) -> Option<Value> {
    let cached = CachedReads { marks: Some(review.marks.clone()), ..CachedReads::default() };
    let verdict =
        review.repeat_as_mutation(review.request, review.client, PriorSource::Inventory, cached).decide(policies);
    if verdict.patch.is_empty() { None } else { verdict.apply_to(&review.request.object) }
}

/// Returns true if an update changes the Pod template or the mark of a marked workload, without proof that the update
/// was mutated.
fn may_have_missed_mutation(stored: MarkedObject, new: MarkedObject) -> bool {
    let [stored_mark, new_mark] = [stored, new].map(|marked| mark_text(marked.object));
    match stored_mark {
        None => false,
        // The user may have copied the plan's values into the Pod template, and only a mutation can detect that.
        _ if plan::has_expanded_plan(stored.object) && ownership::have_same_pod_template(stored.object, new.object) => {
            false
        }
        _ if stored_mark == new_mark => !ownership::have_same_pod_template(stored.object, new.object),
        _ => !is_mutated_by_older_plimsoll_version(stored, new),
    }
}

/// Returns true if the update was mutated by an older Plimsoll replica, which writes a different receipt or none. This
/// happens during an upgrade. A mark that was copied from another object may look the same, but then the object lacks
/// the marked values.
fn is_mutated_by_older_plimsoll_version(stored: MarkedObject, new: MarkedObject) -> bool {
    let is_marked =
        Record::from_mark(&new.mark.content).is_some_and(|record| record.was_written_for_rollout(stored, new));
    let mark = new.all_mark_entries();
    is_marked
        && mark
            .entries
            .iter()
            .all(|(key, entry)| entry.set.is_null() || ownership::has_marked_value(new.object, mark, key))
}

/// Returns the names of the owned directives that a mutation would keep, but that the ConfigMap under review lacks.
fn list_dropped_config_map_directives(policies: &Policies, review: &Review) -> Vec<String> {
    let request = review.request;
    if request.old.as_deref().is_none_or(|stored| patch::list_lines_in_mark(stored).is_empty()) {
        return Vec::new();
    }
    let Some(mutated) = patch_config_map(policies, review).apply_to(&request.object) else { return Vec::new() };
    let present = patch::lines(&request.object);
    let mut dropped: Vec<String> = patch::lines(&mutated).into_iter().map(|line| line.name).collect();
    dropped.retain(|name| present.iter().all(|line| line.name != *name));
    dropped
}
