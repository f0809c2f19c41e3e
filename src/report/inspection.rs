//! The models that `inspect` prints.

use std::collections::HashMap;

use crate::kubernetes::Place;
use crate::workload::Workload;
use crate::yaml::Location;

/// A workload as it was understood.
#[derive(Debug)]
pub struct Model {
    /// The workload.
    pub workload: Workload,
    /// Its location, if it is in a file.
    pub spot: Option<Location>,
    /// The locations that its values come from.
    pub origins: HashMap<Place, Location>,
}

/// The models that `inspect` prints, each with its use.
pub(crate) struct Inspection(pub(crate) Vec<(Model, Usage)>);

/// The way in which clients use a workload.
pub(crate) struct Usage {
    pub(crate) endpoint: Option<crate::rules::Endpoint>,
    pub(crate) purpose: Option<crate::purpose::KnownPurpose>,
}

impl Usage {
    pub(super) const UNKNOWN: &Self = &Self { endpoint: None, purpose: None };
}

impl Model {
    /// Where the values of a workload come from.
    #[must_use]
    pub fn places(workload: &Workload) -> Vec<&Place> {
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
