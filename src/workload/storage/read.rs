//! Derives the storage of a server's data set from its startup and configuration.

use serde_json::Value;

use super::directory::read_data_directory;
use super::obstacle::find_why_directory_is_unwritable;
use super::volumes::VolumeReader;
use super::{Storage, Volume, VolumeSource};
use crate::kubernetes::{Pointer, array_at, text_at};
use crate::needs::Needs;
use crate::workload::config::Persistence;
use crate::workload::config::read::ServerConfigWithExecutionPaths;
use crate::workload::fact::Fact;
use crate::workload::model::Workload;
use crate::workload::start::Startup;

/// Reads the storage of one server container. `server_config` is the configuration that the server loads.
pub(crate) fn read_data_storage(startup: &Startup, server_config: &ServerConfigWithExecutionPaths) -> Storage {
    let volumes = VolumeReader { startup };
    let mounts = list_pointer_and_volume_name_of_writable_mounts(startup, &volumes);
    let directory = read_data_directory(startup, server_config);
    // Read-only mounts also count as possible data volumes, because a data directory on a read-only claim is not in the
    // container's root file system.
    let mounted = array_at(startup.container, "/volumeMounts").iter();
    let has_volumes = mounted
        .map(|mount| text_at(mount, "/name"))
        .any(|name| volumes.is_not_config_map_secret_downward_or_projected(name));
    let volume = match &directory {
        _ if !has_volumes => Fact::Unset,
        Fact::Set(directory) => {
            match (
                find_data_volume(&volumes, directory, server_config),
                find_script_step_with_unknown_effect_on_files(startup),
            ) {
                (Fact::Unset, Some(change)) => {
                    Fact::Unknown(Needs::thing("the directory that {} is after {}").with(directory).with(change))
                }
                (volume, _) => volume,
            }
        }
        Fact::Unset => Fact::Unset,
        Fact::Unknown(needs) => Fact::Unknown(needs.clone()),
    };
    if directory.is_unknown() {
        // The data directory depends on an object that is not fetched yet. Look up the mounted claims now, so that they
        // are fetched in the same round of look-ups.
        for (_, name) in &mounts {
            drop(volumes.read_volume_source(name));
        }
    }
    let mut missed = Vec::new();
    if volume.is_unset() {
        for (at, name) in mounts {
            if let Some(VolumeSource::ClaimTemplate(_) | VolumeSource::Claim(_, _)) = volumes.read_volume_source(name) {
                missed.push(at);
            }
        }
    }
    let obstacle = find_why_directory_is_unwritable(startup, &directory, &volume);
    Storage { directory, volume, missed, obstacle }
}

/// Returns the volume from which a server loads its data at startup, given its data directory.
fn find_data_volume(
    volumes: &VolumeReader,
    directory: &str,
    server_config: &ServerConfigWithExecutionPaths,
) -> Fact<Volume> {
    let has_aof = matches!(server_config.config.persistence.value(), Some(Persistence::Aof | Persistence::Both));
    let candidates = [
        // Since Redis 7, append-only files have their own folder, and the server ignores an RDB snapshot beside that
        // folder.
        has_aof.then(|| format!("{directory}/appendonlydir")),
        Some(directory.to_owned()),
    ];
    let candidate_volumes = candidates.iter().flatten().map(|directory| volumes.find_volume_containing(directory));
    candidate_volumes.into_iter().find(|volume| !volume.is_unset()).unwrap_or(Fact::Unset)
}

/// Describes a command of a start script whose effect on files is unknown; `None` if there is none. Such a command may
/// have made the data directory a symlink.
fn find_script_step_with_unknown_effect_on_files<'s>(startup: &'s Startup) -> Option<&'s Needs> {
    startup.process.start_commands.iter().find_map(|command| command.files.reason_why_any_file_may_have_changed())
}

/// Lists the mounts that a server could write its data set to, each as its JSON pointer and its volume's name.
fn list_pointer_and_volume_name_of_writable_mounts<'a>(
    startup: &Startup<'a>,
    volumes: &VolumeReader,
) -> Vec<(Pointer, &'a str)> {
    let mut mounts = Vec::new();
    for (index, mount) in array_at(startup.container, "/volumeMounts").iter().enumerate() {
        let name = text_at(mount, "/name");
        if mount.get("readOnly") != Some(&Value::Bool(true))
            && volumes.is_not_config_map_secret_downward_or_projected(name)
        {
            mounts.push((startup.at.join("volumeMounts").key(index), name));
        }
    }
    mounts
}

impl Workload {
    /// Returns true if a workload's Pods mount the named claim, either through a volume or through a claim template.
    #[must_use]
    pub(crate) fn mounts_claim(object: &Value, claim: &str) -> bool {
        let pod = if text_at(object, "/kind") == "Pod" { "" } else { "/spec/template" };
        let volumes = array_at(object, &format!("{pod}/spec/volumes"));
        let set = text_at(object, "/metadata/name");
        let templates = array_at(object, "/spec/volumeClaimTemplates");
        volumes.iter().any(|volume| text_at(volume, "/persistentVolumeClaim/claimName") == claim)
            || templates
                .iter()
                .any(|template| parse_pod_ordinal_from_claim(claim, text_at(template, "/metadata/name"), set).is_some())
    }
}

/// Returns the Pod's ordinal from a claim name of the form `<template>-<StatefulSet>-<ordinal>`, such as 0 for
/// `data-cart-0`; `None` for any other name.
fn parse_pod_ordinal_from_claim(claim_name: &str, template_name: &str, stateful_set_name: &str) -> Option<u32> {
    let ordinal = claim_name.strip_prefix(template_name)?.strip_prefix('-')?;
    ordinal.strip_prefix(stateful_set_name)?.strip_prefix('-')?.parse().ok()
}
