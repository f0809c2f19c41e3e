//! Handles scripts that create a configuration file unless it exists: `test -f /data/redis.conf || cp …`, `cp -n`, or a
//! marker file.
//!
//! Such a script is simulated again as if the files that it creates were absent. That is an assumption, since the
//! volume may contain older files. Init containers and Sentinels need no assumption for an emptyDir, which their
//! [`ContainerContext`] treats as empty.

use super::container::ContainerContext;
use crate::kubernetes::text_at;
use crate::shell::{
    ContainerAtStartup, ContainerCommand, ContainerFiles, CopyOnWrite, PathEntry, ScriptOutcome, base_name,
};
use crate::workload::assumption::ModelAssumption;

/// The content of a Pod's volumes after its init containers have run.
#[derive(Default)]
pub(crate) struct VolumesAfterInit {
    pub(super) files: CopyOnWrite<ContainerFiles>,
    /// The names of the volumes into which an init container may have written anything.
    pub(super) with_unknown_content: Vec<String>,
}

/// Simulates a script again as on the Pod's first start, when the files that it creates don't exist yet. If that
/// reveals the content of a configuration file that was unknown, overwrites `invocation` and `outcome` with the second
/// simulation's command and result, and returns true.
pub(super) fn try_replace_outcome_with_first_start_simulation(
    context: &ContainerContext,
    volumes: &VolumesAfterInit,
    invocation: &mut ContainerCommand,
    outcome: &mut ScriptOutcome,
) -> bool {
    if !context.mounts.pod.assumptions.allows_assumptions() {
        return false;
    }
    let wanted: Vec<&String> = list_config_files_created_if_absent(outcome)
        .filter(|path| {
            !is_file_content_known_at_server_start_or_exit(context, outcome, path)
                && may_be_absent_on_first_start(context, volumes, path)
        })
        .collect();
    if wanted.is_empty() {
        return false;
    }
    let mut first = invocation.clone();
    for path in outcome.created_paths.iter().filter(|path| may_be_absent_on_first_start(context, volumes, path)) {
        first.files.mark_path_missing(path, context);
    }
    let Some(first_outcome) = context.budget_meter().run_within_part(|| context.simulate_command(&first).outcome)
    else {
        return false;
    };
    if first_outcome.unfollowed.len() > outcome.unfollowed.len()
        || !wanted.iter().any(|path| is_file_content_known_at_server_start_or_exit(context, &first_outcome, path))
    {
        return false;
    }
    (*invocation, *outcome) = (first, first_outcome);
    context.record_assumption_if_allowed(ModelAssumption::FirstStart)
}

/// Lists the configuration files that a script creates if they are absent. A Cluster's `nodes.conf` is skipped, since
/// it contains no directives.
pub(super) fn list_config_files_created_if_absent(outcome: &ScriptOutcome) -> impl Iterator<Item = &String> {
    outcome.created_paths.iter().filter(|path| path.ends_with(".conf") && base_name(path) != "nodes.conf")
}

/// Returns true if the content of the file at `path` is known whenever the script starts a server. If the script starts
/// no server, the file is checked when the script exits.
fn is_file_content_known_at_server_start_or_exit(
    context: &ContainerContext,
    outcome: &ScriptOutcome,
    path: &str,
) -> bool {
    let mut ends: Vec<&CopyOnWrite<ContainerFiles>> = outcome.starts.iter().map(|start| &start.files).collect();
    if ends.is_empty() {
        ends.extend(&outcome.files);
    }
    !ends.is_empty() && ends.iter().all(|files| matches!(files.look_up_path(path, context), PathEntry::File(_)))
}

/// Returns true if `path` may be assumed absent on the Pod's first start: it is on a writable volume, and only an
/// earlier start of the Pod could have created it.
fn may_be_absent_on_first_start(context: &ContainerContext, volumes: &VolumesAfterInit, path: &str) -> bool {
    let Some((_, mount, _)) = context.mounts.find_mount_index_json_and_relative_path(path) else { return false };
    // If a server's script looks for a file in an emptyDir that no other container mounts, the file must come from
    // outside the manifest, such as from a container that a webhook injects. So that file can't be assumed absent.
    !context.is_in_read_only_mount(path)
        && !context.mounts.may_be_mount_of_one_file(path)
        && !context.mounts.is_in_unshared_empty_dir(path)
        && !volumes.with_unknown_content.iter().any(|volume| volume == text_at(mount, "/name"))
        && volumes.files.is_path_unchanged_by_scripts(path, context)
        && matches!(context.look_up_path(path), PathEntry::Unknown(_))
}
