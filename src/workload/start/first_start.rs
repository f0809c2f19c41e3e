//! Handles scripts that create a configuration file unless it exists: `test -f /data/redis.conf || cp …`, `cp -n`, or a
//! marker file.
//!
//! Such a script is simulated again as if the files that it creates were absent. That is an assumption, since the
//! volume may contain older files. Init containers and Sentinels need no assumption for an emptyDir, which their
//! [`ContainerContext`] treats as empty.

use super::container::ContainerWorld;
use crate::kubernetes::text;
use crate::shell::{AtPath, Files, Invocation, Outcome, Shared, World, base_name};
use crate::workload::assumption::Assumption;

/// The volumes of a Pod, as init containers left them.
#[derive(Default)]
pub(crate) struct Volumes {
    pub(super) files: Shared<Files>,
    /// The names of the volumes into which an init container may have written anything.
    pub(super) unseen: Vec<String>,
}

/// Simulates a script again as on the Pod's first start. If only that makes a configuration file known, replaces
/// `invocation` and `outcome` with the new ones and returns true.
pub(super) fn follow_first_start(
    world: &ContainerWorld,
    volumes: &Volumes,
    invocation: &mut Invocation,
    outcome: &mut Outcome,
) -> bool {
    if !world.mounts.pod.assumptions.are_allowed() {
        return false;
    }
    let wanted: Vec<&String> = list_made_configuration(outcome)
        .filter(|path| !is_read(world, outcome, path) && may_lack(world, volumes, path))
        .collect();
    if wanted.is_empty() {
        return false;
    }
    let mut first = invocation.clone();
    for path in outcome.made.iter().filter(|path| may_lack(world, volumes, path)) {
        first.files.lack(path, world);
    }
    let Some(first_outcome) = world.meter().run_within_part(|| world.run(&first).outcome) else { return false };
    if first_outcome.hidden.len() > outcome.hidden.len()
        || !wanted.iter().any(|path| is_read(world, &first_outcome, path))
    {
        return false;
    }
    (*invocation, *outcome) = (first, first_outcome);
    world.assume(Assumption::FirstStart)
}

/// Lists the configuration files that a script creates if they are absent. A Cluster's `nodes.conf` is skipped, since
/// it contains no directives.
pub(super) fn list_made_configuration(outcome: &Outcome) -> impl Iterator<Item = &String> {
    outcome.made.iter().filter(|path| path.ends_with(".conf") && base_name(path) != "nodes.conf")
}

/// Returns true if the file at `path` is known whenever the script starts a server. If the script starts no server, the
/// files at its end are checked.
fn is_read(world: &ContainerWorld, outcome: &Outcome, path: &str) -> bool {
    let mut ends: Vec<&Shared<Files>> = outcome.starts.iter().map(|start| &start.files).collect();
    if ends.is_empty() {
        ends.extend(&outcome.files);
    }
    !ends.is_empty() && ends.iter().all(|files| matches!(files.look(path, world), AtPath::File(_)))
}

/// Returns true if `path` is on a volume, and only an earlier start of the Pod may have created it.
fn may_lack(world: &ContainerWorld, volumes: &Volumes, path: &str) -> bool {
    let Some((_, mount, _)) = world.mounts.mount(path) else { return false };
    // If a server looks for a file in an unshared emptyDir, the file comes from elsewhere, such as an injected
    // container.
    !world.is_given(path)
        && !world.mounts.is_private_volume(path)
        && !volumes.unseen.iter().any(|volume| volume == text(mount, "/name"))
        && volumes.files.is_untouched(path, world)
        && matches!(world.look(path), AtPath::Unknown(_))
}
