//! `check --before`: pairs the workloads of two states of the files, and says what the change does to each.

mod causes;
mod differences;
mod effect;
mod elsewhere;
mod new_findings;
mod pairing;
mod side;

use self::differences::{RandomPlaces, as_before, list_changed_objects};
use self::pairing::{Pair, pair_workloads};
pub(crate) use self::side::Side;
use crate::engine::{WeighedFinding, judge_change};
use crate::manifests::{ManifestWorkload, judge_workloads, map_in_parallel};
use crate::report::{Change, ChangeKind, Comparison, DataOutcome};
use crate::rules::Before;

/// The result of a comparison.
pub(crate) struct Compared<'a> {
    pub(crate) comparison: Comparison,
    /// The workloads after the change, and then the removed ones that have findings.
    pub(crate) workloads: Vec<ManifestWorkload<'a>>,
    /// For each of them, the findings that the change brings or makes worse.
    pub(crate) decisions: Vec<Vec<WeighedFinding>>,
}

/// The result for one pair.
#[derive(Default)]
struct Outcome {
    change: Option<Change>,
    harms: Vec<WeighedFinding>,
}

/// Compares two states. `name` is the user's name for the old one.
pub(crate) fn compare<'a>(name: &str, old: Side<'a>, new: Side<'a>) -> Compared<'a> {
    let pairs = pair_workloads(&old, &new);
    let random = RandomPlaces::new(new.project);
    let outcomes = map_in_parallel(&pairs, |pair| judge_pair(*pair, &old, &new, &random));
    let old_decisions = judge_workloads(old.policies, &old.workloads);
    let mut decisions = judge_workloads(new.policies, &new.workloads);
    let mut comparison = Comparison::new(name, &old.unjudged, &new.unjudged);
    let mut harms_of_removed: Vec<Vec<WeighedFinding>> = vec![Vec::new(); old.workloads.len()];
    for (pair, Outcome { change, harms }) in pairs.into_iter().zip(outcomes) {
        match pair {
            Pair::Removed(index) => harms_of_removed[index] = harms,
            Pair::Created(index) if change.as_ref().is_some_and(|change| change.kind == ChangeKind::NotCompared) => {
                decisions[index].clear();
            }
            Pair::Created(index) => new_findings::add_harms(&mut decisions[index], harms),
            Pair::Both { old: old_index, new: new_index } => {
                let own = &mut decisions[new_index];
                let old_workload = &old.workloads[old_index];
                let new_workload = &new.workloads[new_index];
                comparison.old_findings += new_findings::drop_old(
                    own,
                    &old_decisions[old_index],
                    &old_workload.workload,
                    &new_workload.workload,
                );
                if change.as_ref().is_some_and(|change| change.data == Some(DataOutcome::Loaded)) {
                    new_findings::drop_fresh_volume(own, &old_workload.workload, &new_workload.workload);
                }
                new_findings::add_harms(own, harms);
                if let Some(input) = side::find_stand_in(old_workload, new_workload) {
                    comparison.add_gap(&input);
                }
            }
        }
        comparison.changes.extend(change);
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

fn judge_pair(pair: Pair, old: &Side, new: &Side, random: &RandomPlaces) -> Outcome {
    match pair {
        Pair::Created(index) => {
            let workload = &new.workloads[index];
            let file = new.file_of(workload);
            let kind = if old.may_hide(&file, new) { ChangeKind::NotCompared } else { ChangeKind::Created };
            Outcome { change: Some(effect::start_line(workload, file, kind)), harms: Vec::new() }
        }
        Pair::Removed(index) => judge_removal(&old.workloads[index], old, new),
        Pair::Both { old: old_index, new: new_index } => {
            let old_workload = &old.workloads[old_index];
            let workload = &new.workloads[new_index];
            let changed = list_changed_objects(old_workload, workload, random);

            if changed.is_empty() && !pairing::is_replaced(old_workload, workload) {
                return Outcome::default();
            }
            let elsewhere = elsewhere::gather(old_workload, workload.set(), old, new);
            let before = Before { elsewhere: Some(&elsewhere), ..as_before(old_workload) };
            let harms = workload
                .decide_with(new.policies, |policies, part| judge_change(policies, part, before, workload.manifests()));
            let change = effect::describe_update(old_workload, workload, new.file_of(workload), &changed, &harms);
            Outcome { change: Some(change), harms }
        }
    }
}

fn judge_removal(workload: &ManifestWorkload, old: &Side, new: &Side) -> Outcome {
    let file = old.file_of(workload);
    if new.may_hide(&file, old) {
        return Outcome {
            change: Some(effect::start_line(workload, file, ChangeKind::NotCompared)),
            harms: Vec::new(),
        };
    }
    let set = new.find_set(&file);
    let elsewhere = elsewhere::gather(workload, set, old, new);
    let before = Before { is_removed: true, elsewhere: Some(&elsewhere), ..as_before(workload) };
    let harms = workload.decide_with(old.policies, |policies, part| judge_change(policies, part, before, set));
    Outcome { change: Some(effect::describe_removal(workload, file)), harms }
}
