//! Builds the model of an object: first each container's startup, role and configuration, then the facts of the whole
//! workload.

use std::sync::Arc;

use serde_json::Value;

use super::assumption::AssumptionTracker;
use super::config::Config;
use super::config::read::{ServerConfigWithExecutionPaths, read_server_config};
use super::delivery::{
    choose_delivery, find_delivery_if_unread, find_where_to_append_server_option, has_args_or_would_pass_them_to_server,
};
use super::delivery_kinds::Delivery;
use super::detect::{detect_role, missing_input_for_unknown_role};
use super::disruption::find_covering_pdbs_if_several_replicas;
use super::dragonfly_flags::DragonflyFlags;
use super::fact::Fact;
use super::fallback::infer_maxmemory_settings_by_text_search;
use super::flavours::dragonfly::runs_dragonfly;
use super::flavours::{AllFlavours, Flavour};
use super::long_names::has_name_or_path_over_byte_limit;
use super::mesh::add_mesh_timeouts_to_probes;
use super::model::{Container, Workload};
use super::network::read_governing_service;
use super::operators::CustomResourceOwner;
use super::placeholder::is_template_placeholder;
use super::pod_memory::record_pod_limit_in_containers;
use super::probe_script::record_mounted_script_timeouts_in_probes;
use super::probes::{Probes, read_probes};
use super::read_requests::find_containers_with_memory_request_in_downward_api;
use super::reading::Reading;
use super::resources::{read_declared_memory, read_pod_level_memory};
use super::role::Role;
use super::start::Startup;
use super::start::pod::PodContext;
use super::start::prepared::PodAfterInit;
use super::storage::read::read_data_storage;
use super::topology::read::{read_sentinels, read_server_topology};
use super::topology::{Sentinels, Strategy, Topology};
use super::unknown::list_unknown_facts;
use super::unknown_fact::{FactName, UnknownFact};
use crate::kubernetes::capacity::count_extra_pods_during_rollout;
use crate::kubernetes::{
    Inventory, Kind, Lookup, LookupRecorder, ObjectRef, Seen, find_argo_rollout_of_deployment_scaled_to_zero,
    is_named_like_part, json, text_at,
};
use crate::needs::Needs;

/// The maximum number of containers that are read from one object. No real Pod has this many.
const MAX_CONTAINERS: usize = 256;
/// The maximum number of servers and Sentinels that are judged in one Pod. The work budget does not cover running the
/// rules, fixes and messages for each container, so their number is limited.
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
    /// Builds the model of a StatefulSet, Deployment, DaemonSet or Pod like [`Workload::read`], but distinguishes an
    /// object without Redis from one that needs more look-ups to decide.
    #[must_use]
    pub fn of_object(object: &Value, inventory: &dyn Inventory) -> Self {
        let recorder = LookupRecorder::new(inventory);
        let Some(pod) = PodContext::from_workload_object(object, &recorder, None) else { return Self::NotRedis };
        build_model_with_assumptions_and_text_search(&pod, simulate_container_startups(&pod))
    }
}

/// A container with its simulated startup, role and configuration, before it is converted into the model.
struct AnalysedContainer<'a> {
    startup: Startup<'a>,
    role: Role,
    /// The configuration that a server or Sentinel loads at startup; `None` for other roles.
    read: Option<ServerConfigWithExecutionPaths>,
}

/// Simulates the startup of each container and native sidecar.
pub(super) fn simulate_container_startups<'a>(pod: &'a PodContext<'a>) -> Vec<Startup<'a>> {
    if has_name_or_path_over_byte_limit(pod.template) {
        pod.meter.give_up();
    }
    let prepared = PodAfterInit::simulate_init_containers(pod, &AllFlavours);
    let containers = pod.list_containers_and_native_sidecars().into_iter().take(MAX_CONTAINERS);
    containers.map(|(at, container)| Startup::simulate_container(pod, at, container, &prepared)).collect()
}

/// Builds the model of a workload from its containers' simulated startups. Facts that can't be proved are filled in by
/// assumptions, such as that a password is one word, and then by a text search for the maxmemory settings.
pub(super) fn build_model_with_assumptions_and_text_search(pod: &PodContext, startups: Vec<Startup>) -> Reading {
    let mut reading = build_model_from_startups(pod, startups);
    if let Reading::Workload(workload) = &mut reading
        && !workload.is_dragonfly()
        && has_unknown_startup_facts_or_no_delivery(workload)
        && !has_pending_config_map_lookup(pod, workload)
    {
        let workload = Arc::make_mut(workload);
        let mut has_link = false;
        if !pod.meter.is_spent() {
            has_link = resolve_unknowns_with_assumptions(
                pod,
                workload,
                AssumptionTracker::allowing_all_but_symlink_assumption,
            )
            .has_encountered_symlink();
        }
        infer_maxmemory_settings_by_text_search(pod, workload);
        if has_link {
            resolve_maxmemory_assuming_symlinks_are_copies(pod, workload);
        }
        workload.references = pod.inventory.list_lookups_worth_fetching();
    }
    reading
}

/// Returns true if the model lacks a fact that depends on a container's startup, or if a server has neither a maxmemory
/// nor a delivery to set one.
fn has_unknown_startup_facts_or_no_delivery(workload: &Workload) -> bool {
    use FactName::{MaxmemoryBytes, MaxmemoryPolicy, Persistence, Quorum, Role, Topology};
    let startup_facts = [Role, MaxmemoryBytes, MaxmemoryPolicy, Persistence, Topology, Quorum];
    workload.unknown.iter().any(|unknown| startup_facts.contains(&unknown.fact))
        || workload.containers.iter().any(Container::is_server_lacking_maxmemory_and_delivery)
}

/// Returns true if the model refers to a ConfigMap whose content is still unknown. No assumption can replace that
/// content.
fn has_pending_config_map_lookup(pod: &PodContext, workload: &Workload) -> bool {
    let mut config_maps =
        workload.references.iter().filter(|lookup| lookup.kind().is_some_and(|kind| kind.name == "ConfigMap"));
    config_maps.any(|lookup| matches!(pod.inventory.look(lookup), Seen::Unknown(_)))
}

/// Builds the model again with assumptions, and replaces `workload` if that resolves unknown facts. Returns the tracker
/// with the assumptions that were used.
fn resolve_unknowns_with_assumptions(
    pod: &PodContext,
    workload: &mut Workload,
    create_tracker: fn() -> AssumptionTracker,
) -> AssumptionTracker {
    let mut assuming = pod.clone_with_assumptions_and_fresh_budget(create_tracker());
    let mut reading = build_model_from_startups(&assuming, simulate_container_startups(&assuming));
    if assuming.meter.ran_out_with_cache() {
        assuming = pod.clone_with_assumptions_and_fresh_budget(create_tracker()).without_script_cache();
        reading = build_model_from_startups(&assuming, simulate_container_startups(&assuming));
    }
    workload.is_cut_short |= assuming.meter.is_cut_short();
    let assumed = reading.workload().map(Arc::unwrap_or_clone);
    if let Some(assumed) = assumed.and_then(|assumed| {
        assumed.mark_added_facts_assumed_or_reject_model(workload, &assuming.assumptions.list_used_assumptions())
    }) {
        *workload = assumed;
    }
    assuming.assumptions.clone()
}

/// Builds the model again, treating each symbolic link as a copy of its target, if maxmemory is still unknown. This is
/// the last attempt, because it casts doubt on every line of the linked file.
fn resolve_maxmemory_assuming_symlinks_are_copies(pod: &PodContext, workload: &mut Workload) {
    let lacks = |model: &Workload, fact: FactName| model.unknown.iter().any(|unknown| unknown.fact == fact);
    let mut linked = workload.to_model_with_assumed_facts_unknown().unwrap_or_else(|| workload.clone());
    if !lacks(workload, FactName::MaxmemoryBytes) || lacks(&linked, FactName::Role) {
        return;
    }
    resolve_unknowns_with_assumptions(pod, &mut linked, AssumptionTracker::allowing_all_assumptions);
    workload.is_cut_short |= linked.is_cut_short;
    if !lacks(&linked, FactName::MaxmemoryBytes) {
        *workload = linked;
    }
}

fn build_model_from_startups(pod: &PodContext, startups: Vec<Startup>) -> Reading {
    let is_too_large = pod.list_containers_and_native_sidecars().len() > startups.len();
    let mut redis_count = 0;
    let mut containers: Vec<_> = startups
        .into_iter()
        .map(|start| AnalysedContainer::detect_role_and_read_config(start, &mut redis_count))
        .collect();
    // The containers beyond `MAX_CONTAINERS` were not read and may run Redis.
    if let Some(last) = containers.last_mut().filter(|last| is_too_large && !last.role.is_redis()) {
        last.role = Role::Unknown;
    }
    let may_run_redis = containers.iter().any(|container| container.role.is_redis() || container.role == Role::Unknown);
    let dragonfly = containers.iter().find(|container| !may_run_redis && container.is_dragonfly());
    if !may_run_redis && dragonfly.is_none() {
        let is_hidden = containers.iter().any(|container| container.startup.process.unread.is_some());
        return if is_hidden {
            Reading::Undecided(pod.inventory.list_lookups_worth_fetching())
        } else {
            Reading::NotRedis
        };
    }
    let name = ObjectRef::of(pod.object);
    let scaled = find_argo_rollout_of_deployment_scaled_to_zero(pod.object, pod.inventory).unwrap_or(pod.object);
    let replicas = read_desired_replica_count(&name.kind, scaled);
    let pod_count = replicas.value().copied();
    let redis = containers.iter().find(|container| container.role.is_redis());
    let topologies = containers.iter().filter_map(AnalysedContainer::infer_topology_if_server_or_sentinel);
    let servers = containers.iter().filter(|container| container.role == Role::Server).count();
    let mut workload = Workload {
        flavour: Flavour::detect_from_server_startup(redis.or(dragonfly).map(|server| &server.startup)),
        topology: Topology::pick_most_complex(topologies).unwrap_or(Topology::Unknown),
        is_named_like_part: is_named_like_part(pod.object),
        replicas,
        pod_memory: read_pod_level_memory(pod.object, &pod.template_at),
        template: pod.template_at.clone(),
        strategy: read_update_strategy(scaled),
        governing: read_governing_service(pod.object, pod.namespace, pod.inventory),
        sentinels: read_sentinel_count_and_config(
            &name.name,
            &containers,
            pod_count.filter(|_| redis_count <= MAX_REDIS_CONTAINERS),
        ),
        watched_by: None,
        disruption_budgets: find_covering_pdbs_if_several_replicas(pod, pod_count),
        gitops: detect_gitops_tool(pod.object),
        operator: CustomResourceOwner::find_in_owner_references(pod.object)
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
    complete_model(&mut workload, pod);
    Reading::Workload(Arc::new(workload))
}

/// Adds the facts that depend on several containers or on other objects, and lists the unknown facts and references.
fn complete_model(workload: &mut Workload, pod: &PodContext) {
    let read_requests = find_containers_with_memory_request_in_downward_api(pod.template);
    for container in &mut workload.containers {
        container.memory.is_request_read = read_requests.contains(&*container.name);
    }
    add_mesh_timeouts_to_probes(&mut workload.containers, pod.object);
    apply_limit_range_defaults_to_redis_containers(workload, pod.inventory);
    record_pod_limit_in_containers(&mut workload.containers, &workload.pod_memory);
    add_dragonfly_topology_and_unknown_facts(workload, pod);
    workload.unknown = list_unknown_facts(workload);
    workload.references = pod.inventory.list_lookups_worth_fetching();
}

/// Sets a Dragonfly workload's topology from its flags, and adds maxmemory to the unknown facts if it can't be
/// determined. Reading the flags also registers the look-ups that the Dragonfly rules need.
fn add_dragonfly_topology_and_unknown_facts(workload: &mut Workload, pod: &PodContext) {
    let places: Vec<_> = workload.list_dragonfly_containers_if_no_redis().map(|server| server.at.clone()).collect();
    for at in places {
        let Some(container) = at.find(pod.object) else { continue };
        let flags = DragonflyFlags::read_from_container(pod, container, &at);
        // Registers the look-up of LimitRanges, since they may set a default CPU limit, which determines Dragonfly's
        // thread count.
        let _ = pod.inventory.look(&Lookup::All(&Kind::LIMIT_RANGE, workload.object.namespace.clone()));
        let is_replicated = workload.operator.is_some() && workload.replicas.value().is_some_and(|count| *count > 1);
        workload.topology = if is_replicated { Topology::Replication } else { flags.derive_topology() };
        if let Fact::Unknown(needs) = flags.get_effective_value("maxmemory") {
            workload.unknown = vec![UnknownFact { fact: FactName::MaxmemoryBytes, needs, at }];
        }
    }
}

impl<'a> AnalysedContainer<'a> {
    /// Detects a container's role and reads its configuration. Increments `redis_containers_so_far`, the number of
    /// the Pod's servers and Sentinels so far, if the container is one.
    fn detect_role_and_read_config(mut startup: Startup<'a>, redis_containers_so_far: &mut usize) -> Self {
        let mut role = detect_role(startup.container, &startup.process);
        *redis_containers_so_far += usize::from(role.is_redis());
        if role.is_redis() && *redis_containers_so_far > MAX_REDIS_CONTAINERS {
            role = Role::Unknown;
            let needs = Needs::thing("a Pod with at most {} servers and Sentinels")
                .with_custom_reason_for_unknown_fact("the Pod has more than {} servers and Sentinels");
            startup.process.unseen = Some(needs.fill_next_placeholder_with_unredacted_name(&MAX_REDIS_CONTAINERS));
        }
        let mut read = role.is_redis().then(|| read_server_config(&startup, role == Role::Sentinel));
        if role == Role::Server
            && let Some(read) = read.as_mut()
        {
            read.config.option_append_target = find_where_to_append_server_option(&startup, read);
        }
        Self { startup, role, read }
    }

    fn is_dragonfly(&self) -> bool {
        self.role == Role::Other && runs_dragonfly(self.startup.container, &self.startup.process)
    }

    /// Returns the topology that this container implies; `None` unless it is a server or a Sentinel.
    fn infer_topology_if_server_or_sentinel(&self) -> Option<Topology> {
        match self.role {
            Role::Sentinel => Some(Topology::Sentinel),
            _ => Some(read_server_topology(&self.startup, self.read.as_ref()?)),
        }
    }

    /// Converts this container into its model. `server_count` is the number of servers in the Pod.
    fn into_model(self, server_count: usize) -> Container {
        let role = if server_count == 0 && self.is_dragonfly() { Role::Dragonfly } else { self.role };
        let server = if self.role == Role::Server { self.read.as_ref() } else { None };
        let delivery = match server {
            Some(read) => choose_delivery(&self.startup, read, server_count),
            None if self.role == Role::Unknown => {
                Delivery::Unknown(missing_input_for_unknown_role(self.startup.container, &self.startup.process))
            }
            None => Delivery::Display("it runs no Redis server".to_owned()),
        };
        let delivery_if_unread = server.and_then(|read| find_delivery_if_unread(&self.startup, read, server_count));
        let storage = server.map(|read| read_data_storage(&self.startup, read));
        let Startup { container, at, process, mounts, .. } = self.startup;
        let mut probes = read_probes(container, &at, Probes::default());
        if self.role.is_redis() {
            record_mounted_script_timeouts_in_probes(&mut probes, &mounts);
        }
        let image = text_at(container, "/image");
        Container {
            name: text_at(container, "/name").to_owned(),
            role,
            image: image.to_owned(),
            memory: read_declared_memory(container, &at),
            probes,
            config: self
                .read
                .map(|read| Config { delivery_if_unread: delivery_if_unread.map(Box::new), ..read.config }),
            storage,
            hands_on_args: !process.is_scripted && has_args_or_would_pass_them_to_server(container, &process),
            delivery,
            at,
        }
    }
}

fn read_sentinel_count_and_config(
    workload_name: &str,
    containers: &[AnalysedContainer],
    replicas: Option<u64>,
) -> Option<Sentinels> {
    let mut sentinels = containers.iter().filter(|container| container.role == Role::Sentinel);
    let first = sentinels.next()?;
    let per_pod = u64::try_from(1 + sentinels.count()).unwrap_or(1);
    let count = replicas.map(|replicas| replicas.saturating_mul(per_pod));
    Some(read_sentinels(workload_name, count, first.read.as_ref()?))
}

/// Applies the defaults of the namespace's LimitRanges to each container that may run Redis, and has no memory limit.
fn apply_limit_range_defaults_to_redis_containers(workload: &mut Workload, inventory: &dyn Inventory) {
    for container in &mut workload.containers {
        let may_run_redis = container.role_with_dragonfly_as_server().is_redis() || container.role == Role::Unknown;
        if !may_run_redis || container.memory.has_valid_or_malformed_limit() {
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
fn read_desired_replica_count(kind: &str, object: &Value) -> Fact<u64> {
    if matches!(kind, "DaemonSet" | "Pod") {
        return Fact::Unset;
    }
    let Some(replicas) = json::at(object, "/spec/replicas").filter(|replicas| !replicas.is_null()) else {
        return Fact::Set(1);
    };
    let needs = if replicas.as_str().is_some_and(is_template_placeholder) {
        Needs::thing("the number that is filled in before it is applied")
            .with_custom_reason_for_unknown_fact("spec.replicas is a placeholder")
    } else {
        Needs::thing("a whole number in spec.replicas: Kubernetes refuses the current value")
            .with_custom_reason_for_unknown_fact("spec.replicas is not an integer, so Kubernetes rejects it")
    };
    replicas.as_u64().map_or(Fact::Unknown(needs), Fact::Set)
}

/// Reads the update strategy of a Deployment, Rollout or `DeploymentConfig`; `None` for other kinds, and for a custom
/// strategy.
fn read_update_strategy(object: &Value) -> Option<Strategy> {
    if !matches!(text_at(object, "/kind"), "Deployment" | "Rollout" | "DeploymentConfig") {
        return None;
    }
    match text_at(object, "/spec/strategy/type") {
        "Recreate" => Some(Strategy::Recreate),
        "Custom" => None,
        _ => Some(Strategy::Rolling { surges: count_extra_pods_during_rollout(object, 1) > 0 }),
    }
}

/// Returns the name of the GitOps tool that tracks a manifest, recognised by that tool's labels and annotations.
fn detect_gitops_tool(object: &Value) -> Option<&'static str> {
    const TOOLS: [(&str, &str); 3] = [
        ("argocd.argoproj.io/", "Argo CD"),
        ("kustomize.toolkit.fluxcd.io/", "Flux"),
        ("helm.toolkit.fluxcd.io/", "Flux"),
    ];
    let tool = TOOLS.iter().find(|(prefix, _)| has_label_or_annotation_with_prefix(object, prefix))?;
    Some(tool.1)
}

fn has_label_or_annotation_with_prefix(object: &Value, prefix: &str) -> bool {
    let maps = [json::at(object, "/metadata/annotations"), json::at(object, "/metadata/labels")];
    let mut keys = maps.into_iter().flatten().filter_map(Value::as_object).flat_map(|map| map.keys());
    keys.any(|key| key.starts_with(prefix))
}
