//! The normalised model of one Redis workload, which the rules read. Every value records its origin. A value that could
//! not be read is marked as unknown, never omitted.

use super::config::Config;
use super::delivery_kinds::Delivery;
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
use crate::redis::Passwords;
use serde_json::Value;

/// One workload that runs Redis servers or Sentinels.
#[derive(Debug, Clone)]
pub struct Workload {
    /// The kind, namespace and name of the workload's object.
    pub(crate) object: ObjectRef,
    /// The chart, operator or image family that produced the manifest, as recognised by its shape.
    pub(crate) flavour: Flavour,
    /// The topology of the servers, such as standalone or Redis Cluster.
    pub(crate) topology: Topology,
    /// True if its name, such as `cart-master`, suggests that other workloads have its replicas or shards.
    pub(crate) is_named_like_part: bool,
    /// The desired number of Pods, `spec.replicas`, which defaults to 1. Unset for a DaemonSet or a bare Pod, and
    /// unknown if it is not a number.
    pub(crate) replicas: Fact<u64>,
    /// The path of the Pod template, such as `/spec/template`; the root for a bare Pod.
    pub(crate) template: Pointer,
    /// The Pod-level memory request and limit (`spec.resources`), which the Pod's containers share.
    pub(crate) pod_memory: PodMemory,
    /// All containers and native sidecars, in order. Ordinary init containers are left out.
    pub containers: Vec<Container>,
    /// The update strategy of a Deployment; `None` for other kinds.
    pub(crate) strategy: Option<Strategy>,
    /// The Service that a StatefulSet names in `spec.serviceName`; `None` for other kinds.
    pub(crate) governing: Option<GoverningService>,
    /// The Sentinels of this workload; `None` if it runs none.
    pub sentinels: Option<Sentinels>,
    /// The other workload whose Sentinels monitor this workload's servers, if any.
    pub(crate) watched_by: Option<ObjectRef>,
    /// The PodDisruptionBudgets that cover the workload's Pods; unset if there are none, or if the workload has only
    /// one Pod.
    pub(crate) disruption_budgets: Fact<Vec<ObjectRef>>,
    /// The GitOps tool, `Argo CD` or `Flux`, that tracks the manifest according to its labels or annotations; `None` if
    /// neither does.
    pub(crate) gitops: Option<&'static str>,
    /// The kind of the Redis operator's custom resource that owns this workload, if any. Users edit that resource, so
    /// Plimsoll never patches the workload.
    pub(crate) operator: Option<String>,
    /// The facts of this model, such as maxmemory, that could not be determined, each with its missing input.
    pub(crate) unknown: Vec<UnknownFact>,
    /// The look-ups that the model depends on, answered or not. A door has to fetch them.
    pub references: Vec<Lookup>,
    /// The replies of the running servers; empty unless they were queried.
    pub(crate) live: Vec<LiveServer>,
    /// True if the review ended or ran out of budget while this model was built: see
    /// `Reading::is_cut_short`.
    pub is_cut_short: bool,
}

impl Workload {
    /// Frees the data that only rules read, because a report keeps the models of thousands of workloads in memory.
    pub(crate) fn drop_probes_and_config_files(&mut self) {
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

    /// Returns the number of Pods that the workload should have. `stored` has the status of a DaemonSet.
    pub(crate) fn count_expected_pods(&self, stored: &Value) -> u64 {
        self.replicas.value().copied().or(stored["status"]["desiredNumberScheduled"].as_u64()).unwrap_or(1)
    }

    /// Adds the passwords that the servers and Sentinels would start with, however they get them.
    pub(crate) fn add_passwords_to(&self, passwords: &mut Passwords) {
        for config in self.containers.iter().filter_map(|container| container.config.as_ref()) {
            for line in config.directives.path_configs.iter().flat_map(|path| &path.loaded.applied) {
                line.add_passwords_to(passwords);
            }
        }
    }

    /// The containers that run a server or a Sentinel.
    pub(crate) fn redis_containers(&self) -> impl Iterator<Item = &Container> {
        self.containers.iter().filter(|container| container.role.is_redis())
    }

    /// Returns true if the workload runs Dragonfly and no Redis. Only the Dragonfly rules judge such a workload, and it
    /// is never patched.
    pub(crate) fn is_dragonfly(&self) -> bool {
        self.flavour.name() == dragonfly::NAME
    }

    /// Lists the containers that run Dragonfly. The list is empty if the Pod also runs Redis.
    pub(crate) fn list_dragonfly_containers_if_no_redis(&self) -> impl Iterator<Item = &Container> {
        self.containers.iter().filter(|container| self.is_dragonfly() && container.role == Role::Dragonfly)
    }

    /// Estimates the memory that this model and its findings use, in bytes.
    #[must_use]
    pub(crate) fn size(&self) -> usize {
        const SERVER: usize = 8 << 10;
        let configs = self.containers.iter().filter_map(|container| container.config.as_ref());
        let servers: usize = configs.map(|config| SERVER + config.estimate_bytes_this_struct_occupies()).sum();
        servers
            + 2 * size_of_val(&*self.containers)
            + self.references.iter().map(Lookup::estimate_memory_bytes).sum::<usize>()
    }

    /// Returns the place at path `at` in the workload's own object.
    #[must_use]
    pub(crate) fn place(&self, at: Pointer) -> Place {
        Place::new(self.object.clone(), at)
    }
}

/// The model of one container or native sidecar.
#[derive(Debug, Clone)]
pub struct Container {
    /// The container's name.
    pub name: String,
    /// The container's role, such as server, Sentinel or exporter.
    pub role: Role,
    /// The container's path in the object, such as `/spec/template/spec/containers/0`.
    pub(crate) at: Pointer,
    /// The container's image reference as written in the manifest, such as `redis:7.4`.
    pub(crate) image: String,
    /// Memory request and limit as declared.
    pub memory: Memory,
    /// The container's liveness, readiness and startup probes.
    pub probes: Probes,
    /// The configuration that the process starts with; `None` unless the container is a server or a Sentinel.
    pub config: Option<Config>,
    /// The directory and volume that the server writes its data set to; `None` if the container runs no server.
    pub storage: Option<Storage>,
    /// True if arguments appended to `args` reach the program, with no shell or script in between.
    pub(crate) hands_on_args: bool,
    /// The default place, such as `args` or an environment variable, to which Plimsoll writes a directive for this
    /// server. [`Container::delivery_of`] gives the place for a specific directive.
    pub(crate) delivery: Delivery,
}

impl Container {
    /// Returns the container's role as users see it, for whom Dragonfly is a server.
    pub(crate) fn role_with_dragonfly_as_server(&self) -> Role {
        if self.role == Role::Dragonfly { Role::Server } else { self.role }
    }
}
