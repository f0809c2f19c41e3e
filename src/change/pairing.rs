//! Pairs the workloads of two states: first by their names, and then those that take each other's place.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::side::Side;
use crate::engine::name_services;
use crate::kubernetes::is_same_namespace;
use crate::manifests::ManifestWorkload;

/// The indices of a workload on the two sides.
#[derive(Clone, Copy)]
pub(super) enum Pair {
    Created(usize),
    Removed(usize),
    Both { old: usize, new: usize },
}

/// A workload that has no partner yet.
struct Candidate<'a> {
    index: usize,
    workload: &'a ManifestWorkload<'a>,
    file: String,
    /// Empty until replacements are searched.
    services: Vec<String>,
}

/// The workloads of both sides that may be paired with each other.
#[derive(Default)]
struct Group<'a> {
    old: Vec<Candidate<'a>>,
    new: Vec<Candidate<'a>>,
}

/// Returns the pairs in the order of the new side, and then the removed workloads.
pub(super) fn pair_workloads(old: &Side, new: &Side) -> Vec<Pair> {
    let mut by_name: BTreeMap<&str, Group> = BTreeMap::new();
    for candidate in list_candidates(old) {
        by_name.entry(&candidate.workload.workload.object.name).or_default().old.push(candidate);
    }
    for candidate in list_candidates(new) {
        by_name.entry(&candidate.workload.workload.object.name).or_default().new.push(candidate);
    }
    let mut pairs = Vec::new();
    let mut rest = Group::default();
    for mut group in by_name.into_values() {
        // Environments of one file keep their order, unless one is added or removed.
        let is_resized = group.old.len() != group.new.len();
        group.take_best(&mut pairs, |old, new| rank_namesakes(old, new, is_resized));
        rest.old.append(&mut group.old);
        rest.new.append(&mut group.new);
    }
    for Candidate { workload, services, .. } in rest.old.iter_mut().chain(&mut rest.new) {
        *services = name_services(&workload.workload, workload.object(), workload.inventory());
    }
    rest.take_best(&mut pairs, rank_replacement);
    pairs.extend(rest.new.iter().map(|candidate| Pair::Created(candidate.index)));
    pairs.extend(rest.old.iter().map(|candidate| Pair::Removed(candidate.index)));
    pairs.sort_by_key(|pair| match *pair {
        Pair::Created(index) | Pair::Both { new: index, .. } => index,
        Pair::Removed(index) => new.workloads.len() + index,
    });
    pairs
}

/// Returns true if the new workload is another object than the old one.
pub(super) fn is_replaced(old: &ManifestWorkload, new: &ManifestWorkload) -> bool {
    old.name().kind != new.name().kind
        || old.workload.object.name != new.workload.object.name
        || !is_same_namespace(&old.name().namespace, &new.name().namespace)
}

fn list_candidates<'a>(side: &'a Side) -> Vec<Candidate<'a>> {
    let mut candidates = Vec::new();
    for (index, workload) in side.workloads.iter().enumerate() {
        if workload.component().is_none_or(|component| !component.is_twin) {
            candidates.push(Candidate { index, workload, file: side.file_of(workload), services: Vec::new() });
        }
    }
    candidates
}

impl Group<'_> {
    /// Takes pairs out of the group, the highest rank first. Those without a rank are never paired.
    fn take_best<R: Ord>(&mut self, pairs: &mut Vec<Pair>, rank: impl Fn(&Candidate, &Candidate) -> Option<R>) {
        let mut ranked = Vec::new();
        for old in &self.old {
            for new in &self.new {
                ranked.extend(rank(old, new).map(|rank| (Reverse(rank), old.index, new.index)));
            }
        }
        ranked.sort();
        let mut taken_old = BTreeSet::new();
        let mut taken_new = BTreeSet::new();
        for (_, old, new) in ranked {
            if !taken_old.contains(&old) && taken_new.insert(new) {
                taken_old.insert(old);
                pairs.push(Pair::Both { old, new });
            }
        }
        self.old.retain(|candidate| !taken_old.contains(&candidate.index));
        self.new.retain(|candidate| !taken_new.contains(&candidate.index));
    }
}

/// The signs that two workloads of one name are in the same environment, the strongest first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SameEnvironment {
    file: bool,
    namespace: bool,
    words_of_path: usize,
    content: bool,
}

fn rank_namesakes(old: &Candidate, new: &Candidate, is_resized: bool) -> Option<SameEnvironment> {
    if is_replaced(old.workload, new.workload) {
        return None;
    }
    let file = old.file == new.file;
    Some(SameEnvironment {
        file,
        namespace: old.workload.name().namespace == new.workload.name().namespace,
        words_of_path: count_shared_words(&old.file, &new.file),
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
}

fn rank_replacement(old: &Candidate, new: &Candidate) -> Option<SamePlace> {
    let old_name = &old.workload.workload.object;
    let new_name = &new.workload.workload.object;
    let rank = SamePlace {
        file: old.file == new.file,
        name_or_service: old_name.name == new_name.name || old.services.iter().any(|name| new.services.contains(name)),
        words_of_path: count_shared_words(&old.file, &new.file),
        words_of_name: count_shared_words(&old_name.name, &new_name.name),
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
