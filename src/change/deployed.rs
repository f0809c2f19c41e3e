//! A workload together with the GitOps objects that deploy it. `check --before` pairs these between the old and the new
//! manifests.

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
    /// Returns true if `other` comes from this workload's files, but has lost some of the objects that deploy this
    /// workload.
    pub(super) fn is_same_source_with_fewer_deployers(&self, other: &Self, side: &ProjectState) -> bool {
        let shared = self.deployers.count_common_prefix(&other.deployers);
        if shared < other.deployers.chain.len() || shared == self.deployers.chain.len() {
            return false;
        }
        let sources = side.owners.list_input_files_of_rendered_set(self.workload.manifest_set());
        self.file == other.file
            || sources.iter().any(|file| side.display_path_in_working_tree(&file.to_string_lossy()) == other.file)
    }

    pub(super) fn find_removal_from_deployers(
        &self,
        old: &ProjectState,
        new: &ProjectState<'a>,
    ) -> Option<Box<Undeployment<'a>>> {
        Undeployment::detect_for_workload(&self.deployers, self.workload.written_object(), old, new).map(Box::new)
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
