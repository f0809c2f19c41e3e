//! The notes that are printed below an adoption plan. A note that applies to several workloads is printed once.

use std::collections::BTreeSet;

use super::decide::AdoptionStep;
use super::eviction::is_evicting_policy;
use super::plan::WorkloadAdoptionPlan;
use super::remaining::Progress;
use super::rollout::MaxmemoryAfterRollout;
use crate::rules::maxmemory::size;
use crate::rules::{ADOPT, MEASURED_ANNOTATION};

/// Lists what is unusual about a workload's adoption.
pub(super) fn list_cautions(entry: &WorkloadAdoptionPlan) -> Vec<String> {
    let mut notes = BTreeSet::new();
    let WorkloadAdoptionPlan { subject, decision, .. } = entry;
    if decision.step.is_adoptable_or_adopted() {
        if let (Progress::ToAdopt, MaxmemoryAfterRollout::Lost(reason)) = (entry.progress(), &subject.rollout.outlook) {
            notes.insert(format!("the next rollout will NOT keep maxmemory, because {reason}."));
        }
        if !subject.first_limits.is_empty()
            && entry.servers.iter().all(|server| entry.planned_maxmemory(server).is_none())
        {
            notes.insert(
                "the next rollout adds the limit and the request that its own maxmemory needs; lower that maxmemory if they are too high."
                    .to_owned(),
            );
        }
        notes.extend(describe_change_to_manifest(entry));
        let is_patched = subject.rollout.outlook == MaxmemoryAfterRollout::AddedByWebhook;
        if is_patched && subject.rollout.lacks_limit && entry.progress() == Progress::ToAdopt {
            notes.insert(format!(
                "the next rollout adds no memory limit, because {}.",
                subject.rollout.explain_missing_value()
            ));
        }
    }
    // Without a known server, the step says this.
    if let Some(advice) = &subject.image_advice
        && subject.workload.servers().next().is_some()
        && !matches!(entry.progress(), Progress::Bounded | Progress::LeftAlone)
    {
        notes.insert(format!("{advice}."));
    }
    if subject.has_unseen_replicas && (subject.given_memory.is_some() || decision.needed_limit.is_some()) {
        notes.insert(
            "a replica holds all that its master holds, so adopt the whole namespace afterwards: that sizes the replicas in other workloads."
                .to_owned(),
        );
    }
    if !decision.restored_run_ids.is_empty() {
        notes.insert("a restart has cost a server its maxmemory; --apply --now gives it back.".to_owned());
    }
    if decision.needs_consent && subject.is_adopted && subject.rollout.outlook == MaxmemoryAfterRollout::AddedByWebhook
    {
        notes.insert(
            "the adoption is made already, so the next rollout wakes the eviction policy unless you undo it."
                .to_owned(),
        );
    }
    add_cautions_on_servers(entry, &mut notes);
    notes.into_iter().collect()
}

/// Names what the next deploy needs, because `adopt` writes into the spec of an operator's resource.
fn describe_change_to_manifest(entry: &WorkloadAdoptionPlan) -> Option<String> {
    let subject = &entry.subject;
    if let Some(field) = &subject.lasting_field
        && (entry.progress() == Progress::ToAdopt || !entry.changes.is_empty())
    {
        return Some(format!(
            "--now writes the maxmemory into {} of the resource; add it to your manifest too. For another value, Helm 4 and a \
             server-side apply need --force-conflicts once.",
            field.display_path()
        ));
    }
    let list = subject.ignore_list.as_ref()?;
    (!subject.is_enforced).then(|| {
        format!(
            "if your manifest sets {list}, add {ADOPT} and {MEASURED_ANNOTATION} to its end, or the next deploy fails or \
             restarts the Pods. If it still reports a conflict, pass --force-conflicts once."
        )
    })
}

fn add_cautions_on_servers(entry: &WorkloadAdoptionPlan, notes: &mut BTreeSet<String>) {
    let WorkloadAdoptionPlan { subject, decision, .. } = entry;
    for server in &entry.servers {
        let Ok(sample) = &server.info else { continue };
        if decision.step.is_adoptable_or_adopted() {
            notes.extend(subject.describe_differing_limits(server).map(|limits| format!("{limits}.")));
            if sample.was_peak_buffers && entry.planned_maxmemory(server).is_some_and(|bytes| bytes < sample.peak_bytes)
            {
                let peak = size::format_mb_rounded_up(sample.peak_bytes);
                notes.insert(format!("{} once used {peak}, for buffers; maxmemory does not bound those.", server.pod));
            }
        }
        let looks_bounded =
            decision.step.is_adoptable_or_adopted() || decision.step == AdoptionStep::HasUserSetMaxmemory;
        let has_bounded_master =
            subject.masters.find_master_of(sample).is_some_and(|master| master.has_or_gets_maxmemory);
        if looks_bounded && subject.is_replica_ignoring_maxmemory(server) && !has_bounded_master {
            notes.insert(
                "a replica ignores maxmemory and grows with its master, which this plan does not bound.".to_owned(),
            );
        }
    }
}

pub(super) fn format_note_if_undo_leaves_maxmemory(entry: &WorkloadAdoptionPlan) -> Option<String> {
    if entry.subject.has_only_peak || entry.subject.rollout.outlook != MaxmemoryAfterRollout::AlreadyConfigured {
        return None;
    }
    if let Some(resource) = &entry.subject.resource {
        let stays = format!("maxmemory is in {resource} by now, so it stays there and on the servers.");
        return entry.subject.written_maxmemory.is_none().then_some(stays);
    }
    let effect = entry
        .subject
        .situation
        .restart
        .as_ref()
        .map(|restart| format!(" That {}.", restart.describe_effect_of_applying()))
        .unwrap_or_default();
    Some(format!(
        "maxmemory is in the configuration by now, and stays. If the server needs more room, raise its memory limit. Only an \
         exception for maxmemory-missing and a rollout take Plimsoll's value away (docs/lifecycle.md).{effect}"
    ))
}

/// Lists the eviction policies under which the servers get a maxmemory.
pub(super) fn list_policies_of_new_bounds(entry: &WorkloadAdoptionPlan) -> BTreeSet<&str> {
    let mut policies = BTreeSet::new();
    for server in entry.servers.iter().filter(|server| entry.planned_maxmemory(server).is_some()) {
        if !matches!(entry.progress(), Progress::LeftAlone | Progress::AwaitsConsent) {
            policies.extend(server.info.iter().map(|sample| sample.eviction_policy.as_str()));
            policies.extend(entry.subject.rollout.eviction_policies.get(&server.container).map(String::as_str));
        }
    }
    policies
}

/// Returns true for a server that is known to be a cache, but would refuse writes because nobody has declared that.
pub(super) fn is_undeclared_cache(entry: &WorkloadAdoptionPlan) -> bool {
    let policies = list_policies_of_new_bounds(entry);
    entry.subject.purpose.as_ref().is_some_and(|purpose| !purpose.is_queue_or_store() && !purpose.is_declared())
        && entry.subject.resource.is_none()
        && !policies.is_empty()
        && !policies.into_iter().any(is_evicting_policy)
}
