//! What init containers leave in the volumes of their Pod.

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

/// More init containers than this are not followed.
const MAX_INIT_CONTAINERS: usize = 16;

/// What the containers of a Pod find.
pub(crate) struct Prepared {
    /// What init containers left in its volumes.
    pub(super) volumes: Volumes,
    /// The container whose scripts are charged to the Pod's own budget.
    pub(super) main: Option<Pointer>,
    /// What is known of images.
    pub(crate) images: &'static dyn Images,
}

impl Prepared {
    /// Runs the init containers one after the other.
    pub(crate) fn of_pod(pod: &Pod, images: &'static dyn Images) -> Self {
        Self { volumes: prepare_volumes(pod, images), main: find_main_container(pod), images }
    }
}

/// What is in the volumes when the last init container ends.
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

/// Runs one init container. One that can't be followed may have changed all that it can write.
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

/// Returns the files at the end of an init container; `None` if it can't be followed.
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
        outcome = by_paths.filter(|found| found.hidden.is_empty() && !is_blurred(world, found)).unwrap_or(outcome);
    }
    if outcome.hidden.is_empty() { outcome.files } else { None }
}

/// Returns true if joined branches are why a configuration file that a script makes is unknown.
fn is_blurred(world: &ContainerWorld, outcome: &Outcome) -> bool {
    let Some(files) = &outcome.files else { return false };
    let way = StartCommand { files: files.clone(), ..StartCommand::default() };
    list_made_configuration(outcome).any(|path| WayFiles { world, way: &way }.is_blurred_file(path))
}

fn has_configuration(files: &Files) -> bool {
    files.written_in_volumes().any(|file| file.ends_with(".conf"))
}

/// Returns true if a container's command and scripts name a snapshot or an append-only file, and no configuration.
fn is_restore(world: &ContainerWorld) -> bool {
    let pod = world.mounts.pod;
    let said = said_by(pod, world.mounts.container);
    let mut texts: Vec<&str> = said.iter().map(String::as_str).collect();
    texts.extend(scripts_behind(pod, &said).into_iter().map(|(_, script)| script));
    names_any(&texts, &[".rdb", ".aof", "appendonlydir"]) && !names_any(&texts, &[".conf", "maxmemory"])
}

fn names_any(texts: &[&str], words: &[&str]) -> bool {
    texts.iter().any(|text| words.iter().any(|word| text.contains(word)))
}
