//! Scripts that make a configuration file unless it exists: `test -f /data/redis.conf || cp …`, `cp -n`, a marker file.
//!
//! Such a script is run again without the files that it makes. That is an assumption, since the volume may hold older ones. Init
//! containers and Sentinels need none for an emptyDir: their [`ContainerWorld`] knows that it is empty.

use super::container::ContainerWorld;
use crate::kubernetes::text;
use crate::shell::{AtPath, Files, Invocation, Outcome, Shared, World, base_name};
use crate::workload::assumption::Assumption;

/// The volumes of a Pod, as init containers left them.
#[derive(Default)]
pub(crate) struct Volumes {
    pub(super) files: Shared<Files>,
    /// The names of those into which an init container may have written anything.
    pub(super) unseen: Vec<String>,
}

/// Replaces an invocation and its outcome with those of the first start, if only that shows a configuration file. Returns true
/// if it did.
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
    let Some(found) = world.meter().run_within_part(|| world.run(&first).outcome) else { return false };
    if found.hidden.len() > outcome.hidden.len() || !wanted.iter().any(|path| is_read(world, &found, path)) {
        return false;
    }
    (*invocation, *outcome) = (first, found);
    world.assume(Assumption::FirstStart)
}

/// Lists the configuration files that a script makes. A Cluster node's own file holds no directives.
pub(super) fn list_made_configuration(outcome: &Outcome) -> impl Iterator<Item = &String> {
    outcome.made.iter().filter(|path| path.ends_with(".conf") && base_name(path) != "nodes.conf")
}

/// Returns true if every server that a script starts finds a known file at a path. For a script that starts none, its end counts.
fn is_read(world: &ContainerWorld, outcome: &Outcome, path: &str) -> bool {
    let mut ends: Vec<&Shared<Files>> = outcome.starts.iter().map(|start| &start.files).collect();
    if ends.is_empty() {
        ends.extend(&outcome.files);
    }
    !ends.is_empty() && ends.iter().all(|files| matches!(files.look(path, world), AtPath::File(_)))
}

/// Returns true if a path is on a volume, and only an earlier start may have put something there.
fn may_lack(world: &ContainerWorld, volumes: &Volumes, path: &str) -> bool {
    let Some((_, mount, _)) = world.mounts.mount(path) else { return false };
    // A server that looks for a file in its own emptyDir expects it from elsewhere, such as an injected container.
    !world.is_given(path)
        && !world.mounts.is_private_volume(path)
        && !volumes.unseen.iter().any(|volume| volume == text(mount, "/name"))
        && volumes.files.is_untouched(path, world)
        && matches!(world.look(path), AtPath::Unknown(_))
}
