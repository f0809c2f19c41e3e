//! What keeps a server from writing its data set down.

use serde_json::Value;

use super::{Volume, VolumeSource};
use crate::kubernetes::{list, member, text};
use crate::workload::fact::Fact;
use crate::workload::flavours;
use crate::workload::start::Startup;

/// What keeps a server from writing to its data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Obstacle {
    /// The directory is on a mount that is read-only.
    ReadOnlyMount,
    /// The directory is in the container's own file system, which is read-only. Some runtimes mount a volume of their own where
    /// the image declares one.
    ReadOnlyRoot,
    /// The server runs as this user, a new volume belongs to root, and nothing in the manifest hands it over. Some drivers
    /// make volumes that everybody may write to.
    OwnedByRoot {
        /// The user's number.
        user: i64,
    },
}

/// What keeps a server from writing to this directory on this volume.
pub(super) fn find_obstacle(start: &Startup, directory: &Fact<String>, volume: &Fact<Volume>) -> Option<Obstacle> {
    let directory = directory.value()?;
    if volume.is_unknown() {
        return None;
    }
    if start.may_write(directory) == Some(false) {
        return Some(if volume.is_unset() { Obstacle::ReadOnlyRoot } else { Obstacle::ReadOnlyMount });
    }
    let user = start.mounts.plain_user().or_else(|| user_of_entrypoint(start, directory))?;
    let volume = volume.value()?;
    let is_claim = matches!(
        volume.source,
        VolumeSource::ClaimTemplate(_) | VolumeSource::Claim(_, _) | VolumeSource::EphemeralClaim(_)
    );
    (is_claim && !is_handed_over(start, &volume.name)).then_some(Obstacle::OwnedByRoot { user })
}

/// Returns the user that the image changes to, where it leaves the directory to root: only a volume's root holds `lost+found`.
fn user_of_entrypoint(start: &Startup, directory: &str) -> Option<i64> {
    let (_, mount, rest) = start.mounts.mount(directory)?;
    let is_root_of_volume = [rest, text(mount, "/subPath"), text(mount, "/subPathExpr")] == [""; 3];
    flavours::user_without_volume(start).filter(|_| is_root_of_volume)
}

/// Whether the kubelet gives the volume to a group of the Pod, or another container mounts it, which may change its owner.
fn is_handed_over(start: &Startup, volume: &str) -> bool {
    let spec = member(start.pod.template, "spec");
    let has_group =
        spec.and_then(|spec| member(member(spec, "securityContext")?, "fsGroup")).is_some_and(|group| !group.is_null());
    let others =
        ["/initContainers", "/containers"].into_iter().flat_map(|at| spec.map_or(&[][..], |spec| list(spec, at)));
    has_group || others.filter(|other| !std::ptr::eq(*other, start.container)).any(|other| mounts_volume(other, volume))
}

fn mounts_volume(container: &Value, volume: &str) -> bool {
    list(container, "/volumeMounts").iter().any(|mount| text(mount, "/name") == volume)
}
