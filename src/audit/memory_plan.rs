//! Gathers what the next steps of an audit need to know about an adopted, full or failing workload.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde_json::Value;

use super::pods::{PodState, RedisPodIndex, read_memory_limit_bytes};
use crate::change::predict_restart;
use crate::engine::{LateStart, MeasuredServer, OwnerRelation, find_overriding_maxmemory, takes_adopted_maxmemory};
use crate::impact::WithPods;
use crate::kubernetes::managers::{TERRAFORM_MANIFEST, has_field_manager};
use crate::kubernetes::{Inventory, string_in_map};
use crate::manifests::ManifestWorkload;
use crate::next::{Bound, BoundedServer, MemoryShortage, RunningWorkload, ServerCount, ServerRole, Situation};
use crate::policy::{MemorySize, Policies, Policy, Target};
use crate::report::LoweredLimit;
use crate::report::{AdoptionState, MemoryPlan, MoreMemory, WorkloadHistory};
use crate::rules::maxmemory::first_limit::FirstLimit;
use crate::rules::maxmemory::limit::{Need, Sizing};
use crate::rules::maxmemory::reserved::ReservedMemory;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{
    ADOPT, Context, Derivation, Door, Lifecycle, Measurement, OutageCause, Ratio, Scene, Tristate, has_no_maxmemory,
};
use crate::workload::{Surroundings, Workload};

pub(super) fn read_adoption_state(workload: &ManifestWorkload, pods: &[&PodState]) -> AdoptionState {
    let resource = workload.written_object();
    if string_in_map(resource, "/metadata/annotations", ADOPT) != Some("true") {
        return AdoptionState::None;
    }
    let Some(measurement) = Measurement::read_from_annotation(resource).filter(|_| !pods.is_empty()) else {
        return AdoptionState::Annotated;
    };
    let is_unset = workload.workload.servers().any(has_no_maxmemory);
    let mut state = AdoptionState::MaxmemorySet;
    for pod in pods {
        let was_set = measurement.set.iter().any(|set| set.pod == pod.name.name && !set.pending);
        let is_old = |time: Option<Timestamp>| time.is_some_and(|time| time <= measurement.time);
        if (was_set && is_old(pod.started)) || starts_with_maxmemory(workload, pod) {
            continue;
        }
        // A new Pod may have got a maxmemory from a configuration that can't be read.
        if was_set && pod.started.is_some() && (is_unset || is_old(pod.created)) {
            return AdoptionState::Lost;
        }
        state = AdoptionState::Annotated;
    }
    state
}

/// Finds the Pod whose limit is furthest below its template's.
pub(super) fn find_lowered_limit(workload: &ManifestWorkload, pods: &[&PodState]) -> Option<LoweredLimit> {
    let measurement = Measurement::read_if_adopted(workload.written_object());
    let inventory = workload.inventory_without_operator_objects();
    let mut lowered = Vec::new();
    for pod in pods {
        let Some(object) = pod.object.as_deref().or_else(|| inventory.object(&pod.name).found()) else { continue };
        // A dump has no `managedFields`, but a resize also raises the generation.
        let was_changed = object["metadata"]["generation"].as_u64() > Some(1);
        let Some(resizer) = pod.resizer.or(was_changed.then_some("a resize in place")) else { continue };
        for server in workload.workload.servers() {
            let limits = read_memory_limit_bytes(object, &server.name).zip(server.memory.limit_bytes());
            // The floor beside an autoscaler can be a little below the template's limit.
            let Some((limit, template_limit)) = limits.filter(|(limit, template)| *limit < template - template / 50)
            else {
                continue;
            };
            let adopted = measurement.as_ref().and_then(|measurement| measurement.highest_maxmemory_set(&server.name));
            let is_below_adopted_maxmemory =
                adopted > Some(Ratio::GUIDE.of(limit)) && !starts_with_maxmemory(workload, pod);
            lowered.push(LoweredLimit {
                pod: pod.name.name.clone(),
                limit,
                template_limit,
                resizer,
                is_below_adopted_maxmemory,
            });
        }
    }
    lowered.into_iter().min_by_key(|lowered| lowered.limit)
}

pub(super) fn starts_with_maxmemory(workload: &ManifestWorkload, pod: &PodState) -> bool {
    if pod.start_maxmemory.is_some() {
        return true;
    }
    let model = pod.object.as_ref().and_then(|pod| Workload::read(pod, workload.inventory_without_operator_objects()));
    let Some(model) = model.filter(|model| model.servers().next().is_some()) else { return false };
    model.servers().all(|server| {
        server.config.as_ref().and_then(|config| config.maxmemory.value()).is_some_and(|setting| setting.value > 0)
    })
}

pub(super) fn plan_memory(
    workload: &ManifestWorkload,
    history: &WorkloadHistory,
    pods: &[&PodState],
    policies: &Policies,
    is_enforced: Option<bool>,
    late_start: Option<LateStart>,
) -> MemoryPlan {
    let policy = policies.of(&Target::workload(&workload.workload, workload.object()));
    let mut plan = MemoryPlan {
        is_enforced,
        may_need_secrets: may_need_secrets(workload),
        is_terraform_manifest: has_field_manager(workload.written_object(), TERRAFORM_MANIFEST),
        late_start,
        shortage: find_shortage(workload, policy),
        servers: count_servers(workload, history, pods, policy),
        ..MemoryPlan::default()
    };
    if workload.component().is_none() {
        plan.overriding_maxmemory =
            find_overriding_maxmemory(policies, policy, workload.object(), &workload.workload, workload.inventory());
    }
    if history.adoption == AdoptionState::None && history.incidents.is_empty() && workload.workload.live.is_empty() {
        return plan;
    }
    let mut situation = Situation::read(workload, policies, is_enforced != Some(false));
    situation.add_forecasts(|step| predict_restart(workload, step, policies));
    situation.roles = list_roles(&workload.workload, pods);
    let measurement = Measurement::read_if_adopted(workload.written_object());
    if let Some(measurement) = &measurement {
        plan.adopted_maxmemory = list_adopted_maxmemory(workload, measurement, policy.derivation.ratio);
        let limits = workload
            .workload
            .servers()
            .filter_map(|server| server.memory.limit_bytes().or(measurement.limits.get(&server.name).copied()));
        situation.bound = Bound { limit: limits.max(), maxmemory: plan.adopted_maxmemory.values().copied().max() };
    }
    plan.situation = Some(Box::new(situation));
    let mut answers = workload.workload.live.iter().map(|server| &server.answers);
    let was_full = answers.any(|answers| answers.count_refused_writes() > 0 && !answers.has_room_for_its_peak());
    if was_full || history.incidents.iter().any(|incident| incident.fault == Some(OutageCause::Full)) {
        plan.more_memory = double_memory(workload, policy, measurement.as_ref());
    }
    plan
}

fn count_servers(
    workload: &ManifestWorkload,
    history: &WorkloadHistory,
    pods: &[&PodState],
    policy: &Policy,
) -> ServerCount {
    // The workload of such a Pod counts it.
    if workload.owner_relation == OwnerRelation::ShrunkPod {
        return ServerCount::default();
    }
    let model = workload.model_for_sizing();
    let has_start_values = model.operator.is_some() && history.adoption == AdoptionState::MaxmemorySet;
    let (stored, live) = (workload.written_object(), Vec::from_iter(&workload.workload.live));
    let running = RunningWorkload { workload: &model, stored, derivation: policy.derivation, live, has_start_values };
    // A Pod from before the limit stays without it.
    let lacks_limit = |pod: &Value| {
        let mut limited = model.servers().filter(|server| server.memory.limit.is_some());
        limited.any(|server| read_memory_limit_bytes(pod, &server.name).is_none())
    };
    let has_old_pod = pods.iter().any(|pod| pod.is_active && pod.object.as_deref().is_some_and(lacks_limit));
    if has_old_pod { running.count_servers().with_none_bounded() } else { running.count_servers() }
}

/// Lists the role of each Pod's server; none unless all have answered.
fn list_roles(workload: &Workload, pods: &[&PodState]) -> Vec<ServerRole> {
    let find_role = |pod: &&PodState| {
        let mut answers = workload.live.iter().filter(|server| server.name == pod.name.name);
        let role = answers.find_map(|server| server.answers.info.text("role"))?;
        Some(ServerRole { pod: pod.name.name.clone(), is_replica: role != "master" })
    };
    pods.iter().filter(|pod| pod.is_active).map(find_role).collect::<Option<_>>().unwrap_or_default()
}

/// Returns the reason why the next rollout of an adopted workload would not add its recorded limit.
pub(super) fn find_doubt(workload: &ManifestWorkload, pods: &RedisPodIndex, policies: &Policies) -> Option<String> {
    let stored = workload.written_object();
    let measurement = Measurement::read_if_adopted(stored)?;
    let pods = pods.list_pods_awaiting_limit(workload);
    let with_pods = WithPods { pods: &pods, inner: workload.inventory_without_operator_objects() };
    let inventory: &dyn Inventory = &with_pods;
    let surroundings = Surroundings::from(inventory).with_image_aliases(policies.image_aliases());
    let servers = MeasuredServer::list(&measurement, &workload.workload, stored);
    servers.iter().find_map(|server| server.find_doubt(surroundings, policies.now))
}

fn find_shortage(workload: &ManifestWorkload, policy: &Policy) -> Option<MemoryShortage> {
    let model = workload.model_for_sizing();
    model.servers().find_map(|container| {
        let maxmemory = container.config.as_ref()?.maxmemory.value().filter(|setting| setting.value > 0)?.value;
        let limit = container.memory.limit_bytes()?;
        let server = BoundedServer { workload: &model, object: workload.object(), container, maxmemory, limit };
        MemoryShortage::find(server, policy.derivation)
    })
}

fn may_need_secrets(workload: &ManifestWorkload) -> bool {
    let context = Context::new(Door::Cluster, Lifecycle::MayHoldData, Derivation::default());
    let scene = Scene::new(&context, &workload.workload, workload.object(), workload.inventory());
    let mut logins = workload.workload.servers().map(|server| scene.ports_and_auth(server));
    logins.any(|auth| auth.password != Tristate::No || auth.tls != Tristate::No)
}

fn list_adopted_maxmemory(
    workload: &ManifestWorkload,
    measurement: &Measurement,
    ratio: Ratio,
) -> BTreeMap<String, u64> {
    let mut by_container = BTreeMap::new();
    for server in workload.workload.servers().filter(|server| takes_adopted_maxmemory(server, workload.object())) {
        if let Some(bytes) = measurement.maxmemory_for_next_pod(&server.name, server.memory.most_bytes(), ratio) {
            by_container.insert(server.name.clone(), bytes);
        }
    }
    by_container
}

/// Returns the change that lets the fullest server hold twice its data.
fn double_memory(
    workload: &ManifestWorkload,
    policy: &Policy,
    measurement: Option<&Measurement>,
) -> Option<MoreMemory> {
    let model = &*workload.model_for_sizing();
    let fullest = model.live.iter().max_by_key(|server| server.answers.bytes_counted_for_maxmemory())?;
    let server = model.container_of(fullest)?;
    let when_full = fullest.answers.bytes_counted_for_maxmemory().max(fullest.answers.info.number(MAXMEMORY))?;
    let maxmemory =
        when_full.saturating_mul(2).max(ReservedMemory::for_running_server(&fullest.answers).lowest_maxmemory());
    let sizing = Sizing::for_server(policy.derivation, model, server);
    let needed = sizing.limit(Need::Maxmemory(maxmemory), 0);
    let present = server.memory.limit_bytes();
    let is_recorded = measurement.is_some_and(|measurement| measurement.limits.contains_key(&server.name));
    let floor = FirstLimit::for_server(server, policy.default_memory.map(MemorySize::bytes)).bytes();
    let limit = (present < Some(needed)).then(|| sizing.limit(Need::Data(maxmemory), floor));
    let is_recorded = present.is_none() && is_recorded && has_no_maxmemory(server);
    Some(MoreMemory { bound: Bound { limit, maxmemory: Some(maxmemory) }, is_recorded })
}
