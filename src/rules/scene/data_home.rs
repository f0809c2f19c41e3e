//! Finds the volume and folder in which a server stores the files that outlive its Pod.

use std::fmt;

use serde_json::Value;

use super::lists::Scene;
use super::mounts::find_mount_containing_path;
use crate::kubernetes::{
    ObjectRef, array_at, json, may_be_same_namespace, strip_defaults_and_normalize_for_comparison, text_at,
};
use crate::rules::scene::transition::Relocation;
use crate::workload::{Container, Fact, clean_absolute_path, clean_path_in_volume, mount_path, path_below, sub_path};

/// The keys of a `volumes` entry that are no persistent source: `name`, and the sources that are deleted with the Pod.
const NON_DURABLE_VOLUME_KEYS: [&str; 8] =
    ["name", "configMap", "secret", "projected", "downwardAPI", "emptyDir", "ephemeral", "image"];

/// A folder on a volume that outlives the Pod.
#[derive(Debug, Clone)]
pub(crate) struct DataLocation {
    pub(crate) volume: DurableVolume,
    /// The folder in the volume, without leading and trailing slashes; `None` if the folder is unknown.
    pub(crate) folder: Option<String>,
}

#[derive(Debug, Clone)]
pub(crate) enum DurableVolume {
    /// A PersistentVolumeClaim; for a claim template, the first Pod's claim. `bound_to` is the claim's `volumeName`, or
    /// empty.
    Claim {
        claim: ObjectRef,
        bound_to: String,
    },
    HostPath(String),
    /// A volume that the Pod spec defines inline for a storage driver, such as NFS.
    Inline {
        name: String,
        source: Value,
    },
}

impl DataLocation {
    pub(crate) fn is_on_same_volume_as(&self, other: &Self) -> bool {
        match (&self.volume, &other.volume) {
            (
                DurableVolume::Claim { claim, bound_to },
                DurableVolume::Claim { claim: other, bound_to: other_bound_to },
            ) => {
                (claim.name == other.name && may_be_same_namespace(&claim.namespace, &other.namespace))
                    || (!bound_to.is_empty() && bound_to == other_bound_to)
            }
            (DurableVolume::HostPath(path), DurableVolume::HostPath(other)) => path == other,
            (DurableVolume::Inline { source, .. }, DurableVolume::Inline { source: other, .. }) => source == other,
            _ => false,
        }
    }

    /// Returns true if the workload may still reach this volume after a move to another namespace or cluster.
    pub(crate) fn may_be_reachable_after_relocation(&self, relocation: Relocation) -> bool {
        match &self.volume {
            DurableVolume::Claim { bound_to, .. } => !bound_to.is_empty() && relocation == Relocation::Namespace,
            DurableVolume::HostPath(_) => relocation == Relocation::Namespace,
            DurableVolume::Inline { .. } => true,
        }
    }

    /// Returns true if both locations are on the same volume, and their folders are equal or unknown.
    pub(crate) fn may_be_same_location_as(&self, other: &Self) -> bool {
        self.is_on_same_volume_as(other)
            && (self.folder == other.folder || self.folder.is_none() || other.folder.is_none())
    }
}

impl fmt::Display for DataLocation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.volume {
            DurableVolume::Claim { claim, .. } => write!(formatter, "claim {}", claim.name),
            DurableVolume::HostPath(path) => write!(formatter, "the node's folder {path}"),
            DurableVolume::Inline { name, .. } => write!(formatter, "volume {name}"),
        }
    }
}

impl Scene<'_> {
    /// Lists the persistent locations that may contain a server's files. If the server's data directory is unknown,
    /// every writable claim counts, and so does a persistent volume with `data` in its mount path.
    pub(crate) fn list_data_locations(&self, server: &Container) -> Vec<DataLocation> {
        let mut locations = Vec::new();
        match server.storage.as_ref().map(|storage| &storage.volume) {
            Some(Fact::Unset) => {}
            Some(Fact::Set(volume)) => {
                // The model may point to `appendonlydir`, which is a subfolder of the server's data directory.
                let folder = volume.folder.trim_end_matches("appendonlydir").trim_matches('/');
                let per_pod = volume.mount.find(self.object()).map_or("", |mount| text_at(mount, "/subPathExpr"));
                let folder = Some(clean_path_in_volume(&format!("{per_pod}/{folder}")).into_owned());
                locations.extend(self.find_durable_volume(&volume.name).map(|volume| DataLocation { volume, folder }));
            }
            _ if let Some(directory) = self.workload().read_running_directory(server) => {
                locations.extend(self.locate_directory(server, directory));
            }
            Some(Fact::Unknown(_)) | None => {
                for mount in array_at(self.container_json(server), "/volumeMounts") {
                    let Some(volume) = self.find_durable_volume(text_at(mount, "/name")) else { continue };
                    let may_hold_data =
                        matches!(volume, DurableVolume::Claim { .. }) || mount_path(mount).contains("data");
                    if may_hold_data && mount["readOnly"] != true {
                        locations.push(DataLocation { volume, folder: None });
                    }
                }
            }
        }
        locations
    }

    fn locate_directory(&self, server: &Container, directory: &str) -> Option<DataLocation> {
        let (_, mount) = find_mount_containing_path(self.container_json(server), directory)?;
        let volume = self.find_durable_volume(text_at(mount, "/name"))?;
        // A `subPathExpr` may give the next Pod another folder.
        let folder = match path_below(&mount_path(mount), directory) {
            Some(rest) if text_at(mount, "/subPathExpr").is_empty() => {
                Some(clean_path_in_volume(&format!("{}/{rest}", sub_path(mount))).into_owned())
            }
            _ => None,
        };
        Some(DataLocation { volume, folder })
    }

    fn find_durable_volume(&self, volume_name: &str) -> Option<DurableVolume> {
        let templates = array_at(self.object(), "/spec/volumeClaimTemplates");
        if let Some(template) = templates.iter().find(|template| text_at(template, "/metadata/name") == volume_name) {
            let first = json::at(self.object(), "/spec/ordinals/start").and_then(Value::as_u64).unwrap_or(0);
            let claim =
                self.claim_ref_in_own_namespace(&format!("{volume_name}-{}-{first}", self.workload().object.name));
            return Some(DurableVolume::Claim { claim, bound_to: text_at(template, "/spec/volumeName").to_owned() });
        }
        let volume =
            array_at(self.pod_spec(), "/volumes").iter().find(|volume| text_at(volume, "/name") == volume_name)?;
        let mut sources = volume.as_object()?.iter();
        let (kind, source) =
            sources.find(|(kind, source)| !NON_DURABLE_VOLUME_KEYS.contains(&kind.as_str()) && !source.is_null())?;
        Some(match kind.as_str() {
            "persistentVolumeClaim" => {
                let claim = self.claim_ref_in_own_namespace(text_at(source, "/claimName"));
                let bound_to =
                    self.inventory().object(&claim).found().map_or("", |claim| text_at(claim, "/spec/volumeName"));
                DurableVolume::Claim { claim, bound_to: bound_to.to_owned() }
            }
            "hostPath" => DurableVolume::HostPath(clean_absolute_path(text_at(source, "/path")).into_owned()),
            _ => DurableVolume::Inline {
                name: volume_name.to_owned(),
                source: strip_defaults_and_normalize_for_comparison(source),
            },
        })
    }

    fn claim_ref_in_own_namespace(&self, claim_name: &str) -> ObjectRef {
        ObjectRef::new("v1", "PersistentVolumeClaim", &self.workload().object.namespace, claim_name)
    }
}
