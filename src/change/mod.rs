//! `check --before`: pairs the workloads of two states of the files, and says what the change does to each.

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
use crate::rules::{Before, Elsewhere, Relocation, Transition};

/// The result of a comparison.
pub(crate) struct Compared<'a> {
    pub(crate) comparison: Comparison,
    /// The workloads after the change, and then the removed ones that have findings.
    pub(crate) workloads: Vec<ManifestWorkload<'a>>,
    /// For each of them, the findings that the change brings or makes worse.
    pub(crate) decisions: Vec<Vec<DetailedFinding>>,
}

/// The result for one pair.
#[derive(Default)]
struct Outcome {
    change: Option<Change>,
    harms: Vec<DetailedFinding>,
    /// The findings on the old and the new state under a purpose that the change takes away.
    under_old_purpose: Option<[Vec<DetailedFinding>; 2]>,
}

/// Compares two states. `name` is the user's name for the old one.
pub(crate) fn compare<'a>(name: &str, mut old: Side<'a>, new: Side<'a>) -> Compared<'a> {
    old.add_failed_releases(&new);
    let pairs = pair_workloads(&old, &new);
    let random = RandomPlaces::new(new.project);
    // Several clusters may deploy the same files, which get one line.
    let alike: Vec<&[Pair]> = pairs
        .chunk_by(|one, other| one.old_index() == other.old_index() && one.new_index() == other.new_index())
        .collect();
    let outcomes = map_in_parallel(&alike, |pairs| judge_worst(pairs, &old, &new, &random));
    let mut old_decisions = judge_workloads(&old.policies.showing(ShownAdvice::None), &old.workloads);
    let mut decisions = judge_workloads(new.policies, &new.workloads);
    let mut comparison = Comparison::new(name, &old.unjudged, &new.unjudged);
    let mut harms_of_removed: Vec<Vec<DetailedFinding>> = vec![Vec::new(); old.workloads.len()];
    let mut is_compared: Vec<bool> = new.workloads.iter().map(is_twin).collect();
    for (pairs, Outcome { change, harms, under_old_purpose }) in alike.into_iter().zip(outcomes) {
        match &pairs[0] {
            Pair::Removed(was) => harms_of_removed[was.index] = harms,
            Pair::Created(is) if change.as_ref().is_some_and(|change| change.kind == ChangeKind::NotCompared) => {
                if let Some(input) = side::find_stand_in_before(is.workload, &old, &new) {
                    comparison.add_gap(&input);
                }
            }
            Pair::Created(is) => {
                is_compared[is.index] = true;
                new_findings::add_harms(&mut decisions[is.index], harms);
            }
            Pair::Both { old: was, new: is } => {
                let own = &mut decisions[is.index];
                let is_first = !std::mem::replace(&mut is_compared[is.index], true);
                if let Some([old_findings, new_findings]) = under_old_purpose.filter(|_| is_first) {
                    old_decisions[was.index] = old_findings;
                    *own = new_findings;
                }
                let (old_model, new_model) = (&was.workload.workload, &is.workload.workload);
                comparison.old_findings += new_findings::drop_old(own, &old_decisions[was.index], old_model, new_model);
                if change
                    .as_ref()
                    .is_some_and(|change| matches!(change.data, Some(DataOutcome::Loaded | DataOutcome::Unknown)))
                {
                    new_findings::drop_fresh_volume(own, old_model, new_model);
                }
                new_findings::add_harms(own, harms);
                if let Some(input) = side::find_stand_in(was.workload, is.workload) {
                    comparison.add_gap(&input);
                }
            }
        }
        comparison.changes.extend(change);
    }
    for (own, _) in decisions.iter_mut().zip(is_compared).filter(|(_, is_compared)| !is_compared) {
        own.clear();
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

fn judge_worst(pairs: &[Pair], old: &Side, new: &Side, random: &RandomPlaces) -> Outcome {
    let outcomes = pairs.iter().map(|pair| judge_pair(pair, old, new, random));
    let worst = outcomes.max_by_key(|Outcome { change, harms, .. }| {
        (harms.iter().map(|harm| harm.judged.finding.severity).max(), change.as_ref().map(|change| change.data))
    });
    worst.unwrap_or_default()
}

fn judge_pair(pair: &Pair, old: &Side, new: &Side, random: &RandomPlaces) -> Outcome {
    let only_line = |one: &Deployed, kind| Outcome {
        change: Some(effect::start_line(one.workload, one.file.clone(), kind)),
        ..Outcome::default()
    };
    match pair {
        Pair::Created(is) if old.may_hide(&is.file, new) => only_line(is, ChangeKind::NotCompared),
        Pair::Created(is) if side::find_stand_in_before(is.workload, old, new).is_some() => {
            only_line(is, ChangeKind::NotCompared)
        }
        Pair::Created(is) => only_line(is, ChangeKind::Created),
        Pair::Removed(was) if new.may_hide(&was.file, old) => only_line(was, ChangeKind::NotCompared),
        Pair::Removed(was) => match &was.withdrawal {
            Some(withdrawal) => judge_withdrawal(was, withdrawal, old, new),
            None => judge_removal(was, old, new),
        },
        Pair::Both { old: was, new: is } => judge_update(was, is, old, new, random),
    }
}

fn judge_update(from: &Deployed, to: &Deployed, old: &Side, new: &Side, random: &RandomPlaces) -> Outcome {
    let (was, workload) = (from.workload, to.workload);
    let relocation = destination::find_relocation(from, to);
    let update = Update {
        old: was,
        new: workload,
        relocation,
        objects: list_changed_objects(was, workload, random),
        secrets: secrets::list_changed_secrets(was, workload, random),
        renames_input: false,
    };
    let teardown = find_teardown(&from.deployers, &to.deployers, old, new);
    let lost_purpose = purposes::find_lost_purpose(was, workload, old, new);
    let dropped = dropped::list_dropped(was, workload, old, new);
    let argo_note = argo_version::note_deletion(&from.deployers, old, new)
        .or_else(|| argo_version::note_pruning(&update, to.deployers.applier(), &dropped));
    if update.is_empty() && dropped.is_empty() && teardown.is_none() && lost_purpose.is_none() && argo_note.is_none() {
        return Outcome::default();
    }
    let secrets = update.secrets.iter().map(|secret| secret.name.clone()).collect();
    let mut applier = to.deployers.applier();
    if relocation == Some(Relocation::Cluster) {
        applier.prunes = Some(false); // Argo CD no longer looks at the old cluster.
    }
    let transition = Transition { applier, teardown, relocation, rolls_out: update.rolls_out(), secrets, dropped };
    let elsewhere = elsewhere::gather(was, workload.set(), old, new);
    let before = Before { elsewhere: Some(&elsewhere), transition: Some(&transition), ..as_before(was) };
    let stricter = lost_purpose.as_ref().and_then(|lost| lost.policies.as_ref());
    let harms = workload.decide_with(stricter.unwrap_or(new.policies), |policies, part| {
        judge_manifest_change(policies, part, before, workload.manifests())
    });
    let under_old_purpose = stricter
        .map(|policies| [was, workload].map(|side| judge_workloads(policies, std::slice::from_ref(side)).concat()));
    let mut change = update.describe(new.file_of(workload), before, &harms);
    for dropped in &transition.dropped {
        change.causes.push(format!("removed {} {}", dropped.name.kind, dropped.name.name));
    }
    change.notes.extend(argo_note);
    change.notes.extend(lost_purpose.map(|lost| lost.note));
    Outcome { change: Some(change), harms, under_old_purpose }
}

fn judge_removal(was: &Deployed, old: &Side, new: &Side) -> Outcome {
    let (set, deployers) = (new.find_set(&was.file), &was.deployers);
    let teardown =
        find_teardown(deployers, &Deployers::default(), old, new).or_else(|| find_lost_application(deployers, new));
    if teardown.is_none() && deployers.find_former_generator(new).is_some() {
        let mut change = effect::start_line(was.workload, was.file.clone(), ChangeKind::Removed);
        change.notes.push("Argo CD preserves its objects, so it keeps running until you delete them".to_owned());
        change.notes.extend(argo_version::note_lost_application(deployers));
        return Outcome { change: Some(change), ..Outcome::default() };
    }
    let transition = Transition { applier: deployers.applier_for_removal(new), teardown, ..Transition::default() };
    let mut outcome = judge_absence(was, set, &transition, &elsewhere::gather(was.workload, set, old, new), old);
    if let Some(change) = &mut outcome.change {
        change.notes.extend(argo_version::note_removal(deployers, old, new));
    }
    outcome
}

fn judge_withdrawal(was: &Deployed, withdrawal: &Withdrawal, old: &Side, new: &Side) -> Outcome {
    let rest = new.owners.gather(withdrawal.survivor, new.project, &was.workload.name().namespace);
    let transition =
        Transition { applier: withdrawal.applier, teardown: withdrawal.teardown.clone(), ..Transition::default() };
    // The clients elsewhere may be left over too.
    let mut outcome = judge_absence(was, &rest, &transition, &Elsewhere::default(), old);
    if let (Some(change), Some(top)) = (&mut outcome.change, was.deployers.chain.last()) {
        change.causes.push(format!("no longer deployed from {}", old.name_file(&top.document.file)));
    }
    outcome
}

/// Judges a removed workload among the objects that stay.
fn judge_absence(
    was: &Deployed,
    rest: &ManifestSet,
    transition: &Transition,
    elsewhere: &Elsewhere,
    old: &Side,
) -> Outcome {
    let workload = was.workload;
    let before =
        Before { is_removed: true, elsewhere: Some(elsewhere), transition: Some(transition), ..as_before(workload) };
    let harms =
        workload.decide_with(old.policies, |policies, part| judge_manifest_change(policies, part, before, rest));
    Outcome {
        change: Some(effect::describe_removal(workload, was.file.clone(), before, rest)),
        harms,
        under_old_purpose: None,
    }
}
