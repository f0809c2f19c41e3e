//! Simulates the startup of a container. Its `command`, `args` and scripts are run against the known files and
//! variables. That gives the possible start commands of a server, each with its files at that moment. Configuration,
//! storage and topology are then read from these.

use serde_json::Value;

use self::container::ContainerContext;
use self::entrypoint::ContainerProcess;
use self::environment::ContainerEnvironment;
use self::filesystem::{ContainerMounts, MountedFileText, MountedPathContent};
use self::images::{ImageKnowledge, resolve_working_directory};
use self::pod::PodContext;
use self::prepared::PodAfterInit;
use self::sidecar::name_or_command_mentions_sentinel;
use self::way::{FilesAtStart, StartCommand};
use crate::kubernetes::Pointer;
use crate::shell::PathEntry;

pub(crate) mod concurrent_writers;
mod container;
pub(crate) mod entrypoint;
pub(crate) mod environment;
pub(crate) mod filesystem;
mod first_start;
pub(crate) mod images;
mod permissions;
pub(crate) mod pod;
pub(crate) mod pod_scripts;
pub(crate) mod prepared;
mod reinitializer;
pub(crate) mod script_cache;
mod sidecar;
mod transcript;
mod unread_volumes;
mod user;
pub(crate) mod way;

/// The simulated startup of one container, from which its configuration, storage and topology are read.
pub(crate) struct Startup<'a> {
    /// The Pod template that contains the container.
    pub(crate) pod: &'a PodContext<'a>,
    /// The container's JSON, as the manifest declares it.
    pub(crate) container: &'a Value,
    /// The JSON pointer to the container in the workload object.
    pub(crate) at: Pointer,
    /// The container's environment variables, as far as they can be read.
    pub(crate) environment: ContainerEnvironment,
    /// The process that the container runs.
    pub(crate) process: ContainerProcess,
    /// The container's files as the manifest mounts them.
    pub(crate) mounts: ContainerMounts<'a>,
    /// The built-in knowledge about container images.
    images: &'static dyn ImageKnowledge,
}

impl<'a> Startup<'a> {
    /// Returns true if the server can write to `path`; `None` if that depends on the permissions in the image.
    pub(crate) fn can_write_to_path_if_known(&self, path: &str) -> Option<bool> {
        self.mounts.is_path_writable_if_known(path, self.images)
    }

    /// Simulates the startup of the container at the JSON pointer `at`. `after_init` contains the files that init
    /// containers wrote.
    pub(crate) fn simulate_container(
        pod: &'a PodContext<'a>,
        at: Pointer,
        container: &'a Value,
        after_init: &PodAfterInit,
    ) -> Self {
        let images = after_init.images;
        let environment = ContainerEnvironment::from_container(pod, container);
        let mut mounts = ContainerMounts::from_manifest(pod, container, &environment);
        mounts.volumes_of_unread_scripts.clone_from(&after_init.volumes.with_unknown_content);
        if reinitializer::is_sidecar_that_only_reruns_init_container_script(pod, container) {
            let process = ContainerProcess { is_scripted: true, has_command: true, ..ContainerProcess::default() };
            return Self { pod, container, at, environment, process, mounts, images };
        }
        let world = ContainerContext {
            mounts: &mounts,
            environment: &environment,
            directory: resolve_working_directory(container, images),
            ignores_files_of_earlier_starts: name_or_command_mentions_sentinel(container),
            is_init: false,
            images,
        };
        let mut process = if after_init.main_container.as_ref() == Some(&at) {
            simulate_and_retry_if_sentinel_guess_was_wrong(&world, after_init, &at)
        } else {
            let process = pod.run_on_sidecar_budget(
                || simulate_and_retry_if_sentinel_guess_was_wrong(&world, after_init, &at),
                ContainerProcess::estimate_memory_bytes,
            );
            process
                .unwrap_or_else(|| entrypoint::guess_process_of_over_budget_sidecar(&world, &after_init.volumes, &at))
        };
        concurrent_writers::record_changes_by_hooks_probes_and_sidecars(&world, &mut process);
        process.is_unfinished |= pod.meter.is_spent() && process.start_commands.is_empty();
        Self { pod, container, at, environment, process, mounts, images }
    }

    /// Returns the working directory before any script runs: `workingDir`, else the image's default; `None` if unknown.
    pub(crate) fn initial_working_directory(&self) -> Option<&'a str> {
        resolve_working_directory(self.container, self.images)
    }

    /// Returns the files, variables and image against which this container's scripts are simulated.
    pub(crate) fn to_container_context(&self) -> ContainerContext<'_, 'a> {
        ContainerContext {
            mounts: &self.mounts,
            environment: &self.environment,
            directory: self.initial_working_directory(),
            ignores_files_of_earlier_starts: self.process.script_starts_only_sentinels(),
            is_init: false,
            images: self.images,
        }
    }

    /// Returns the text and place of the mounted file, such as a ConfigMap key, from which the file at `path` stems
    /// when `start_command` runs. That is the file itself, or the original that a script copied to `path` and may have
    /// appended to. `None` if there is no such readable file.
    pub(crate) fn read_mounted_source_of_possibly_copied_file(
        &self,
        start_command: &StartCommand,
        path: &str,
    ) -> Option<MountedFileText<'a>> {
        let origin = self.find_mounted_source_path_of_possibly_copied_file(start_command, path)?;
        match self.mounts.look_up_path(&origin) {
            MountedPathContent::File(source) => Some(source),
            MountedPathContent::Missing | MountedPathContent::Folder | MountedPathContent::Unknown(_) => None,
        }
    }

    /// Returns the path of the mounted file from which the file at `path` stems when `start_command` runs, such as a
    /// ConfigMap's redis.conf that a script copied to `path` and may have appended to; `None` if there is none.
    pub(crate) fn find_mounted_source_path_of_possibly_copied_file(
        &self,
        start_command: &StartCommand,
        path: &str,
    ) -> Option<String> {
        let world = self.to_container_context();
        match (FilesAtStart { world: &world, start_command }).look_up_path(path) {
            PathEntry::File(content) => content.origin.as_deref().map(str::to_owned),
            PathEntry::Missing | PathEntry::Folder | PathEntry::Unknown(_) => None,
        }
    }
}

/// Simulates a container's command. The simulation depends on a guess whether the container runs a Sentinel, and is
/// repeated if that guess proves wrong.
fn simulate_and_retry_if_sentinel_guess_was_wrong(
    context: &ContainerContext,
    after_init: &PodAfterInit,
    container_at: &Pointer,
) -> ContainerProcess {
    let process = entrypoint::simulate_entrypoint(context, &after_init.volumes, container_at);
    let keeps_files = process.script_starts_only_sentinels();
    if keeps_files == context.ignores_files_of_earlier_starts {
        return process;
    }
    entrypoint::simulate_entrypoint(
        &ContainerContext { ignores_files_of_earlier_starts: keeps_files, ..*context },
        &after_init.volumes,
        container_at,
    )
}
