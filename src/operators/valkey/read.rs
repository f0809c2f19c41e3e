//! Expands a `ValkeyCluster`. Its nodes differ in name only, so the first stands for all.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::kubernetes::{ObjectRef, Pointer, json, plain, text};
use crate::operators::component::{CONTAINER, Component};
use crate::operators::draft::{Draft, Line, POD, metadata, ping_probe};
use crate::operators::expansion::Expansion;
use crate::operators::live_config::{self, LiveLine};
use crate::operators::note::Note;
use crate::operators::resource::{Resource, Twins};
use crate::operators::switch::Feature;
use crate::redis::DATED_FACTS;

pub(super) const CLUSTER_LABEL: &str = "valkey.io/cluster";
/// Its name in the table of default images.
const OPERATOR: &str = "valkey-operator";
/// Nodes that are named. A cluster is not meant to have more.
const MAX_NODES: usize = 1000;
/// The memory for the copies of one resource in its nodes, in bytes. It bounds the nodes that are built.
const MAX_COPIED_BYTES: usize = 16 << 20;
const PROBES: [&str; 3] = ["livenessProbe", "readinessProbe", "startupProbe"];

/// The operator's own directives. They end the file, and so win.
const OWN_DIRECTIVES: [(&str, &str); 9] = [
    ("aclfile", "/config/users/users.acl"),
    ("cluster-allow-replica-migration", "no"),
    ("cluster-config-file", "/data/nodes.conf"),
    ("cluster-enabled", "yes"),
    ("cluster-node-timeout", "2000"),
    ("cluster-replica-validity-factor", "0"),
    ("dir", "/data"),
    ("protected-mode", "no"),
    ("shutdown-on-sigterm", "failover"),
];

pub(super) fn expand(resource: &Resource) -> Expansion {
    let shards = resource.number("/spec/shards").unwrap_or(1).max(1);
    let replicas = resource.number("/spec/replicas").unwrap_or(0);
    let cluster = format!("valkey-{}", resource.name.name);
    let nodes = (0..shards).flat_map(|shard| (0..=replicas).map(move |index| (shard, index)));
    let others: Vec<(u64, u64)> = nodes.take(MAX_NODES).skip(1).collect();
    let twins = others.iter().map(|(shard, index)| format!("{cluster}-{shard}-{index}")).collect();
    let mut notes = Vec::new();
    let mut components = vec![Component { twins, ..node(resource, &cluster, (0, 0), &mut notes).finish() }];
    let built = match resource.twins {
        Twins::Named => 0,
        Twins::Built => MAX_COPIED_BYTES / json::size(resource.object).max(1),
    };
    for other in others.into_iter().take(built) {
        components.push(Component { is_twin: true, ..node(resource, &cluster, other, &mut Vec::new()).finish() });
    }
    Expansion::new(components, notes)
}

fn node<'a>(resource: &'a Resource<'a>, cluster: &str, (shard, index): (u64, u64), notes: &mut Vec<Note>) -> Draft<'a> {
    let name = format!("{cluster}-{shard}-{index}");
    let kind = if resource.text("/spec/workloadType") == "Deployment" { "Deployment" } else { "StatefulSet" };
    let mut draft = Draft::new(resource, (kind, &name), "/spec");
    draft.directives = Some("/spec/config");
    draft.set("/spec/replicas", 1);
    draft
        .select(&json!({CLUSTER_LABEL: resource.name.name, "valkey.io/shard-index": shard.to_string(), "valkey.io/node-index": index.to_string()}));
    if kind == "Deployment" {
        draft.set("/spec/strategy/type", "Recreate");
    } else {
        draft.govern(&name);
        draft.facts.lacks_governing_service = true;
    }
    let probe = |timeout, failures| {
        ping_probe(&[
            ("initialDelaySeconds", 5),
            ("timeoutSeconds", timeout),
            ("periodSeconds", 5),
            ("failureThreshold", failures),
        ])
    };
    // Its liveness script accepts a server that loads or has lost its master.
    let mut liveness = probe(5, 5);
    let command = ["sh", "-c", "redis-cli ping | grep -E 'PONG|LOADING|MASTERDOWN'"];
    json_patch::merge(&mut liveness, &json!({"exec": {"command": command}}));
    let server = json!({
        "name": "server", "image": resource.text_or("/spec/image", DATED_FACTS.default_server(OPERATOR)),
        "command": ["valkey-server", "/config/valkey.conf"],
        "livenessProbe": liveness, "readinessProbe": probe(2, 5), "startupProbe": probe(5, 20),
    });
    draft.set(CONTAINER, server);
    for probe in PROBES {
        draft.derive(&format!("{CONTAINER}/{probe}"), "/spec/containers");
    }
    draft.map(&format!("{CONTAINER}/image"), "/spec/image");
    draft.copy(&format!("{CONTAINER}/resources"), "/spec/resources");
    draft.copy(&format!("{POD}/securityContext"), "/spec/podSecurityContext");
    draft.copy_each(POD, "/spec", &["terminationGracePeriodSeconds", "imagePullSecrets"]);
    let scheduling = ["affinity", "tolerations", "nodeSelector", "topologySpreadConstraints", "priorityClassName"];
    draft.copy_each(POD, "/spec/scheduling", &scheduling);
    if resource.number("/spec/replicas").is_some_and(|replicas| replicas > 0) && !spreads_shards(resource) {
        draft.lacks(Feature::ShardSpread, "/spec/scheduling/node/spread/shard/mode", "Preferred or Required");
    }
    draft.mount_file(cluster, ("/config", "valkey.conf"), &config_file(resource, notes));
    add_storage(&mut draft);
    if resource.get("/spec/exporter").is_none() || resource.is_true("/spec/exporter/enabled") {
        let exporter = json!({"name": "metrics-exporter", "image": DATED_FACTS.default_exporter(OPERATOR)});
        let at = draft.push(&format!("{POD}/containers"), exporter);
        draft.derive(&at, "/spec/exporter");
        draft.copy_each(&at, "/spec/exporter", &["image", "resources", "args", "securityContext"]);
    } else {
        draft.lacks(Feature::Exporter, "/spec/exporter/enabled", "true");
    }
    merge_containers(&mut draft);
    apply_live_keys(&mut draft);
    if resource.text("/spec/podDisruptionBudget/mode") != "Disabled" {
        let selector = json!({"matchLabels": {CLUSTER_LABEL: resource.name.name}});
        draft.protect(cluster, json!({"maxUnavailable": 1, "selector": selector}), "/spec/podDisruptionBudget");
    }
    draft
}

/// The user's directives in the order of their names, then the operator's.
fn config_file(resource: &Resource, notes: &mut Vec<Note>) -> Vec<Line> {
    let config = resource.get("/spec/config").and_then(Value::as_object);
    let sorted: BTreeMap<&String, &Value> = config.into_iter().flatten().collect();
    let mut lines = Vec::new();
    for (name, value) in sorted {
        let (at, value) = (Pointer::new("/spec/config").key(name), plain(value));
        if let Some((_, own)) = OWN_DIRECTIVES.iter().find(|(own_name, own)| own_name == name && *own != value) {
            let why = format!("has no effect: the operator sets it to {own} after it");
            notes.push(Note::ignored(at.as_str(), &why, "remove the entry"));
        }
        if is_modelled(resource, name) {
            lines.push(Line::from_field(format!("{name} {value}"), at.as_str()));
        }
    }
    let own = OWN_DIRECTIVES.iter().filter(|(name, _)| is_modelled(resource, name));
    lines.extend(own.map(|(name, value)| Line::fixed(format!("{name} {value}"))));
    lines
}

/// Returns false for a directive that the model is better without.
fn is_modelled(resource: &Resource, directive: &str) -> bool {
    match directive {
        // Its file is in a Secret, and would hide that anybody may log in.
        "aclfile" => !is_default_user_open(resource),
        // Valkey 8 refuses the operator's value, but runs under older versions of the operator.
        "shutdown-on-sigterm" => false,
        _ => true,
    }
}

/// The operator's ACL file holds the user `default` only if `users` does.
fn is_default_user_open(resource: &Resource) -> bool {
    match resource.list("/spec/users").iter().find(|user| text(user, "/name") == "default") {
        Some(user) => user["nopass"] == true && user["enabled"] != false,
        None => !resource.has("/spec/config/requirepass"),
    }
}

/// Returns true if the operator keeps the Pods of a shard apart, by node or by zone.
fn spreads_shards(resource: &Resource) -> bool {
    let spreads = ["node/spread/shard", "node/spread/pods", "zone/spread/shard", "zone/spread/pods"];
    let mut modes = spreads.iter().map(|spread| resource.text(&format!("/spec/scheduling/{spread}/mode")));
    modes.any(|mode| matches!(mode, "Preferred" | "Required")) || resource.has("/spec/scheduling/zone/pinning")
}

fn add_storage(draft: &mut Draft) {
    const PERSISTENCE: &str = "/spec/persistence";
    let resource = draft.resource;
    draft.mount("data", "/data", PERSISTENCE);
    if resource.get(PERSISTENCE).is_none() {
        draft.push_from(&format!("{POD}/volumes"), json!({"name": "data", "emptyDir": {}}), PERSISTENCE);
        draft.lacks(Feature::Claim, "/spec/persistence/size", "the size of each node's claim (only on a new cluster)");
        return;
    }
    let name = format!("{}-data", draft.name());
    let volume = json!({"name": "data", "persistentVolumeClaim": {"claimName": name}});
    draft.push_from(&format!("{POD}/volumes"), volume, PERSISTENCE);
    let mut claim = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata(resource, &name),
        "spec": {
            "accessModes": ["ReadWriteOnce"], "storageClassName": resource.get("/spec/persistence/storageClassName"),
            "resources": {"requests": {"storage": resource.get("/spec/persistence/size")}},
        },
    });
    // A claim that exists may hold data, which its age and phase tell.
    if let Some(stored) = resource.inventory.object(&ObjectRef::of(&claim)).found()
        && let Some(claim) = claim.as_object_mut()
    {
        claim.extend(
            ["metadata", "status"].into_iter().filter_map(|key| Some((key.to_owned(), stored.get(key)?.clone()))),
        );
    }
    draft.make(claim, "/spec/persistence/size");
}

/// The operator also sends three keys by `CONFIG SET`, so they win over a command line that `containers` changes.
fn apply_live_keys(draft: &mut Draft) {
    let resource = draft.resource;
    let mut servers = resource.list("/spec/containers").iter().filter(|entry| text(entry, "/name") == "server");
    if !servers.any(|entry| entry.get("command").or_else(|| entry.get("args")).is_some()) {
        return;
    }
    for name in ["maxmemory", "maxmemory-policy", "maxclients"] {
        let field = format!("/spec/config/{name}");
        if let Some(value) = resource.get(&field).map(plain) {
            live_config::apply(draft, &[LiveLine { name: name.to_owned(), value, field }]);
        }
    }
}

/// An entry of `containers` is merged over the operator's container of its name; any other is added.
fn merge_containers(draft: &mut Draft) {
    let containers = format!("{POD}/containers");
    let own: Vec<String> =
        (0..2).filter_map(|index| draft.get(&format!("{containers}/{index}/name")).map(plain)).collect();
    for (index, entry) in draft.resource.list("/spec/containers").iter().enumerate() {
        let field = Pointer::new("/spec/containers").key(index);
        let Some(position) = own.iter().position(|name| name == text(entry, "/name")) else {
            let at = draft.push(&containers, entry.clone());
            draft.map(&at, field.as_str());
            continue;
        };
        let at = Pointer::new(&containers).key(position);
        for probe in PROBES {
            draft.map(at.key(probe).as_str(), field.key(probe).as_str());
        }
        merge(draft, &at, &field, entry);
    }
}

/// Merges maps key by key. Lists that Kubernetes merges by a key are appended; other values replace.
fn merge(draft: &mut Draft, at: &Pointer, field: &Pointer, patch: &Value) {
    for (key, value) in patch.as_object().into_iter().flatten() {
        let (at, field) = (at.key(key), field.key(key));
        match value {
            Value::Object(_) => merge(draft, &at, &field, value),
            Value::Array(_) if ["env", "volumeMounts", "ports"].contains(&key.as_str()) => {
                draft.append(at.as_str(), field.as_str());
            }
            // The operator's types drop a zero, so it overrides nothing.
            Value::Number(number) if number.as_u64() == Some(0) && key.ends_with("Seconds") => {}
            Value::Null => {}
            _ => draft.copy(at.as_str(), field.as_str()),
        }
    }
}
