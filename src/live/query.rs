//! The questions for the servers of one workload, and their answers.

use serde_json::Value;

use crate::kubernetes::{Inventory, ObjectRef, list, referencing_rollout, text};
use crate::redis::has_one_plain_value;
use crate::rules::{Context, Derivation, Door, Lifecycle, Scene};
use crate::workload::{Config, Container, Fact, LiveServer, Needs, Role, Workload};

/// Everything that querying a workload's servers requires. It is small, so the continuous audit keeps it.
#[derive(Debug, Clone)]
pub(crate) struct WorkloadQuery {
    pub(crate) object: ObjectRef,
    /// The operator's resource that it is a component of; otherwise the same as `object`.
    pub(super) resource: ObjectRef,
    /// False for all components of a resource but the first.
    pub(super) is_first: bool,
    /// The Rollout that runs the template of this Deployment.
    pub(super) rollout: Option<ObjectRef>,
    /// False if it is scaled to zero.
    pub(super) expects_pods: bool,
    /// Its servers and Sentinels.
    pub(super) containers: Vec<ContainerQuery>,
    /// The addresses that the user gave for it.
    pub(super) addresses: Vec<String>,
}

/// The questions for one container.
#[derive(Debug, Clone, Default)]
pub(super) struct ContainerQuery {
    pub(super) name: String,
    pub(super) is_sentinel: bool,
    /// The port for a connection without TLS.
    pub(super) port: u16,
    pub(super) tls_port: u16,
    /// The directives to compare with the configuration.
    pub(super) directives: Vec<String>,
}

/// The answers of a workload's servers.
#[derive(Debug, Clone, Default)]
pub(crate) struct Observation {
    pub(super) servers: Vec<LiveServer>,
    /// The input that each failed query required.
    pub(super) missing: Vec<String>,
}

impl WorkloadQuery {
    /// Prepares the query of a workload that was read from `object`.
    pub(crate) fn new(workload: &Workload, object: &Value, inventory: &dyn Inventory) -> Self {
        let context = Context::new(Door::Cluster, Lifecycle::MayHoldData, Derivation::default());
        let scene = Scene::new(&context, workload, object, inventory);
        Self {
            object: workload.object.clone(),
            resource: workload.object.clone(),
            is_first: true,
            rollout: referencing_rollout(object, inventory).map(ObjectRef::of),
            expects_pods: workload.replicas.value() != Some(&0),
            containers: workload.redis_containers().map(|container| ContainerQuery::new(&scene, container)).collect(),
            addresses: Vec::new(),
        }
    }

    /// Prepares the query of a server that belongs to no workload.
    pub(crate) fn of_address(address: &str) -> Self {
        let object = Workload::of_address(address).object;
        Self {
            resource: object.clone(),
            object,
            is_first: true,
            rollout: None,
            expects_pods: false,
            containers: Vec::new(),
            addresses: vec![address.to_owned()],
        }
    }

    /// Marks the workload as a component of an operator's resource.
    pub(crate) fn in_resource(self, resource: &ObjectRef, is_first: bool) -> Self {
        Self { resource: resource.clone(), is_first, ..self }
    }

    /// Leaves out the Sentinels, and asks the servers for this directive alone.
    pub(crate) fn of_servers(mut self, directive: &str) -> Self {
        self.containers.retain(|container| !container.is_sentinel);
        for container in &mut self.containers {
            container.directives = vec![directive.to_owned()];
        }
        self
    }
}

impl ContainerQuery {
    fn new(scene: &Scene, container: &Container) -> Self {
        let is_sentinel = container.role == Role::Sentinel;
        // The scene also knows the variables that Bitnami's images take their ports from.
        let auth = scene.auth(container);
        let plain = auth.port.number().or_else(|| configured_port(container, "port"));
        let tls = auth.tls_port.number().or_else(|| configured_port(container, "tls-port"));
        let fallback = declared_port(scene.container(container), if is_sentinel { 26379 } else { 6379 });
        let settings = container.config.as_ref().map(Config::settings).unwrap_or_default();
        Self {
            name: container.name.clone(),
            is_sentinel,
            port: plain.or(tls).unwrap_or(fallback),
            tls_port: tls.or(plain).unwrap_or(fallback),
            directives: settings.into_keys().filter(|name| has_one_plain_value(name)).collect(),
        }
    }
}

fn configured_port(container: &Container, name: &str) -> Option<u16> {
    match container.config.as_ref()?.directive(name) {
        Fact::Set(setting) => setting.value.parse().ok().filter(|port| *port > 0),
        _ => None,
    }
}

/// Returns the `containerPort` that is named after Redis, for a server whose configuration can't be read.
fn declared_port(container: &Value, usual: u16) -> u16 {
    let names = ["redis", "tcp-redis", "valkey", "sentinel", "redis-sentinel"];
    let named = list(container, "/ports").iter().find(|port| names.contains(&text(port, "/name")));
    named.and_then(|port| u16::try_from(port.get("containerPort")?.as_u64()?).ok()).unwrap_or(usual)
}

impl Observation {
    /// Puts the answers into the model.
    pub(crate) fn add_to(self, workload: &mut Workload) {
        // Dragonfly gives its INFO Redis' names, but has its own allocator, snapshots and flags.
        let is_dragonfly = self.servers.iter().any(|server| server.answers.info.text("dragonfly_version").is_some());
        if is_dragonfly || workload.is_dragonfly() {
            let needs = Needs::thing("a Redis server: the rules on running servers do not hold for Dragonfly");
            return workload.add_unasked(needs.because("the rules on running servers do not hold for Dragonfly"));
        }
        workload.live.extend(self.servers);
        for missing in self.missing {
            workload.add_unasked(Needs::Reported(missing.into()));
        }
    }
}
