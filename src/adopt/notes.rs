//! The notes that are printed below an adoption plan. Each explains a later effect of the adoption, and the command to
//! run then. A note that applies to several workloads is printed once.

use std::collections::BTreeSet;

use super::decide::AdoptionStep;
use super::eviction::describe_when_full;
use super::plan::Entry;
use super::rollout::Outlook;
use crate::kubernetes::quote_for_shell;

/// Lists the notes for one workload. `adopt_command` is the command line that produces the same plan again.
pub(super) fn list_notes(entry: &Entry, adopt_command: &str) -> Vec<String> {
    let mut notes = BTreeSet::new();
    let Entry { subject, decision, .. } = entry;
    if decision.step.fits() {
        notes.insert(note_on_rollout(&subject.rollout.outlook, adopt_command));
    }
    if !decision.restored.is_empty() {
        notes.insert(format!(
            "a restart has cost a server its maxmemory; `{adopt_command} --apply --now` gives it back."
        ));
    }
    if decision.needs_consent && subject.is_adopted && subject.rollout.outlook == Outlook::Kept {
        notes.insert(
            "the adoption is made already, so the next rollout wakes the eviction policy unless you undo it."
                .to_owned(),
        );
    }
    for server in &entry.servers {
        let Ok(sample) = &server.sample else { continue };
        if entry.may_bound(server) || decision.step == AdoptionStep::Configure {
            for policy in [&sample.policy].into_iter().chain(subject.rollout.policies.get(&server.container)) {
                notes.insert(format!("under {policy}, a server at its maxmemory {}.", describe_when_full(policy)));
            }
        }
        let looks_bounded = decision.step.fits() || decision.step == AdoptionStep::Bounded;
        let has_bounded_master = subject.masters.of(sample).is_some_and(|master| master.is_bounded);
        if looks_bounded && subject.ignores_maxmemory(server) && !has_bounded_master {
            notes.insert(
                "a replica ignores maxmemory and grows with its master, which this plan does not bound.".to_owned(),
            );
        }
    }
    notes.into_iter().collect()
}

pub(super) fn note_on_undo(entry: &Entry, adopt_command: &str) -> Option<String> {
    if entry.subject.rollout.outlook != Outlook::Configured {
        return None;
    }
    Some(format!(
        "maxmemory is in the configuration by now, and stays. If the webhook wrote it, `kubectl -n {} rollout undo` takes it \
         away, with a restart (docs/lifecycle.md). Then undo again with `{adopt_command} --undo`: a rollback restores the adoption \
         of a Deployment.",
        quote_for_shell(&entry.subject.name().namespace)
    ))
}

/// Explains the effect of a restart and of the next rollout on the maxmemory of an adopted workload.
fn note_on_rollout(outlook: &Outlook, adopt_command: &str) -> String {
    let restart =
        format!("a server that restarts has no maxmemory again; `{adopt_command} --apply --now` sets it anew");
    match outlook {
        Outlook::Configured => {
            format!(
                "a Pod that started without the maxmemory of its workload gets it when it is replaced. Until then, {restart}."
            )
        }
        Outlook::Kept => {
            format!("once adopted, the webhook writes maxmemory at the next rollout. Until then, {restart}.")
        }
        Outlook::Lost(reason) => format!(
            "the next rollout will NOT keep maxmemory, because {reason}. Write it into the configuration. Until then, {restart}."
        ),
        Outlook::Unknown(reason) => {
            format!("it is unknown whether the next rollout keeps maxmemory: {reason}. Until one does, {restart}.")
        }
    }
}
