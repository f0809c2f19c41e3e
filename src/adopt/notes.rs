//! The notes that are printed below an adoption plan. Each explains a later effect of the adoption, and the command to
//! run then. A note that applies to several workloads is printed once.

use std::collections::BTreeSet;

use super::decide::AdoptionStep;
use super::eviction::describe_behaviour_at_maxmemory;
use super::plan::WorkloadAdoptionPlan;
use super::rollout::MaxmemoryAfterRollout;
use crate::kubernetes::quote_for_shell;

/// Lists the notes on what a later restart, rollout or full server means for one adopted workload. `adopt_command` is
/// the `plimsoll adopt` command line that the notes quote.
pub(super) fn list_notes_on_restart_rollout_and_eviction(
    entry: &WorkloadAdoptionPlan,
    adopt_command: &str,
) -> Vec<String> {
    let mut notes = BTreeSet::new();
    let WorkloadAdoptionPlan { subject, decision, .. } = entry;
    if decision.step.is_adoptable_or_adopted() {
        notes.insert(format_note_on_next_rollout(&subject.rollout.outlook, adopt_command));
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
        {
            for policy in
                [&sample.eviction_policy].into_iter().chain(subject.rollout.eviction_policies.get(&server.container))
            {
                notes.insert(format!(
                    "under {policy}, a server at its maxmemory {}.",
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
    Some(format!(
        "maxmemory is in the configuration by now, and stays. If the webhook wrote it, `kubectl -n {} rollout undo` takes it \
         away, with a restart (docs/lifecycle.md). Then undo again with `{adopt_command} --undo`: a rollback restores the adoption \
         of a Deployment.",
        quote_for_shell(&entry.subject.workload_ref().namespace)
    ))
}

/// Explains the effect of a restart and of the next rollout on the maxmemory of an adopted workload.
fn format_note_on_next_rollout(outlook: &MaxmemoryAfterRollout, adopt_command: &str) -> String {
    let restart =
        format!("a server that restarts has no maxmemory again; `{adopt_command} --apply --now` sets it anew");
    match outlook {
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
