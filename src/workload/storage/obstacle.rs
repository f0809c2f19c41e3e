//! Finds the reason why a server can't write its data set to disk.

use serde_json::Value;

use super::{Volume, VolumeSource};
use crate::kubernetes::{list, member, text};
use crate::workload::fact::Fact;
use crate::workload::flavours;
use crate::workload::start::Startup;

/// The reason why a server can't write to its data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Obstacle {
    /// The directory is on a mount that is read-only.
    ReadOnlyMount,
    /// The directory is in the container's root file system, which is read-only. Some runtimes still mount a writable
    /// volume at a path that the image declares as a `VOLUME`.
    ReadOnlyRoot,
    /// The server runs as a non-root user, a new volume belongs to root, and the manifest does not change the owner.
    /// Some storage drivers create world-writable volumes, on which the server still works.
    OwnedByRoot {
        /// The UID that the server runs as.
        user: i64,
    },
}

/// Returns the reason why a server can't write to its data directory; `None` if no reason is known.
pub(super) fn find_obstacle(startup: &Startup, directory: &Fact<String>, volume: &Fact<Volume>) -> Option<Obstacle> {
    let directory = directory.value()?;
    if volume.is_unknown() {
        return None;
    }
    if startup.may_write(directory) == Some(false) {
        return Some(if volume.is_unset() { Obstacle::ReadOnlyRoot } else { Obstacle::ReadOnlyMount });
    }
    let user = startup.mounts.plain_user().or_else(|| user_of_entrypoint(startup, directory))?;
    let volume = volume.value()?;
    let is_claim = matches!(
        volume.source,
        VolumeSource::ClaimTemplate(_) | VolumeSource::Claim(_, _) | VolumeSource::EphemeralClaim(_)
    );
    (is_claim && !is_handed_over(startup, &volume.name)).then_some(Obstacle::OwnedByRoot { user })
}

/// Returns the UID that the image's entrypoint switches to, if the entrypoint leaves the data directory owned by root.
/// That happens only at the root of a volume, which contains `lost+found`.
fn user_of_entrypoint(startup: &Startup, directory: &str) -> Option<i64> {
    let (_, mount, rest) = startup.mounts.mount(directory)?;
    let is_root_of_volume = [rest, text(mount, "/subPath"), text(mount, "/subPathExpr")] == [""; 3];
    if is_root_of_volume { flavours::user_without_volume(startup) } else { None }
}

/// Returns true if the Pod sets `fsGroup`, or if another container mounts the volume and so may change its owner.
fn is_handed_over(startup: &Startup, volume_name: &str) -> bool {
    let spec = member(startup.pod.template, "spec");
    let has_group =
        spec.and_then(|spec| member(member(spec, "securityContext")?, "fsGroup")).is_some_and(|group| !group.is_null());
    let others =
        ["/initContainers", "/containers"].into_iter().flat_map(|at| spec.map_or(&[][..], |spec| list(spec, at)));
    has_group
        || others
            .filter(|other| !std::ptr::eq(*other, startup.container))
            .any(|other| mounts_volume(other, volume_name))
}

fn mounts_volume(container: &Value, volume_name: &str) -> bool {
    list(container, "/volumeMounts").iter().any(|mount| text(mount, "/name") == volume_name)
}
