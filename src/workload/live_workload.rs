//! The methods of `Workload` that deal with its running servers.

use super::config::Persistence;
use super::fact::Fact;
use super::flavours::Flavour;
use super::live::LiveServer;
use super::model::{Container, Workload};
use super::resources::PodMemory;
use super::topology::Topology;
use super::unknown_fact::{FactName, UnknownFact};
use crate::kubernetes::{ObjectRef, Pointer};
use crate::needs::Needs;

/// The made-up Kubernetes kind in the model of a running server that is known only by its network address, and so has
/// no Kubernetes object.
pub(crate) const ADDRESS_ONLY_KIND: &str = "Server";

impl Workload {
    /// Returns an empty model for a server that is known only by its address, without a Kubernetes object.
    #[must_use]
    pub(crate) fn of_address(address: &str) -> Self {
        Self {
            object: ObjectRef::new("", ADDRESS_ONLY_KIND, "", address),
            flavour: Flavour::detect_from_server_startup(None),
            topology: Topology::Unknown,
            is_named_like_part: false,
            replicas: Fact::Unset,
            template: Pointer::root(),
            pod_memory: PodMemory::default(),
            containers: Vec::new(),
            strategy: None,
            governing: None,
            sentinels: None,
            watched_by: None,
            disruption_budgets: Fact::Unset,
            gitops: None,
            operator: None,
            unknown: Vec::new(),
            references: Vec::new(),
            is_cut_short: false,
            live: Vec::new(),
        }
    }

    /// Returns the container that a running server belongs to, if known.
    #[must_use]
    pub(crate) fn container_of(&self, server: &LiveServer) -> Option<&Container> {
        self.containers.iter().find(|container| container.name == server.container)
    }

    /// Returns how the running masters of a container save; `None` if one has not said so, or if they disagree.
    pub(crate) fn read_running_persistence(&self, container: &Container) -> Option<Persistence> {
        let mut modes = Vec::new();
        for server in &self.live {
            let (info, config) = (&server.answers.info, &server.answers.config);
            if server.container == container.name && info.text("role") == Some("master") {
                modes.push(match (info.number("aof_enabled")? == 1, config.text("save")?.is_empty()) {
                    (true, false) => Persistence::Both,
                    (true, true) => Persistence::Aof,
                    (false, false) => Persistence::Rdb,
                    (false, true) => return Some(Persistence::None),
                });
            }
        }
        let first = *modes.first()?;
        modes.iter().all(|mode| *mode == first).then_some(first)
    }

    /// Returns the data directory of a container's running server, unless it is named after its Pod.
    pub(crate) fn read_running_directory(&self, container: &Container) -> Option<&str> {
        let server = self.live.iter().find(|server| server.container == container.name)?;
        server.answers.config.text("dir").filter(|directory| !directory.contains(&server.name))
    }

    /// Records that running servers could not be queried. `needs` names the missing input.
    pub(crate) fn add_unasked(&mut self, needs: Needs) {
        match self.unknown.iter_mut().find(|unknown| unknown.fact == FactName::Live) {
            Some(unknown) => unknown.needs = Needs::Reported(format!("{}; {needs}", unknown.needs).into()),
            None => self.unknown.push(UnknownFact { fact: FactName::Live, needs, at: Pointer::root() }),
        }
    }
}
