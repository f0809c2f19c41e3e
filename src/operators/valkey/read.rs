//! Expands a `ValkeyCluster`. Its nodes differ only in name, so the first node represents all of them.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::kubernetes::{ObjectRef, Pointer, json, scalar_to_string, text_at};
use crate::operators::component::{CONTAINER, Component};
use crate::operators::draft::{ComponentDraft, ConfigFileLine, POD, build_ping_probe, metadata_in_resource_namespace};
use crate::operators::expansion::Expansion;
use crate::operators::live_config::{self, ConfigSetLine};
use crate::operators::note::FieldNote;
use crate::operators::resource::{IdenticalWorkloadExpansion, OperatorResource};
use crate::operators::switch::OperatorFeature;
use crate::redis::DATED_FACTS;

pub(super) const CLUSTER_LABEL: &str = "valkey.io/cluster";
/// The operator's name in the table of default images.
const OPERATOR: &str = "valkey-operator";
/// The maximum number of nodes that are listed for one `ValkeyCluster`. A Valkey cluster is not meant to have more.
const MAX_NODES: usize = 1000;
/// The memory budget in bytes for the per-node copies of one resource. It limits the number of nodes that are built.
const MAX_COPIED_BYTES: usize = 16 << 20;
const PROBES: [&str; 3] = ["livenessProbe", "readinessProbe", "startupProbe"];

/// The directives that the operator appends to valkey.conf. They come last, and so override the user's directives.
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

pub(super) fn expand_into_components(resource: &OperatorResource) -> Expansion {
    let shards = resource.number_at("/spec/shards").unwrap_or(1).max(1);
    let replicas = count_replicas_per_shard(resource);
    let cluster = format!("valkey-{}", resource.name.name);
    let nodes = (0..shards).flat_map(|shard| (0..=replicas).map(move |index| (shard, index)));
    let others: Vec<(u64, u64)> = nodes.take(MAX_NODES).skip(1).collect();
    let twins = others.iter().map(|(shard, index)| format!("{cluster}-{shard}-{index}")).collect();
    let mut notes = Vec::new();
    let mut components =
        vec![Component { twins, ..build_node_draft(resource, &cluster, (0, 0), &mut notes).into_component() }];
    let built = match resource.twins {
        IdenticalWorkloadExpansion::NamesOnly => 0,
        IdenticalWorkloadExpansion::FullComponents => MAX_COPIED_BYTES / json::size(resource.object).max(1),
    };
    for other in others.into_iter().take(built) {
        components.push(Component {
            is_twin: true,
            ..build_node_draft(resource, &cluster, other, &mut Vec::new()).into_component()
        });
    }
    Expansion::new(components, notes)
}

fn count_replicas_per_shard(resource: &OperatorResource) -> u64 {
    resource.number_at("/spec/replicasPerShard").or(resource.number_at("/spec/replicas")).unwrap_or(0)
}

/// Returns true if the resource has a field that only v0.9.0 and later know.
fn needs_version_0_9(resource: &OperatorResource) -> bool {
    let fields = ["/spec/replicasPerShard", "/spec/acl", "/spec/probes", "/spec/failover"];
    fields.iter().any(|field| resource.non_null_value_at(field).is_some())
}

fn build_node_draft<'a>(
    resource: &'a OperatorResource<'a>,
    cluster_name: &str,
    (shard, node_index): (u64, u64),
    notes: &mut Vec<FieldNote>,
) -> ComponentDraft<'a> {
    let name = format!("{cluster_name}-{shard}-{node_index}");
    let kind = if resource.text_at("/spec/workloadType") == "Deployment" { "Deployment" } else { "StatefulSet" };
    let mut draft = ComponentDraft::new(resource, (kind, &name), "/spec");
    draft.directives = Some("/spec/config");
    draft.set_value_at("/spec/replicas", 1);
    draft
        .set_selector_and_pod_labels(&json!({CLUSTER_LABEL: resource.name.name, "valkey.io/shard-index": shard.to_string(), "valkey.io/node-index": node_index.to_string()}));
    if kind == "Deployment" {
        draft.set_value_at("/spec/strategy/type", "Recreate");
    } else {
        draft.generate_governing_service(&name);
        draft.facts.lacks_governing_service = true;
    }
    draft.set_value_at(CONTAINER, build_server_container(resource));
    for probe in PROBES {
        draft.record_derived_from_field(&format!("{CONTAINER}/{probe}"), "/spec/containers");
    }
    copy_probe_timings(&mut draft);
    draft.record_copied_from_field(&format!("{CONTAINER}/image"), "/spec/image");
    draft.copy_field_from_resource(&format!("{CONTAINER}/resources"), "/spec/resources");
    draft.copy_field_from_resource(&format!("{POD}/securityContext"), "/spec/podSecurityContext");
    draft.copy_named_fields_from_block(POD, "/spec", &["terminationGracePeriodSeconds", "imagePullSecrets"]);
    let scheduling = ["affinity", "tolerations", "nodeSelector", "topologySpreadConstraints", "priorityClassName"];
    draft.copy_named_fields_from_block(POD, "/spec/scheduling", &scheduling);
    if count_replicas_per_shard(resource) > 0 && !spreads_shard_pods_over_nodes_or_zones(resource) {
        draft.record_disabled_feature_and_field_to_enable_it(
            OperatorFeature::ShardSpread,
            "/spec/scheduling/node/spread/shard/mode",
            "Preferred or Required",
        );
    }
    draft.generate_and_mount_config_map(
        cluster_name,
        ("/config", "valkey.conf"),
        &build_valkey_conf_lines(resource, notes),
    );
    add_data_claim_or_empty_dir(&mut draft);
    add_exporter_if_enabled(&mut draft);
    merge_spec_containers_into_pod(&mut draft);
    apply_config_set_directives_if_command_is_custom(&mut draft);
    if resource.text_at("/spec/podDisruptionBudget/mode") != "Disabled" {
        let selector = json!({"matchLabels": {CLUSTER_LABEL: resource.name.name}});
        draft.generate_pod_disruption_budget(
            cluster_name,
            json!({"maxUnavailable": 1, "selector": selector}),
            "/spec/podDisruptionBudget",
        );
    }
    draft
}

fn build_server_container(resource: &OperatorResource) -> Value {
    let probe = |timeout, failures| {
        build_ping_probe(&[
            ("initialDelaySeconds", 5),
            ("timeoutSeconds", timeout),
            ("periodSeconds", 5),
            ("failureThreshold", failures),
        ])
    };
    // The operator's script for liveness and startup also accepts a server that is loading or has lost its master.
    let (mut liveness, mut startup) = (probe(5, 5), probe(5, 20));
    let command = ["sh", "-c", "redis-cli ping | grep -E 'PONG|LOADING|MASTERDOWN'"];
    for probe in [&mut liveness, &mut startup] {
        json_patch::merge(probe, &json!({"exec": {"command": command}}));
    }
    if resource.text_at("/spec/probes/liveness/mode") == "Disabled" {
        liveness = Value::Null;
    }
    json!({
        "name": "server", "image": resource.text_at_or_default("/spec/image", DATED_FACTS.default_server_image_of_operator(OPERATOR)),
        "command": ["valkey-server", "/config/valkey.conf"],
        "livenessProbe": liveness, "readinessProbe": probe(2, 5), "startupProbe": startup,
    })
}

fn copy_probe_timings(draft: &mut ComponentDraft) {
    for probe in PROBES {
        let block = format!("/spec/probes/{}", probe.trim_end_matches("Probe"));
        for timing in ["initialDelaySeconds", "periodSeconds", "timeoutSeconds", "failureThreshold", "successThreshold"]
        {
            let field = format!("{block}/{timing}");
            if draft.resource.number_at(&field).is_some() {
                draft.copy_field_from_resource(&format!("{CONTAINER}/{probe}/{timing}"), &field);
            }
        }
    }
}

fn add_exporter_if_enabled(draft: &mut ComponentDraft) {
    let resource = draft.resource;
    if resource.non_null_value_at("/spec/exporter").is_none() || resource.is_true_at("/spec/exporter/enabled") {
        let exporter =
            json!({"name": "metrics-exporter", "image": DATED_FACTS.default_exporter_image_of_operator(OPERATOR)});
        let pointer = draft.push_item_and_return_pointer(&format!("{POD}/containers"), exporter);
        draft.record_derived_from_field(&pointer, "/spec/exporter");
        draft.copy_named_fields_from_block(
            &pointer,
            "/spec/exporter",
            &["image", "resources", "args", "securityContext"],
        );
    } else {
        draft.record_disabled_feature_and_field_to_enable_it(
            OperatorFeature::Exporter,
            "/spec/exporter/enabled",
            "true",
        );
    }
}

/// Builds valkey.conf: the user's directives sorted by name, followed by the operator's own directives.
fn build_valkey_conf_lines(resource: &OperatorResource, notes: &mut Vec<FieldNote>) -> Vec<ConfigFileLine> {
    let config = resource.non_null_value_at("/spec/config").and_then(Value::as_object);
    let sorted: BTreeMap<&String, &Value> = config.into_iter().flatten().collect();
    let mut lines = Vec::new();
    for (name, value) in sorted {
        let (pointer, value) = (Pointer::new("/spec/config").key(name), scalar_to_string(value));
        if let Some((_, own)) = list_own_directives(resource).find(|(own_name, own)| own_name == name && *own != value)
        {
            let why = format!("has no effect: the operator sets it to {own} after it");
            notes.push(FieldNote::for_ignored_field(pointer.as_str(), &why, "remove the entry"));
        }
        if should_include_directive_in_model(resource, name) {
            lines.push(ConfigFileLine::from_resource_field(format!("{name} {value}"), pointer.as_str()));
        }
    }
    let own = list_own_directives(resource).filter(|(name, _)| should_include_directive_in_model(resource, name));
    lines.extend(own.map(|(name, value)| ConfigFileLine::hardcoded(format!("{name} {value}"))));
    lines
}

fn list_own_directives(resource: &OperatorResource) -> impl Iterator<Item = (&'static str, &'static str)> {
    let is_new = needs_version_0_9(resource);
    OWN_DIRECTIVES.into_iter().filter(move |(name, _)| !is_new || *name != "cluster-node-timeout")
}

/// Returns false for a directive that is left out of the modelled valkey.conf, because it would cause wrong findings:
/// `shutdown-on-sigterm`, and `aclfile` if the user `default` needs no password.
fn should_include_directive_in_model(resource: &OperatorResource, directive: &str) -> bool {
    match directive {
        // The ACL file is in a Secret, so modelling `aclfile` would hide that the user `default` needs no password.
        "aclfile" => !can_default_user_log_in_without_password(resource),
        // Valkey 8 refuses the operator's value for this directive, yet Valkey 8 does run under older operator
        // versions.
        "shutdown-on-sigterm" => false,
        _ => true,
    }
}

/// Returns true if the user `default` needs no password. If the resource does not declare that user, it is open before
/// v0.9.0, and off from then on.
fn can_default_user_log_in_without_password(resource: &OperatorResource) -> bool {
    let find_default = |list| resource.list_at(list).iter().find(|user| text_at(user, "/name") == "default");
    match (find_default("/spec/acl/users"), find_default("/spec/users")) {
        (Some(user), _) => user["password"]["type"] == "Any" && user["state"] != "Disabled",
        (None, Some(user)) => user["nopass"] == true && user["enabled"] != false,
        (None, None) => !needs_version_0_9(resource) && !resource.has_non_empty_value_at("/spec/config/requirepass"),
    }
}

/// Returns true if the operator keeps the Pods of a shard apart, by node or by zone.
fn spreads_shard_pods_over_nodes_or_zones(resource: &OperatorResource) -> bool {
    let spreads = ["node/spread/shard", "node/spread/pods", "zone/spread/shard", "zone/spread/pods"];
    let mut modes = spreads.iter().map(|spread| resource.text_at(&format!("/spec/scheduling/{spread}/mode")));
    modes.any(|mode| matches!(mode, "Preferred" | "Required"))
        || resource.has_non_empty_value_at("/spec/scheduling/zone/pinning")
}

fn add_data_claim_or_empty_dir(draft: &mut ComponentDraft) {
    const PERSISTENCE: &str = "/spec/persistence";
    let resource = draft.resource;
    draft.add_server_volume_mount("data", "/data", PERSISTENCE);
    if resource.non_null_value_at(PERSISTENCE).is_none() {
        draft.push_item_derived_from_field(
            &format!("{POD}/volumes"),
            json!({"name": "data", "emptyDir": {}}),
            PERSISTENCE,
        );
        draft.record_disabled_feature_and_field_to_enable_it(
            OperatorFeature::Claim,
            "/spec/persistence/size",
            "the size of each node's claim (only on a new cluster)",
        );
        return;
    }
    let name = format!("{}-data", draft.name());
    let volume = json!({"name": "data", "persistentVolumeClaim": {"claimName": name}});
    draft.push_item_derived_from_field(&format!("{POD}/volumes"), volume, PERSISTENCE);
    let mut claim = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata_in_resource_namespace(resource, &name),
        "spec": {
            "accessModes": ["ReadWriteOnce"], "storageClassName": resource.non_null_value_at("/spec/persistence/storageClassName"),
            "resources": {"requests": {"storage": resource.non_null_value_at("/spec/persistence/size")}},
        },
    });
    // An existing claim may contain data, so copy its metadata and status, which give its age and phase.
    if let Some(stored) = resource.inventory.object(&ObjectRef::of(&claim)).found()
        && let Some(claim) = claim.as_object_mut()
    {
        claim.extend(
            ["metadata", "status"].into_iter().filter_map(|key| Some((key.to_owned(), stored.get(key)?.clone()))),
        );
    }
    draft.add_generated_object(claim, "/spec/persistence/size");
}

/// Applies the three directives that the operator also sends with `CONFIG SET`, so that they override a command line
/// from `spec.containers`.
fn apply_config_set_directives_if_command_is_custom(draft: &mut ComponentDraft) {
    let resource = draft.resource;
    let mut servers = resource.list_at("/spec/containers").iter().filter(|entry| text_at(entry, "/name") == "server");
    if !servers.any(|entry| entry.get("command").or_else(|| entry.get("args")).is_some()) {
        return;
    }
    for name in ["maxmemory", "maxmemory-policy", "maxclients"] {
        let field = format!("/spec/config/{name}");
        if let Some(value) = resource.non_null_value_at(&field).map(scalar_to_string) {
            live_config::apply_config_set_lines_and_return_first_refused(
                draft,
                &[ConfigSetLine { name: name.to_owned(), value, field }],
            );
        }
    }
}

/// Merges each entry of `spec.containers` into the operator's container of the same name, or adds it as a new
/// container.
fn merge_spec_containers_into_pod(draft: &mut ComponentDraft) {
    let containers = format!("{POD}/containers");
    let own: Vec<String> = (0..2)
        .filter_map(|index| draft.value_at(&format!("{containers}/{index}/name")).map(scalar_to_string))
        .collect();
    for (index, entry) in draft.resource.list_at("/spec/containers").iter().enumerate() {
        let field = Pointer::new("/spec/containers").key(index);
        let Some(position) = own.iter().position(|name| name == text_at(entry, "/name")) else {
            let workload_pointer = draft.push_item_and_return_pointer(&containers, entry.clone());
            draft.record_copied_from_field(&workload_pointer, field.as_str());
            continue;
        };
        let workload_pointer = Pointer::new(&containers).key(position);
        for probe in PROBES {
            draft.record_copied_from_field(workload_pointer.key(probe).as_str(), field.key(probe).as_str());
        }
        merge_container_patch(draft, &workload_pointer, &field, entry);
    }
}

/// Merges `patch` into the workload key by key. The lists `env`, `volumeMounts` and `ports` are appended to, and other
/// values are replaced.
fn merge_container_patch(
    draft: &mut ComponentDraft,
    workload_pointer: &Pointer,
    field_pointer: &Pointer,
    patch: &Value,
) {
    for (key, value) in patch.as_object().into_iter().flatten() {
        let (workload_pointer, field_pointer) = (workload_pointer.key(key), field_pointer.key(key));
        match value {
            Value::Object(_) => merge_container_patch(draft, &workload_pointer, &field_pointer, value),
            Value::Array(_) if ["env", "volumeMounts", "ports"].contains(&key.as_str()) => {
                draft.append_items_from_resource_list(workload_pointer.as_str(), field_pointer.as_str());
            }
            // The operator's Go types omit a zero, so a timing of 0 overrides nothing.
            Value::Number(number) if number.as_u64() == Some(0) && key.ends_with("Seconds") => {}
            Value::Null => {}
            _ => draft.copy_field_from_resource(workload_pointer.as_str(), field_pointer.as_str()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::Snapshot;
    use crate::operators::table::expand_including_identical_workloads;

    fn expand(spec: &Value) -> Expansion {
        let metadata = json!({"name": "grid", "namespace": "web"});
        let resource =
            json!({"apiVersion": "valkey.io/v1alpha1", "kind": "ValkeyCluster", "metadata": metadata, "spec": spec});
        expand_including_identical_workloads(&resource, &Snapshot::new()).unwrap()
    }

    #[test]
    fn both_words_for_replicas_count_the_nodes() {
        for word in ["replicas", "replicasPerShard"] {
            assert_eq!(expand(&json!({"shards": 3, word: 1})).components.len(), 6, "{word}");
        }
    }
}
