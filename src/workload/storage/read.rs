//! Derives the storage of a server's data set from its startup and configuration.

use serde_json::Value;

use super::directory::read_directory;
use super::obstacle::find_obstacle;
use super::volumes::Volumes;
use super::{Storage, Volume, VolumeSource};
use crate::kubernetes::{Pointer, list, text};
use crate::needs::Needs;
use crate::workload::config::Persistence;
use crate::workload::config::read::Read;
use crate::workload::fact::Fact;
use crate::workload::model::Workload;
use crate::workload::start::Startup;

/// Reads the storage of one server container. `reading` is the configuration that the server loads.
pub(crate) fn read_storage(startup: &Startup, reading: &Read) -> Storage {
    let volumes = Volumes { startup };
    let mounts = data_mounts(startup, &volumes);
    let directory = read_directory(startup, reading);
    // Read-only mounts count here too: a directory on a read-only claim is not in the container's root file system.
    let mounted = list(startup.container, "/volumeMounts").iter();
    let has_volumes = mounted.map(|mount| text(mount, "/name")).any(|name| volumes.may_hold_data(name));
    let volume = match &directory {
        _ if !has_volumes => Fact::Unset,
        Fact::Set(directory) => match (find_volume(&volumes, directory, reading), unknown_changes(startup)) {
            (Fact::Unset, Some(change)) => {
                Fact::Unknown(Needs::thing("the directory that {} is after {}").with(directory).with(change))
            }
            (volume, _) => volume,
        },
        Fact::Unset => Fact::Unset,
        Fact::Unknown(needs) => Fact::Unknown(needs.clone()),
    };
    if directory.is_unknown() {
        // Request the claims now, with the object that the directory depends on, to save a round of look-ups.
        for (_, name) in &mounts {
            drop(volumes.read_source(name));
        }
    }
    let mut missed = Vec::new();
    if volume.is_unset() {
        for (at, name) in mounts {
            if let Some(VolumeSource::ClaimTemplate(_) | VolumeSource::Claim(_, _)) = volumes.read_source(name) {
                missed.push(at);
            }
        }
    }
    let obstacle = find_obstacle(startup, &directory, &volume);
    Storage { directory, volume, missed, obstacle }
}

/// Returns the volume from which a server loads its data at startup, given its data directory.
fn find_volume(volumes: &Volumes, directory: &str, reading: &Read) -> Fact<Volume> {
    let has_aof = matches!(reading.config.persistence.value(), Some(Persistence::Aof | Persistence::Both));
    let candidates = [
        // Since Redis 7, append-only files have their own folder, and the server ignores an RDB snapshot beside that
        // folder.
        has_aof.then(|| format!("{directory}/appendonlydir")),
        Some(directory.to_owned()),
        // `/var/run` is a symlink to `/run` in all images.
        directory.strip_prefix("/var/run").map(|rest| format!("/run{rest}")),
    ];
    let candidate_volumes = candidates.iter().flatten().map(|directory| volumes.volume_of(directory));
    candidate_volumes.into_iter().find(|volume| !volume.is_unset()).unwrap_or(Fact::Unset)
}

/// Returns a step of a start script whose effect on files is unknown. It may have made the data directory a symlink.
fn unknown_changes<'s>(startup: &'s Startup) -> Option<&'s Needs> {
    startup.process.ways.iter().find_map(|command| command.files.unknown_changes())
}

/// Lists the mounts that a server could write its data set to, each as its path in the object and its volume's name.
fn data_mounts<'a>(startup: &Startup<'a>, volumes: &Volumes) -> Vec<(Pointer, &'a str)> {
    let mut mounts = Vec::new();
    for (index, mount) in list(startup.container, "/volumeMounts").iter().enumerate() {
        let name = text(mount, "/name");
        if mount.get("readOnly") != Some(&Value::Bool(true)) && volumes.may_hold_data(name) {
            mounts.push((startup.at.join("volumeMounts").key(index), name));
        }
    }
    mounts
}

impl Workload {
    /// Returns true if a workload's Pods mount the named claim, either through a volume or through a claim template.
    #[must_use]
    pub fn mounts_claim(object: &Value, claim: &str) -> bool {
        let pod = if text(object, "/kind") == "Pod" { "" } else { "/spec/template" };
        let volumes = list(object, &format!("{pod}/spec/volumes"));
        let set = text(object, "/metadata/name");
        let templates = list(object, "/spec/volumeClaimTemplates");
        volumes.iter().any(|volume| text(volume, "/persistentVolumeClaim/claimName") == claim)
            || templates.iter().any(|template| parse_ordinal(claim, text(template, "/metadata/name"), set).is_some())
    }
}

/// Returns the Pod's ordinal from a claim name of the form `<template>-<set>-<ordinal>`.
fn parse_ordinal(claim_name: &str, template_name: &str, stateful_set_name: &str) -> Option<u32> {
    let ordinal = claim_name.strip_prefix(template_name)?.strip_prefix('-')?;
    ordinal.strip_prefix(stateful_set_name)?.strip_prefix('-')?.parse().ok()
}
