//! Simulates the startup of a container. Its `command`, `args` and scripts are run against the known files and
//! variables. That gives the possible start commands of a server, each with its files at that moment. Configuration,
//! storage and topology are then read from these.

use serde_json::Value;

use self::container::ContainerWorld;
use self::entrypoint::Process;
use self::environment::Environment;
use self::filesystem::{Found, Mounts, Source};
use self::images::{Images, directory_of};
use self::pod::Pod;
use self::prepared::Prepared;
use self::sidecar::says_sentinel;
use self::way::{StartCommand, WayFiles};
use crate::kubernetes::Pointer;
use crate::shell::AtPath;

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
mod user;
pub(crate) mod way;

/// The simulated startup of one container, from which its configuration, storage and topology are read.
pub(crate) struct Startup<'a> {
    /// The Pod template that contains the container.
    pub(crate) pod: &'a Pod<'a>,
    /// The container as declared.
    pub(crate) container: &'a Value,
    /// The container's path in the object.
    pub(crate) at: Pointer,
    /// The container's environment variables, as far as they can be read.
    pub(crate) environment: Environment,
    /// The process that the container runs.
    pub(crate) process: Process,
    /// The container's files as the manifest mounts them.
    pub(crate) mounts: Mounts<'a>,
    /// The built-in knowledge about container images.
    images: &'static dyn Images,
}

impl<'a> Startup<'a> {
    /// Returns true if the server can write to `path`; `None` if that depends on the permissions in the image.
    pub(crate) fn may_write(&self, path: &str) -> Option<bool> {
        self.mounts.is_writable(path, self.images)
    }

    /// Simulates the startup of the container at the path `at`. `prepared` contains the files that init containers
    /// wrote.
    pub(crate) fn follow(pod: &'a Pod<'a>, at: Pointer, container: &'a Value, prepared: &Prepared) -> Self {
        let images = prepared.images;
        let environment = Environment::read(pod, container);
        let mounts = Mounts::of_manifest(pod, container, &environment);
        if reinitializer::is_reinitializer(pod, container) {
            let process = Process { scripted: true, has_command: true, ..Process::default() };
            return Self { pod, container, at, environment, process, mounts, images };
        }
        let world = ContainerWorld {
            mounts: &mounts,
            environment: &environment,
            directory: directory_of(container, images),
            keeps_files: says_sentinel(container),
            is_init: false,
            images,
        };
        let mut process = if prepared.main.as_ref() == Some(&at) {
            follow_process(&world, prepared, &at)
        } else {
            let process = pod.run_apart(|| follow_process(&world, prepared, &at), Process::size);
            process.unwrap_or_else(|| entrypoint::read_too_large(&world, &prepared.volumes, &at))
        };
        concurrent_writers::follow_beside(&world, &mut process);
        process.is_unfinished |= pod.meter.is_spent() && process.ways.is_empty();
        Self { pod, container, at, environment, process, mounts, images }
    }

    /// Returns the working directory before any script runs: `workingDir`, else the image's default; `None` if unknown.
    pub(crate) fn directory(&self) -> Option<&'a str> {
        directory_of(self.container, self.images)
    }

    /// Returns the files, variables and image against which this container's scripts are simulated.
    pub(crate) fn world(&self) -> ContainerWorld<'_, 'a> {
        ContainerWorld {
            mounts: &self.mounts,
            environment: &self.environment,
            directory: self.directory(),
            keeps_files: self.process.starts_sentinel(),
            is_init: false,
            images: self.images,
        }
    }

    /// Returns the mounted file that the file at `path` begins with when `start_command` runs, such as the original of
    /// a copy.
    pub(crate) fn source_of(&self, start_command: &StartCommand, path: &str) -> Option<Source<'a>> {
        let origin = self.origin_of(start_command, path)?;
        match self.mounts.find(&origin) {
            Found::File(source) => Some(source),
            Found::Missing | Found::Folder | Found::Unknown(_) => None,
        }
    }

    /// Returns the path of the mounted file that the file at `path` begins with when `start_command` runs.
    pub(crate) fn origin_of(&self, start_command: &StartCommand, path: &str) -> Option<String> {
        let world = self.world();
        match (WayFiles { world: &world, start_command }).look(path) {
            AtPath::File(content) => content.origin.as_deref().map(str::to_owned),
            AtPath::Missing | AtPath::Folder | AtPath::Unknown(_) => None,
        }
    }
}

/// Simulates a container's command. Repeats the simulation if the first guess, Sentinel or not, proves wrong.
fn follow_process(world: &ContainerWorld, prepared: &Prepared, container_at: &Pointer) -> Process {
    let process = entrypoint::follow_entrypoint(world, &prepared.volumes, container_at);
    let keeps_files = process.starts_sentinel();
    if keeps_files == world.keeps_files {
        return process;
    }
    entrypoint::follow_entrypoint(
        &ContainerWorld { ignores_files_of_earlier_starts: keeps_files, ..*world },
        &prepared.volumes,
        container_at,
    )
}
