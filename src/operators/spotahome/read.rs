//! Expands a `RedisFailover` into the StatefulSet of its servers and the Deployment of its Sentinels.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::ceiling;
use super::defaults::{self, uses_valkey_engine};
use crate::kubernetes::{ObjectRef, Pointer, scalar_to_string, text_at};
use crate::operators::component::{CONTAINER, Component};
use crate::operators::draft::{ComponentDraft, ConfigFileLine, POD, build_ping_probe};
use crate::operators::expansion::Expansion;
use crate::operators::field::{PROBE_HANDLERS, PROBES};
use crate::operators::live_config::{self, ConfigSetLine, MAX_LINES, RefusedConfigSet};
use crate::operators::note::FieldNote;
use crate::operators::resource::OperatorResource;
use crate::operators::switch::OperatorFeature;
use crate::redis::{DATED_FACTS, HIDDEN};

const REDIS: &str = "/spec/redis";
const HOLDS_MASTER: &str = "/spec/redis/disableMasterRollout";
const SENTINEL: &str = "/spec/sentinel";
const BOOTSTRAP: &str = "/spec/bootstrapNode";
const MAX_NAME: usize = 48;
const DEFAULT_REPLICAS: u64 = 3;

/// The fields of `spec.redis` and `spec.sentinel` that are copied into the Pod spec under the same names.
const POD_FIELDS: [&str; 9] = [
    "affinity",
    "tolerations",
    "topologySpreadConstraints",
    "nodeSelector",
    "securityContext",
    "hostNetwork",
    "priorityClassName",
    "serviceAccountName",
    "imagePullSecrets",
];

pub(super) fn expand_into_components(resource: &OperatorResource) -> Expansion {
    let mut notes = find_fields_failing_operator_validation(resource);
    let mut is_served = notes.is_empty();
    let (mut lines, malformed) = read_custom_config_until_malformed_line(resource, REDIS);
    if ceiling::has_freshworks_only_label_or_field(resource.object) {
        let above: Vec<FieldNote> = lines
            .iter()
            .filter_map(|line| ceiling::note_if_maxmemory_exceeds_freshworks_ceiling(resource, line))
            .collect();
        if !above.is_empty() {
            is_served &= resource.find_child_statefulset(&format!("rfr-{}", resource.name.name)).is_some();
            // Running Pods never get a maxmemory above the ceiling. Without Pods the line is kept, since it applies
            // once the memory request is raised.
            lines.retain(|line| !is_served || above.iter().all(|note| note.at.as_str() != line.field));
        }
        notes.extend(above.into_iter().take(1));
    }
    let has_sentinels =
        resource.non_null_value_at(BOOTSTRAP).is_none() || resource.is_true_at("/spec/bootstrapNode/allowSentinels");
    let mut servers = build_server_draft(resource, &mut notes);
    if let Some(refusal) =
        live_config::apply_config_set_lines_and_return_first_refused(&mut servers, &lines).or(malformed)
    {
        servers.facts.refused_line = Some(Pointer::new(&refusal.field));
        let why = format!(
            "is refused by CONFIG SET ({}): the operator sends no later line, and rolls out no change",
            refusal.reason
        );
        let advice = "correct or remove the line; an option that only a start can set belongs in spec.redis.command";
        notes.push(FieldNote::for_refused_field(&refusal.field, &why, advice));
    }
    let sentinels = has_sentinels.then(|| build_sentinel_component(resource, &mut notes));
    servers.facts.watched_by = sentinels.as_ref().map(|sentinels| ObjectRef::of(&sentinels.object));
    let components = std::iter::once(servers.into_component()).chain(sentinels).collect();
    Expansion { is_accepted_by_operator: is_served, ..Expansion::new(components, notes) }
}

/// Repeats the operator's own validation, which runs only after the API server has accepted the resource.
fn find_fields_failing_operator_validation(resource: &OperatorResource) -> Vec<FieldNote> {
    let mut notes = Vec::new();
    if resource.name.name.len() > MAX_NAME {
        let why = format!("is longer than {MAX_NAME} characters: the operator makes no workloads");
        notes.push(FieldNote::for_refused_field("/metadata/name", &why, "shorten the name"));
    }
    if resource.non_null_value_at(BOOTSTRAP).is_some() && resource.text_at("/spec/bootstrapNode/host").is_empty() {
        let why = "has no host: the operator makes no workloads";
        notes.push(FieldNote::for_refused_field(BOOTSTRAP, why, "set spec.bootstrapNode.host, or remove the block"));
    }
    notes
}

/// Returns the lines of a `customConfig` before the first line without a value, and a refusal for that line. For
/// servers, exact duplicates are dropped.
fn read_custom_config_until_malformed_line(
    resource: &OperatorResource,
    block_pointer: &str,
) -> (Vec<ConfigSetLine>, Option<RefusedConfigSet>) {
    let mut earlier = BTreeSet::new();
    let mut lines = Vec::new();
    for (index, item) in resource.list_at(&format!("{block_pointer}/customConfig")).iter().take(MAX_LINES).enumerate() {
        let (line, field) = (scalar_to_string(item), format!("{block_pointer}/customConfig/{index}"));
        let Some((name, value)) = line.split_once(' ') else {
            return (lines, Some(RefusedConfigSet { field, reason: "it has no value" }));
        };
        if !name.is_empty() && (earlier.insert(line.clone()) || block_pointer == SENTINEL) {
            let value = if value == "\"\"" { "" } else { value };
            lines.push(ConfigSetLine { name: name.to_owned(), value: value.to_owned(), field });
        }
    }
    (lines, None)
}

fn build_server_draft<'a>(resource: &'a OperatorResource<'a>, notes: &mut Vec<FieldNote>) -> ComponentDraft<'a> {
    let name = format!("rfr-{}", resource.name.name);
    let mut draft = ComponentDraft::new(resource, ("StatefulSet", &name), REDIS);
    draft.set_value_at(
        &format!("{CONTAINER}/livenessProbe"),
        build_ping_probe(&[
            ("initialDelaySeconds", 30),
            ("timeoutSeconds", 5),
            ("periodSeconds", 15),
            ("failureThreshold", 6),
        ]),
    );
    add_settings_common_to_servers_and_sentinels(&mut draft, (REDIS, "redis"), &["/redis/redis.conf"], notes);
    draft.directives = Some("/spec/redis/customConfig");
    draft.set_value_at("/spec/podManagementPolicy", "Parallel");
    // The real strategy is `OnDelete`, but the operator deletes the outdated Pods itself, one at a time.
    draft.facts.switch_that_holds_master = draft.resource.is_true_at(HOLDS_MASTER).then_some(HOLDS_MASTER);
    draft.copy_field_from_resource(
        &format!("{POD}/terminationGracePeriodSeconds"),
        "/spec/redis/terminationGracePeriod",
    );
    draft.generate_governing_service(&name);
    draft.facts.lacks_governing_service = !resource.is_true_at("/spec/redis/exporter/enabled");
    draft.generate_and_mount_config_map(&name, ("/redis", "redis.conf"), &build_redis_conf_lines(resource, &name));
    add_data_claim_or_empty_dir(&mut draft);
    let secret = resource.text_at("/spec/auth/secretPath");
    if !secret.is_empty() && live_config::is_command_the_server_binary(&draft) {
        draft.add_password_from_secret((secret, "password"), "/spec/auth/secretPath");
    } else if !secret.is_empty() {
        draft.facts.directives_set_at_runtime.push(("requirepass".into(), HIDDEN.into(), Pointer::new("/spec/auth")));
    }
    draft
}

fn build_redis_conf_lines(resource: &OperatorResource, statefulset_name: &str) -> Vec<ConfigFileLine> {
    let port = resource.number_at("/spec/redis/port").filter(|port| *port > 0).unwrap_or(6379);
    // The real redis.conf names 127.0.0.1 as the master until the operator has chosen one, so the model uses Pod 0.
    let master = match resource.text_at("/spec/bootstrapNode/host") {
        host if host.is_empty() || host.contains(char::is_whitespace) => {
            ConfigFileLine::hardcoded(format!("replicaof {statefulset_name}-0 {port}"))
        }
        host => ConfigFileLine::from_resource_field(format!("replicaof {host} {port}"), BOOTSTRAP),
    };
    let mut lines = vec![master, ConfigFileLine::from_resource_field(format!("port {port}"), "/spec/redis/port")];
    lines.extend(["tcp-keepalive 60", "save 900 1", "save 300 10"].map(ConfigFileLine::hardcoded));
    for (index, rename) in resource.list_at("/spec/redis/customCommandRenames").iter().take(MAX_LINES).enumerate() {
        let line = format!("rename-command \"{}\" \"{}\"", text_at(rename, "/from"), text_at(rename, "/to"));
        lines.push(ConfigFileLine::from_resource_field(line, &format!("/spec/redis/customCommandRenames/{index}")));
    }
    lines
}

fn add_data_claim_or_empty_dir(draft: &mut ComponentDraft) {
    const CLAIM: &str = "/spec/redis/storage/persistentVolumeClaim";
    const STORAGE: &str = "/spec/redis/storage";
    let resource = draft.resource;
    if let Some(claim) = resource.non_null_value_at(CLAIM) {
        let pointer = draft.push_item_and_return_pointer("/spec/volumeClaimTemplates", claim.clone());
        draft.record_copied_from_field(&pointer, CLAIM);
        let name = resource.text_at_or_default("/spec/redis/storage/persistentVolumeClaim/metadata/name", "redis-data");
        draft.set_value_at(&format!("{pointer}/metadata/name"), name);
        draft.add_server_volume_mount(name, "/data", STORAGE);
    } else {
        let pointer = draft
            .push_item_and_return_pointer(&format!("{POD}/volumes"), json!({"name": "redis-data", "emptyDir": {}}));
        draft.record_derived_from_field(&pointer, STORAGE);
        draft.record_disabled_feature_and_field_to_enable_it(OperatorFeature::Claim, CLAIM, "a claim template");
        draft.copy_field_from_resource(&format!("{pointer}/emptyDir"), "/spec/redis/storage/emptyDir");
        draft.add_server_volume_mount("redis-data", "/data", STORAGE);
    }
}

fn build_sentinel_component(resource: &OperatorResource, notes: &mut Vec<FieldNote>) -> Component {
    let name = format!("rfs-{}", resource.name.name);
    let mut draft = ComponentDraft::new(resource, ("Deployment", &name), SENTINEL);
    draft.set_value_at(&format!("{CONTAINER}/livenessProbe"), default_ping_probe());
    add_settings_common_to_servers_and_sentinels(
        &mut draft,
        (SENTINEL, "sentinel"),
        &["/redis/sentinel.conf", "--sentinel"],
        notes,
    );
    // The quorum in the real ConfigMap is a placeholder, which the operator replaces on the running Sentinels.
    let mut quorum = read_replica_count_or_default(resource, SENTINEL)
        .map(|replicas| (replicas / 2 + 1, format!("{SENTINEL}/replicas")));
    let mut settings = Vec::new();
    for line in read_custom_config_until_malformed_line(resource, SENTINEL).0 {
        let Some(number) = line.value.parse::<u32>().ok().filter(|number| *number > 0) else { continue };
        match line.name.to_ascii_lowercase().as_str() {
            "quorum" => quorum = Some((number.into(), line.field)),
            name @ ("down-after-milliseconds" | "failover-timeout" | "parallel-syncs") => {
                settings.push(ConfigFileLine::from_resource_field(
                    format!("sentinel {name} mymaster {number}"),
                    &line.field,
                ));
            }
            _ => {}
        }
    }
    let mut lines = Vec::new();
    if let Some((quorum, field)) = quorum {
        let monitor = format!("sentinel monitor mymaster rfr-{0}-0.rfr-{0} 6379 {quorum}", resource.name.name);
        let (down_after, failover) =
            if resource.has_non_empty_value_at("/spec/sentinel/customConfig") { (1000, 3000) } else { (5000, 10_000) };
        lines.push(ConfigFileLine::hardcoded("sentinel resolve-hostnames yes"));
        lines.push(ConfigFileLine::from_resource_field(monitor, &field));
        lines.push(ConfigFileLine::hardcoded(format!("sentinel down-after-milliseconds mymaster {down_after}")));
        lines.push(ConfigFileLine::hardcoded(format!("sentinel failover-timeout mymaster {failover}")));
        lines.extend(settings);
    }
    draft.generate_and_mount_config_map(&name, ("/redis", "sentinel.conf"), &lines);
    draft.into_component()
}

/// Returns the number of Pods; `None` if `replicas` is not a number, such as a placeholder that is filled in later.
fn read_replica_count_or_default(resource: &OperatorResource, block_pointer: &str) -> Option<u64> {
    match resource.non_null_value_at(&format!("{block_pointer}/replicas")) {
        Some(Value::Number(number)) => Some(number.as_u64().filter(|count| *count > 0).unwrap_or(DEFAULT_REPLICAS)),
        Some(_) => None,
        None => Some(DEFAULT_REPLICAS),
    }
}

fn default_ping_probe() -> Value {
    build_ping_probe(&[("initialDelaySeconds", 30), ("timeoutSeconds", 5)])
}

/// Adds the replica count, labels, container, probes and PodDisruptionBudget, which servers and Sentinels build alike.
/// `default_arguments` follow the program if the resource sets no command.
fn add_settings_common_to_servers_and_sentinels(
    draft: &mut ComponentDraft,
    (block_pointer, container_name): (&str, &str),
    default_arguments: &[&str],
    notes: &mut Vec<FieldNote>,
) {
    let resource = draft.resource;
    let field = |name: &str| format!("{block_pointer}/{name}");
    let container = |name: &str| format!("{CONTAINER}/{name}");
    draft.copy_field_from_resource("/spec/replicas", &field("replicas"));
    if let Some(replicas) = read_replica_count_or_default(resource, block_pointer) {
        draft.set_value_at("/spec/replicas", replicas);
    }
    draft.set_selector_and_pod_labels(&json!({
        "app.kubernetes.io/component": container_name,
        "app.kubernetes.io/name": resource.name.name,
        "app.kubernetes.io/part-of": "redis-failover",
    }));
    let program = if uses_valkey_engine(resource) { "valkey-server" } else { "redis-server" };
    let image =
        DATED_FACTS.default_server_image_of_operator(defaults::guess_operator_name_for_default_images(resource));
    draft.set_value_at(&container("name"), container_name);
    draft.copy_named_fields_from_block(CONTAINER, block_pointer, &["image", "resources", "command"]);
    draft.set_value_at(&container("image"), resource.text_at_or_default(&field("image"), image));
    if resource.list_at(&field("command")).is_empty() {
        draft.set_value_at(&container("command"), [&[program], default_arguments].concat());
    }
    draft.set_value_at(&container("readinessProbe"), default_ping_probe());
    add_custom_probes_and_note_missing_handlers(draft, block_pointer, notes);
    add_pod_security_scheduling_and_sidecars(draft, block_pointer);
    if resource.is_true_at(&field("disablePodDisruptionBudget")) {
        draft.record_disabled_feature_and_field_to_enable_it(
            OperatorFeature::DisruptionBudget,
            &field("disablePodDisruptionBudget"),
            "false",
        );
    } else {
        // The PodDisruptionBudget of the Sentinels also depends on the number of servers, not of Sentinels.
        let available =
            if read_replica_count_or_default(resource, REDIS).is_some_and(|servers| servers <= 2) { 1 } else { 2 };
        let name = draft.name().to_owned();
        draft.generate_pod_disruption_budget(&name, json!({"minAvailable": available}), &field("replicas"));
    }
}

/// Adds the resource's custom probes. A custom probe replaces the default probe entirely.
fn add_custom_probes_and_note_missing_handlers(
    draft: &mut ComponentDraft,
    block_pointer: &str,
    notes: &mut Vec<FieldNote>,
) {
    for (probe, custom) in PROBES {
        let (pointer, field) = (format!("{CONTAINER}/{probe}"), format!("{block_pointer}/{custom}"));
        if draft.resource.non_null_value_at(&field).is_none() {
            draft.record_derived_from_field(&pointer, &field);
            continue;
        }
        draft.copy_field_from_resource(&pointer, &field);
        if PROBE_HANDLERS
            .iter()
            .all(|handler| draft.resource.non_null_value_at(&format!("{field}/{handler}")).is_none())
        {
            let why = format!(
                "has no handler and replaces the default probe whole: Kubernetes refuses {} each time that the operator \
                 writes it",
                draft.name()
            );
            notes.push(FieldNote::for_refused_field(
                &field,
                &why,
                "add `exec` or `tcpSocket` to the probe, or remove it",
            ));
        }
    }
}

fn add_pod_security_scheduling_and_sidecars(draft: &mut ComponentDraft, block_pointer: &str) {
    let user = json!({"runAsUser": 1000, "runAsGroup": 1000, "runAsNonRoot": true});
    let (pod_context, context) = (format!("{POD}/securityContext"), format!("{CONTAINER}/securityContext"));
    draft.set_value_at(&pod_context, user.clone());
    draft.set_value_at(&format!("{pod_context}/fsGroup"), 1000);
    draft.set_value_at(&context, user);
    draft.set_value_at(&format!("{context}/readOnlyRootFilesystem"), true);
    draft.set_value_at(&format!("{context}/allowPrivilegeEscalation"), false);
    draft.set_value_at(&format!("{context}/capabilities/drop"), json!(["ALL"]));
    draft.copy_field_from_resource(&context, &format!("{block_pointer}/containerSecurityContext"));
    let term = json!({"labelSelector": draft.value_at("/spec/selector"), "topologyKey": "kubernetes.io/hostname"});
    let preferred = format!("{POD}/affinity/podAntiAffinity/preferredDuringSchedulingIgnoredDuringExecution");
    draft.push_item_and_return_pointer(&preferred, json!({"weight": 100, "podAffinityTerm": term}));
    draft.copy_named_fields_from_block(POD, block_pointer, &POD_FIELDS);
    draft.copy_field_from_resource("/spec/template/metadata/annotations", &format!("{block_pointer}/podAnnotations"));
    if draft.resource.is_true_at(&format!("{block_pointer}/exporter/enabled")) {
        let resources =
            json!({"requests": {"cpu": "10m", "memory": "50Mi"}, "limits": {"cpu": "1", "memory": "100Mi"}});
        let image = DATED_FACTS
            .default_exporter_image_of_operator(defaults::guess_operator_name_for_default_images(draft.resource));
        let name = if block_pointer == REDIS { "redis-exporter" } else { "sentinel-exporter" };
        let pointer = draft.push_item_and_return_pointer(
            &format!("{POD}/containers"),
            json!({"name": name, "image": image, "resources": resources}),
        );
        draft.record_derived_from_field(&pointer, &format!("{block_pointer}/exporter"));
        draft.copy_named_fields_from_block(
            &pointer,
            &format!("{block_pointer}/exporter"),
            &["image", "resources", "args", "env"],
        );
    } else {
        draft.record_disabled_feature_and_field_to_enable_it(
            OperatorFeature::Exporter,
            &format!("{block_pointer}/exporter/enabled"),
            "true",
        );
    }
    draft.append_items_from_resource_list(&format!("{POD}/containers"), &format!("{block_pointer}/extraContainers"));
    draft.append_items_from_resource_list(&format!("{POD}/initContainers"), &format!("{block_pointer}/initContainers"));
    draft.append_items_from_resource_list(&format!("{POD}/volumes"), &format!("{block_pointer}/extraVolumes"));
    draft.append_items_from_resource_list(
        &format!("{CONTAINER}/volumeMounts"),
        &format!("{block_pointer}/extraVolumeMounts"),
    );
}
