//! A workload together with the GitOps objects that deploy it. `check --before` pairs these between the old and the new
//! manifests.

use super::deployers::Deployers;
use super::side::Side;
use super::withdrawal::Withdrawal;
use crate::manifests::ManifestWorkload;

/// A workload with one chain of Helm, Flux or Argo CD objects that deploy it. If several clusters deploy the same
/// files, each gets its own value.
pub(super) struct Deployed<'a> {
    /// The workload's index in `Side::workloads`.
    pub(super) index: usize,
    pub(super) workload: &'a ManifestWorkload<'a>,
    pub(super) deployers: Deployers<'a>,
    pub(super) file: String,
    /// The folder of the topmost object in the chain that deploys the workload.
    pub(super) top: String,
    /// Set for an old workload that is no longer deployed, although its files still exist.
    pub(super) withdrawal: Option<Box<Withdrawal<'a>>>,
    /// The names of the workload's Services; empty until renamed workloads are searched for.
    pub(super) services: Vec<String>,
}

impl<'a> Deployed<'a> {
    /// Returns true if `other` comes from this workload's files, but has lost some of the objects that deploy this
    /// workload.
    pub(super) fn has_left_over(&self, other: &Self, side: &Side) -> bool {
        let shared = self.deployers.count_shared(&other.deployers);
        if shared < other.deployers.chain.len() || shared == self.deployers.chain.len() {
            return false;
        }
        let sources = side.owners.list_sources(self.workload.set());
        self.file == other.file || sources.iter().any(|file| side.name_file(&file.to_string_lossy()) == other.file)
    }

    pub(super) fn find_withdrawal(&self, old: &Side, new: &Side<'a>) -> Option<Box<Withdrawal<'a>>> {
        Withdrawal::find(&self.deployers, self.workload.resource(), old, new).map(Box::new)
    }
}

pub(super) fn is_twin(workload: &ManifestWorkload) -> bool {
    workload.component().is_some_and(|component| component.is_twin)
}

pub(super) fn list_deployed<'a>(side: &'a Side<'a>) -> Vec<Deployed<'a>> {
    let mut all = Vec::new();
    for (index, workload) in side.workloads.iter().enumerate().filter(|(_, workload)| !is_twin(workload)) {
        for deployers in Deployers::list(workload.set(), workload.file(), side) {
            let top = deployers.chain.last().map(|top| side.folder_of(*top)).unwrap_or_default();
            let file = side.file_of(workload);
            all.push(Deployed {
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
