//! Simulates the init containers of a Pod, to find the files that they write to its volumes.

use serde_json::Value;

use super::container::ContainerWorld;
use super::entrypoint::CommandLine;
use super::environment::Environment;
use super::filesystem::Mounts;
use super::first_start::{Volumes, follow_first_start, list_made_configuration};
use super::images::{Images, directory_of};
use super::pod::Pod;
use super::pod_scripts::{said_by, scripts_behind};
use super::sidecar::find_main_container;
use super::way::{StartCommand, WayFiles};
use crate::kubernetes::{Pointer, list, member, text};
use crate::shell::{Files, Invocation, Outcome, RunMode, Shared, World};
use crate::workload::assumption::Assumption;

/// The maximum number of init containers. If a Pod has more, none is simulated and its volumes' content is unknown.
const MAX_INIT_CONTAINERS: usize = 16;

/// The state of a Pod after its init containers have run, from which each container's startup is simulated.
pub(crate) struct Prepared {
    /// The files that init containers wrote to the Pod's volumes.
    pub(super) volumes: Volumes,
    /// The container whose scripts are charged to the Pod's own budget.
    pub(super) main: Option<Pointer>,
    /// The built-in knowledge about container images.
    pub(crate) images: &'static dyn Images,
}

impl Prepared {
    /// Simulates the init containers in order.
    pub(crate) fn of_pod(pod: &Pod, images: &'static dyn Images) -> Self {
        Self { volumes: prepare_volumes(pod, images), main: find_main_container(pod), images }
    }
}

/// Returns the content of the volumes after the last init container has ended.
fn prepare_volumes(pod: &Pod, images: &dyn Images) -> Volumes {
    let containers = list(pod.template, "/spec/initContainers");
    let mut volumes = Volumes::default();
    if containers.len() > MAX_INIT_CONTAINERS {
        volumes.unseen.extend(pod.volumes.keys().chain(pod.claim_templates.keys()).map(|name| (*name).to_owned()));
        return volumes;
    }
    for container in containers {
        if text(container, "/restartPolicy") == "Always" || list(container, "/volumeMounts").is_empty() {
            continue;
        }
        let environment = Environment::read(pod, container);
        let mounts = Mounts::of_manifest(pod, container, &environment);
        let directory = directory_of(container, images);
        let world = ContainerWorld {
            mounts: &mounts,
            environment: &environment,
            directory,
            keeps_files: false,
            is_init: true,
            images,
        };
        run_container(&world, &mut volumes);
    }
    volumes
}

/// Applies one init container's writes to `volumes`. If it can't be simulated, every volume that it can write becomes
/// unknown.
fn run_container(world: &ContainerWorld, volumes: &mut Volumes) {
    let after = follow_container(world, volumes);
    let is_unseen = after.as_ref().is_none_or(|files| files.unknown_changes().is_some());
    if is_unseen && has_configuration(&volumes.files) && is_restore(world) && world.assume(Assumption::Restore) {
        return;
    }
    let mut files = after.unwrap_or_default();
    files.keep_volumes();
    if is_unseen {
        let mounts = list(world.mounts.container, "/volumeMounts").iter();
        let writable = mounts.filter(|mount| member(mount, "readOnly") != Some(&Value::Bool(true)));
        let names: Vec<&str> = writable.map(|mount| text(mount, "/name")).collect();
        if world.meter().work(volumes.files.weight() * (1 + names.len() / 16)) {
            files.keep_others(&volumes.files, &names);
            volumes.unseen.extend(names.into_iter().map(str::to_owned));
        }
    }
    volumes.files = files;
}

/// Returns the files at the end of an init container; `None` if the container can't be simulated.
fn follow_container(world: &ContainerWorld, volumes: &Volumes) -> Option<Shared<Files>> {
    let line = CommandLine::read(world);
    if line.is_for_image() {
        return None;
    }
    let files = volumes.files.clone();
    let mut invocation = Invocation { files, ..Invocation::new(RunMode::Entrypoint, line.words, world.directory) };
    let mut outcome = world.run(&invocation).outcome;
    follow_first_start(world, volumes, &mut invocation, &mut outcome);
    if is_blurred(world, &outcome) {
        invocation.mode = RunMode::EntrypointByPaths;
        let by_paths = world.meter().run_within_part(|| world.run(&invocation).outcome);
        outcome =
            by_paths.filter(|retried| retried.hidden.is_empty() && !is_blurred(world, retried)).unwrap_or(outcome);
    }
    if outcome.hidden.is_empty() { outcome.files } else { None }
}

/// Returns true if a configuration file that a script creates is unknown because the script's branches were merged.
fn is_blurred(world: &ContainerWorld, outcome: &Outcome) -> bool {
    let Some(files) = &outcome.files else { return false };
    let command = StartCommand { files: files.clone(), ..StartCommand::default() };
    list_made_configuration(outcome).any(|path| WayFiles { world, way: &command }.is_blurred_file(path))
}

fn has_configuration(files: &Files) -> bool {
    files.written_in_volumes().any(|file| file.ends_with(".conf"))
}

/// Returns true if a container's command and scripts name a snapshot or an append-only file, and no configuration.
fn is_restore(world: &ContainerWorld) -> bool {
    let pod = world.mounts.pod;
    let command_words = said_by(pod, world.mounts.container);
    let mut texts: Vec<&str> = command_words.iter().map(String::as_str).collect();
    texts.extend(scripts_behind(pod, &command_words).into_iter().map(|(_, script)| script));
    names_any(&texts, &[".rdb", ".aof", "appendonlydir"]) && !names_any(&texts, &[".conf", "maxmemory"])
}

fn names_any(texts: &[&str], needles: &[&str]) -> bool {
    texts.iter().any(|text| needles.iter().any(|needle| text.contains(needle)))
}
