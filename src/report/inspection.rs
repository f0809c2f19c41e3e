//! The models that `inspect` prints.

use std::collections::HashMap;

use crate::kubernetes::Place;
use crate::purpose::KnownPurpose;
use crate::rules::ClientEndpoint;
use crate::workload::Workload;
use crate::yaml::Location;

/// A workload as Plimsoll parsed it, with the file locations of its values.
#[derive(Debug)]
pub(crate) struct Model {
    /// The workload.
    pub(crate) workload: Workload,
    /// The workload's location; `None` if the workload is not in a file.
    pub(crate) spot: Option<Location>,
    /// The file location of each place from which a value of the workload comes.
    pub(crate) origins: HashMap<Place, Location>,
    /// For an operator's resource, the name of the workload that the operator makes.
    pub(crate) component: Option<String>,
    pub(crate) endpoint: Option<ClientEndpoint>,
    pub(crate) purpose: Option<KnownPurpose>,
}

impl Model {
    /// Returns the places in Kubernetes objects from which the workload's settings and configuration problems come.
    pub(crate) fn places(workload: &Workload) -> Vec<&Place> {
        let configs = workload.containers.iter().filter_map(|container| container.config.as_ref());
        let problems = configs.clone().flat_map(|config| &config.problems).map(|problem| &problem.place);
        let mut places: Vec<&Place> = problems.collect();
        places.extend(configs.flat_map(|config| {
            let maxmemory = config.maxmemory.value().map(|setting| &setting.origin);
            let policy = config.maxmemory_policy.value().map(|setting| &setting.origin);
            [maxmemory, policy].into_iter().flatten()
        }));
        places.extend(workload.containers.iter().filter_map(|container| container.memory.defaults_from.as_ref()));
        let quorum = workload.sentinels.as_ref().and_then(|sentinels| sentinels.quorum.value());
        places.extend(quorum.map(|setting| &setting.origin));
        places
    }
}
