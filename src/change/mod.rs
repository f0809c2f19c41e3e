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
mod harms;
mod matching;
mod new_findings;
mod pairing;
mod project_index;
mod purposes;
mod secrets;
mod side;
mod withdrawal;

use std::cell::OnceCell;
use std::collections::BTreeMap;

use self::deployed::{DeployedWorkload, is_twin_of_another_component};
use self::deployers::{DeployerChain, find_cascading_deletion, find_deletion_of_dropped_application};
pub(crate) use self::differences::RandomFieldDetector;
use self::differences::{list_changed_objects, to_state_before_change};
pub(crate) use self::edit::{JudgedEdit, judge_edit, list_new_findings, object_change_restarts_pods, predict_restart};
use self::effect::WorkloadUpdate;
use self::pairing::{WorkloadPair, pair_old_and_new_workloads};
pub(crate) use self::secrets::list_secrets_read_at_start;
pub(crate) use self::side::ProjectState;
use self::withdrawal::Undeployment;
use crate::engine::{Judged, judge_manifest_change};
use crate::manifests::{ManifestSet, ManifestWorkload, judge_workloads, map_in_parallel};
use crate::next::{ChangeKind, DataOutcome, RedisChange};
use crate::policy::ShownAdvice;
use crate::report::Comparison;
use crate::rules::{PodReplacement, Relocation, ServicesInOtherReleases, Transition, WorkloadBeforeChange};

/// The result of `check --before`: the changes between two states of the files, and the resulting findings.
pub(crate) struct ComparisonResult<'a> {
    pub(crate) comparison: Comparison,
    /// The workloads after the change, and then the removed ones that have findings.
    pub(crate) workloads: Vec<ManifestWorkload<'a>>,
    /// For each entry of `workloads`, the findings that the change introduces or makes worse.
    pub(crate) decisions: Vec<Vec<Judged>>,
}

/// The result of comparing the old and the new version of one workload.
#[derive(Default)]
struct PairOutcome {
    change: Option<RedisChange>,
    harms: Vec<Judged>,
    /// The old and the new workload's findings under the old declared purpose, if the change removes or weakens it.
    findings_under_old_purpose: Option<[Vec<Judged>; 2]>,
}

/// Compares the project before and after a change. `old_name` is the user's name for the old state.
pub(crate) fn compare_project_states<'a>(
    old_name: &str,
    mut old: ProjectState<'a>,
    mut new: ProjectState<'a>,
) -> ComparisonResult<'a> {
    old.mark_failed_releases_as_unjudged(&new);
    old.compare_unjudged_inputs(&new);
    new.compare_unjudged_inputs(&old);
    let pairs = pair_old_and_new_workloads(&old, &new);
    let random_places = RandomFieldDetector::new(new.project);
    let mut outcomes = judge_pairs(&pairs, &old, &new, &random_places).into_iter();
    let mut old_decisions = judge_workloads(&old.policies.with_advice_computed_for(ShownAdvice::None), &old.workloads);
    let mut decisions = judge_workloads(new.policies, &new.workloads);
    let mut comparison = Comparison::new(old_name, &old.unjudged, &new.unjudged);
    let mut harms_of_removed: Vec<Vec<Judged>> = vec![Vec::new(); old.workloads.len()];
    let mut is_compared: Vec<bool> = new.workloads.iter().map(is_twin_of_another_component).collect();
    // Several clusters may deploy the same files. Their pairs are grouped, so that the report has one line for them.
    for pairs in pairs.chunk_by(have_same_workloads) {
        let PairOutcome { change, harms, findings_under_old_purpose: under_old_purpose } =
            keep_worst(outcomes.by_ref().take(pairs.len()));
        match &pairs[0] {
            WorkloadPair::Removed(old_deployed) => harms_of_removed[old_deployed.index] = harms,
            WorkloadPair::Created(new_deployed) if change.as_ref().is_some_and(is_not_compared) => {
                if let Some(input) = side::warn_if_old_state_used_substitute_chart(new_deployed.workload, &old, &new) {
                    comparison.add_uncompared_input(&input);
                }
            }
            WorkloadPair::Created(new_deployed) => {
                is_compared[new_deployed.index] = true;
                new_findings::merge_harms_into_findings(&mut decisions[new_deployed.index], harms);
            }
            WorkloadPair::Both { old: old_deployed, new: new_deployed } => {
                let findings = &mut decisions[new_deployed.index];
                let is_first = !std::mem::replace(&mut is_compared[new_deployed.index], true);
                if is_first && let Some([old_findings, new_findings]) = under_old_purpose {
                    old_decisions[old_deployed.index] = old_findings;
                    *findings = new_findings;
                }
                let (old_model, new_model) = (&old_deployed.workload.workload, &new_deployed.workload.workload);
                comparison.old_findings += new_findings::drop_and_count_preexisting_findings(
                    findings,
                    &old_decisions[old_deployed.index],
                    old_model,
                    new_model,
                );
                if change.as_ref().is_some_and(may_keep_existing_data) {
                    new_findings::drop_fresh_volume_ownership_findings(findings, old_model, new_model);
                }
                new_findings::merge_harms_into_findings(findings, harms);
                if let Some(input) =
                    side::warn_if_update_used_substitute_chart(old_deployed.workload, new_deployed.workload)
                {
                    comparison.add_uncompared_input(&input);
                }
            }
        }
        comparison.changes.extend(change);
    }
    clear_findings_of_uncompared_workloads(&mut decisions, is_compared);
    let mut result = ComparisonResult { comparison, workloads: new.workloads, decisions };
    add_removed_workloads_with_harms(&mut result, old.workloads, harms_of_removed);
    result
}

fn have_same_workloads(first: &WorkloadPair, second: &WorkloadPair) -> bool {
    first.old_workload_index() == second.old_workload_index()
        && first.new_workload_index() == second.new_workload_index()
}

fn clear_findings_of_uncompared_workloads(decisions: &mut [Vec<Judged>], is_compared: Vec<bool>) {
    for (findings, _) in decisions.iter_mut().zip(is_compared).filter(|(_, is_compared)| !is_compared) {
        findings.clear();
    }
}

fn add_removed_workloads_with_harms<'a>(
    result: &mut ComparisonResult<'a>,
    old_workloads: Vec<ManifestWorkload<'a>>,
    harms_of_removed: Vec<Vec<Judged>>,
) {
    for (workload, harms) in old_workloads.into_iter().zip(harms_of_removed) {
        if !harms.is_empty() {
            result.workloads.push(workload);
            result.decisions.push(harms);
        }
    }
}

fn is_not_compared(change: &RedisChange) -> bool {
    change.kind == ChangeKind::NotCompared
}

fn may_keep_existing_data(change: &RedisChange) -> bool {
    matches!(change.data, Some(DataOutcome::Loaded | DataOutcome::Unknown))
}

/// Returns the outcome of each pair.
fn judge_pairs(
    pairs: &[WorkloadPair],
    old: &ProjectState,
    new: &ProjectState,
    random_places: &RandomFieldDetector,
) -> Vec<PairOutcome> {
    // The workloads that one deployer withdraws from a namespace are judged against the same remaining objects.
    let mut batches: Vec<Vec<usize>> = Vec::new();
    let mut withdrawn: BTreeMap<_, Vec<usize>> = BTreeMap::new();
    for (position, pair) in pairs.iter().enumerate() {
        if let WorkloadPair::Removed(DeployedWorkload { withdrawal: Some(withdrawal), workload, .. }) = pair {
            let deployer = withdrawal.surviving_deployer.map(|deployer| std::ptr::from_ref(deployer.document));
            withdrawn.entry((deployer, &workload.name().namespace)).or_default().push(position);
        } else {
            batches.push(vec![position]);
        }
    }
    batches.extend(withdrawn.into_values());
    let outcomes = map_in_parallel(&batches, |batch| {
        let remaining = OnceCell::new();
        let judge =
            |&position: &usize| (position, judge_workload_pair(&pairs[position], old, new, random_places, &remaining));
        batch.iter().map(judge).collect::<Vec<_>>()
    });
    let mut outcomes: Vec<_> = outcomes.into_iter().flatten().collect();
    outcomes.sort_unstable_by_key(|(position, _)| *position);
    outcomes.into_iter().map(|(_, outcome)| outcome).collect()
}

fn keep_worst(outcomes: impl Iterator<Item = PairOutcome>) -> PairOutcome {
    let worst = outcomes.max_by_key(|PairOutcome { change, harms, .. }| {
        (harms.iter().map(|harm| harm.finding.severity).max(), change.as_ref().map(|change| change.data))
    });
    worst.unwrap_or_default()
}

fn judge_workload_pair(
    pair: &WorkloadPair,
    old: &ProjectState,
    new: &ProjectState,
    random_places: &RandomFieldDetector,
    remaining: &OnceCell<ManifestSet>,
) -> PairOutcome {
    let without_findings = |deployed: &DeployedWorkload, kind| PairOutcome {
        change: Some(effect::new_change_entry(deployed.workload, deployed.file.clone(), kind)),
        ..PairOutcome::default()
    };
    match pair {
        WorkloadPair::Created(new_deployed) if old.may_have_workload_in_unread_input(&new_deployed.file) => {
            without_findings(new_deployed, ChangeKind::NotCompared)
        }
        WorkloadPair::Created(new_deployed)
            if side::warn_if_old_state_used_substitute_chart(new_deployed.workload, old, new).is_some() =>
        {
            without_findings(new_deployed, ChangeKind::NotCompared)
        }
        WorkloadPair::Created(new_deployed) => without_findings(new_deployed, ChangeKind::Created),
        WorkloadPair::Removed(old_deployed) if new.may_have_workload_in_unread_input(&old_deployed.file) => {
            without_findings(old_deployed, ChangeKind::NotCompared)
        }
        WorkloadPair::Removed(old_deployed) => match &old_deployed.withdrawal {
            Some(withdrawal) => judge_no_longer_deployed_workload(old_deployed, withdrawal, old, new, remaining),
            None => judge_removed_workload(old_deployed, old, new),
        },
        WorkloadPair::Both { old: old_deployed, new: new_deployed } => {
            judge_updated_workload(old_deployed, new_deployed, old, new, random_places)
        }
    }
}

fn judge_updated_workload(
    old_deployed: &DeployedWorkload,
    new_deployed: &DeployedWorkload,
    old: &ProjectState,
    new: &ProjectState,
    random_places: &RandomFieldDetector,
) -> PairOutcome {
    let (old_workload, workload) = (old_deployed.workload, new_deployed.workload);
    let relocation = destination::find_move_to_other_cluster_or_namespace(old_deployed, new_deployed);
    let update = build_workload_update(old_workload, workload, relocation, random_places);
    let teardown = find_cascading_deletion(&old_deployed.deployers, &new_deployed.deployers, old, new);
    let lost_purpose = purposes::find_removed_or_weakened_purpose(old_workload, workload, old, new);
    let dropped = dropped::list_removed_namespace_and_claims(old_workload, workload, old, new);
    let argo_note = argo_version::warn_if_deleted_application_relies_on_delete_option(
        &old_deployed.deployers,
        old,
        new,
    )
    .or_else(|| {
        argo_version::warn_if_update_relies_on_prune_option(&update, new_deployed.deployers.apply_settings(), &dropped)
    });
    if update.has_no_changes()
        && dropped.is_empty()
        && teardown.is_none()
        && lost_purpose.is_none()
        && argo_note.is_none()
    {
        return PairOutcome::default();
    }
    let secrets = update.secrets.iter().map(|secret| secret.name.clone()).collect();
    let mut applier = new_deployed.deployers.apply_settings();
    if relocation == Some(Relocation::Cluster) {
        applier.prunes = Some(false); // Argo CD no longer looks at the old cluster.
    }
    let transition = Transition {
        applier,
        teardown,
        relocation,
        replacement: update.triggers_rollout().then_some(PodReplacement::Rollout),
        changed_secrets: secrets,
        changed_passwords: update.list_changed_passwords(),
        dropped_objects: dropped,
    };
    let elsewhere = elsewhere::find_moved_services_and_clients(old_workload, workload.manifest_set(), old, new);
    let before = WorkloadBeforeChange {
        other_releases: Some(&elsewhere),
        transition: Some(&transition),
        ..to_state_before_change(old_workload)
    };
    let stricter_policies = lost_purpose.as_ref().and_then(|lost| lost.policies.as_ref());
    let policies = stricter_policies.unwrap_or(new.policies);
    let harms = harms::judge_harms_of_update((old_workload, old.policies), (workload, policies), before);
    let under_old_purpose = stricter_policies.map(|policies| {
        [old_workload, workload].map(|side| judge_workloads(policies, std::slice::from_ref(side)).concat())
    });
    let mut change = update.build_change_entry(new.display_environment_file(workload), before, &harms);
    for dropped in &transition.dropped_objects {
        change.causes.push(format!("removed {} {}", dropped.name.kind, dropped.name.name));
    }
    change.notes.extend(argo_note);
    change.notes.extend(lost_purpose.map(|lost| lost.note));
    PairOutcome { change: Some(change), harms, findings_under_old_purpose: under_old_purpose }
}

fn build_workload_update<'a>(
    old: &'a ManifestWorkload<'a>,
    new: &'a ManifestWorkload<'a>,
    relocation: Option<Relocation>,
    random_places: &RandomFieldDetector,
) -> WorkloadUpdate<'a> {
    WorkloadUpdate {
        old,
        new,
        relocation,
        objects: list_changed_objects(old, new, random_places),
        secrets: secrets::list_changed_secrets(old, new, random_places),
        renames_generated_config_map: false,
    }
}

fn judge_removed_workload(removed: &DeployedWorkload, old: &ProjectState, new: &ProjectState) -> PairOutcome {
    let (set, deployers) = (new.find_manifests_for_file(&removed.file), &removed.deployers);
    let teardown = find_cascading_deletion(deployers, &DeployerChain::default(), old, new)
        .or_else(|| find_deletion_of_dropped_application(deployers, new));
    if teardown.is_none() && deployers.find_application_set_that_dropped_application(new).is_some() {
        let mut change = effect::new_change_entry(removed.workload, removed.file.clone(), ChangeKind::Removed);
        change.notes.push("Argo CD preserves its objects, so it keeps running until you delete them".to_owned());
        change.notes.extend(argo_version::warn_if_application_relies_on_delete_option(deployers));
        return PairOutcome { change: Some(change), ..PairOutcome::default() };
    }
    let transition =
        Transition { applier: deployers.apply_settings_for_removed_workload(new), teardown, ..Transition::default() };
    let mut outcome = judge_removal_against_remaining_objects(
        removed,
        set,
        &transition,
        &elsewhere::find_moved_services_and_clients(removed.workload, set, old, new),
        old,
    );
    if let Some(change) = &mut outcome.change {
        change.notes.extend(argo_version::warn_if_removal_relies_on_sync_options(deployers, old, new));
    }
    outcome
}

fn judge_no_longer_deployed_workload(
    removed: &DeployedWorkload,
    withdrawal: &Undeployment,
    old: &ProjectState,
    new: &ProjectState,
    remaining: &OnceCell<ManifestSet>,
) -> PairOutcome {
    let remaining_objects = remaining.get_or_init(|| {
        let namespace = &removed.workload.name().namespace;
        new.owners.collect_deployed_objects(withdrawal.surviving_deployer, new.project, namespace)
    });
    let transition =
        Transition { applier: withdrawal.applier, teardown: withdrawal.teardown.clone(), ..Transition::default() };
    // No clients from other environments are passed, because their files may no longer be deployed either.
    let mut outcome = judge_removal_against_remaining_objects(
        removed,
        remaining_objects,
        &transition,
        &ServicesInOtherReleases::default(),
        old,
    );
    if let (Some(change), Some(top)) = (&mut outcome.change, removed.deployers.chain.last()) {
        change.causes.push(format!("no longer deployed from {}", old.display_path_in_working_tree(&top.document.file)));
    }
    outcome
}

/// Judges the removal of a workload, given the objects that remain after the change.
fn judge_removal_against_remaining_objects(
    removed: &DeployedWorkload,
    remaining_objects: &ManifestSet,
    transition: &Transition,
    elsewhere: &ServicesInOtherReleases,
    old: &ProjectState,
) -> PairOutcome {
    let workload = removed.workload;
    let before = WorkloadBeforeChange {
        is_removed: true,
        other_releases: Some(elsewhere),
        transition: Some(transition),
        ..to_state_before_change(workload)
    };
    let harms = workload.judge_with_and_suppress_ignored_findings(old.policies, |policies, component| {
        judge_manifest_change(policies, component, before, remaining_objects)
    });
    PairOutcome {
        change: Some(effect::build_removal_entry(workload, removed.file.clone(), before, remaining_objects)),
        harms,
        findings_under_old_purpose: None,
    }
}
