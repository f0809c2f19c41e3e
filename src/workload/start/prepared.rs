//! Simulates the init containers of a Pod, to find the files that they write to its volumes.

use serde_json::Value;

use super::container::ContainerContext;
use super::entrypoint::CommandLine;
use super::environment::ContainerEnvironment;
use super::filesystem::ContainerMounts;
use super::first_start::{
    VolumesAfterInit, list_config_files_created_if_absent, try_replace_outcome_with_first_start_simulation,
};
use super::images::{ImageKnowledge, resolve_working_directory};
use super::pod::PodContext;
use super::pod_scripts::{list_name_and_text_of_called_scripts, read_command_and_args};
use super::sidecar::guess_server_container;
use super::way::{FilesAtStart, StartCommand};
use crate::kubernetes::{Pointer, array_at, json_member, text_at};
use crate::shell::{ContainerAtStartup, ContainerCommand, ContainerFiles, CopyOnWrite, RunMode, ScriptOutcome};
use crate::workload::assumption::ModelAssumption;

/// The maximum number of init containers that are simulated. If a Pod has more, none is simulated and its volumes'
/// content is unknown.
const MAX_INIT_CONTAINERS: usize = 16;

/// The state of a Pod after its init containers have run, from which each container's startup is simulated.
pub(crate) struct PodAfterInit {
    /// The files that init containers wrote to the Pod's volumes.
    pub(super) volumes: VolumesAfterInit,
    /// The JSON pointer to the container that probably runs the server. Its scripts are charged to the Pod's own
    /// budget, and the others' to a separate sidecar budget.
    pub(super) main_container: Option<Pointer>,
    /// The built-in knowledge about container images.
    pub(crate) images: &'static dyn ImageKnowledge,
}

impl PodAfterInit {
    /// Simulates a Pod's init containers in order, and returns the resulting state of its volumes.
    pub(crate) fn simulate_init_containers(pod: &PodContext, images: &'static dyn ImageKnowledge) -> Self {
        Self { volumes: simulate_volumes_after_init(pod, images), main_container: guess_server_container(pod), images }
    }
}

/// Returns the content of the volumes after the last init container has ended.
fn simulate_volumes_after_init(pod: &PodContext, images: &dyn ImageKnowledge) -> VolumesAfterInit {
    let containers = array_at(pod.template, "/spec/initContainers");
    let mut volumes = VolumesAfterInit::default();
    if containers.len() > MAX_INIT_CONTAINERS {
        volumes
            .with_unknown_content
            .extend(pod.volumes.keys().chain(pod.claim_templates.keys()).map(|name| (*name).to_owned()));
        return volumes;
    }
    for container in containers {
        // A container that only waits for the master often runs the longest script.
        let can_write = array_at(container, "/volumeMounts").iter().any(|mount| mount["readOnly"] != true);
        if text_at(container, "/restartPolicy") == "Always" || !can_write {
            continue;
        }
        let environment = ContainerEnvironment::from_container(pod, container);
        let mut mounts = ContainerMounts::from_manifest(pod, container, &environment);
        mounts.volumes_of_unread_scripts.clone_from(&volumes.with_unknown_content);
        let directory = resolve_working_directory(container, images);
        let world = ContainerContext {
            mounts: &mounts,
            environment: &environment,
            directory,
            ignores_files_of_earlier_starts: false,
            is_init: true,
            images,
        };
        apply_init_container_writes_to_volumes(&world, &mut volumes);
    }
    volumes
}

/// Applies one init container's writes to `volumes`. If it can't be simulated, every volume that it can write becomes
/// unknown.
fn apply_init_container_writes_to_volumes(context: &ContainerContext, volumes: &mut VolumesAfterInit) {
    let after = simulate_files_after_init_container(context, volumes);
    let is_unseen = after.as_ref().is_none_or(|files| files.reason_why_any_file_may_have_changed().is_some());
    if is_unseen
        && has_conf_file_written_to_volume(&volumes.files)
        && looks_like_backup_restore_without_config_change(context)
        && context.record_assumption_if_allowed(ModelAssumption::RestoreKeepsConfig)
    {
        return;
    }
    let mut files = after.unwrap_or_default();
    files.discard_changes_outside_volumes();
    if is_unseen {
        let mounts = array_at(context.mounts.container, "/volumeMounts").iter();
        let writable = mounts.filter(|mount| json_member(mount, "readOnly") != Some(&Value::Bool(true)));
        let names: Vec<&str> = writable.map(|mount| text_at(mount, "/name")).collect();
        if context.budget_meter().work(volumes.files.clone_size_in_bytes() * (1 + names.len() / 16)) {
            files.copy_earlier_changes_in_unmounted_volumes(&volumes.files, &names);
            volumes.with_unknown_content.extend(names.into_iter().map(str::to_owned));
        }
    }
    volumes.files = files;
}

/// Returns the files at the end of an init container; `None` if the container can't be simulated.
fn simulate_files_after_init_container(
    context: &ContainerContext,
    volumes: &VolumesAfterInit,
) -> Option<CopyOnWrite<ContainerFiles>> {
    let line = CommandLine::read_with_env_references_expanded(context);
    if line.has_only_server_args_for_image_entrypoint() {
        return None;
    }
    let files = volumes.files.clone();
    let mut invocation =
        ContainerCommand { files, ..ContainerCommand::new(RunMode::Entrypoint, line.words, context.directory) };
    let mut outcome = context.simulate_command(&invocation).outcome;
    try_replace_outcome_with_first_start_simulation(context, volumes, &mut invocation, &mut outcome);
    if is_created_config_unknown_due_to_script_branches(context, &outcome) {
        invocation.mode = RunMode::EntrypointWithSeparatePaths;
        let by_paths = context.budget_meter().run_within_part(|| context.simulate_command(&invocation).outcome);
        outcome = by_paths
            .filter(|retried| {
                retried.unfollowed.is_empty() && !is_created_config_unknown_due_to_script_branches(context, retried)
            })
            .unwrap_or(outcome);
    }
    if outcome.unfollowed.is_empty() { outcome.files } else { None }
}

/// Returns true if the content of a configuration file that a script creates is unknown because it depends on which
/// branches the script takes.
fn is_created_config_unknown_due_to_script_branches(context: &ContainerContext, outcome: &ScriptOutcome) -> bool {
    let Some(files) = &outcome.files else { return false };
    let command = StartCommand { files: files.clone(), ..StartCommand::default() };
    list_config_files_created_if_absent(outcome).any(|path| {
        FilesAtStart { world: context, start_command: &command }.is_file_unknown_due_to_script_branches(path)
    })
}

fn has_conf_file_written_to_volume(files: &ContainerFiles) -> bool {
    files.list_written_volume_files().any(|file| file.ends_with(".conf"))
}

/// Returns true if an init container seems to only restore a backup: its command and scripts mention an RDB or
/// append-only file, but neither `.conf` nor `maxmemory`.
fn looks_like_backup_restore_without_config_change(context: &ContainerContext) -> bool {
    let pod = context.mounts.pod;
    let command_words = read_command_and_args(pod, context.mounts.container);
    let mut texts: Vec<&str> = command_words.iter().map(String::as_str).collect();
    texts.extend(list_name_and_text_of_called_scripts(pod, &command_words).into_iter().map(|(_, script)| script));
    any_text_contains_any(&texts, &[".rdb", ".aof", "appendonlydir"])
        && !any_text_contains_any(&texts, &[".conf", "maxmemory"])
}

fn any_text_contains_any(texts: &[&str], needles: &[&str]) -> bool {
    texts.iter().any(|text| needles.iter().any(|needle| text.contains(needle)))
}
