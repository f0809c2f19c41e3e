//! Expands OpsTree's four kinds into their StatefulSets.

use serde_json::json;

use super::config::{self, GATE, Gate, PERCENT};
use super::ignored;
use super::set::Set;
use crate::kubernetes::{ObjectRef, scalar_to_string};
use crate::operators::component::{CONTAINER, Component};
use crate::operators::draft::{Draft, Line, POD};
use crate::operators::expansion::Expansion;
use crate::operators::note::Note;
use crate::operators::resource::Resource;
use crate::workload::{Fact, Needs, Setting};

const SIZE: &str = "/spec/clusterSize";
const EMBEDDED: &str = "/spec/sentinel";

pub(super) fn expand(resource: &Resource) -> Expansion {
    if resource.name.kind == "RedisSentinel" {
        return Expansion::new(vec![sentinels(resource)], Vec::new());
    }
    let sets = server_sets(resource);
    let mut notes = if resource.name.kind == "RedisCluster" { ignored::in_cluster(resource) } else { Vec::new() };
    // The child StatefulSets are looked up only if the feature gate can affect the configuration.
    let gate = if Gate::matters(resource) { Gate::of_children(resource, &sets) } else { Some(Gate::Off) };
    let sentinels = embedded_sentinels(resource, &mut notes);
    let mut components = Vec::new();
    let mut has_limit = false;
    for set in &sets {
        let mut draft = servers(resource, set, gate.unwrap_or(Gate::Off), &mut notes);
        has_limit |= draft.get(&format!("{CONTAINER}/resources/limits/memory")).is_some();
        if gate.is_none() {
            leave_open(&mut draft, set);
        }
        draft.facts.watched_by = sentinels.as_ref().map(|sentinels| ObjectRef::of(&sentinels.object));
        components.push(draft.finish());
    }
    components.extend(sentinels);
    notes.extend(ignored::percentage(resource, gate, has_limit));
    // Both roles of a `RedisCluster` read the same `dynamicConfig`, so remove the duplicate notes.
    notes.sort_by(|first, second| first.subject.cmp(&second.subject));
    notes.dedup_by(|first, second| first.subject == second.subject);
    Expansion::new(components, notes)
}

fn server_sets(resource: &Resource) -> Vec<Set> {
    let name = &resource.name.name;
    let single = |setup, size_field| {
        vec![Set { name: name.clone(), setup, role: setup, block: "/spec", size_field, default_size: 1 }]
    };
    match resource.name.kind.as_str() {
        "RedisCluster" => vec![
            cluster_role(resource, "leader", "/spec/redisLeader"),
            cluster_role(resource, "follower", "/spec/redisFollower"),
        ],
        "RedisReplication" => single("replication", Some(SIZE.to_owned())),
        _ => single("standalone", None),
    }
}

fn cluster_role(resource: &Resource, role: &'static str, block: &'static str) -> Set {
    let own = format!("{block}/replicas");
    let size = if resource.get(&own).is_some() { own } else { SIZE.to_owned() };
    Set {
        name: format!("{}-{role}", resource.name.name),
        setup: "cluster",
        role,
        block,
        size_field: Some(size),
        default_size: 3,
    }
}

fn servers<'a>(resource: &'a Resource<'a>, set: &Set, gate: Gate, notes: &mut Vec<Note>) -> Draft<'a> {
    let mut draft = set.start(resource);
    set.add_shared(&mut draft);
    // A role's `resources` replaces the shared `resources` entirely.
    let own = format!("{}/resources", set.block);
    if set.setup == "cluster" && resource.get(&own).is_some() {
        draft.copy(&format!("{CONTAINER}/resources"), &own);
    }
    config::configure(&mut draft, set, gate, notes);
    draft
}

/// Marks `maxmemory` and `maxmemory-policy` as unknown if their values depend on the operator's feature gate.
fn leave_open(draft: &mut Draft, set: &Set) {
    let resource = draft.resource;
    let [off, on] = [Gate::Off, Gate::On].map(|gate| {
        let workload = servers(resource, set, gate, &mut Vec::new()).finish().read(resource.inventory.into());
        workload.and_then(|workload| workload.containers.into_iter().next()?.config)
    });
    let (Some(off), Some(on)) = (off, on) else { return };
    for name in ["maxmemory", "maxmemory-policy"] {
        let (off, on) = (off.directive(name), on.directive(name));
        let value = |fact: &Fact<Setting<String>>| fact.value().map(|setting| setting.value.clone());
        if off.is_known() && value(&off) != value(&on) {
            let field = if on.is_unset() { "/spec/storage/volumeMount" } else { PERCENT };
            draft.push_from(&format!("{CONTAINER}/args"), format!("--{name}"), field);
            draft.push_from(&format!("{CONTAINER}/args"), "${DEPENDS_ON_GATE}", field);
            draft.facts.open = Some(Needs::answer("whether the operator runs with its gate {}").with_own(&GATE));
        }
    }
}

/// Builds the component for the Sentinels of a `RedisSentinel`.
fn sentinels(resource: &Resource) -> Component {
    const CONFIG: &str = "/spec/redisSentinelConfig";
    let name = format!("{}-sentinel", resource.name.name);
    let set = Set {
        name,
        setup: "sentinel",
        role: "sentinel",
        block: "/spec",
        size_field: Some(SIZE.to_owned()),
        default_size: 3,
    };
    let mut draft = set.start(resource);
    set.add_shared(&mut draft);
    config::add_password(&mut draft);
    let field = format!("{CONFIG}/quorum");
    let quorum = resource.get(&field).map_or(Some(2), |quorum| scalar_to_string(quorum).parse().ok());
    let replication = resource.text_or("/spec/redisSentinelConfig/redisReplicationName", &resource.name.name);
    monitor(&mut draft, replication, CONFIG, quorum.map(|quorum| (quorum, field.as_str())));
    draft.finish()
}

/// Builds the component for the Sentinels embedded in a `RedisReplication`, which have no probes and no
/// PodDisruptionBudget.
fn embedded_sentinels(resource: &Resource, notes: &mut Vec<Note>) -> Option<Component> {
    const EMBEDDED_SIZE: &str = "/spec/sentinel/size";
    if resource.name.kind != "RedisReplication" || resource.get(EMBEDDED_SIZE)?.as_i64().is_some_and(|size| size <= 0) {
        return None;
    }
    let name = format!("{}-s", resource.name.name);
    let size_field = Some(EMBEDDED_SIZE.to_owned());
    let set = Set { name, setup: "sentinel", role: "sentinel", block: EMBEDDED, size_field, default_size: 0 };
    let mut draft = set.start(resource);
    draft.govern(&format!("{}-hl", set.name));
    draft.set(&format!("{CONTAINER}/name"), "sentinel");
    draft.copy_each(CONTAINER, EMBEDDED, &["image", "resources"]);
    draft.copy_each(POD, EMBEDDED, &["priorityClassName", "serviceAccountName"]);
    draft.copy(&format!("{POD}/securityContext"), "/spec/sentinel/podSecurityContext");
    let quorum = resource.number(EMBEDDED_SIZE).map(|size| size / 2 + 1);
    notes.extend(quorum.and_then(|quorum| ignored::embedded_quorum(resource, quorum)));
    notes.extend(ignored::embedded_tls(resource));
    monitor(&mut draft, &resource.name.name, EMBEDDED, quorum.map(|quorum| (quorum, EMBEDDED_SIZE)));
    Some(draft.finish())
}

/// Configures the Sentinels to monitor a replication's master. If `quorum_and_field` is `None`, no `sentinel monitor`
/// line is written.
fn monitor(draft: &mut Draft, replication_name: &str, block_pointer: &str, quorum_and_field: Option<(u64, &str)>) {
    let mut lines = Vec::new();
    if let Some((quorum, field)) = quorum_and_field {
        let host = replication_name.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
        lines.push(Line::fixed("sentinel resolve-hostnames yes"));
        lines
            .push(Line::from_field(format!("sentinel monitor mymaster {host}-0.{host}-headless 6379 {quorum}"), field));
        for (directive, key, default) in [
            ("down-after-milliseconds", "downAfterMilliseconds", 5000_u32),
            ("failover-timeout", "failoverTimeout", 10_000),
            ("parallel-syncs", "parallelSyncs", 1),
        ] {
            let field = format!("{block_pointer}/{key}");
            let value =
                draft.resource.get(&field).and_then(|value| scalar_to_string(value).parse().ok()).unwrap_or(default);
            lines.push(Line::from_field(format!("sentinel {directive} mymaster {value}"), &field));
        }
    }
    draft.set(&format!("{CONTAINER}/command"), json!(["redis-sentinel", "/operator/sentinel.conf"]));
    let config_map = format!("{}-operator-config", draft.name());
    draft.mount_file(&config_map, ("/operator", "sentinel.conf"), &lines);
}
