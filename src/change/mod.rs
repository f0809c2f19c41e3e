//! `check --before`: pairs the workloads before and after a change to the files, and reports the effect on each.

mod argo_version;
mod causes;
mod data;
mod deployed;
mod deployers;
mod destination;
mod differences;
mod dropped;
mod edit;
mod effect;
mod elsewhere;
mod new_findings;
mod pairing;
mod purposes;
mod secrets;
mod side;
mod withdrawal;

use self::deployed::{Deployed, is_twin};
use self::deployers::{Deployers, find_lost_application, find_teardown};
pub(crate) use self::differences::RandomPlaces;
use self::differences::{as_before, list_changed_objects};
pub(crate) use self::edit::{JudgedEdit, judge_edit, list_new_findings, restarts};
use self::effect::Update;
use self::pairing::{Pair, pair_workloads};
pub(crate) use self::side::Side;
use self::withdrawal::Withdrawal;
use crate::engine::{DetailedFinding, judge_manifest_change};
use crate::manifests::{ManifestSet, ManifestWorkload, judge_workloads, map_in_parallel};
use crate::policy::ShownAdvice;
use crate::report::{Change, ChangeKind, Comparison, DataOutcome};
use crate::rules::{Relocation, ServicesInOtherReleases, Transition, WorkloadBeforeChange};

/// The result of `check --before`: the changes between two states of the files, and the resulting findings.
pub(crate) struct Compared<'a> {
    pub(crate) comparison: Comparison,
    /// The workloads after the change, and then the removed ones that have findings.
    pub(crate) workloads: Vec<ManifestWorkload<'a>>,
    /// For each entry of `workloads`, the findings that the change introduces or makes worse.
    pub(crate) decisions: Vec<Vec<DetailedFinding>>,
}

/// The result of comparing the old and the new version of one workload.
#[derive(Default)]
struct Outcome {
    change: Option<Change>,
    harms: Vec<DetailedFinding>,
    /// The old and the new workload's findings under the old declared purpose, if the change removes or weakens it.
    under_old_purpose: Option<[Vec<DetailedFinding>; 2]>,
}

/// Compares the project before and after a change. `old_name` is the user's name for the old state.
pub(crate) fn compare<'a>(old_name: &str, mut old: Side<'a>, new: Side<'a>) -> Compared<'a> {
    old.add_failed_releases(&new);
    let pairs = pair_workloads(&old, &new);
    let random_places = RandomPlaces::new(new.project);
    // Several clusters may deploy the same files. Their pairs are grouped, so that the report has one line for them.
    let pair_groups: Vec<&[Pair]> = pairs
        .chunk_by(|first, second| first.old_index() == second.old_index() && first.new_index() == second.new_index())
        .collect();
    let outcomes = map_in_parallel(&pair_groups, |pairs| judge_worst(pairs, &old, &new, &random_places));
    let mut old_decisions = judge_workloads(&old.policies.with_shown_advice(ShownAdvice::None), &old.workloads);
    let mut decisions = judge_workloads(new.policies, &new.workloads);
    let mut comparison = Comparison::new(old_name, &old.unjudged, &new.unjudged);
    let mut harms_of_removed: Vec<Vec<DetailedFinding>> = vec![Vec::new(); old.workloads.len()];
    let mut is_compared: Vec<bool> = new.workloads.iter().map(is_twin).collect();
    for (pairs, Outcome { change, harms, findings_under_old_purpose: under_old_purpose }) in
        pair_groups.into_iter().zip(outcomes)
    {
        match &pairs[0] {
            Pair::Removed(old_deployed) => harms_of_removed[old_deployed.index] = harms,
            Pair::Created(new_deployed) if change.as_ref().is_some_and(is_not_compared) => {
                if let Some(input) = side::find_stand_in_before(new_deployed.workload, &old, &new) {
                    comparison.add_gap(&input);
                }
            }
            Pair::Created(new_deployed) => {
                is_compared[new_deployed.index] = true;
                new_findings::add_harms(&mut decisions[new_deployed.index], harms);
            }
            Pair::Both { old: old_deployed, new: new_deployed } => {
                let findings = &mut decisions[new_deployed.index];
                let is_first = !std::mem::replace(&mut is_compared[new_deployed.index], true);
                if is_first && let Some([old_findings, new_findings]) = under_old_purpose {
                    old_decisions[old_deployed.index] = old_findings;
                    *findings = new_findings;
                }
                let (old_model, new_model) = (&old_deployed.workload.workload, &new_deployed.workload.workload);
                comparison.old_findings +=
                    new_findings::drop_old(findings, &old_decisions[old_deployed.index], old_model, new_model);
                if change.as_ref().is_some_and(may_keep_existing_data) {
                    new_findings::drop_fresh_volume(findings, old_model, new_model);
                }
                new_findings::add_harms(findings, harms);
                if let Some(input) = side::find_stand_in(old_deployed.workload, new_deployed.workload) {
                    comparison.add_gap(&input);
                }
            }
        }
        comparison.changes.extend(change);
    }
    for (findings, _) in decisions.iter_mut().zip(is_compared).filter(|(_, is_compared)| !is_compared) {
        findings.clear();
    }
    let mut workloads = new.workloads;
    for (workload, harms) in old.workloads.into_iter().zip(harms_of_removed) {
        if !harms.is_empty() {
            workloads.push(workload);
            decisions.push(harms);
        }
    }
    Compared { comparison, workloads, decisions }
}

fn is_not_compared(change: &Change) -> bool {
    change.kind == ChangeKind::NotCompared
}

fn may_keep_existing_data(change: &Change) -> bool {
    matches!(change.data, Some(DataOutcome::Loaded | DataOutcome::Unknown))
}

fn judge_worst(pairs: &[Pair], old: &Side, new: &Side, random_places: &RandomPlaces) -> Outcome {
    let outcomes = pairs.iter().map(|pair| judge_pair(pair, old, new, random_places));
    let worst = outcomes.max_by_key(|Outcome { change, harms, .. }| {
        (harms.iter().map(|harm| harm.judged.finding.severity).max(), change.as_ref().map(|change| change.data))
    });
    worst.unwrap_or_default()
}

fn judge_pair(pair: &Pair, old: &Side, new: &Side, random_places: &RandomPlaces) -> Outcome {
    let without_findings = |deployed: &Deployed, kind| Outcome {
        change: Some(effect::start_line(deployed.workload, deployed.file.clone(), kind)),
        ..Outcome::default()
    };
    match pair {
        Pair::Created(new_deployed) if old.may_hide(&new_deployed.file, new) => {
            without_findings(new_deployed, ChangeKind::NotCompared)
        }
        Pair::Created(new_deployed) if side::find_stand_in_before(new_deployed.workload, old, new).is_some() => {
            without_findings(new_deployed, ChangeKind::NotCompared)
        }
        Pair::Created(new_deployed) => without_findings(new_deployed, ChangeKind::Created),
        Pair::Removed(old_deployed) if new.may_hide(&old_deployed.file, old) => {
            without_findings(old_deployed, ChangeKind::NotCompared)
        }
        Pair::Removed(old_deployed) => match &old_deployed.withdrawal {
            Some(withdrawal) => judge_withdrawal(old_deployed, withdrawal, old, new),
            None => judge_removal(old_deployed, old, new),
        },
        Pair::Both { old: old_deployed, new: new_deployed } => {
            judge_update(old_deployed, new_deployed, old, new, random_places)
        }
    }
}

fn judge_update(
    old_deployed: &Deployed,
    new_deployed: &Deployed,
    old: &Side,
    new: &Side,
    random_places: &RandomPlaces,
) -> Outcome {
    let (old_workload, workload) = (old_deployed.workload, new_deployed.workload);
    let relocation = destination::find_relocation(old_deployed, new_deployed);
    let update = Update {
        old: old_workload,
        new: workload,
        relocation,
        objects: list_changed_objects(old_workload, workload, random_places),
        secrets: secrets::list_changed_secrets(old_workload, workload, random_places),
        renames_input: false,
    };
    let teardown = find_teardown(&old_deployed.deployers, &new_deployed.deployers, old, new);
    let lost_purpose = purposes::find_lost_purpose(old_workload, workload, old, new);
    let dropped = dropped::list_dropped(old_workload, workload, old, new);
    let argo_note = argo_version::note_deletion(&old_deployed.deployers, old, new)
        .or_else(|| argo_version::note_pruning(&update, new_deployed.deployers.applier(), &dropped));
    if update.is_empty() && dropped.is_empty() && teardown.is_none() && lost_purpose.is_none() && argo_note.is_none() {
        return Outcome::default();
    }
    let secrets = update.secrets.iter().map(|secret| secret.name.clone()).collect();
    let mut applier = new_deployed.deployers.applier();
    if relocation == Some(Relocation::Cluster) {
        applier.prunes = Some(false); // Argo CD no longer looks at the old cluster.
    }
    let transition = Transition {
        applier,
        teardown,
        relocation,
        rolls_out: update.rolls_out(),
        changed_secrets: secrets,
        dropped_objects: dropped,
    };
    let elsewhere = elsewhere::gather(old_workload, workload.set(), old, new);
    let before = WorkloadBeforeChange {
        other_releases: Some(&elsewhere),
        transition: Some(&transition),
        ..as_before(old_workload)
    };
    let stricter_policies = lost_purpose.as_ref().and_then(|lost| lost.policies.as_ref());
    let harms = workload.decide_with(stricter_policies.unwrap_or(new.policies), |policies, component| {
        judge_manifest_change(policies, component, before, workload.manifests())
    });
    let under_old_purpose = stricter_policies.map(|policies| {
        [old_workload, workload].map(|side| judge_workloads(policies, std::slice::from_ref(side)).concat())
    });
    let mut change = update.describe(new.file_of(workload), before, &harms);
    for dropped in &transition.dropped_objects {
        change.causes.push(format!("removed {} {}", dropped.name.kind, dropped.name.name));
    }
    change.notes.extend(argo_note);
    change.notes.extend(lost_purpose.map(|lost| lost.note));
    Outcome { change: Some(change), harms, under_old_purpose }
}

fn judge_removal(removed: &Deployed, old: &Side, new: &Side) -> Outcome {
    let (set, deployers) = (new.find_set(&removed.file), &removed.deployers);
    let teardown =
        find_teardown(deployers, &Deployers::default(), old, new).or_else(|| find_lost_application(deployers, new));
    if teardown.is_none() && deployers.find_former_generator(new).is_some() {
        let mut change = effect::start_line(removed.workload, removed.file.clone(), ChangeKind::Removed);
        change.notes.push("Argo CD preserves its objects, so it keeps running until you delete them".to_owned());
        change.notes.extend(argo_version::note_lost_application(deployers));
        return Outcome { change: Some(change), ..Outcome::default() };
    }
    let transition = Transition { applier: deployers.applier_for_removal(new), teardown, ..Transition::default() };
    let mut outcome =
        judge_absence(removed, set, &transition, &elsewhere::gather(removed.workload, set, old, new), old);
    if let Some(change) = &mut outcome.change {
        change.notes.extend(argo_version::note_removal(deployers, old, new));
    }
    outcome
}

fn judge_withdrawal(removed: &Deployed, withdrawal: &Withdrawal, old: &Side, new: &Side) -> Outcome {
    let remaining_objects = new.owners.gather(withdrawal.survivor, new.project, &removed.workload.name().namespace);
    let transition =
        Transition { applier: withdrawal.applier, teardown: withdrawal.teardown.clone(), ..Transition::default() };
    // No clients from other environments are passed, because their files may no longer be deployed either.
    let mut outcome = judge_absence(removed, &remaining_objects, &transition, &ServicesInOtherReleases::default(), old);
    if let (Some(change), Some(top)) = (&mut outcome.change, removed.deployers.chain.last()) {
        change.causes.push(format!("no longer deployed from {}", old.name_file(&top.document.file)));
    }
    outcome
}

/// Judges the removal of a workload, given the objects that remain after the change.
fn judge_absence(
    removed: &Deployed,
    remaining_objects: &ManifestSet,
    transition: &Transition,
    elsewhere: &ServicesInOtherReleases,
    old: &Side,
) -> Outcome {
    let workload = removed.workload;
    let before = WorkloadBeforeChange {
        is_removed: true,
        other_releases: Some(elsewhere),
        transition: Some(transition),
        ..as_before(workload)
    };
    let harms = workload.decide_with(old.policies, |policies, component| {
        judge_manifest_change(policies, component, before, remaining_objects)
    });
    Outcome {
        change: Some(effect::describe_removal(workload, removed.file.clone(), before, remaining_objects)),
        harms,
        under_old_purpose: None,
    }
}
