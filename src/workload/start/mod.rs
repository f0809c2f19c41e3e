//! How a container starts, in two steps: the words of its manifest and the scripts behind them are run over what is known,
//! which says in which ways a server may be started and what is in its files then; the readers of configuration, storage
//! and topology go by that.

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

/// How one container starts: what the readers of its configuration, storage and topology go by.
pub(crate) struct Startup<'a> {
    /// The Pod template that it is in.
    pub(crate) pod: &'a Pod<'a>,
    /// The container as declared.
    pub(crate) container: &'a Value,
    /// Where it is.
    pub(crate) at: Pointer,
    /// Its environment, as far as it can be seen.
    pub(crate) environment: Environment,
    /// What it runs.
    pub(crate) process: Process,
    /// Its files as the manifest mounts them.
    pub(crate) mounts: Mounts<'a>,
    /// What is known of images.
    images: &'static dyn Images,
}

impl<'a> Startup<'a> {
    /// Whether the server can change what is at a path; nothing where the image decides who may.
    pub(crate) fn may_write(&self, path: &str) -> Option<bool> {
        self.mounts.is_writable(path, self.images)
    }

    /// Follows the start of a container of `pod` that is at `at`. `prepared` is what init containers left in its volumes.
    pub(crate) fn follow(pod: &'a Pod<'a>, (at, container): (Pointer, &'a Value), prepared: &Prepared) -> Self {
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

    /// The working directory before any script: the manifest's, else the image's; nothing where that is not known.
    pub(crate) fn directory(&self) -> Option<&'a str> {
        directory_of(self.container, self.images)
    }

    /// What its scripts find.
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

    /// The file of an object that a file begins with, in one of its ways to start.
    pub(crate) fn source_of(&self, way: &StartCommand, path: &str) -> Option<Source<'a>> {
        let origin = self.origin_of(way, path)?;
        match self.mounts.find(&origin) {
            Found::File(source) => Some(source),
            Found::Missing | Found::Folder | Found::Unknown(_) => None,
        }
    }

    /// The path of that file.
    pub(crate) fn origin_of(&self, way: &StartCommand, path: &str) -> Option<String> {
        let world = self.world();
        match (WayFiles { world: &world, way }).look(path) {
            AtPath::File(content) => content.origin.as_deref().map(str::to_owned),
            AtPath::Missing | AtPath::Folder | AtPath::Unknown(_) => None,
        }
    }
}

/// Follows a container's command, and once more if it is a Sentinel and did not look like one, or the other way round.
fn follow_process(world: &ContainerWorld, prepared: &Prepared, at: &Pointer) -> Process {
    let process = entrypoint::follow_entrypoint(world, &prepared.volumes, at);
    let keeps_files = process.starts_sentinel();
    if keeps_files == world.keeps_files {
        return process;
    }
    entrypoint::follow_entrypoint(&ContainerWorld { keeps_files, ..*world }, &prepared.volumes, at)
}
