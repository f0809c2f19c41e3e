//! A workload together with the GitOps objects that deploy it. `check --before` pairs these between the old and the new
//! manifests.

use std::collections::{BTreeSet, HashMap};

use super::deployers::DeployerChain;
use super::side::ProjectState;
use super::withdrawal::Undeployment;
use crate::manifests::ManifestWorkload;

/// A workload with one chain of Helm, Flux or Argo CD objects that deploy it. If several clusters deploy the same
/// files, each gets its own value.
pub(super) struct DeployedWorkload<'a> {
    /// The workload's index in `ProjectState::workloads`.
    pub(super) index: usize,
    pub(super) workload: &'a ManifestWorkload<'a>,
    pub(super) deployers: DeployerChain<'a>,
    pub(super) file: String,
    /// The folder of the topmost object in the chain that deploys the workload.
    pub(super) top_deployer_folder: String,
    /// Set for an old workload that is no longer deployed, although its files still exist.
    pub(super) withdrawal: Option<Box<Undeployment<'a>>>,
    /// The names of the workload's Services; empty until renamed workloads are searched for.
    pub(super) services: Vec<String>,
}

impl<'a> DeployedWorkload<'a> {
    pub(super) fn find_removal_from_deployers(
        &self,
        old: &ProjectState,
        new: &ProjectState<'a>,
    ) -> Option<Box<Undeployment<'a>>> {
        Undeployment::detect_for_workload(&self.deployers, self.workload.written_object(), old, new).map(Box::new)
    }
}

/// The sources of some workloads. A source is a file with one chain of deployers, and its id is the position of its
/// first workload.
pub(super) struct Sources<'a> {
    /// The source of each workload.
    pub(super) ids: Vec<usize>,
    by_file: HashMap<&'a str, Vec<(usize, &'a DeployerChain<'a>)>>,
    shortest_chain: usize,
}

impl<'a> Sources<'a> {
    pub(super) fn new(workloads: &'a [DeployedWorkload<'a>]) -> Self {
        let mut sources = Self { ids: Vec::new(), by_file: HashMap::new(), shortest_chain: usize::MAX };
        for (position, DeployedWorkload { file, deployers, .. }) in workloads.iter().enumerate() {
            let of_file = sources.by_file.entry(file).or_default();
            let known = of_file.iter().find(|(_, other)| other.chain == deployers.chain).map(|(id, _)| *id);
            if known.is_none() {
                of_file.push((position, deployers));
            }
            sources.ids.push(known.unwrap_or(position));
            sources.shortest_chain = sources.shortest_chain.min(deployers.chain.len());
        }
        sources
    }

    /// Finds the sources that are files of `deployed`, but have lost some of the objects that deploy it.
    pub(super) fn find_with_fewer_deployers(
        &self,
        deployed: &DeployedWorkload,
        side: &ProjectState,
    ) -> BTreeSet<usize> {
        let (own, mut found) = (&deployed.deployers, BTreeSet::new());
        if own.chain.len() <= self.shortest_chain {
            return found;
        }
        let inputs = side.owners.list_input_files_of_rendered_set(deployed.workload.manifest_set());
        let inputs = inputs.iter().map(|file| side.display_path_in_working_tree(&file.to_string_lossy()));
        for file in inputs.chain([deployed.file.clone()]) {
            for (id, other) in self.by_file.get(file.as_str()).into_iter().flatten() {
                if other.chain.len() < own.chain.len() && own.count_common_prefix(other) == other.chain.len() {
                    found.insert(*id);
                }
            }
        }
        found
    }
}

pub(super) fn is_twin_of_another_component(workload: &ManifestWorkload) -> bool {
    workload.component().is_some_and(|component| component.is_twin)
}

pub(super) fn list_deployed_workloads<'a>(side: &'a ProjectState<'a>) -> Vec<DeployedWorkload<'a>> {
    let mut all = Vec::new();
    for (index, workload) in
        side.workloads.iter().enumerate().filter(|(_, workload)| !is_twin_of_another_component(workload))
    {
        for deployers in DeployerChain::list_for_file(workload.manifest_set(), workload.file(), side) {
            let top = deployers.chain.last().map(|top| side.display_deployer_folder(*top)).unwrap_or_default();
            let file = side.display_environment_file(workload);
            all.push(DeployedWorkload {
                index,
                workload,
                deployers,
                file,
                top_deployer_folder: top,
                withdrawal: None,
                services: Vec::new(),
            });
        }
    }
    all
}
