//! Expands a `RedisFailover` into the StatefulSet of its servers and the Deployment of its Sentinels.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::ceiling;
use super::defaults::{self, is_valkey};
use crate::kubernetes::{ObjectRef, Pointer, scalar_to_string, text_at};
use crate::operators::component::{CONTAINER, Component};
use crate::operators::draft::{Draft, Line, POD, ping_probe};
use crate::operators::expansion::Expansion;
use crate::operators::field::{HANDLERS, PROBES};
use crate::operators::live_config::{self, LiveLine, MAX_LINES, Refusal};
use crate::operators::note::Note;
use crate::operators::resource::Resource;
use crate::operators::switch::Feature;
use crate::redis::{DATED_FACTS, HIDDEN};

const REDIS: &str = "/spec/redis";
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

pub(super) fn expand(resource: &Resource) -> Expansion {
    let mut notes = find_invalid(resource);
    let mut is_served = notes.is_empty();
    let (mut lines, malformed) = read_custom_config(resource, REDIS);
    if ceiling::is_freshworks(resource.object) {
        let above: Vec<Note> = lines.iter().filter_map(|line| ceiling::check(resource, line)).collect();
        if !above.is_empty() {
            is_served &= resource.child(&format!("rfr-{}", resource.name.name)).is_some();
            // Running Pods never get a maxmemory above the ceiling. Without Pods the line is kept, since it applies
            // once the memory request is raised.
            lines.retain(|line| !is_served || above.iter().all(|note| note.at.as_str() != line.field));
        }
        notes.extend(above.into_iter().take(1));
    }
    let has_sentinels = resource.get(BOOTSTRAP).is_none() || resource.is_true("/spec/bootstrapNode/allowSentinels");
    let mut servers = servers(resource, &mut notes);
    if let Some(refusal) = live_config::apply(&mut servers, &lines).or(malformed) {
        servers.facts.refused_line = Some(Pointer::new(&refusal.field));
        let why = format!(
            "is refused by CONFIG SET ({}): the operator sends no later line, and rolls out no change",
            refusal.reason
        );
        let advice = "correct or remove the line; an option that only a start can set belongs in spec.redis.command";
        notes.push(Note::refused(&refusal.field, &why, advice));
    }
    let sentinels = has_sentinels.then(|| sentinels(resource, &mut notes));
    servers.facts.watched_by = sentinels.as_ref().map(|sentinels| ObjectRef::of(&sentinels.object));
    let components = std::iter::once(servers.finish()).chain(sentinels).collect();
    Expansion { is_accepted_by_operator: is_served, ..Expansion::new(components, notes) }
}

/// Repeats the operator's own validation, which runs only after the API server has accepted the resource.
fn find_invalid(resource: &Resource) -> Vec<Note> {
    let mut notes = Vec::new();
    if resource.name.name.len() > MAX_NAME {
        let why = format!("is longer than {MAX_NAME} characters: the operator makes no workloads");
        notes.push(Note::refused("/metadata/name", &why, "shorten the name"));
    }
    if resource.get(BOOTSTRAP).is_some() && resource.text_at("/spec/bootstrapNode/host").is_empty() {
        let why = "has no host: the operator makes no workloads";
        notes.push(Note::refused(BOOTSTRAP, why, "set spec.bootstrapNode.host, or remove the block"));
    }
    notes
}

/// Returns the lines of a `customConfig` before the first line without a value, and a refusal for that line. For
/// servers, exact duplicates are dropped.
fn read_custom_config(resource: &Resource, block_pointer: &str) -> (Vec<LiveLine>, Option<Refusal>) {
    let mut earlier = BTreeSet::new();
    let mut lines = Vec::new();
    for (index, item) in resource.list(&format!("{block_pointer}/customConfig")).iter().take(MAX_LINES).enumerate() {
        let (line, field) = (scalar_to_string(item), format!("{block_pointer}/customConfig/{index}"));
        let Some((name, value)) = line.split_once(' ') else {
            return (lines, Some(Refusal { field, reason: "it has no value" }));
        };
        if !name.is_empty() && (earlier.insert(line.clone()) || block_pointer == SENTINEL) {
            let value = if value == "\"\"" { "" } else { value };
            lines.push(LiveLine { name: name.to_owned(), value: value.to_owned(), field });
        }
    }
    (lines, None)
}

fn servers<'a>(resource: &'a Resource<'a>, notes: &mut Vec<Note>) -> Draft<'a> {
    let name = format!("rfr-{}", resource.name.name);
    let mut draft = Draft::new(resource, ("StatefulSet", &name), REDIS);
    draft.set(
        &format!("{CONTAINER}/livenessProbe"),
        ping_probe(&[
            ("initialDelaySeconds", 30),
            ("timeoutSeconds", 5),
            ("periodSeconds", 15),
            ("failureThreshold", 6),
        ]),
    );
    add_common(&mut draft, (REDIS, "redis"), &["/redis/redis.conf"], notes);
    draft.directives = Some("/spec/redis/customConfig");
    draft.set("/spec/podManagementPolicy", "Parallel");
    draft.set("/spec/updateStrategy/type", "OnDelete");
    draft.copy(&format!("{POD}/terminationGracePeriodSeconds"), "/spec/redis/terminationGracePeriod");
    draft.govern(&name);
    draft.facts.lacks_governing_service = !resource.is_true("/spec/redis/exporter/enabled");
    draft.mount_file(&name, ("/redis", "redis.conf"), &server_file(resource, &name));
    add_storage(&mut draft);
    let secret = resource.text_at("/spec/auth/secretPath");
    if !secret.is_empty() && live_config::takes_options(&draft) {
        draft.require_password((secret, "password"), "/spec/auth/secretPath");
    } else if !secret.is_empty() {
        draft.facts.set_later.push(("requirepass".into(), HIDDEN.into(), Pointer::new("/spec/auth")));
    }
    draft
}

fn server_file(resource: &Resource, statefulset_name: &str) -> Vec<Line> {
    let port = resource.number("/spec/redis/port").filter(|port| *port > 0).unwrap_or(6379);
    // The real redis.conf names 127.0.0.1 as the master until the operator has chosen one, so the model uses Pod 0.
    let master = match resource.text_at("/spec/bootstrapNode/host") {
        host if host.is_empty() || host.contains(char::is_whitespace) => {
            Line::fixed(format!("replicaof {statefulset_name}-0 {port}"))
        }
        host => Line::from_field(format!("replicaof {host} {port}"), BOOTSTRAP),
    };
    let mut lines = vec![master, Line::from_field(format!("port {port}"), "/spec/redis/port")];
    lines.extend(["tcp-keepalive 60", "save 900 1", "save 300 10"].map(Line::fixed));
    for (index, rename) in resource.list("/spec/redis/customCommandRenames").iter().take(MAX_LINES).enumerate() {
        let line = format!("rename-command \"{}\" \"{}\"", text_at(rename, "/from"), text_at(rename, "/to"));
        lines.push(Line::from_field(line, &format!("/spec/redis/customCommandRenames/{index}")));
    }
    lines
}

fn add_storage(draft: &mut Draft) {
    const CLAIM: &str = "/spec/redis/storage/persistentVolumeClaim";
    const STORAGE: &str = "/spec/redis/storage";
    let resource = draft.resource;
    if let Some(claim) = resource.get(CLAIM) {
        let pointer = draft.push("/spec/volumeClaimTemplates", claim.clone());
        draft.map(&pointer, CLAIM);
        let name = resource.text_or("/spec/redis/storage/persistentVolumeClaim/metadata/name", "redis-data");
        draft.set(&format!("{pointer}/metadata/name"), name);
        draft.mount(name, "/data", STORAGE);
    } else {
        let pointer = draft.push(&format!("{POD}/volumes"), json!({"name": "redis-data", "emptyDir": {}}));
        draft.derive(&pointer, STORAGE);
        draft.lacks(Feature::Claim, CLAIM, "a claim template");
        draft.copy(&format!("{pointer}/emptyDir"), "/spec/redis/storage/emptyDir");
        draft.mount("redis-data", "/data", STORAGE);
    }
}

fn sentinels(resource: &Resource, notes: &mut Vec<Note>) -> Component {
    let name = format!("rfs-{}", resource.name.name);
    let mut draft = Draft::new(resource, ("Deployment", &name), SENTINEL);
    draft.set(&format!("{CONTAINER}/livenessProbe"), default_probe());
    add_common(&mut draft, (SENTINEL, "sentinel"), &["/redis/sentinel.conf", "--sentinel"], notes);
    // The quorum in the real ConfigMap is a placeholder, which the operator replaces on the running Sentinels.
    let mut quorum = replicas(resource, SENTINEL).map(|replicas| (replicas / 2 + 1, format!("{SENTINEL}/replicas")));
    let mut settings = Vec::new();
    for line in read_custom_config(resource, SENTINEL).0 {
        let Some(number) = line.value.parse::<u32>().ok().filter(|number| *number > 0) else { continue };
        match line.name.to_ascii_lowercase().as_str() {
            "quorum" => quorum = Some((number.into(), line.field)),
            name @ ("down-after-milliseconds" | "failover-timeout" | "parallel-syncs") => {
                settings.push(Line::from_field(format!("sentinel {name} mymaster {number}"), &line.field));
            }
            _ => {}
        }
    }
    let mut lines = Vec::new();
    if let Some((quorum, field)) = quorum {
        let monitor = format!("sentinel monitor mymaster rfr-{0}-0.rfr-{0} 6379 {quorum}", resource.name.name);
        let (down_after, failover) =
            if resource.has("/spec/sentinel/customConfig") { (1000, 3000) } else { (5000, 10_000) };
        lines.push(Line::fixed("sentinel resolve-hostnames yes"));
        lines.push(Line::from_field(monitor, &field));
        lines.push(Line::fixed(format!("sentinel down-after-milliseconds mymaster {down_after}")));
        lines.push(Line::fixed(format!("sentinel failover-timeout mymaster {failover}")));
        lines.extend(settings);
    }
    draft.mount_file(&name, ("/redis", "sentinel.conf"), &lines);
    draft.finish()
}

/// Returns the number of Pods; `None` if `replicas` is not a number, such as a placeholder that is filled in later.
fn replicas(resource: &Resource, block_pointer: &str) -> Option<u64> {
    match resource.get(&format!("{block_pointer}/replicas")) {
        Some(Value::Number(number)) => Some(number.as_u64().filter(|count| *count > 0).unwrap_or(DEFAULT_REPLICAS)),
        Some(_) => None,
        None => Some(DEFAULT_REPLICAS),
    }
}

fn default_probe() -> Value {
    ping_probe(&[("initialDelaySeconds", 30), ("timeoutSeconds", 5)])
}

/// Adds the settings that servers and Sentinels have in common. `arguments` follow the program in the default command.
fn add_common(draft: &mut Draft, (block, component): (&str, &str), arguments: &[&str], notes: &mut Vec<Note>) {
    let resource = draft.resource;
    let field = |name: &str| format!("{block}/{name}");
    let container = |name: &str| format!("{CONTAINER}/{name}");
    draft.copy("/spec/replicas", &field("replicas"));
    if let Some(replicas) = replicas(resource, block) {
        draft.set("/spec/replicas", replicas);
    }
    draft.select(&json!({
        "app.kubernetes.io/component": component,
        "app.kubernetes.io/name": resource.name.name,
        "app.kubernetes.io/part-of": "redis-failover",
    }));
    let program = if is_valkey(resource) { "valkey-server" } else { "redis-server" };
    let image = DATED_FACTS.default_server_image(defaults::guess_operator(resource));
    draft.set(&container("name"), component);
    draft.copy_each(CONTAINER, block, &["image", "resources", "command"]);
    draft.set(&container("image"), resource.text_or(&field("image"), image));
    if resource.list(&field("command")).is_empty() {
        draft.set(&container("command"), [&[program], arguments].concat());
    }
    draft.set(&container("readinessProbe"), default_probe());
    add_custom_probes(draft, block, notes);
    add_pod(draft, block);
    if resource.is_true(&field("disablePodDisruptionBudget")) {
        draft.lacks(Feature::DisruptionBudget, &field("disablePodDisruptionBudget"), "false");
    } else {
        // The PodDisruptionBudget of the Sentinels also depends on the number of servers, not of Sentinels.
        let available = if replicas(resource, REDIS).is_some_and(|servers| servers <= 2) { 1 } else { 2 };
        let name = draft.name().to_owned();
        draft.protect(&name, json!({"minAvailable": available}), &field("replicas"));
    }
}

/// Adds the resource's custom probes. A custom probe replaces the default probe entirely.
fn add_custom_probes(draft: &mut Draft, block_pointer: &str, notes: &mut Vec<Note>) {
    for (probe, custom) in PROBES {
        let (pointer, field) = (format!("{CONTAINER}/{probe}"), format!("{block_pointer}/{custom}"));
        if draft.resource.get(&field).is_none() {
            draft.derive(&pointer, &field);
            continue;
        }
        draft.copy(&pointer, &field);
        if HANDLERS.iter().all(|handler| draft.resource.get(&format!("{field}/{handler}")).is_none()) {
            let why = format!(
                "has no handler and replaces the default probe whole: Kubernetes refuses {} each time that the operator \
                 writes it",
                draft.name()
            );
            notes.push(Note::refused(&field, &why, "add `exec` or `tcpSocket` to the probe, or remove it"));
        }
    }
}

fn add_pod(draft: &mut Draft, block_pointer: &str) {
    let user = json!({"runAsUser": 1000, "runAsGroup": 1000, "runAsNonRoot": true});
    let (pod_context, context) = (format!("{POD}/securityContext"), format!("{CONTAINER}/securityContext"));
    draft.set(&pod_context, user.clone());
    draft.set(&format!("{pod_context}/fsGroup"), 1000);
    draft.set(&context, user);
    draft.set(&format!("{context}/readOnlyRootFilesystem"), true);
    draft.set(&format!("{context}/allowPrivilegeEscalation"), false);
    draft.set(&format!("{context}/capabilities/drop"), json!(["ALL"]));
    draft.copy(&context, &format!("{block_pointer}/containerSecurityContext"));
    let term = json!({"labelSelector": draft.get("/spec/selector"), "topologyKey": "kubernetes.io/hostname"});
    let preferred = format!("{POD}/affinity/podAntiAffinity/preferredDuringSchedulingIgnoredDuringExecution");
    draft.push(&preferred, json!({"weight": 100, "podAffinityTerm": term}));
    draft.copy_each(POD, block_pointer, &POD_FIELDS);
    draft.copy("/spec/template/metadata/annotations", &format!("{block_pointer}/podAnnotations"));
    if draft.resource.is_true(&format!("{block_pointer}/exporter/enabled")) {
        let resources =
            json!({"requests": {"cpu": "10m", "memory": "50Mi"}, "limits": {"cpu": "1", "memory": "100Mi"}});
        let image = DATED_FACTS.default_exporter_image(defaults::guess_operator(draft.resource));
        let name = if block_pointer == REDIS { "redis-exporter" } else { "sentinel-exporter" };
        let pointer =
            draft.push(&format!("{POD}/containers"), json!({"name": name, "image": image, "resources": resources}));
        draft.derive(&pointer, &format!("{block_pointer}/exporter"));
        draft.copy_each(&pointer, &format!("{block_pointer}/exporter"), &["image", "resources", "args", "env"]);
    } else {
        draft.lacks(Feature::Exporter, &format!("{block_pointer}/exporter/enabled"), "true");
    }
    draft.append(&format!("{POD}/containers"), &format!("{block_pointer}/extraContainers"));
    draft.append(&format!("{POD}/initContainers"), &format!("{block_pointer}/initContainers"));
    draft.append(&format!("{POD}/volumes"), &format!("{block_pointer}/extraVolumes"));
    draft.append(&format!("{CONTAINER}/volumeMounts"), &format!("{block_pointer}/extraVolumeMounts"));
}
