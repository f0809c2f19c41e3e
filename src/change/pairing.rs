//! Pairs the workloads before and after a change: first by name and deployer (such as an Argo CD Application), and then
//! by how likely it is that a new workload replaces an old one.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde_json::Value;

use super::deployed::{DeployedWorkload, Sources, list_deployed_workloads};
use super::destination::{find_argo_destination, find_move_to_other_cluster_or_namespace};
use super::matching::{Profile, match_by_rank};
use super::side::ProjectState;
use crate::engine::list_client_service_names;
use crate::kubernetes::may_be_same_namespace;
use crate::manifests::ManifestWorkload;

pub(super) enum WorkloadPair<'a> {
    Created(DeployedWorkload<'a>),
    Removed(DeployedWorkload<'a>),
    Both { old: DeployedWorkload<'a>, new: DeployedWorkload<'a> },
}

/// The old and new workloads that are not paired yet.
#[derive(Default)]
struct UnpairedWorkloads<'a> {
    old: Vec<DeployedWorkload<'a>>,
    new: Vec<DeployedWorkload<'a>>,
}

impl WorkloadPair<'_> {
    pub(super) fn old_workload_index(&self) -> Option<usize> {
        match self {
            Self::Removed(old) | Self::Both { old, .. } => Some(old.index),
            Self::Created(_) => None,
        }
    }

    pub(super) fn new_workload_index(&self) -> Option<usize> {
        match self {
            Self::Created(new) | Self::Both { new, .. } => Some(new.index),
            Self::Removed(_) => None,
        }
    }
}

/// Returns the pairs in the order of the new workloads, followed by the removed workloads. Workloads in files that are
/// not deployed are omitted.
pub(super) fn pair_old_and_new_workloads<'a>(
    old: &'a ProjectState<'a>,
    new: &'a ProjectState<'a>,
) -> Vec<WorkloadPair<'a>> {
    let mut pairs = Vec::new();
    let mut unpaired = UnpairedWorkloads { old: list_deployed_workloads(old), new: list_deployed_workloads(new) };
    unpaired.extract_pairs_with_same_name(&mut pairs, has_same_deployers);
    unpaired.drop_workloads_of_undeployed_files(&pairs, old, new);
    unpaired.extract_pairs_with_same_name(&mut pairs, |_, _| true);
    // These old workloads are already paired, so at least one cluster still deploys their files.
    let still_deployed: BTreeSet<usize> = pairs.iter().filter_map(WorkloadPair::old_workload_index).collect();
    for old_deployed in unpaired.old.iter_mut().filter(|old_deployed| still_deployed.contains(&old_deployed.index)) {
        old_deployed.withdrawal = old_deployed.find_removal_from_deployers(old, new);
    }
    unpaired
        .old
        .retain(|old_deployed| old_deployed.withdrawal.is_some() || !still_deployed.contains(&old_deployed.index));
    for DeployedWorkload { workload, services, .. } in unpaired.old.iter_mut().chain(&mut unpaired.new) {
        *services = list_client_service_names(&workload.workload, workload.object(), workload.inventory());
    }
    unpaired.extract_highest_ranked_pairs(&mut pairs, score_replacement_pair);
    let paired: BTreeSet<usize> = pairs.iter().filter_map(WorkloadPair::new_workload_index).collect();
    pairs.extend(
        unpaired
            .new
            .into_iter()
            .filter(|new_deployed| !paired.contains(&new_deployed.index))
            .map(WorkloadPair::Created),
    );
    pairs.extend(unpaired.old.into_iter().map(WorkloadPair::Removed));
    pairs.sort_by_key(|pair| (pair.new_workload_index().unwrap_or(usize::MAX), pair.old_workload_index()));
    pairs
}

/// Returns true if the old and the new workload differ in kind, name or namespace.
pub(super) fn is_different_object(old: &ManifestWorkload, new: &ManifestWorkload) -> bool {
    old.name().kind != new.name().kind
        || old.workload.object.name != new.workload.object.name
        || !may_be_same_namespace(&old.name().namespace, &new.name().namespace)
}

/// Returns true if both workloads have the same deployers, or have no deployers and are in the same file.
fn has_same_deployers(old: &DeployedWorkload, new: &DeployedWorkload) -> bool {
    let shared = old.deployers.count_common_prefix(&new.deployers);
    shared == old.deployers.chain.len().max(new.deployers.chain.len())
        && old.top_deployer_folder == new.top_deployer_folder
        && (shared > 0 || old.file == new.file)
}

impl<'a> UnpairedWorkloads<'a> {
    /// Moves into `pairs` the old and new workloads that have the same name and satisfy `may_pair`.
    fn extract_pairs_with_same_name(
        &mut self,
        pairs: &mut Vec<WorkloadPair<'a>>,
        may_pair: fn(&DeployedWorkload, &DeployedWorkload) -> bool,
    ) {
        for mut named in self.take_groups(|workload| workload.workload.object.name.as_str()) {
            // Same-named workloads of one file are paired in file order, unless their number has changed.
            let has_count_changed = named.old.len() != named.new.len();
            // A workload without a namespace may pair with one of any namespace.
            let is_open = named.old.iter().chain(&named.new).any(|one| one.workload.name().namespace.is_empty());
            for mut group in named.take_groups(|workload| if is_open { "" } else { workload.name().namespace.as_str() })
            {
                group.extract_highest_ranked_pairs(pairs, |old, new| {
                    if may_pair(old, new) { score_same_name_pair(old, new, has_count_changed) } else { None }
                });
                self.old.append(&mut group.old);
                self.new.append(&mut group.new);
            }
        }
    }

    /// Moves all workloads into groups with the same `key`.
    fn take_groups(&mut self, key: impl Fn(&'a ManifestWorkload<'a>) -> &'a str) -> Vec<Self> {
        let mut groups: BTreeMap<&str, Self> = BTreeMap::new();
        for old_deployed in self.old.drain(..) {
            groups.entry(key(old_deployed.workload)).or_default().old.push(old_deployed);
        }
        for new_deployed in self.new.drain(..) {
            groups.entry(key(new_deployed.workload)).or_default().new.push(new_deployed);
        }
        groups.into_values().collect()
    }

    /// Drops the workloads from files that only the other state deploys. The file search finds such workloads although
    /// they don't run.
    fn drop_workloads_of_undeployed_files(
        &mut self,
        pairs: &[WorkloadPair<'a>],
        old: &ProjectState,
        new: &ProjectState<'a>,
    ) {
        if old.owners.list_all().is_empty() && new.owners.list_all().is_empty() {
            return;
        }
        let new_sources = Sources::new(&self.new);
        let (mut undeployed_old, mut undeployed_new) = (BTreeSet::new(), BTreeSet::new());
        for old_deployed in &mut self.old {
            let found = new_sources.find_with_fewer_deployers(old_deployed, old);
            if !found.is_empty() {
                // If none of the workload's deployers remains, they may have moved to another repository.
                old_deployed.withdrawal = old_deployed
                    .find_removal_from_deployers(old, new)
                    .filter(|withdrawal| withdrawal.surviving_deployer.is_some());
            }
            if old_deployed.withdrawal.is_some() {
                undeployed_new.extend(found);
            }
        }
        let old_sources = Sources::new(&self.old);
        for pair in pairs {
            if let WorkloadPair::Both { old: old_deployed, new: new_deployed } = pair {
                let find = |sources: &Sources| {
                    [(old_deployed, old), (new_deployed, new)]
                        .map(|(one, side)| sources.find_with_fewer_deployers(one, side))
                };
                let [before, after] = find(&new_sources);
                undeployed_new.extend(before.difference(&after));
                let [before, after] = find(&old_sources);
                undeployed_old.extend(after.difference(&before));
            }
        }
        let (old_ids, new_ids) = (old_sources.ids, new_sources.ids);
        for (side, ids, undeployed) in
            [(&mut self.old, old_ids, undeployed_old), (&mut self.new, new_ids, undeployed_new)]
        {
            let mut ids = ids.iter();
            side.retain(|_| ids.next().is_none_or(|id| !undeployed.contains(id)));
        }
    }

    /// Moves pairs of workloads into `pairs`, the highest rank first. A pair for which `rank` returns `None` is
    /// skipped. `rank` may read only what [`describe_for_ranks`] lists.
    fn extract_highest_ranked_pairs<R: Ord>(
        &mut self,
        pairs: &mut Vec<WorkloadPair<'a>>,
        rank: impl Fn(&DeployedWorkload, &DeployedWorkload) -> Option<R>,
    ) {
        if self.old.is_empty() || self.new.is_empty() {
            return;
        }
        // Of equal ranks, the first workloads win.
        self.old.sort_by_key(|old| old.index);
        self.new.sort_by_key(|new| new.index);
        let [old, new] = [&self.old, &self.new].map(|side| side.iter().map(describe_for_ranks).collect::<Vec<_>>());
        let matched = match_by_rank(&old, &new, |old, new| rank(&self.old[old], &self.new[new]));
        let mut free_old: Vec<Option<DeployedWorkload>> = self.old.drain(..).map(Some).collect();
        let mut free_new: Vec<Option<DeployedWorkload>> = self.new.drain(..).map(Some).collect();
        for (old, new) in matched {
            pairs.extend(
                free_old[old].take().zip(free_new[new].take()).map(|(old, new)| WorkloadPair::Both { old, new }),
            );
        }
        self.old.extend(free_old.into_iter().flatten());
        self.new.extend(free_new.into_iter().flatten());
    }
}

/// The facts of a workload that a rank reads in full.
#[derive(PartialEq, Eq, Hash)]
struct WorkloadKind<'a> {
    kind: &'a str,
    role: ServerRole,
    is_rendered: bool,
    lacks_namespace: [bool; 2],
    deployer_namespaces: Vec<&'a str>,
    destination_and_namespace: Option<(&'a Value, &'a str)>,
}

/// A fact of which a rank only asks whether both workloads have it.
#[derive(PartialEq, Eq, Hash)]
enum Trait<'a> {
    Name(&'a str),
    WordOfName(&'a str),
    Namespace(&'a str),
    NamespaceOfPods(&'a str),
    Service(&'a str),
    File(&'a str),
    Folder(Option<&'a Path>),
    WordOfPath(&'a str),
    Deployer { level: usize, kind: &'a str, name: &'a str },
    TopDeployerFolder(&'a str),
    WordOfTopDeployerFolder(&'a str),
    Content(&'a Value),
}

fn describe_for_ranks<'a>(deployed: &'a DeployedWorkload) -> Profile<WorkloadKind<'a>, Trait<'a>> {
    let DeployedWorkload { workload, deployers, file, top_deployer_folder, services, .. } = deployed;
    let (name, object) = (workload.name(), &workload.workload.object);
    let mut traits = vec![
        Trait::Name(&object.name),
        Trait::Namespace(&name.namespace),
        Trait::NamespaceOfPods(&object.namespace),
        Trait::File(file),
        Trait::Folder(Path::new(file).parent()),
        Trait::TopDeployerFolder(top_deployer_folder),
        Trait::Content(workload.object()),
    ];
    traits.extend(services.iter().map(String::as_str).map(Trait::Service));
    traits.extend(split_words(&object.name).map(Trait::WordOfName));
    traits.extend(split_words(file).map(Trait::WordOfPath));
    traits.extend(split_words(top_deployer_folder).map(Trait::WordOfTopDeployerFolder));
    let mut deployer_namespaces = Vec::new();
    for (level, owner) in deployers.chain.iter().map(|owner| &owner.document.name).enumerate() {
        traits.push(Trait::Deployer { level, kind: &owner.kind, name: &owner.name });
        deployer_namespaces.push(owner.namespace.as_str());
    }
    let kind = WorkloadKind {
        kind: &name.kind,
        role: find_server_role(workload),
        is_rendered: workload.is_rendered(),
        lacks_namespace: [name.namespace.is_empty(), object.namespace.is_empty()],
        deployer_namespaces,
        destination_and_namespace: find_argo_destination(deployers).zip(Some(name.namespace.as_str())),
    };
    Profile { kind, traits }
}

/// The evidence that two workloads are in the same cluster. Fields are compared in order, the strongest first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct DeployerSimilarity {
    destination: bool,
    names: usize,
    words_of_top_deployer_folder: usize,
}

fn score_deployer_similarity(old: &DeployedWorkload, new: &DeployedWorkload) -> DeployerSimilarity {
    DeployerSimilarity {
        destination: find_move_to_other_cluster_or_namespace(old, new).is_none(),
        names: old.deployers.count_common_prefix(&new.deployers),
        words_of_top_deployer_folder: count_shared_words(&old.top_deployer_folder, &new.top_deployer_folder),
    }
}

/// The evidence that two same-named workloads are in the same environment, the strongest field first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct EnvironmentSimilarity {
    file: bool,
    namespace: bool,
    words_of_path: usize,
    deployers: DeployerSimilarity,
    content: bool,
}

fn score_same_name_pair(
    old: &DeployedWorkload,
    new: &DeployedWorkload,
    has_count_changed: bool,
) -> Option<EnvironmentSimilarity> {
    if is_different_object(old.workload, new.workload) {
        return None;
    }
    let file = old.file == new.file;
    Some(EnvironmentSimilarity {
        file,
        namespace: old.workload.name().namespace == new.workload.name().namespace,
        words_of_path: count_shared_words(&old.file, &new.file),
        deployers: score_deployer_similarity(old, new),
        content: (has_count_changed || !file) && old.workload.object() == new.workload.object(),
    })
}

/// The evidence that a new workload replaces an old one, the strongest field first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ReplacementSimilarity {
    file: bool,
    name_or_service: bool,
    words_of_path: usize,
    words_of_name: usize,
    deployers: DeployerSimilarity,
}

fn score_replacement_pair(old: &DeployedWorkload, new: &DeployedWorkload) -> Option<ReplacementSimilarity> {
    let old_name = &old.workload.workload.object;
    let new_name = &new.workload.workload.object;
    let rank = ReplacementSimilarity {
        file: old.file == new.file,
        name_or_service: old_name.name == new_name.name || old.services.iter().any(|name| new.services.contains(name)),
        words_of_path: count_shared_words(&old.file, &new.file),
        words_of_name: count_shared_words(&old_name.name, &new_name.name),
        deployers: score_deployer_similarity(old, new),
    };
    // A file that is dropped from its kustomization is read as a plain manifest.
    let is_no_longer_rendered = old.workload.is_rendered() && !new.workload.is_rendered();
    let is_near = may_be_same_namespace(&old_name.namespace, &new_name.namespace)
        || Path::new(&old.file).parent() == Path::new(&new.file).parent()
        || (rank.name_or_service && !is_no_longer_rendered);
    if is_near && find_server_role(old.workload) == find_server_role(new.workload) { Some(rank) } else { None }
}

#[derive(PartialEq, Eq, Hash)]
enum ServerRole {
    Sentinels,
    Replicas,
    Master,
}

fn find_server_role(ManifestWorkload { workload, .. }: &ManifestWorkload) -> ServerRole {
    match workload.servers().next() {
        None if workload.sentinels.is_some() => ServerRole::Sentinels,
        Some(server) if workload.is_permanent_replica_of_other_workload(server) => ServerRole::Replicas,
        _ => ServerRole::Master,
    }
}

fn count_shared_words(text: &str, other_text: &str) -> usize {
    split_words(text).filter(|word| split_words(other_text).any(|other| other == *word)).count()
}

fn split_words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric())
}
