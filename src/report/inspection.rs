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

/// The models that `inspect` prints, each with its further facts.
pub(crate) struct Inspection(pub(crate) Vec<(Model, ModelFacts)>);

/// The facts of a workload for which the released [`Model`] has no field.
pub(crate) struct ModelFacts {
    /// For an operator's resource, the name of the workload that the operator makes.
    pub(crate) component: Option<String>,
    pub(crate) endpoint: Option<crate::rules::Endpoint>,
    pub(crate) purpose: Option<crate::purpose::KnownPurpose>,
}

impl ModelFacts {
    pub(super) const UNKNOWN: &Self = &Self { component: None, endpoint: None, purpose: None };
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
