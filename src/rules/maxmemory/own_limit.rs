//! The new servers that get no default limit, because its size could cost them data.

use std::fmt;
use std::sync::Arc;

use serde_json::Value;

use super::derivation::Derivation;
use super::headroom::memory_needed_without_fork;
use crate::kubernetes::{Inventory, Kind, Lookup, WithMasters, array_at, iter_strings_at, json, text_at};
use crate::purpose::KnownPurpose;
use crate::rules::define::context::{Context, Lifecycle};
use crate::rules::define::door::Door;
use crate::rules::finding::consent::has_dormant_eviction_policy;
use crate::rules::scene::{Scene, THOROUGH_SEARCH_LIMIT};
use crate::workload::{Container, Fact, FactName, Volume, Workload, split_repository_and_tag};

const DATA_FILES: [&str; 3] = [".rdb", ".aof", "appendonlydir"];
/// The programs by which an init container prepares an empty folder.
const PREPARING_PROGRAMS: [&str; 3] = ["chown", "chmod", "mkdir"];

/// The reason why only its owner can choose the limit of a new server.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum OwnLimitReason {
    MasterElsewhere,
    /// `limit` is the master's memory limit in bytes, or the one that its data needs.
    MasterTooLarge {
        name: String,
        limit: u64,
    },
    /// The name of the init container that may put data into the server's folder.
    Restore(String),
    WakesEviction,
    /// A missing maxmemory is only assumed, so nothing refuses the server for it.
    NoPlaceForMaxmemory,
}

impl fmt::Display for OwnLimitReason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::MasterElsewhere => formatter.write_str("it loads all data of a master whose size is unknown"),
            Self::MasterTooLarge { name, .. } => write!(formatter, "its master {name} may hold more data"),
            Self::Restore(name) => write!(formatter, "init container {name} may restore data of unknown size"),
            Self::WakesEviction => formatter.write_str("its maxmemory-policy would begin to evict keys at that size"),
            Self::NoPlaceForMaxmemory => formatter.write_str("Plimsoll can't add a maxmemory to its start script"),
        }
    }
}

/// Returns the reason not to give `server` this limit, which its owner did not choose.
pub(crate) fn find_own_limit_reason(scene: &Scene, server: &Container, limit: u64) -> Option<OwnLimitReason> {
    if let Some(reason) = find_reason_in_master(scene, server, limit) {
        return Some(reason);
    }
    if let Some(name) = find_restoring_init_container(scene, server) {
        return Some(OwnLimitReason::Restore(name.to_owned()));
    }
    let is_assumed =
        scene.workload().list_assumed_facts().any(|assumed| assumed.unknown.fact == FactName::MaxmemoryBytes);
    if is_assumed && server.is_server_lacking_maxmemory_and_delivery() {
        return Some(OwnLimitReason::NoPlaceForMaxmemory);
    }
    // A queue or a store gets no maxmemory that evicts, whatever its limit, and so needs other advice.
    let is_settled_by_purpose = scene.purpose().is_some_and(KnownPurpose::is_cache_by_declaration_or_labels)
        || scene.purpose().is_some_and(KnownPurpose::is_queue_or_store);
    (has_dormant_eviction_policy(server) && !is_settled_by_purpose).then_some(OwnLimitReason::WakesEviction)
}

/// Returns the reason if `server` is a permanent replica, and its master's data may exceed `limit`. A master that is
/// not found in the namespace may come later in the same release, and is no reason.
pub(crate) fn find_reason_in_master(scene: &Scene, server: &Container, limit: u64) -> Option<OwnLimitReason> {
    if !scene.workload().is_permanent_replica_of_other_workload(server) {
        return None;
    }
    let hosts: Vec<&str> = server.config.as_ref()?.replicaof_host_per_start_command().flatten().collect();
    if hosts.iter().any(|host| scene.may_host_be_outside_namespace(host)) {
        return Some(OwnLimitReason::MasterElsewhere);
    }
    let master = find_master(scene, hosts.first()?)?;
    let needed = estimate_memory_for_data(&master, &scene.context().derivation)?;
    if needed <= limit {
        return None;
    }
    let limit = master.servers().next()?.memory.limit_bytes().unwrap_or(needed.saturating_mul(2));
    Some(OwnLimitReason::MasterTooLarge { name: master.object.name.clone(), limit })
}

fn find_master(scene: &Scene, host: &str) -> Option<Arc<Workload>> {
    if scene.context().door != Door::Admission {
        return Some(scene.find_master_workload_at_host(host)?.workload);
    }
    // A scene at admission shows no other workloads.
    let context = Context::new(Door::Cluster, Lifecycle::MayHoldData, scene.context().derivation);
    let own = &scene.workload().object;
    // A create that is simulated among many files searches their sorted list, instead of sorting them once more.
    let listed = scene.inventory().look(&Lookup::All(&Kind::REDIS_CANDIDATES, own.namespace.clone())).found();
    let is_large = listed.is_some_and(|candidates| candidates.len() > THOROUGH_SEARCH_LIMIT);
    let with_masters;
    let inventory: &dyn Inventory = if is_large {
        scene.inventory()
    } else {
        with_masters = WithMasters::for_replica(own, scene.inventory());
        &with_masters
    };
    let wider = Scene::new(&context, scene.workload(), scene.object(), inventory);
    let master = wider.find_master_workload_at_host(host)?;
    Some(master.workload)
}

/// Returns the bytes that a replica needs to load a full master; `None` if the master names no size.
fn estimate_memory_for_data(master: &Workload, derivation: &Derivation) -> Option<u64> {
    let server = master.servers().next()?;
    let limit = server.memory.limit_bytes();
    let data = match &server.config.as_ref()?.maxmemory {
        Fact::Set(setting) if setting.value > 0 => setting.value,
        Fact::Set(_) | Fact::Unset => {
            // In files, the request has not become the limit yet.
            let request = server.memory.request.as_ref().map(|request| request.bytes);
            derivation.maxmemory_for(master, server, limit.or(request)?)?
        }
        Fact::Unknown(_) => return limit,
    };
    Some(memory_needed_without_fork(data).min(limit.unwrap_or(u64::MAX)))
}

/// Finds an init container that can write to the data folder, and that names a data file, or has another image and
/// prepares no folder. Many charts write their configuration there with the server's image, so that alone is no sign.
fn find_restoring_init_container<'a>(scene: &Scene<'a>, server: &Container) -> Option<&'a str> {
    let volume = server.storage.as_ref()?.volume.value()?;
    for container in array_at(scene.pod_spec(), "/initContainers") {
        let is_sidecar = text_at(container, "/restartPolicy") == "Always";
        if is_sidecar || !array_at(container, "/volumeMounts").iter().any(|mount| writes_to_folder(mount, volume)) {
            continue;
        }
        let commands = read_commands(scene, container);
        let names_data = json::any_string_value_contains_any(container, &DATA_FILES)
            || DATA_FILES.iter().any(|name| commands.contains(name));
        let has_other_image =
            split_repository_and_tag(text_at(container, "/image")).0 != split_repository_and_tag(&server.image).0;
        let mut words = commands.split(|letter: char| !letter.is_ascii_alphanumeric());
        if names_data || (has_other_image && !words.any(|word| PREPARING_PROGRAMS.contains(&word))) {
            return Some(text_at(container, "/name"));
        }
    }
    None
}

/// Returns true for a writable mount of the data folder, or of a folder above it.
fn writes_to_folder(mount: &Value, volume: &Volume) -> bool {
    let mut folders = volume.folder.split('/');
    let mut mounted = text_at(mount, "/subPath").split('/').filter(|name| !matches!(*name, "" | "."));
    text_at(mount, "/name") == volume.name
        && mount["readOnly"] != true
        && mounted.all(|name| folders.next() == Some(name))
}

/// Joins a container's command line and the mounted scripts that it names.
fn read_commands<'a>(scene: &Scene<'a>, container: &'a Value) -> String {
    let words: Vec<_> = iter_strings_at(container, "/command").chain(iter_strings_at(container, "/args")).collect();
    let line = words.join(" ");
    let mut commands = line.clone();
    for file in scene.list_mounted_files(container) {
        let (Some(place), Some(script)) = (file.place_in_config_map(), file.contents()) else { continue };
        let is_script = file.path.ends_with(".sh") || script.starts_with("#!");
        // Admission reads no other ConfigMap, and files must get the same answer.
        let is_looked_up = scene.workload().references.contains(&Lookup::Object(place.object));
        if is_script && is_looked_up && line.contains(file.file_name()) {
            commands.push('\n');
            commands.push_str(script);
        }
    }
    commands
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::Pointer;
    use crate::workload::VolumeSource;

    #[test]
    fn only_a_writable_mount_at_or_above_the_data_folder_counts() {
        let volume = Volume {
            name: "data".to_owned(),
            mount: Pointer::root(),
            folder: "servers/cart".to_owned(),
            is_split: false,
            source: VolumeSource::EmptyDir,
        };
        for (mount, counts) in [
            (json!({"name": "data"}), true),
            (json!({"name": "data", "subPath": "servers"}), true),
            (json!({"name": "data", "subPath": "./servers/cart/"}), true),
            (json!({"name": "data", "subPath": "servers/car"}), false),
            (json!({"name": "data", "subPath": "servers/cart/conf"}), false),
            (json!({"name": "data", "readOnly": true}), false),
            (json!({"name": "conf"}), false),
        ] {
            assert_eq!(writes_to_folder(&mount, &volume), counts, "{mount}");
        }
    }
}
