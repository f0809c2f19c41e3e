//! Builds the model of an object: first each container's startup, role and configuration, then the facts of the whole
//! workload.

use std::sync::Arc;

use serde_json::Value;

use super::assumption::Assumptions;
use super::config::read::{Read, read_config};
use super::delivery::{delivery, find_last_word, hands_on_args};
use super::detect::{detect_role, needs_of_role};
use super::disruption::read_disruption_budgets;
use super::dragonfly_flags::DragonflyFlags;
use super::fact::Fact;
use super::fallback::fill_in_by_search;
use super::flavours::dragonfly::runs_dragonfly;
use super::flavours::{Flavour, Flavours};
use super::long_names::has_long_name;
use super::mesh::add_mesh_timeouts;
use super::model::{Container, Delivery, Workload};
use super::network::read_governing_service;
use super::operators::CustomOwner;
use super::placeholder::is_to_be_filled_in;
use super::pod_memory::share_pod_limit;
use super::probe_script::add_script_limits;
use super::probes::{Probes, read_probes};
use super::read_requests::find_read_requests;
use super::reading::Reading;
use super::resources::{read_memory, read_pod_memory};
use super::role::Role;
use super::start::Startup;
use super::start::pod::Pod;
use super::start::prepared::Prepared;
use super::storage::read::read_storage;
use super::topology::read::{read_sentinels, read_server_topology};
use super::topology::{Sentinels, Strategy, Topology};
use super::unknown::unknown_facts;
use super::unknown_fact::{FactName, UnknownFact};
use crate::kubernetes::capacity::count_surge;
use crate::kubernetes::{Inventory, Kind, Lookup, ObjectRef, Recorder, Seen, json, referencing_rollout, text};
use crate::needs::Needs;

/// The maximum number of containers that are read from one object. No real Pod has this many.
const MAX_CONTAINERS: usize = 256;
/// The maximum number of servers and Sentinels that are judged in one Pod. Each costs rules, fixes and messages, which
/// the work budget does not cover.
const MAX_REDIS_CONTAINERS: usize = 16;

impl Workload {
    /// Reads a StatefulSet, Deployment, DaemonSet or Pod, or a `ReplicaSet` or `ReplicationController` without a
    /// controller. Returns `None` if the object runs no recognised Redis.
    ///
    /// [`Workload::references`] lists the other objects that the model needs. A fact is unknown while `inventory` lacks
    /// its object; read again once the inventory has it.
    #[must_use]
    pub fn read(object: &Value, inventory: &dyn Inventory) -> Option<Self> {
        Reading::of_object(object, inventory).workload().map(Arc::unwrap_or_clone)
    }
}

impl Reading {
    /// Reads a StatefulSet, Deployment, DaemonSet or Pod; see [`Workload::read`].
    #[must_use]
    pub fn of_object(object: &Value, inventory: &dyn Inventory) -> Self {
        let recorder = Recorder::new(inventory);
        let Some(pod) = Pod::of_workload(object, &recorder, None) else { return Self::NotRedis };
        read_workload(&pod, follow_startups(&pod))
    }
}

/// A container with its simulated startup, role and configuration, before it is converted into the model.
struct StartedContainer<'a> {
    start: Startup<'a>,
    role: Role,
    /// The configuration that a server or Sentinel loads at startup; `None` for other roles.
    read: Option<Read>,
}

/// Simulates the startup of each container and native sidecar.
pub(super) fn follow_startups<'a>(pod: &'a Pod<'a>) -> Vec<Startup<'a>> {
    if has_long_name(pod.template) {
        pod.meter.give_up();
    }
    let prepared = Prepared::of_pod(pod, &Flavours);
    let containers = pod.list_containers().into_iter().take(MAX_CONTAINERS);
    containers.map(|(at, container)| Startup::follow(pod, at, container, &prepared)).collect()
}

/// Builds the model of a workload from its containers' startups. Facts that can't be proved are filled in by
/// assumptions, then by a text search.
pub(super) fn read_workload(pod: &Pod, startups: Vec<Startup>) -> Reading {
    let mut reading = read_model(pod, startups);
    if let Reading::Workload(workload) = &mut reading
        && !workload.is_dragonfly()
        && has_unknown_start(workload)
        && !waits_for_config_map(pod, workload)
    {
        let workload = Arc::make_mut(workload);
        let mut has_link = false;
        if !pod.meter.is_spent() {
            has_link = fill_in_by_assumptions(pod, workload, Assumptions::allowed).has_met_link();
        }
        fill_in_by_search(pod, workload);
        if has_link {
            fill_in_by_links(pod, workload);
        }
        workload.references = pod.inventory.references();
    }
    if let Reading::Workload(workload) = &mut reading
        && pod.meter.needs_shortcuts()
    {
        Arc::make_mut(workload).rest_on_shortcuts();
    }
    if let Reading::Workload(workload) = &mut reading
        && let Some(hidden) = pod.hidden_by_secrets()
    {
        let hidden = read_workload(&hidden, follow_startups(&hidden));
        Arc::make_mut(workload).keep_hidden_reading(hidden);
    }
    reading
}

/// Returns true if a container's startup leaves a fact unknown, or leaves no delivery for a directive.
fn has_unknown_start(workload: &Workload) -> bool {
    use FactName::{MaxmemoryBytes, MaxmemoryPolicy, Persistence, Quorum, Role, Topology};
    let startup_facts = [Role, MaxmemoryBytes, MaxmemoryPolicy, Persistence, Topology, Quorum];
    workload.unknown.iter().any(|unknown| startup_facts.contains(&unknown.fact))
        || workload.containers.iter().any(Container::lacks_delivery)
}

/// Returns true if a ConfigMap has not been looked up yet. No assumption can replace its content.
fn waits_for_config_map(pod: &Pod, workload: &Workload) -> bool {
    let mut config_maps =
        workload.references.iter().filter(|lookup| lookup.kind().is_some_and(|kind| kind.name == "ConfigMap"));
    config_maps.any(|lookup| matches!(pod.inventory.look(lookup), Seen::Unknown(_)))
}

/// Reads the Pod again with assumptions, and replaces `workload` if that resolves unknown facts. Returns the
/// assumptions that were used.
fn fill_in_by_assumptions(pod: &Pod, workload: &mut Workload, new_assumptions: fn() -> Assumptions) -> Assumptions {
    let mut assuming = pod.with_assumptions(new_assumptions());
    let mut reading = read_model(&assuming, follow_startups(&assuming));
    if assuming.meter.ran_out_with_cache() {
        assuming = pod.with_assumptions(new_assumptions()).without_cache();
        reading = read_model(&assuming, follow_startups(&assuming));
    }
    workload.is_cut_short |= assuming.meter.is_cut_short();
    let assumed = reading.workload().map(Arc::unwrap_or_clone);
    if let Some(assumed) = assumed.and_then(|assumed| assumed.filling_in(workload, &assuming.assumptions.used())) {
        *workload = assumed;
    }
    assuming.assumptions.clone()
}

/// Reads the Pod again, following symbolic links, if maxmemory is still unknown. This runs last, so that it changes no
/// patch that an older ruleset produces.
fn fill_in_by_links(pod: &Pod, workload: &mut Workload) {
    let lacks = |model: &Workload, fact: FactName| model.unknown.iter().any(|unknown| unknown.fact == fact);
    let mut linked = workload.without_assumptions().unwrap_or_else(|| workload.clone());
    if !lacks(workload, FactName::MaxmemoryBytes) || lacks(&linked, FactName::Role) {
        return;
    }
    fill_in_by_assumptions(pod, &mut linked, Assumptions::with_links);
    workload.is_cut_short |= linked.is_cut_short;
    if !lacks(&linked, FactName::MaxmemoryBytes) {
        *workload = linked;
    }
}

fn read_model(pod: &Pod, startups: Vec<Startup>) -> Reading {
    let is_too_large = pod.list_containers().len() > startups.len();
    let mut redis_count = 0;
    let mut containers: Vec<_> =
        startups.into_iter().map(|start| StartedContainer::from_startup(start, &mut redis_count)).collect();
    // The containers beyond `MAX_CONTAINERS` were not read and may run Redis.
    if let Some(last) = containers.last_mut().filter(|last| is_too_large && !last.role.is_redis()) {
        last.role = Role::Unknown;
    }
    let may_run_redis = containers.iter().any(|container| container.role.is_redis() || container.role == Role::Unknown);
    let dragonfly = containers.iter().find(|container| !may_run_redis && container.is_dragonfly());
    if !may_run_redis && dragonfly.is_none() {
        let is_hidden = containers.iter().any(|container| container.start.process.unread.is_some());
        return if is_hidden { Reading::Undecided(pod.inventory.references()) } else { Reading::NotRedis };
    }
    let name = ObjectRef::of(pod.object);
    let scaled = referencing_rollout(pod.object, pod.inventory).unwrap_or(pod.object);
    let replicas = read_replicas(&name.kind, scaled);
    let pod_count = replicas.value().copied();
    let redis = containers.iter().find(|container| container.role.is_redis());
    let topologies = containers.iter().filter_map(StartedContainer::read_topology);
    let servers = containers.iter().filter(|container| container.role == Role::Server).count();
    let mut workload = Workload {
        flavour: Flavour::of_container(redis.or(dragonfly).map(|server| &server.start)),
        topology: Topology::strongest(topologies).unwrap_or(Topology::Unknown),
        replicas,
        pod_memory: read_pod_memory(pod.object, &pod.template_at),
        template: pod.template_at.clone(),
        strategy: read_strategy(scaled),
        governing: read_governing_service(pod.object, pod.namespace, pod.inventory),
        sentinels: find_sentinels(&name.name, &containers, pod_count.filter(|_| redis_count <= MAX_REDIS_CONTAINERS)),
        watched_by: None,
        disruption_budgets: read_disruption_budgets(pod, pod_count),
        gitops: gitops_tool(pod.object),
        operator: CustomOwner::of(pod.object)
            .filter(|owner| owner.is_redis_operator)
            .map(|owner| owner.kind.to_owned()),
        containers: containers.into_iter().map(|container| container.into_model(servers)).collect(),
        unknown: Vec::new(),
        references: Vec::new(),
        live: Vec::new(),
        is_cut_short: pod.meter.is_cut_short(),
        object: name,
    };
    workload.containers.shrink_to_fit(); // `collect` reused the allocation of the startups, which is larger.
    let read_requests = find_read_requests(pod.template);
    for container in &mut workload.containers {
        container.memory.is_request_read = read_requests.contains(&*container.name);
    }
    add_mesh_timeouts(&mut workload.containers, pod.object);
    add_default_limits(&mut workload, pod.inventory);
    share_pod_limit(&mut workload.containers, &workload.pod_memory);
    add_dragonfly_facts(&mut workload, pod);
    workload.unknown = unknown_facts(&workload);
    workload.references = pod.inventory.references();
    Reading::Workload(Arc::new(workload))
}

/// Reads the flags of each Dragonfly container, which also adds the look-ups that its rules need to the references.
fn add_dragonfly_facts(workload: &mut Workload, pod: &Pod) {
    let places: Vec<_> = workload.dragonflies().map(|server| server.at.clone()).collect();
    for at in places {
        let Some(container) = at.find(pod.object) else { continue };
        let flags = DragonflyFlags::of_container(pod, container, &at);
        // A LimitRange may set a default CPU limit, which determines Dragonfly's thread count.
        let _ = pod.inventory.look(&Lookup::All(&Kind::LIMIT_RANGE, workload.object.namespace.clone()));
        let is_replicated = workload.operator.is_some() && workload.replicas.value().is_some_and(|count| *count > 1);
        workload.topology = if is_replicated { Topology::Replication } else { flags.topology() };
        if let Fact::Unknown(needs) = flags.get("maxmemory") {
            workload.unknown = vec![UnknownFact { fact: FactName::MaxmemoryBytes, needs, at }];
        }
    }
}

impl<'a> StartedContainer<'a> {
    /// Detects a container's role and reads its configuration. `redis_count` counts the Pod's servers and Sentinels so
    /// far.
    fn from_startup(mut startup: Startup<'a>, redis_count: &mut usize) -> Self {
        let mut role = detect_role(startup.container, &startup.process);
        *redis_count += usize::from(role.is_redis());
        if role.is_redis() && *redis_count > MAX_REDIS_CONTAINERS {
            role = Role::Unknown;
            let needs = Needs::thing("a Pod with at most {} servers and Sentinels")
                .because("the Pod has more than {} servers and Sentinels");
            startup.process.unseen = Some(needs.with_own(&MAX_REDIS_CONTAINERS));
        }
        let mut read = role.is_redis().then(|| read_config(&startup, role == Role::Sentinel));
        if role == Role::Server
            && let Some(read) = read.as_mut()
        {
            read.config.last_word = find_last_word(&startup, read);
        }
        Self { startup, role, read }
    }

    fn is_dragonfly(&self) -> bool {
        self.role == Role::Other && runs_dragonfly(self.start.container, &self.start.process)
    }

    /// Returns the topology that this container implies; `None` unless it is a server or a Sentinel.
    fn read_topology(&self) -> Option<Topology> {
        match self.role {
            Role::Sentinel => Some(Topology::Sentinel),
            _ => Some(read_server_topology(&self.start, self.read.as_ref()?)),
        }
    }

    /// Converts this container into its model. `server_count` is the number of servers in the Pod.
    fn into_model(self, server_count: usize) -> Container {
        let server = if self.role == Role::Server { self.read.as_ref() } else { None };
        let delivery = match server {
            Some(read) => delivery(&self.start, read, server_count),
            None if self.role == Role::Unknown => {
                Delivery::Unknown(needs_of_role(self.start.container, &self.start.process))
            }
            None if server_count == 0 && self.is_dragonfly() => Delivery::for_dragonfly(),
            None => Delivery::for_no_server(),
        };
        let storage = server.map(|read| read_storage(&self.start, read));
        let Startup { container, at, process, mounts, .. } = self.start;
        let mut probes = read_probes(container, &at, Probes::default());
        if self.role.is_redis() {
            add_script_limits(&mut probes, &mounts);
        }
        Container {
            name: text(container, "/name").to_owned(),
            role: self.role,
            image: text(container, "/image").to_owned(),
            memory: read_memory(container, &at),
            probes,
            config: self.read.map(|read| read.config),
            storage,
            hands_on_args: !process.scripted && hands_on_args(container, &process),
            delivery,
            at,
        }
    }
}

fn find_sentinels(workload_name: &str, containers: &[StartedContainer], replicas: Option<u64>) -> Option<Sentinels> {
    let mut sentinels = containers.iter().filter(|container| container.role == Role::Sentinel);
    let first = sentinels.next()?;
    let per_pod = u64::try_from(1 + sentinels.count()).unwrap_or(1);
    let count = replicas.map(|replicas| replicas.saturating_mul(per_pod));
    Some(read_sentinels(workload_name, count, first.read.as_ref()?))
}

/// Applies the defaults of the namespace's LimitRanges to servers and Sentinels that have no memory limit.
fn add_default_limits(workload: &mut Workload, inventory: &dyn Inventory) {
    for container in &mut workload.containers {
        if !container.shown_role().is_redis() || container.memory.has_limit_field() {
            continue;
        }
        let reference = Lookup::All(&Kind::LIMIT_RANGE, workload.object.namespace.clone());
        match inventory.look(&reference) {
            Seen::Found(ranges) => container.memory.apply_limit_range_defaults(ranges),
            Seen::Absent => {}
            Seen::Unknown(needs) => container.memory.default_unseen = Some(Needs::Reported(needs.into())),
        }
    }
}

/// Reads the desired number of Pods; unset for a DaemonSet or a bare Pod.
fn read_replicas(kind: &str, object: &Value) -> Fact<u64> {
    if matches!(kind, "DaemonSet" | "Pod") {
        return Fact::Unset;
    }
    let Some(replicas) = json::at(object, "/spec/replicas").filter(|replicas| !replicas.is_null()) else {
        return Fact::Set(1);
    };
    let needs = if replicas.as_str().is_some_and(is_to_be_filled_in) {
        Needs::thing("the number that is filled in before it is applied").because("spec.replicas is a placeholder")
    } else {
        Needs::thing("a whole number in spec.replicas: Kubernetes refuses the current value")
            .because("spec.replicas is not an integer, so Kubernetes rejects it")
    };
    replicas.as_u64().map_or(Fact::Unknown(needs), Fact::Set)
}

/// Reads the update strategy of a Deployment, Rollout or `DeploymentConfig`; `None` for other kinds, and for a custom
/// strategy.
fn read_strategy(object: &Value) -> Option<Strategy> {
    if !matches!(text(object, "/kind"), "Deployment" | "Rollout" | "DeploymentConfig") {
        return None;
    }
    match text(object, "/spec/strategy/type") {
        "Recreate" => Some(Strategy::Recreate),
        "Custom" => None,
        _ => Some(Strategy::Rolling { surges: count_surge(object, 1) > 0 }),
    }
}

/// Returns the name of the GitOps tool that tracks a manifest, recognised by that tool's labels and annotations.
fn gitops_tool(object: &Value) -> Option<&'static str> {
    const TOOLS: [(&str, &str); 3] = [
        ("argocd.argoproj.io/", "Argo CD"),
        ("kustomize.toolkit.fluxcd.io/", "Flux"),
        ("helm.toolkit.fluxcd.io/", "Flux"),
    ];
    let tool = TOOLS.iter().find(|(prefix, _)| has_key_under(object, prefix))?;
    Some(tool.1)
}

fn has_key_under(object: &Value, prefix: &str) -> bool {
    let maps = [json::at(object, "/metadata/annotations"), json::at(object, "/metadata/labels")];
    let mut keys = maps.into_iter().flatten().filter_map(Value::as_object).flat_map(|map| map.keys());
    keys.any(|key| key.starts_with(prefix))
}
