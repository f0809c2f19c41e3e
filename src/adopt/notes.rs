//! The notes that are printed below an adoption plan. Each explains a later effect of the adoption, and the command to
//! run then. A note that applies to several workloads is printed once.

use std::collections::BTreeSet;

use super::decide::AdoptionStep;
use super::eviction::{describe_behaviour_at_maxmemory, is_evicting_policy};
use super::plan::WorkloadAdoptionPlan;
use super::rollout::{MaxmemoryAfterRollout, WITHHOLDS_LIMIT};
use super::subject::AdoptionCandidate;
use crate::kubernetes::quote_for_shell;
use crate::purpose::PURPOSE;
use crate::rules::ruleset::should_infer_and_respect_server_purpose;

/// Lists the notes on what a later restart, rollout or full server means for one adopted workload. `adopt_command` is
/// the `plimsoll adopt` command line that the notes quote.
pub(super) fn list_notes_on_restart_rollout_and_eviction(
    entry: &WorkloadAdoptionPlan,
    adopt_command: &str,
) -> Vec<String> {
    let mut notes = BTreeSet::new();
    let WorkloadAdoptionPlan { subject, decision, .. } = entry;
    if decision.step.is_adoptable_or_adopted() {
        notes.insert(format_note_on_next_rollout(subject, adopt_command));
        let is_patched = subject.rollout.outlook == MaxmemoryAfterRollout::AddedByWebhook;
        if is_patched && subject.rollout.lacks_limit {
            notes.insert(format!("the next rollout adds no memory limit, because {WITHHOLDS_LIMIT} rules it out."));
        }
    }
    if subject.has_unseen_replicas && (subject.given_memory.is_some() || decision.needed_limit.is_some()) {
        notes.insert(
            "a replica holds all that its master holds, so adopt the whole namespace afterwards: that sizes the replicas in other workloads."
                .to_owned(),
        );
    }
    if !decision.restored_run_ids.is_empty() {
        notes.insert(format!(
            "a restart has cost a server its maxmemory; `{adopt_command} --apply --now` gives it back."
        ));
    }
    if decision.needs_consent && subject.is_adopted && subject.rollout.outlook == MaxmemoryAfterRollout::AddedByWebhook
    {
        notes.insert(
            "the adoption is made already, so the next rollout wakes the eviction policy unless you undo it."
                .to_owned(),
        );
    }
    for server in &entry.servers {
        let Ok(sample) = &server.info else { continue };
        if entry.does_decision_allow_setting_maxmemory_on(server)
            || decision.step == AdoptionStep::NeedsManualConfiguration
            || (decision.needed_limit.is_some() && subject.resize_command.is_some())
        {
            for policy in
                [&sample.eviction_policy].into_iter().chain(subject.rollout.eviction_policies.get(&server.container))
            {
                let is_undeclared = subject.purpose.is_none() && !is_evicting_policy(policy);
                let choice = if is_undeclared && should_infer_and_respect_server_purpose(subject.ruleset) {
                    format!(" If it is a cache, annotate it {PURPOSE}=cache and write `maxmemory-policy allkeys-lru`.")
                } else {
                    String::new()
                };
                notes.insert(format!(
                    "under {policy}, a server at its maxmemory {}.{choice}",
                    describe_behaviour_at_maxmemory(policy)
                ));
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
    notes.into_iter().collect()
}

pub(super) fn format_note_if_undo_leaves_maxmemory(
    entry: &WorkloadAdoptionPlan,
    adopt_command: &str,
) -> Option<String> {
    if entry.subject.rollout.outlook != MaxmemoryAfterRollout::AlreadyConfigured {
        return None;
    }
    let effect = entry
        .subject
        .restart
        .as_ref()
        .map(|restart| format!(" That {}.", restart.describe_effect_of_applying()))
        .unwrap_or_default();
    let workload = entry.subject.workload_ref();
    let again = if workload.kind == "Deployment" {
        format!(" Then undo again with `{adopt_command} --undo`: a rollback restores the adoption of a Deployment.")
    } else {
        String::new()
    };
    Some(format!(
        "maxmemory is in the configuration by now, and stays. If the webhook wrote it, `kubectl -n {} rollout undo {}` takes it \
         away (docs/lifecycle.md).{effect}{again}",
        quote_for_shell(&workload.namespace),
        quote_for_shell(&format!("{}/{}", workload.kind.to_lowercase(), workload.name))
    ))
}

/// Explains the effect of a restart and of the next rollout on the maxmemory of an adopted workload.
fn format_note_on_next_rollout(subject: &AdoptionCandidate, adopt_command: &str) -> String {
    let restart =
        format!("a server that restarts has no maxmemory again; `{adopt_command} --apply --now` sets it anew");
    match &subject.rollout.outlook {
        MaxmemoryAfterRollout::AlreadyConfigured if !subject.first_limits.is_empty() => {
            "once adopted, the next rollout adds the memory limit.".to_owned()
        }
        MaxmemoryAfterRollout::AddedByWebhook if subject.bounds_every_server() => format!(
            "after --now, a replacement Pod keeps the maxmemory. A container that restarts in its present Pod loses it until \
             the next rollout; `{adopt_command} --apply --now` sets it anew."
        ),
        MaxmemoryAfterRollout::AlreadyConfigured => {
            format!(
                "a Pod that started without the maxmemory of its workload gets it when it is replaced. Until then, {restart}."
            )
        }
        MaxmemoryAfterRollout::AddedByWebhook => {
            format!("once adopted, the webhook writes maxmemory at the next rollout. Until then, {restart}.")
        }
        MaxmemoryAfterRollout::Lost(reason) => format!(
            "the next rollout will NOT keep maxmemory, because {reason}. Write it into the configuration. Until then, {restart}."
        ),
        MaxmemoryAfterRollout::Unknown(reason) => {
            format!("it is unknown whether the next rollout keeps maxmemory: {reason}. Until one does, {restart}.")
        }
    }
}
