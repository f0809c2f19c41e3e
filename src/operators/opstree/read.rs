//! Expands OpsTree's four kinds into their StatefulSets.

use serde_json::json;

use super::config::{self, GATE, InitContainerConfigGate, MAXMEMORY_PERCENT_POINTER};
use super::ignored;
use super::set::StatefulSetLayout;
use crate::kubernetes::{ObjectRef, scalar_to_string};
use crate::operators::component::{CONTAINER, Component};
use crate::operators::draft::{ComponentDraft, ConfigFileLine, POD};
use crate::operators::expansion::Expansion;
use crate::operators::note::FieldNote;
use crate::operators::resource::OperatorResource;
use crate::workload::{Config, Fact, Needs, Setting};

const SIZE: &str = "/spec/clusterSize";
const EMBEDDED: &str = "/spec/sentinel";

pub(super) fn expand_into_components(resource: &OperatorResource) -> Expansion {
    if resource.name.kind == "RedisSentinel" {
        return Expansion::new(vec![build_sentinel_component(resource)], Vec::new());
    }
    let sets = list_server_statefulsets(resource);
    let mut notes = if resource.name.kind == "RedisCluster" {
        ignored::find_ignored_redis_cluster_fields(resource)
    } else {
        Vec::new()
    };
    // The child StatefulSets are looked up only if the feature gate can affect the configuration.
    let gate = if InitContainerConfigGate::can_affect_server_config(resource, &sets) {
        let presumed = InitContainerConfigGate::is_presumed_off(resource).then_some(InitContainerConfigGate::Off);
        InitContainerConfigGate::detect_from_child_statefulsets(resource, &sets).or(presumed)
    } else {
        Some(InitContainerConfigGate::Off)
    };
    let sentinels = build_embedded_sentinel_component(resource, &mut notes);
    let mut components = Vec::new();
    let mut has_limit = false;
    for set in &sets {
        // A file that may be read counts as read, so that nothing is denied for lack of its directives.
        let gated_file = config::find_file_read_only_with_gate(resource, set);
        let presumed = if gated_file.is_some() { InitContainerConfigGate::On } else { InitContainerConfigGate::Off };
        let mut draft = build_server_draft(resource, set, gate.unwrap_or(presumed), &mut notes);
        has_limit |= draft.value_at(&format!("{CONTAINER}/resources/limits/memory")).is_some();
        if gate.is_none() {
            make_gate_dependent_directives_unknown(&mut draft, set, gated_file.as_deref());
        }
        if gate != Some(InitContainerConfigGate::Off) && resource.has_non_empty_value_at(MAXMEMORY_PERCENT_POINTER) {
            let without_gate = read_server_config(resource, set, InitContainerConfigGate::Off);
            draft.facts.has_maxmemory_only_by_gate = without_gate.is_some_and(|config| config.maxmemory.is_unset());
        }
        draft.facts.watched_by = sentinels.as_ref().map(|sentinels| ObjectRef::of(&sentinels.object));
        components.push(draft.into_component());
    }
    components.extend(sentinels);
    notes.extend(ignored::note_if_maxmemory_percent_may_be_ignored(resource, gate, has_limit));
    // Both roles of a `RedisCluster` read the same `dynamicConfig`, so remove the duplicate notes.
    notes.sort_by(|first, second| first.subject.cmp(&second.subject));
    notes.dedup_by(|first, second| first.subject == second.subject);
    Expansion::new(components, notes)
}

fn list_server_statefulsets(resource: &OperatorResource) -> Vec<StatefulSetLayout> {
    let name = &resource.name.name;
    let single = |setup, size_field| {
        vec![StatefulSetLayout { name: name.clone(), setup, role: setup, block: "/spec", size_field, default_size: 1 }]
    };
    match resource.name.kind.as_str() {
        "RedisCluster" => vec![
            layout_for_leader_or_follower_statefulset(resource, "leader", "/spec/redisLeader"),
            layout_for_leader_or_follower_statefulset(resource, "follower", "/spec/redisFollower"),
        ],
        "RedisReplication" => single("replication", Some(SIZE.to_owned())),
        _ => single("standalone", None),
    }
}

fn layout_for_leader_or_follower_statefulset(
    resource: &OperatorResource,
    role: &'static str,
    role_block_pointer: &'static str,
) -> StatefulSetLayout {
    let own = format!("{role_block_pointer}/replicas");
    let size = if resource.non_null_value_at(&own).is_some() { own } else { SIZE.to_owned() };
    StatefulSetLayout {
        name: format!("{}-{role}", resource.name.name),
        setup: "cluster",
        role,
        block: role_block_pointer,
        size_field: Some(size),
        default_size: 3,
    }
}

fn build_server_draft<'a>(
    resource: &'a OperatorResource<'a>,
    layout: &StatefulSetLayout,
    gate: InitContainerConfigGate,
    notes: &mut Vec<FieldNote>,
) -> ComponentDraft<'a> {
    let mut draft = layout.start_component_draft(resource);
    layout.add_spec_settings_sidecars_and_services(&mut draft);
    // A role's `resources` replaces the shared `resources` entirely.
    let own = format!("{}/resources", layout.block);
    if layout.setup == "cluster" && resource.non_null_value_at(&own).is_some() {
        draft.copy_field_from_resource(&format!("{CONTAINER}/resources"), &own);
    }
    config::add_server_command_config_and_storage(&mut draft, layout, gate, notes);
    draft
}

fn read_server_config(
    resource: &OperatorResource,
    layout: &StatefulSetLayout,
    gate: InitContainerConfigGate,
) -> Option<Config> {
    let component = build_server_draft(resource, layout, gate, &mut Vec::new()).into_component();
    component.read_workload_model(resource.inventory.into())?.containers.into_iter().next()?.config
}

/// Marks `maxmemory` and `maxmemory-policy` as unknown if their values depend on the operator's feature gate.
fn make_gate_dependent_directives_unknown(
    draft: &mut ComponentDraft,
    layout: &StatefulSetLayout,
    gated_file: Option<&str>,
) {
    let resource = draft.resource;
    let [off, on] = [InitContainerConfigGate::Off, InitContainerConfigGate::On]
        .map(|gate| read_server_config(resource, layout, gate));
    let (Some(off), Some(on)) = (off, on) else { return };
    // A percentage comes from the operator's own ConfigMap.
    if let Some((field, setting)) = gated_file.zip(on.maxmemory.value())
        && off.maxmemory.is_unset()
        && setting.value > 0
        && setting.origin.object.name == resource.text_at(field)
    {
        draft.facts.maxmemory_in_gated_file = Some(setting.value);
    }
    for name in ["maxmemory", "maxmemory-policy"] {
        let (off, on) = (off.directive(name), on.directive(name));
        let value = |fact: &Fact<Setting<String>>| fact.value().map(|setting| setting.value.clone());
        if off.is_known() && value(&off) != value(&on) {
            let field = if on.is_unset() {
                "/spec/storage/volumeMount"
            } else {
                gated_file.unwrap_or(MAXMEMORY_PERCENT_POINTER)
            };
            draft.push_item_derived_from_field(&format!("{CONTAINER}/args"), format!("--{name}"), field);
            draft.push_item_derived_from_field(&format!("{CONTAINER}/args"), "${DEPENDS_ON_GATE}", field);
            draft.facts.placeholder_needs = Some(
                Needs::answer("whether the operator runs with its gate {}")
                    .fill_next_placeholder_with_unredacted_name(&GATE),
            );
        }
    }
}

/// Builds the component for the Sentinels of a `RedisSentinel`.
fn build_sentinel_component(resource: &OperatorResource) -> Component {
    const CONFIG: &str = "/spec/redisSentinelConfig";
    let name = format!("{}-sentinel", resource.name.name);
    let set = StatefulSetLayout {
        name,
        setup: "sentinel",
        role: "sentinel",
        block: "/spec",
        size_field: Some(SIZE.to_owned()),
        default_size: 3,
    };
    let mut draft = set.start_component_draft(resource);
    set.add_spec_settings_sidecars_and_services(&mut draft);
    config::add_password_from_secret_or_env(&mut draft);
    let field = format!("{CONFIG}/quorum");
    let quorum = resource.non_null_value_at(&field).map_or(Some(2), |quorum| scalar_to_string(quorum).parse().ok());
    let replication =
        resource.text_at_or_default("/spec/redisSentinelConfig/redisReplicationName", &resource.name.name);
    add_sentinel_command_and_monitor_config(
        &mut draft,
        replication,
        CONFIG,
        quorum.map(|quorum| (quorum, field.as_str())),
    );
    draft.into_component()
}

/// Builds the component for the Sentinels embedded in a `RedisReplication`, which have no probes and no
/// PodDisruptionBudget. Returns `None` if the resource has no embedded Sentinels.
fn build_embedded_sentinel_component(resource: &OperatorResource, notes: &mut Vec<FieldNote>) -> Option<Component> {
    const EMBEDDED_SIZE: &str = "/spec/sentinel/size";
    if resource.name.kind != "RedisReplication"
        || resource.non_null_value_at(EMBEDDED_SIZE)?.as_i64().is_some_and(|size| size <= 0)
    {
        return None;
    }
    let name = format!("{}-s", resource.name.name);
    let size_field = Some(EMBEDDED_SIZE.to_owned());
    let set =
        StatefulSetLayout { name, setup: "sentinel", role: "sentinel", block: EMBEDDED, size_field, default_size: 0 };
    let mut draft = set.start_component_draft(resource);
    draft.generate_governing_service(&format!("{}-hl", set.name));
    draft.set_value_at(&format!("{CONTAINER}/name"), "sentinel");
    draft.copy_named_fields_from_block(CONTAINER, EMBEDDED, &["image", "resources"]);
    draft.copy_named_fields_from_block(POD, EMBEDDED, &["priorityClassName", "serviceAccountName"]);
    draft.copy_field_from_resource(&format!("{POD}/securityContext"), "/spec/sentinel/podSecurityContext");
    let quorum = resource.number_at(EMBEDDED_SIZE).map(|size| size / 2 + 1);
    notes.extend(quorum.and_then(|quorum| ignored::note_if_embedded_sentinel_quorum_is_ignored(resource, quorum)));
    notes.extend(ignored::note_if_embedded_sentinels_ignore_tls(resource));
    add_sentinel_command_and_monitor_config(
        &mut draft,
        &resource.name.name,
        EMBEDDED,
        quorum.map(|quorum| (quorum, EMBEDDED_SIZE)),
    );
    Some(draft.into_component())
}

/// Configures the Sentinels to monitor a replication's master. If `quorum_and_field` is `None`, no `sentinel monitor`
/// line is written.
fn add_sentinel_command_and_monitor_config(
    draft: &mut ComponentDraft,
    replication_name: &str,
    block_pointer: &str,
    quorum_and_field: Option<(u64, &str)>,
) {
    let mut lines = Vec::new();
    if let Some((quorum, field)) = quorum_and_field {
        let host = replication_name.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
        lines.push(ConfigFileLine::hardcoded("sentinel resolve-hostnames yes"));
        lines.push(ConfigFileLine::from_resource_field(
            format!("sentinel monitor mymaster {host}-0.{host}-headless 6379 {quorum}"),
            field,
        ));
        for (directive, key, default) in [
            ("down-after-milliseconds", "downAfterMilliseconds", 5000_u32),
            ("failover-timeout", "failoverTimeout", 10_000),
            ("parallel-syncs", "parallelSyncs", 1),
        ] {
            let field = format!("{block_pointer}/{key}");
            let value = draft
                .resource
                .non_null_value_at(&field)
                .and_then(|value| scalar_to_string(value).parse().ok())
                .unwrap_or(default);
            lines.push(ConfigFileLine::from_resource_field(format!("sentinel {directive} mymaster {value}"), &field));
        }
    }
    draft.set_value_at(&format!("{CONTAINER}/command"), json!(["redis-sentinel", "/operator/sentinel.conf"]));
    let config_map = format!("{}-operator-config", draft.name());
    draft.generate_and_mount_config_map(&config_map, ("/operator", "sentinel.conf"), &lines);
}
