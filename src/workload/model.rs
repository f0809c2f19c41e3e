//! The normalised model of one Redis workload: what the rules read. Every value says where it comes from, and what
//! could not be seen is unknown, never left out.

use serde_json::Value;

use super::config::Config;
use super::fact::Fact;
use super::flavours::{Flavour, dragonfly};
use super::live::LiveServer;
use super::network::GoverningService;
use super::probes::Probes;
use super::resources::{Memory, PodMemory};
use super::role::Role;
use super::storage::Storage;
use super::topology::{Sentinels, Strategy, Topology};
use super::unknown_fact::UnknownFact;
use crate::kubernetes::{Lookup, ObjectRef, Place, Pointer};
use crate::needs::Needs;

/// One workload that runs Redis servers or Sentinels.
#[derive(Debug, Clone)]
pub struct Workload {
    /// Its name.
    pub object: ObjectRef,
    /// Who made its manifest.
    pub flavour: Flavour,
    /// How its servers belong together.
    pub topology: Topology,
    /// `spec.replicas`, 1 where that is unset; unset for a DaemonSet or a bare Pod, unknown where it is not a number.
    pub replicas: Fact<u64>,
    /// Where the Pod template is: `/spec/template` (the root for a bare Pod).
    pub template: Pointer,
    /// The memory of the whole Pod, which its containers share.
    pub pod_memory: PodMemory,
    /// All containers and native sidecars, in order. Ordinary init containers are left out.
    pub containers: Vec<Container>,
    /// How a Deployment replaces its Pods; nothing for other kinds.
    pub strategy: Option<Strategy>,
    /// `spec.serviceName`, for StatefulSets.
    pub governing: Option<GoverningService>,
    /// The Sentinels of this workload; nothing where it runs none.
    pub sentinels: Option<Sentinels>,
    /// The workload whose Sentinels watch its servers, where that is another one.
    pub watched_by: Option<ObjectRef>,
    /// The PodDisruptionBudgets that cover the Pods; unset where none does, and for a single Pod.
    pub disruption_budgets: Fact<Vec<ObjectRef>>,
    /// Whether the manifest is tracked by a GitOps tool, by its labels or annotations.
    pub gitops: Option<&'static str>,
    /// The kind of the operator's resource that owns it: then that is what a user can edit, and this is never patched.
    pub operator: Option<String>,
    /// What could not be seen.
    pub unknown: Vec<UnknownFact>,
    /// Everything that was looked at, or should be: what a door has to fetch.
    pub references: Vec<Lookup>,
    /// What its running servers say, where somebody asked them.
    pub live: Vec<LiveServer>,
    /// Whether its review ended, or had no budget left, while it was read: see [`Reading::is_cut_short`](super::Reading::is_cut_short).
    pub is_cut_short: bool,
}

impl Workload {
    /// Frees the parts that only rules read. A report holds the models of thousands of workloads.
    pub(crate) fn shrink_for_report(&mut self) {
        for container in &mut self.containers {
            container.probes = Probes::default();
            if let Some(config) = &mut container.config {
                config.files = Vec::new();
            }
        }
    }

    /// The containers that run a Redis server.
    pub fn servers(&self) -> impl Iterator<Item = &Container> {
        self.containers.iter().filter(|container| container.role == Role::Server)
    }

    /// The containers that run a server or a Sentinel.
    pub fn redis_containers(&self) -> impl Iterator<Item = &Container> {
        self.containers.iter().filter(|container| container.role.is_redis())
    }

    /// Returns true if it runs Dragonfly and no Redis. Only Dragonfly's rules judge it, and nothing patches it.
    pub(crate) fn is_dragonfly(&self) -> bool {
        self.flavour.name() == dragonfly::NAME
    }

    /// About how much memory it takes with its findings, in bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        const SERVER: usize = 8 << 10;
        let configs = self.containers.iter().filter_map(|container| container.config.as_ref());
        let servers: usize = configs.map(|config| SERVER + config.size()).sum();
        servers + 2 * size_of_val(&*self.containers) + self.references.iter().map(Lookup::size).sum::<usize>()
    }

    /// A place in the workload's own object.
    #[must_use]
    pub fn place(&self, at: Pointer) -> Place {
        Place::new(self.object.clone(), at)
    }
}

/// One container.
#[derive(Debug, Clone)]
pub struct Container {
    /// Its name.
    pub name: String,
    /// What it does.
    pub role: Role,
    /// Where it is: `/spec/template/spec/containers/0`.
    pub at: Pointer,
    /// The image as written.
    pub image: String,
    /// Memory request and limit as declared.
    pub memory: Memory,
    /// The probes as declared.
    pub probes: Probes,
    /// What the process reads at start; nothing for containers that are neither server nor Sentinel.
    pub config: Option<Config>,
    /// Where the server writes its data set; nothing for containers that run no server.
    pub storage: Option<Storage>,
    /// Whether words at the end of `args` reach the program: no shell or script is in between.
    pub hands_on_args: bool,
    /// How a directive reaches this server; of one directive [`Container::delivery_of`] knows more.
    pub delivery: Delivery,
}

/// How a directive reaches a server: the one place where it takes effect and wins.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Delivery {
    /// Two words at the end of `args`.
    Args,
    /// Two words in an environment variable that the image's entrypoint appends, such as `REDIS_EXTRA_FLAGS`.
    Env(String),
    /// The mounted folder of configuration files is swapped for one in which the winning file ends in our line.
    Overlay(Overlay),
    /// Plimsoll has no place to write: a human must choose; the text says why, and where the line belongs.
    Display(String),
    /// The start could not be followed, and what it would take.
    Unknown(Needs),
}

/// What the overlay needs to know; `patch` builds it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Overlay {
    /// The volume that is mounted, by the user's name.
    pub volume: String,
    /// The volume as the user wrote it.
    pub source: Value,
    /// The mount in the server container.
    pub mount: Pointer,
    /// Its `mountPath`.
    pub mount_path: String,
    /// The ConfigMap.
    pub config_map: String,
    /// The key whose file is read last.
    pub key: String,
}
