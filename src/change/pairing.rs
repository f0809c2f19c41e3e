//! Pairs the workloads before and after a change: first by name and deployer (such as an Argo CD Application), and then
//! by how likely it is that a new workload replaces an old one.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::deployed::{Deployed, list_deployed};
use super::destination::find_relocation;
use super::side::Side;
use crate::engine::list_client_service_names;
use crate::kubernetes::may_be_same_namespace;
use crate::manifests::ManifestWorkload;

pub(super) enum Pair<'a> {
    Created(Deployed<'a>),
    Removed(Deployed<'a>),
    Both { old: Deployed<'a>, new: Deployed<'a> },
}

/// The old and new workloads that are not paired yet.
#[derive(Default)]
struct Group<'a> {
    old: Vec<Deployed<'a>>,
    new: Vec<Deployed<'a>>,
}

impl Pair<'_> {
    pub(super) fn old_index(&self) -> Option<usize> {
        match self {
            Self::Removed(old) | Self::Both { old, .. } => Some(old.index),
            Self::Created(_) => None,
        }
    }

    pub(super) fn new_index(&self) -> Option<usize> {
        match self {
            Self::Created(new) | Self::Both { new, .. } => Some(new.index),
            Self::Removed(_) => None,
        }
    }
}

/// Returns the pairs in the order of the new workloads, followed by the removed workloads. Workloads in files that are
/// not deployed are omitted.
pub(super) fn pair_workloads<'a>(old: &'a Side<'a>, new: &'a Side<'a>) -> Vec<Pair<'a>> {
    let mut pairs = Vec::new();
    let mut unpaired = Group { old: list_deployed(old), new: list_deployed(new) };
    unpaired.take_namesakes(&mut pairs, is_deployed_alike);
    unpaired.drop_left_overs(&pairs, old, new);
    unpaired.take_namesakes(&mut pairs, |_, _| true);
    // These old workloads are already paired, so at least one cluster still deploys their files.
    let still_deployed: BTreeSet<usize> = pairs.iter().filter_map(Pair::old_index).collect();
    for old_deployed in unpaired.old.iter_mut().filter(|old_deployed| still_deployed.contains(&old_deployed.index)) {
        old_deployed.withdrawal = old_deployed.find_withdrawal(old, new);
    }
    unpaired
        .old
        .retain(|old_deployed| old_deployed.withdrawal.is_some() || !still_deployed.contains(&old_deployed.index));
    for Deployed { workload, services, .. } in unpaired.old.iter_mut().chain(&mut unpaired.new) {
        *services = list_client_service_names(&workload.workload, workload.object(), workload.inventory());
    }
    unpaired.take_best(&mut pairs, rank_replacement);
    let paired: BTreeSet<usize> = pairs.iter().filter_map(Pair::new_index).collect();
    pairs.extend(
        unpaired.new.into_iter().filter(|new_deployed| !paired.contains(&new_deployed.index)).map(Pair::Created),
    );
    pairs.extend(unpaired.old.into_iter().map(Pair::Removed));
    pairs.sort_by_key(|pair| (pair.new_index().unwrap_or(usize::MAX), pair.old_index()));
    pairs
}

/// Returns true if the old and the new workload differ in kind, name or namespace.
pub(super) fn is_replaced(old: &ManifestWorkload, new: &ManifestWorkload) -> bool {
    old.name().kind != new.name().kind
        || old.workload.object.name != new.workload.object.name
        || !may_be_same_namespace(&old.name().namespace, &new.name().namespace)
}

/// Returns true if both workloads have the same deployers, or have no deployers and are in the same file.
fn is_deployed_alike(old: &Deployed, new: &Deployed) -> bool {
    let shared = old.deployers.count_shared(&new.deployers);
    shared == old.deployers.chain.len().max(new.deployers.chain.len())
        && old.top == new.top
        && (shared > 0 || old.file == new.file)
}

impl<'a> Group<'a> {
    /// Moves into `pairs` the old and new workloads that have the same name and satisfy `may_pair`.
    fn take_namesakes(&mut self, pairs: &mut Vec<Pair<'a>>, may_pair: fn(&Deployed, &Deployed) -> bool) {
        let mut by_name: BTreeMap<&str, Self> = BTreeMap::new();
        for old_deployed in self.old.drain(..) {
            by_name.entry(&old_deployed.workload.workload.object.name).or_default().old.push(old_deployed);
        }
        for new_deployed in self.new.drain(..) {
            by_name.entry(&new_deployed.workload.workload.object.name).or_default().new.push(new_deployed);
        }
        for mut group in by_name.into_values() {
            // Same-named workloads of one file are paired in file order, unless their number has changed.
            let has_count_changed = group.old.len() != group.new.len();
            group.take_best(
                pairs,
                |old, new| if may_pair(old, new) { rank_namesakes(old, new, has_count_changed) } else { None },
            );
            self.old.append(&mut group.old);
            self.new.append(&mut group.new);
        }
    }

    /// Drops the workloads from files that only the other state deploys. The file search finds such workloads although
    /// they don't run.
    fn drop_left_overs(&mut self, pairs: &[Pair<'a>], old: &Side, new: &Side<'a>) {
        for old_deployed in &mut self.old {
            if self.new.iter().any(|new_deployed| old_deployed.has_left_over(new_deployed, old)) {
                // If none of the workload's deployers remains, they may have moved to another repository.
                old_deployed.withdrawal =
                    old_deployed.find_withdrawal(old, new).filter(|withdrawal| withdrawal.survivor.is_some());
            }
        }
        for old_deployed in self.old.iter().filter(|old_deployed| old_deployed.withdrawal.is_some()) {
            self.new.retain(|new_deployed| !old_deployed.has_left_over(new_deployed, old));
        }
        for pair in pairs {
            if let Pair::Both { old: old_deployed, new: new_deployed } = pair {
                self.new
                    .retain(|other| !old_deployed.has_left_over(other, old) || new_deployed.has_left_over(other, new));
                self.old
                    .retain(|other| !new_deployed.has_left_over(other, new) || old_deployed.has_left_over(other, old));
            }
        }
    }

    /// Moves pairs of workloads into `pairs`, the highest rank first. A pair for which `rank` returns `None` is
    /// skipped.
    fn take_best<R: Ord>(&mut self, pairs: &mut Vec<Pair<'a>>, rank: impl Fn(&Deployed, &Deployed) -> Option<R>) {
        let mut ranked = Vec::new();
        for (old, old_deployed) in self.old.iter().enumerate() {
            for (new, new_deployed) in self.new.iter().enumerate() {
                ranked.extend(
                    rank(old_deployed, new_deployed)
                        .map(|rank| (Reverse(rank), old_deployed.index, new_deployed.index, old, new)),
                );
            }
        }
        ranked.sort();
        let mut free_old: Vec<Option<Deployed>> = self.old.drain(..).map(Some).collect();
        let mut free_new: Vec<Option<Deployed>> = self.new.drain(..).map(Some).collect();
        for (.., old, new) in ranked {
            if free_old[old].is_some() && free_new[new].is_some() {
                pairs.extend(free_old[old].take().zip(free_new[new].take()).map(|(old, new)| Pair::Both { old, new }));
            }
        }
        self.old.extend(free_old.into_iter().flatten());
        self.new.extend(free_new.into_iter().flatten());
    }
}

/// The evidence that two workloads are in the same cluster. Fields are compared in order, the strongest first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SameDeployers {
    destination: bool,
    names: usize,
    words_of_top: usize,
}

fn rank_deployers(old: &Deployed, new: &Deployed) -> SameDeployers {
    SameDeployers {
        destination: find_relocation(old, new).is_none(),
        names: old.deployers.count_shared(&new.deployers),
        words_of_top: count_shared_words(&old.top, &new.top),
    }
}

/// The evidence that two same-named workloads are in the same environment, the strongest field first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SameEnvironment {
    file: bool,
    namespace: bool,
    words_of_path: usize,
    deployers: SameDeployers,
    content: bool,
}

fn rank_namesakes(old: &Deployed, new: &Deployed, has_count_changed: bool) -> Option<SameEnvironment> {
    if is_replaced(old.workload, new.workload) {
        return None;
    }
    let file = old.file == new.file;
    Some(SameEnvironment {
        file,
        namespace: old.workload.name().namespace == new.workload.name().namespace,
        words_of_path: count_shared_words(&old.file, &new.file),
        deployers: rank_deployers(old, new),
        content: (has_count_changed || !file) && old.workload.object() == new.workload.object(),
    })
}

/// The evidence that a new workload replaces an old one, the strongest field first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SamePlace {
    file: bool,
    name_or_service: bool,
    words_of_path: usize,
    words_of_name: usize,
    deployers: SameDeployers,
}

fn rank_replacement(old: &Deployed, new: &Deployed) -> Option<SamePlace> {
    let old_name = &old.workload.workload.object;
    let new_name = &new.workload.workload.object;
    let rank = SamePlace {
        file: old.file == new.file,
        name_or_service: old_name.name == new_name.name || old.services.iter().any(|name| new.services.contains(name)),
        words_of_path: count_shared_words(&old.file, &new.file),
        words_of_name: count_shared_words(&old_name.name, &new_name.name),
        deployers: rank_deployers(old, new),
    };
    // A file that is dropped from its kustomization is read as a plain manifest.
    let is_no_longer_rendered = old.workload.is_rendered() && !new.workload.is_rendered();
    let is_near = may_be_same_namespace(&old_name.namespace, &new_name.namespace)
        || Path::new(&old.file).parent() == Path::new(&new.file).parent()
        || (rank.name_or_service && !is_no_longer_rendered);
    if is_near && find_duty(old.workload) == find_duty(new.workload) { Some(rank) } else { None }
}

#[derive(PartialEq)]
enum Duty {
    Sentinels,
    Replicas,
    Master,
}

fn find_duty(ManifestWorkload { workload, .. }: &ManifestWorkload) -> Duty {
    match workload.servers().next() {
        None if workload.sentinels.is_some() => Duty::Sentinels,
        Some(server) if workload.is_permanent_replica_of_other_workload(server) => Duty::Replicas,
        _ => Duty::Master,
    }
}

fn count_shared_words(text: &str, other_text: &str) -> usize {
    let is_separator = |letter: char| !letter.is_alphanumeric();
    text.split(is_separator).filter(|word| other_text.split(is_separator).any(|other| other == *word)).count()
}
