//! Builds the configuration of OpsTree's servers. `dynamicConfig` overrides the file of `additionalRedisConfig`, which
//! overrides `maxMemoryPercentOfLimit`.

use serde_json::{Value, json};

use super::set::{CLAIM, PORT, StatefulSetLayout};
use crate::kubernetes::{Pointer, Quantity, Seen, array_at, scalar_to_string, string_in_map, text_at};
use crate::operators::component::CONTAINER;
use crate::operators::draft::{ComponentDraft, ConfigFileLine, POD};
use crate::operators::late_delivery::StartFile;
use crate::operators::live_config::{self, ConfigSetLine, MAX_LINES};
use crate::operators::note::FieldNote;
use crate::operators::resource::OperatorResource;
use crate::operators::switch::OperatorFeature;
use crate::workload::{clean_absolute_path, is_known_server_or_sentinel_image, item_path, mount_path, path_below};

pub(super) const MAXMEMORY_PERCENT_POINTER: &str = "/spec/redisConfig/maxMemoryPercentOfLimit";
pub(super) const GATE: &str = "GenerateConfigInInitContainer";
pub(super) const DYNAMIC: &str = "/spec/redisConfig/dynamicConfig";
const PERSISTENCE: &str = "/spec/persistenceEnabled";
const MOUNTS: &str = "/spec/storage/volumeMount/mountPath";
const VOLUMES: &str = "/spec/storage/volumeMount/volume";
const FOLDER: &str = "/etc/redis/external.conf.d";
pub(super) const START_FILE: StartFile = StartFile {
    variable: "EXTERNAL_CONFIG_FILE",
    default_path: "/etc/redis/external.conf.d/redis-additional.conf",
    init_container: "init-config",
    maxmemory_variable: "REDIS_MAX_MEMORY",
    expansion_variable: "EXPAND_EXTERNAL_CONFIG",
    image: "opstree",
    gate: GATE,
    cost_without: "a server starts without maxmemory, unless you set it in additionalRedisConfig too",
    cost_without_reader: "a server starts without maxmemory, unless the gate GenerateConfigInInitContainer is on",
};

/// The state of the operator's feature gate `GenerateConfigInInitContainer`, which the resource does not show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum InitContainerConfigGate {
    On,
    Off,
}

impl InitContainerConfigGate {
    /// Detects the gate from the init containers of the first child StatefulSet that was found; `None` if none was
    /// found.
    pub(super) fn detect_from_child_statefulsets(
        resource: &OperatorResource,
        sets: &[StatefulSetLayout],
    ) -> Option<Self> {
        let child = sets.iter().find_map(|set| resource.find_child_statefulset(&set.name))?;
        let mut init = array_at(child, "/spec/template/spec/initContainers").iter();
        Some(if init.any(|container| text_at(container, "/name") == START_FILE.init_container) {
            Self::On
        } else {
            Self::Off
        })
    }

    /// Returns true if the feature gate may change the configuration of this resource's servers.
    pub(super) fn can_affect_server_config(resource: &OperatorResource, sets: &[StatefulSetLayout]) -> bool {
        resource.has_non_empty_value_at(MAXMEMORY_PERCENT_POINTER)
            || sets.iter().any(|set| find_file_read_only_with_gate(resource, set).is_some())
            || find_index_of_user_mount_with_additional_config(resource).is_some()
    }

    /// Returns true if the gate counts as off while it is unknown. That is its default, and the only state in which a
    /// start file that the user has mounted and named can work.
    pub(super) fn is_presumed_off(resource: &OperatorResource) -> bool {
        additional_config_file_path(resource) != START_FILE.default_path
            && find_index_of_user_mount_with_additional_config(resource).is_some()
    }
}

/// Returns true for a public image, whose entrypoint knows nothing of the operator's files.
fn has_other_entrypoint(resource: &OperatorResource) -> bool {
    let image = resource.text_at("/spec/kubernetesConfig/image");
    is_known_server_or_sentinel_image(image) && !START_FILE.may_be_read_by_image(image)
}

/// Returns the pointer to `additionalRedisConfig` if it is set, and only the operator's init container would include it.
pub(super) fn find_file_read_only_with_gate(resource: &OperatorResource, set: &StatefulSetLayout) -> Option<String> {
    let field = format!("{}/redisConfig/additionalRedisConfig", set.block);
    (resource.has_non_empty_value_at(&field) && has_other_entrypoint(resource)).then_some(field)
}

/// Adds the server's command, configuration files and data volume.
pub(super) fn add_server_command_config_and_storage(
    draft: &mut ComponentDraft,
    set: &StatefulSetLayout,
    gate: InitContainerConfigGate,
    notes: &mut Vec<FieldNote>,
) {
    let resource = draft.resource;
    draft.set_value_at(&format!("{CONTAINER}/command"), json!(["redis-server", "/operator/redis.conf"]));
    draft.directives = Some(DYNAMIC);
    draft.facts.location_for_empty_value = Some("the file of additionalRedisConfig");
    let mut lines = vec![
        ConfigFileLine::hardcoded("protected-mode no"),
        ConfigFileLine::hardcoded("tcp-keepalive 60"),
        ConfigFileLine::hardcoded("dir /data"),
    ];
    match set.setup {
        "cluster" => lines.extend(build_cluster_lines_and_check_nodes_conf_volume(draft, set)),
        // The operator chooses the master at runtime, so the model uses Pod 0.
        "replication" => lines.push(ConfigFileLine::hardcoded(format!("replicaof {}-0 6379", set.name))),
        _ => {}
    }
    if has_persistent_storage(resource, set) {
        let saves = ["save 900 1", "save 300 10", "save 60 10000", "appendonly yes"];
        lines.extend(saves.map(|line| ConfigFileLine::from_resource_field(line, CLAIM)));
        let pointer = draft.push_item_and_return_pointer("/spec/volumeClaimTemplates", json!({}));
        draft.copy_field_from_resource(&pointer, CLAIM);
        draft.set_value_at(&format!("{pointer}/metadata/name"), set.name.as_str());
        draft.add_server_volume_mount(&set.name, "/data", "/spec/storage");
    } else if set.setup != "cluster" || resource.is_true_at(PERSISTENCE) {
        draft.record_disabled_feature_and_field_to_enable_it(OperatorFeature::Claim, CLAIM, "a claim template");
    } else {
        draft.record_disabled_feature_and_field_to_enable_it(
            OperatorFeature::Claim,
            PERSISTENCE,
            "true, with a claim template in spec.storage.volumeClaimTemplate",
        );
    }
    if gate == InitContainerConfigGate::On
        && let Some(bytes) = maxmemory_from_percent_of_limit(draft)
    {
        lines.push(ConfigFileLine::from_resource_field(format!("maxmemory {bytes}"), MAXMEMORY_PERCENT_POINTER));
    }
    match find_file_read_only_with_gate(resource, set) {
        Some(field) if gate == InitContainerConfigGate::Off => notes.push(note_on_file_without_reader(&field)),
        _ => lines.extend(mount_and_include_additional_config(draft, set, notes)),
    }
    add_volumes_from_storage_spec(draft);
    draft.append_items_from_resource_list(&format!("{CONTAINER}/volumeMounts"), MOUNTS);
    // With the operator's feature gate on, an init container looks for `redis-additional.conf`. That container lacks
    // the user's mounts, so a file from such a mount is included only with the gate off.
    if let Some(index) = find_index_of_user_mount_with_additional_config(resource)
        && gate == InitContainerConfigGate::Off
        && !has_other_entrypoint(resource)
    {
        let line = format!("include {}", additional_config_file_path(resource));
        lines.push(ConfigFileLine::from_resource_field(line, &format!("{MOUNTS}/{index}")));
    }
    if resource.has_non_empty_value_at("/spec/acl/secret")
        || resource.has_non_empty_value_at("/spec/acl/persistentVolumeClaim")
    {
        lines.push(ConfigFileLine::from_resource_field("aclfile /etc/redis/user.acl", "/spec/acl"));
    }
    draft.generate_and_mount_config_map(&format!("{}-operator-config", set.name), ("/operator", "redis.conf"), &lines);
    add_password_from_secret_or_env(draft);
    apply_dynamic_config_and_note_ignored_lines(draft, notes);
}

fn note_on_file_without_reader(field: &str) -> FieldNote {
    let why = format!("has no effect: this image reads no file while the operator runs without its gate {GATE}");
    FieldNote::for_ignored_field(field, &why, "turn that gate on, or move the directives to dynamicConfig")
}

/// Returns the configuration lines of a Cluster node. Records a missing feature in `draft` if no volume keeps the
/// node's `nodes.conf`.
fn build_cluster_lines_and_check_nodes_conf_volume(
    draft: &mut ComponentDraft,
    set: &StatefulSetLayout,
) -> [ConfigFileLine; 3] {
    const SWITCH: &str = "/spec/storage/nodeConfVolume";
    let resource = draft.resource;
    let is_mounted = resource.list_at(MOUNTS).iter().any(|mount| mount_path(mount).starts_with("/node-conf"));
    let is_moved = resource.list_at("/spec/env").iter().any(|entry| text_at(entry, "/name") == "NODE_CONF_DIR");
    if !resource.is_true_at(SWITCH) && !is_mounted && !is_moved {
        draft.record_disabled_feature_and_field_to_enable_it(
            OperatorFeature::NodesFileClaim,
            SWITCH,
            "true, with a claim template in nodeConfVolumeClaimTemplate",
        );
    }
    let port = ConfigFileLine::from_resource_field(format!("port {}", set.listening_port(resource)), PORT);
    [
        ConfigFileLine::hardcoded("cluster-enabled yes"),
        ConfigFileLine::hardcoded("cluster-require-full-coverage no"),
        port,
    ]
}

/// Gives a server or Sentinel the password from `redisSecret`, or else from `REDIS_PASSWORD` in `spec.env`.
pub(super) fn add_password_from_secret_or_env(draft: &mut ComponentDraft) {
    let (resource, secret) = (draft.resource, "/spec/kubernetesConfig/redisSecret");
    if resource.has_non_empty_value_at(secret) {
        let (name, key) = (resource.text_at(&format!("{secret}/name")), resource.text_at(&format!("{secret}/key")));
        draft.add_password_from_secret((name, key), secret);
    } else {
        add_password_args_if_env_sets_redis_password(draft);
    }
}

/// Adds the password from `REDIS_PASSWORD` in `spec.env`, since the image makes that variable the server's password.
fn add_password_args_if_env_sets_redis_password(draft: &mut ComponentDraft) {
    let mut variables = draft.resource.list_at("/spec/env").iter().enumerate();
    let Some((index, entry)) = variables.rfind(|(_, entry)| text_at(entry, "/name") == "REDIS_PASSWORD") else {
        return;
    };
    if text_at(entry, "/value").is_empty() && !entry["valueFrom"].is_object() {
        return;
    }
    for argument in ["--requirepass", "$(REDIS_PASSWORD)", "--masterauth", "$(REDIS_PASSWORD)"] {
        draft.push_item_derived_from_field(&format!("{CONTAINER}/args"), argument, &format!("/spec/env/{index}"));
    }
}

/// Adds the volumes of `spec.storage.volumeMount` to the Pod. A `downwardAPI` volume becomes an equivalent projected
/// volume, the only form that the model reads.
fn add_volumes_from_storage_spec(draft: &mut ComponentDraft) {
    for (index, volume) in draft.resource.list_at(VOLUMES).iter().enumerate() {
        let volume = match volume.get("downwardAPI") {
            Some(source) => json!({"name": volume.get("name"), "projected": {"sources": [{"downwardAPI": source}]}}),
            None => volume.clone(),
        };
        let pointer = draft.push_item_and_return_pointer(&format!("{POD}/volumes"), volume);
        draft.record_copied_from_field(&pointer, &format!("{VOLUMES}/{index}"));
    }
}

fn has_persistent_storage(resource: &OperatorResource, set: &StatefulSetLayout) -> bool {
    resource.has_non_empty_value_at(&format!("{CLAIM}/spec"))
        && (set.setup != "cluster" || resource.is_true_at(PERSISTENCE))
}

/// Returns the maxmemory that `maxMemoryPercentOfLimit` gives; `None` without a percentage or a memory limit.
pub(super) fn maxmemory_from_percent_of_limit(draft: &ComponentDraft) -> Option<u64> {
    let percent = draft.resource.number_at(MAXMEMORY_PERCENT_POINTER).filter(|percent| *percent > 0)?;
    let limit = Quantity::parse(&scalar_to_string(draft.value_at(&format!("{CONTAINER}/resources/limits/memory"))?))
        .ok()?
        .bytes()?;
    u64::try_from(u128::from(limit) * u128::from(percent) / 100).ok().filter(|bytes| *bytes > 0)
}

/// Mounts the ConfigMap that `additionalRedisConfig` names, and returns the line that includes its file. Returns `None`
/// if the field is unset, or if the ConfigMap lacks the file, which also adds a note.
fn mount_and_include_additional_config(
    draft: &mut ComponentDraft,
    set: &StatefulSetLayout,
    notes: &mut Vec<FieldNote>,
) -> Option<ConfigFileLine> {
    let resource = draft.resource;
    let field = format!("{}/redisConfig/additionalRedisConfig", set.block);
    let name = Some(resource.text_at(&field)).filter(|name| !name.is_empty())?;
    let volume = json!({"name": "external-config", "configMap": {"name": name}});
    draft.push_item_derived_from_field(&format!("{POD}/volumes"), volume, &field);
    draft.add_server_volume_mount("external-config", FOLDER, &field);
    let file = additional_config_file_path(resource);
    if !file.starts_with(FOLDER) && find_index_of_user_mount_with_additional_config(resource).is_some() {
        let explanation = format!("has no effect: {} names another file", START_FILE.variable);
        notes.push(FieldNote::for_ignored_field(&field, &explanation, "include the ConfigMap's file from that one"));
        return None;
    }
    let key = file.strip_prefix(FOLDER).and_then(|key| key.strip_prefix('/'));
    if let (Some(key), Seen::Found(config_map)) = (key, resource.inventory.config_map(&resource.name.namespace, name))
        && !config_map_has_key(config_map, key)
    {
        let explanation = format!("has no effect: ConfigMap {name} has no key {key}, and the server reads no other");
        notes.push(FieldNote::for_ignored_field(
            &field,
            &explanation,
            &format!("rename the key in ConfigMap {name} to {key}"),
        ));
        return None;
    }
    Some(ConfigFileLine::from_resource_field(format!("include {file}"), &field))
}

/// Returns the path of the additional configuration file, which the variable `EXTERNAL_CONFIG_FILE` can override.
fn additional_config_file_path(resource: &OperatorResource) -> String {
    let variable = resource.list_at("/spec/env").iter().rfind(|entry| text_at(entry, "/name") == START_FILE.variable);
    let path = variable.map(|entry| text_at(entry, "/value"));
    let path = path.filter(|path| path.starts_with('/') && !path.contains(char::is_whitespace));
    path.unwrap_or(START_FILE.default_path).to_owned()
}

fn config_map_has_key(config_map: &Value, key: &str) -> bool {
    string_in_map(config_map, "/data", key).or_else(|| string_in_map(config_map, "/binaryData", key)).is_some()
}

/// Returns the index of the user's own volume mount that may provide the additional file; `None` if no mount does.
fn find_index_of_user_mount_with_additional_config(resource: &OperatorResource) -> Option<usize> {
    let file = clean_absolute_path(&additional_config_file_path(resource)).into_owned();
    resource.list_at(MOUNTS).iter().position(|mount| {
        let volume =
            resource.list_at(VOLUMES).iter().find(|volume| text_at(volume, "/name") == text_at(mount, "/name"));
        match path_below(&mount_path(mount), &file) {
            Some("") => true,
            Some(key) => volume.is_some_and(|volume| volume_may_contain(resource, volume, key)),
            None => false,
        }
    })
}

fn volume_may_contain(resource: &OperatorResource, volume: &Value, file: &str) -> bool {
    for source in ["downwardAPI", "configMap", "secret"] {
        let items = array_at(volume, &format!("/{source}/items"));
        if !items.is_empty() {
            return items.iter().any(|item| item_path(item) == file);
        }
    }
    match text_at(volume, "/configMap/name") {
        _ if file.contains('/') => false,
        "" => volume.get("secret").or_else(|| volume.get("projected")).is_some(),
        name => resource
            .inventory
            .config_map(&resource.name.namespace, name)
            .found()
            .is_none_or(|config_map| config_map_has_key(config_map, file)),
    }
}

fn apply_dynamic_config_and_note_ignored_lines(draft: &mut ComponentDraft, notes: &mut Vec<FieldNote>) {
    let mut lines = Vec::new();
    for (index, item) in draft.resource.list_at(DYNAMIC).iter().take(MAX_LINES).enumerate() {
        let (line, field) = (scalar_to_string(item), format!("{DYNAMIC}/{index}"));
        if let Some((name, value)) = line.split_once(' ') {
            lines.push(ConfigSetLine { name: name.to_owned(), value: value.to_owned(), field });
        } else {
            let why = "has no effect: the operator skips a line without a space";
            notes.push(FieldNote::for_ignored_field(&field, why, "write the directive, a space and its value"));
        }
    }
    if let Some(refusal) = live_config::apply_config_set_lines_and_return_first_refused(draft, &lines) {
        draft.facts.refused_line = Some(Pointer::new(&refusal.field));
        let why = format!("has no effect, nor has any later line: CONFIG SET refuses it ({})", refusal.reason);
        let advice =
            "correct or remove the line; a directive that only a start can set belongs in additionalRedisConfig";
        let subject = "spec.redisConfig.dynamicConfig/refused".to_owned();
        notes.push(FieldNote { subject, ..FieldNote::for_ignored_field(&refusal.field, &why, advice) });
    }
}
