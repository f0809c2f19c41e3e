//! Finds the reason why a server can't write its data set to disk.

use serde_json::Value;

use super::{Volume, VolumeSource};
use crate::kubernetes::{array_at, json_member, text_at};
use crate::workload::fact::Fact;
use crate::workload::flavours;
use crate::workload::mount_paths::sub_path;
use crate::workload::start::Startup;

/// The reason why a server can't write to its data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Obstacle {
    /// The server's data directory is on a read-only mount.
    ReadOnlyMount,
    /// The data directory is in the container's root file system, which is read-only. Some runtimes still mount a
    /// writable volume at a path that the image declares as a `VOLUME`.
    ReadOnlyRoot,
    /// The server runs as a non-root user, a new volume belongs to root, and the manifest does not change the owner.
    /// Some storage drivers create world-writable volumes, on which the server still works.
    OwnedByRoot {
        /// The UID that the server runs as.
        user: i64,
    },
}

/// Returns the reason why a server can't write to its data directory; `None` if no reason is known.
pub(super) fn find_why_directory_is_unwritable(
    startup: &Startup,
    directory: &Fact<String>,
    volume: &Fact<Volume>,
) -> Option<Obstacle> {
    let directory = directory.value()?;
    if volume.is_unknown() {
        return None;
    }
    if startup.can_write_to_path_if_known(directory) == Some(false) {
        return Some(if volume.is_unset() { Obstacle::ReadOnlyRoot } else { Obstacle::ReadOnlyMount });
    }
    let user = startup
        .mounts
        .run_as_user_if_set_and_not_root()
        .or_else(|| server_uid_if_entrypoint_skips_chown_of_volume(startup, directory))?;
    let volume = volume.value()?;
    let is_claim = matches!(
        volume.source,
        VolumeSource::ClaimTemplate(_) | VolumeSource::Claim(_, _) | VolumeSource::EphemeralClaim(_)
    );
    (is_claim && !may_fs_group_or_other_container_chown_volume(startup, &volume.name))
        .then_some(Obstacle::OwnedByRoot { user })
}

/// Returns the non-root UID that the image's entrypoint switches to, if the entrypoint leaves the data directory owned
/// by root; `None` otherwise. That happens only if the directory is the top of a volume, which contains `lost+found`.
fn server_uid_if_entrypoint_skips_chown_of_volume(startup: &Startup, directory: &str) -> Option<i64> {
    let (_, mount, rest) = startup.mounts.find_mount_index_json_and_relative_path(directory)?;
    let is_root_of_volume = rest.is_empty() && sub_path(mount).is_empty() && text_at(mount, "/subPathExpr").is_empty();
    if is_root_of_volume { flavours::find_uid_if_entrypoint_skips_volume_chown(startup) } else { None }
}

/// Returns true if the Pod sets `fsGroup`, or if another container mounts the volume and so may change its owner.
fn may_fs_group_or_other_container_chown_volume(startup: &Startup, volume_name: &str) -> bool {
    let spec = json_member(startup.pod.template, "spec");
    let has_group = spec
        .and_then(|spec| json_member(json_member(spec, "securityContext")?, "fsGroup"))
        .is_some_and(|group| !group.is_null());
    let others =
        ["/initContainers", "/containers"].into_iter().flat_map(|at| spec.map_or(&[][..], |spec| array_at(spec, at)));
    has_group
        || others
            .filter(|other| !std::ptr::eq(*other, startup.container))
            .any(|other| mounts_volume(other, volume_name))
}

fn mounts_volume(container: &Value, volume_name: &str) -> bool {
    array_at(container, "/volumeMounts").iter().any(|mount| text_at(mount, "/name") == volume_name)
}
