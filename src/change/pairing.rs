//! Pairs the workloads of two states: first by their names and deployers, and then those that take each other's place.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::deployed::{Deployed, list_deployed};
use super::destination::find_relocation;
use super::side::Side;
use crate::engine::list_client_service_names;
use crate::kubernetes::is_same_namespace;
use crate::manifests::ManifestWorkload;

pub(super) enum Pair<'a> {
    Created(Deployed<'a>),
    Removed(Deployed<'a>),
    Both { old: Deployed<'a>, new: Deployed<'a> },
}

/// The workloads of both sides that may be paired with each other.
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

/// Returns the pairs in the order of the new side, and then the removed workloads. Left-over files are in none.
pub(super) fn pair_workloads<'a>(old: &'a Side<'a>, new: &'a Side<'a>) -> Vec<Pair<'a>> {
    let mut pairs = Vec::new();
    let mut rest = Group { old: list_deployed(old), new: list_deployed(new) };
    rest.take_namesakes(&mut pairs, is_deployed_alike);
    rest.drop_left_overs(&pairs, old, new);
    rest.take_namesakes(&mut pairs, |_, _| true);
    // Another cluster still deploys the files of these.
    let staying: BTreeSet<usize> = pairs.iter().filter_map(Pair::old_index).collect();
    for was in rest.old.iter_mut().filter(|was| staying.contains(&was.index)) {
        was.withdrawal = was.find_withdrawal(old, new);
    }
    rest.old.retain(|was| was.withdrawal.is_some() || !staying.contains(&was.index));
    for Deployed { workload, services, .. } in rest.old.iter_mut().chain(&mut rest.new) {
        *services = list_client_service_names(&workload.workload, workload.object(), workload.inventory());
    }
    rest.take_best(&mut pairs, rank_replacement);
    let paired: BTreeSet<usize> = pairs.iter().filter_map(Pair::new_index).collect();
    pairs.extend(rest.new.into_iter().filter(|is| !paired.contains(&is.index)).map(Pair::Created));
    pairs.extend(rest.old.into_iter().map(Pair::Removed));
    pairs.sort_by_key(|pair| (pair.new_index().unwrap_or(usize::MAX), pair.old_index()));
    pairs
}

/// Returns true if the new workload is another object than the old one.
pub(super) fn is_replaced(old: &ManifestWorkload, new: &ManifestWorkload) -> bool {
    old.name().kind != new.name().kind
        || old.workload.object.name != new.workload.object.name
        || !is_same_namespace(&old.name().namespace, &new.name().namespace)
}

/// Returns true if both have the same deployers, or none and the same file.
fn is_deployed_alike(old: &Deployed, new: &Deployed) -> bool {
    let shared = old.deployers.count_shared(&new.deployers);
    shared == old.deployers.chain.len().max(new.deployers.chain.len())
        && old.top == new.top
        && (shared > 0 || old.file == new.file)
}

impl<'a> Group<'a> {
    /// Takes the pairs of one name that pass a test.
    fn take_namesakes(&mut self, pairs: &mut Vec<Pair<'a>>, may_pair: fn(&Deployed, &Deployed) -> bool) {
        let mut by_name: BTreeMap<&str, Self> = BTreeMap::new();
        for was in self.old.drain(..) {
            by_name.entry(&was.workload.workload.object.name).or_default().old.push(was);
        }
        for is in self.new.drain(..) {
            by_name.entry(&is.workload.workload.object.name).or_default().new.push(is);
        }
        for mut group in by_name.into_values() {
            // Environments of one file keep their order, unless one is added or removed.
            let is_resized = group.old.len() != group.new.len();
            group.take_best(
                pairs,
                |old, new| if may_pair(old, new) { rank_namesakes(old, new, is_resized) } else { None },
            );
            self.old.append(&mut group.old);
            self.new.append(&mut group.new);
        }
    }

    /// Drops the workloads of files that only the other side deploys. The search finds these although they don't run.
    fn drop_left_overs(&mut self, pairs: &[Pair<'a>], old: &Side, new: &Side<'a>) {
        for was in &mut self.old {
            if self.new.iter().any(|is| was.has_left_over(is, old)) {
                // Without a survivor, the deployers may have moved to another repository.
                was.withdrawal = was.find_withdrawal(old, new).filter(|withdrawal| withdrawal.survivor.is_some());
            }
        }
        for was in self.old.iter().filter(|was| was.withdrawal.is_some()) {
            self.new.retain(|is| !was.has_left_over(is, old));
        }
        for pair in pairs {
            if let Pair::Both { old: was, new: is } = pair {
                self.new.retain(|other| !was.has_left_over(other, old) || is.has_left_over(other, new));
                self.old.retain(|other| !is.has_left_over(other, new) || was.has_left_over(other, old));
            }
        }
    }

    /// Takes pairs out of the group, the highest rank first. Those without a rank are never paired.
    fn take_best<R: Ord>(&mut self, pairs: &mut Vec<Pair<'a>>, rank: impl Fn(&Deployed, &Deployed) -> Option<R>) {
        let mut ranked = Vec::new();
        for (old, was) in self.old.iter().enumerate() {
            for (new, is) in self.new.iter().enumerate() {
                ranked.extend(rank(was, is).map(|rank| (Reverse(rank), was.index, is.index, old, new)));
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

/// The signs that two workloads are in the same cluster, the strongest first.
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

/// The signs that two workloads of one name are in the same environment, the strongest first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SameEnvironment {
    file: bool,
    namespace: bool,
    words_of_path: usize,
    deployers: SameDeployers,
    content: bool,
}

fn rank_namesakes(old: &Deployed, new: &Deployed, is_resized: bool) -> Option<SameEnvironment> {
    if is_replaced(old.workload, new.workload) {
        return None;
    }
    let file = old.file == new.file;
    Some(SameEnvironment {
        file,
        namespace: old.workload.name().namespace == new.workload.name().namespace,
        words_of_path: count_shared_words(&old.file, &new.file),
        deployers: rank_deployers(old, new),
        content: (is_resized || !file) && old.workload.object() == new.workload.object(),
    })
}

/// The signs that one workload takes the place of another, the strongest first.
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
    let is_left_over = old.workload.is_rendered() && !new.workload.is_rendered();
    let is_near = is_same_namespace(&old_name.namespace, &new_name.namespace)
        || Path::new(&old.file).parent() == Path::new(&new.file).parent()
        || (rank.name_or_service && !is_left_over);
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
        Some(server) if workload.is_plain_replica(server) => Duty::Replicas,
        _ => Duty::Master,
    }
}

fn count_shared_words(one: &str, other: &str) -> usize {
    let is_separator = |letter: char| !letter.is_alphanumeric();
    one.split(is_separator).filter(|word| other.split(is_separator).any(|other| other == *word)).count()
}
