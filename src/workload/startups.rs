//! How the containers of a workload start, kept for as long as nothing changes that this depends on.
//!
//! To follow start scripts is most of the work of a reading. Between two readings of one workload other things change, as a
//! rule: amounts of memory, our own notes in its annotations, a Service or claim that was looked up meanwhile.

use super::flavours::Flavours;
use super::long_names::has_long_name;
use super::start::Startup;
use super::start::entrypoint::Process;
use super::start::environment::Environment;
use super::start::pod::Pod;
use super::start::prepared::Prepared;
use crate::budget::Balance;
use crate::kubernetes::{Inventory, Recording};

/// Containers that are read of an object: no Pod of that size ever ran.
const MAX_CONTAINERS: usize = 256;

/// Follows the start of each container.
pub(super) fn follow_startups<'a>(pod: &'a Pod<'a>) -> Vec<Startup<'a>> {
    if has_long_name(pod.template) {
        pod.meter.give_up();
    }
    let prepared = Prepared::of_pod(pod, &Flavours);
    let containers = pod.list_containers().into_iter().take(MAX_CONTAINERS);
    containers.map(|container| Startup::follow(pod, container, &prepared)).collect()
}

/// A reading at the point where its start scripts have been followed.
#[derive(Debug)]
pub(super) struct SavedStartups {
    /// Of each container, in order.
    processes: Vec<(Environment, Process)>,
    /// What following them left of the budget.
    balance: Balance,
    /// What was looked up for them.
    recording: Recording,
}

impl SavedStartups {
    /// Saves the startups that have just been followed in `pod`.
    pub(super) fn save(pod: &Pod, startups: &[Startup]) -> Self {
        let processes = startups.iter().map(|start| (start.environment.clone(), start.process.clone())).collect();
        Self { processes, balance: pod.meter.balance(), recording: pod.inventory.to_recording() }
    }

    /// Brings the reading of `pod`, which has just begun, to the same point.
    pub(super) fn restore<'a>(&self, pod: &'a Pod<'a>) -> Vec<Startup<'a>> {
        pod.inventory.resume(&self.recording);
        let mut startups = Vec::with_capacity(self.processes.len());
        for (container, saved) in pod.list_containers().into_iter().zip(&self.processes) {
            startups.push(Startup::again(pod, container, saved.clone(), &Flavours));
        }
        pod.meter.resume(self.balance);
        startups
    }

    /// Whether the scripts would find the same objects in `inventory`.
    pub(super) fn is_valid_in(&self, inventory: &dyn Inventory) -> bool {
        self.recording.find_changes(inventory).next().is_none()
    }

    /// The memory that the processes take, in bytes.
    pub(super) fn size(&self) -> usize {
        self.processes.iter().map(|(environment, process)| environment.size() + process.size()).sum()
    }
}
