//! What images and charts do on their own, one file a flavour. A new one is a file here and a line in [`FLAVOURS`].
//!
//! Each question is put to all flavours, and the first answer counts: a mirror may keep an image's scripts and files under
//! another name. Only the name of a workload's flavour is that of the first which says that it is its own.

mod bitnami;
mod bitnami_cluster;
mod bitnami_library;
mod bitnami_start;
pub(super) mod dragonfly;
mod facts;
mod harbor;
mod official;
mod plain;
mod sclorg;
mod script;
mod stack;
/// Returns true for a data directory or a configuration file that these images have without anybody naming it.
pub(crate) fn is_path_of_image(path: &str) -> bool {
    const PATHS: [&str; 10] = [
        "/bitnami/keydb/data",
        "/bitnami/redis/data",
        "/bitnami/valkey/data",
        "/etc/keydb/keydb.conf",
        "/etc/redis.conf",
        "/etc/redis/redis.conf",
        "/etc/valkey/valkey.conf",
        "/redis-stack.conf",
        "/var/lib/redis",
        "/var/lib/redis-stack",
    ];
    PATHS.contains(&path)
}

#[cfg(test)]
mod tests;
pub(crate) mod variable;

use std::fmt;

use serde_json::Value;

use self::facts::FlavourFacts;
pub(crate) use self::official::{changes_user_blindly, keeps_capability, starts_as_root};
pub(crate) use self::plain::runs_start_script as runs_server_script;
use self::variable::FlagsVariable;
use super::charts;
use super::role::Role;
use super::start::Startup;
use super::start::entrypoint::Process;
use super::start::images::Images;
use super::start::way::WayFiles;
use super::topology::Topology;
use crate::kubernetes::{list, text};
use crate::redis::is_official_image;
use crate::shell::{Known, Shape, Text};

/// All flavours. The last one takes what no other does.
const FLAVOURS: [&dyn FlavourFacts; 6] = [
    &dragonfly::Dragonfly,
    &bitnami::Bitnami,
    &bitnami_cluster::BitnamiCluster,
    &official::Official,
    &script::Script,
    &plain::Plain,
];

/// Who made a manifest, as far as its shape tells.
#[derive(Clone, Copy)]
pub struct Flavour(&'static dyn FlavourFacts);

impl Flavour {
    /// All of them.
    pub fn all() -> impl Iterator<Item = Self> {
        FLAVOURS.into_iter().map(Self)
    }

    /// The one of this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::all().find(|flavour| flavour.name() == name)
    }

    /// The flavour of a server or Sentinel container; without one, that of anything else.
    pub(crate) fn of_container(start: Option<&Startup>) -> Self {
        let plain = Self(&plain::Plain);
        let Some(start) = start else { return plain };
        Self::all().find(|flavour| flavour.0.is_it(start.container, &start.process)).unwrap_or(plain)
    }

    /// The name in the model's JSON and in policies.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.0.name()
    }

    /// What it is, in a sentence.
    #[must_use]
    pub fn summary(self) -> &'static str {
        self.0.summary()
    }

    /// The part of the chart's values that speaks of a container, by the workload that the chart made; nothing where it is
    /// no chart that we know.
    #[must_use]
    pub fn values_section(self, object: &Value, container: &str) -> Option<&'static str> {
        charts::whole_fields_section(object, container)
    }
}

impl PartialEq for Flavour {
    fn eq(&self, other: &Self) -> bool {
        self.name() == other.name()
    }
}

impl Eq for Flavour {}

impl fmt::Debug for Flavour {
    fn fmt(&self, formatter: &mut fmt::Formatter) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

/// The role of an image that is given nothing, options, or a configuration file.
pub(crate) fn role_of_image(image: &str) -> Option<Role> {
    FLAVOURS.iter().find_map(|flavour| flavour.role_of_image(image))
}

/// Whether an image is a public image of a server or Sentinel whose start is known, or a mirror that keeps its path.
pub(crate) fn is_known_image(image: &str) -> bool {
    let has_known_maker =
        is_official_image(image) || bitnami_start::is_image(image) || default_command(image).is_some();
    has_known_maker && role_of_image(image).is_some()
}

/// The image's default command, where the container runs it and `args` have to repeat it before an option.
pub(crate) fn running_default_command(start: &Startup) -> Option<&'static [&'static str]> {
    let is_bare = ["/command", "/args"].iter().all(|field| list(start.container, field).is_empty());
    default_command(text(start.container, "/image")).filter(|_| is_bare)
}

fn default_command(image: &str) -> Option<&'static [&'static str]> {
    FLAVOURS.iter().find_map(|flavour| flavour.default_command(image))
}

/// What a start script of an image's runs, by the script's path.
pub(crate) fn role_of_script(path: &str) -> Option<Role> {
    FLAVOURS.iter().find_map(|flavour| flavour.role_of_script(path))
}

/// Whether an image's start script makes the whole command line, whatever the manifest says behind it.
pub(crate) fn makes_command_line(process: &Process) -> bool {
    FLAVOURS.iter().any(|flavour| flavour.makes_command_line(process))
}

/// The environment variable whose words the entrypoint appends to the command line.
pub(crate) fn flags_variable(container: &Value, process: &Process) -> Option<FlagsVariable> {
    FLAVOURS.iter().find_map(|flavour| flavour.flags_variable(container, process))
}

/// A variable for further flags that this image may not read.
pub(crate) fn doubtful_flags_variable(start: &Startup) -> Option<&'static str> {
    FLAVOURS.iter().find_map(|flavour| flavour.doubtful_flags_variable(start))
}

/// What the image gives a server or Sentinel where the manifest gives no words.
pub(crate) fn own_words(start: &Startup, files: &WayFiles, is_sentinel: bool) -> Vec<String> {
    FLAVOURS.iter().find_map(|flavour| flavour.own_words(start, files, is_sentinel)).unwrap_or_default()
}

/// The file that an image's default command names, which `args` would take from the server.
pub(crate) fn default_file(image: &str) -> Option<&'static str> {
    FLAVOURS.iter().find_map(|flavour| flavour.default_file(image))
}

/// Whether the entrypoint turns the append-only file on where nobody says anything of it.
pub(crate) fn appends_by_default(start: &Startup) -> bool {
    FLAVOURS.iter().any(|flavour| flavour.appends_by_default(start))
}

/// Whether the configuration that the image brings has no save points.
pub(crate) fn has_snapshots_off(start: &Startup) -> bool {
    FLAVOURS.iter().any(|flavour| flavour.has_snapshots_off(start))
}

/// What all flavours together know of images.
pub(crate) struct Flavours;

impl Images for Flavours {
    fn working_directory(&self, image: &str) -> Option<&'static str> {
        FLAVOURS.iter().find_map(|flavour| flavour.working_directory(image))
    }

    fn replaced_start(&self, image: &str) -> Option<&'static str> {
        FLAVOURS.iter().find_map(|flavour| flavour.replaced_start(image))
    }

    fn directives_of_file(&self, image: &str, path: &str) -> Option<&'static str> {
        FLAVOURS.iter().find_map(|flavour| flavour.directives_of_file(image, path))
    }

    fn is_known(&self, container: &Value) -> bool {
        let image = crate::kubernetes::text(container, "/image");
        !crate::redis::Server::of_image(image).may_bake_configuration()
            || bitnami_start::is_of_bitnami(container)
            || matches!(super::image::image_name(image), "busybox" | "alpine" | "debian" | "ubuntu" | "bash")
    }

    fn lacks(&self, image: &str, path: &str) -> bool {
        FLAVOURS.iter().any(|flavour| flavour.lacks(image, path))
    }

    fn is_fresh_folder(&self, container: &Value, path: &str) -> bool {
        FLAVOURS.iter().any(|flavour| flavour.is_fresh_folder(container, path))
    }

    fn lacks_variable(&self, image: &str, name: &str) -> bool {
        FLAVOURS.iter().any(|flavour| flavour.lacks_variable(image, name))
    }

    fn shape_of_variable(&self, container: &Value, name: &str) -> Shape {
        FLAVOURS.iter().find_map(|flavour| flavour.shape_of_variable(container, name)).unwrap_or(Shape::Any)
    }

    fn known_command(&self, container: &Value, name: &str, arguments: &[Text]) -> Option<Known> {
        FLAVOURS.iter().find_map(|flavour| flavour.known_command(container, name, arguments))
    }
}

/// Whether it is certain that an image's entrypoint hands options to the server.
pub(crate) fn takes_arguments(image: &str) -> bool {
    FLAVOURS.iter().any(|flavour| flavour.takes_arguments(image))
}

/// The data directory that the entrypoint writes into the configuration which it makes where none is mounted.
pub(crate) fn data_directory(start: &Startup) -> Option<String> {
    FLAVOURS.iter().find_map(|flavour| flavour.data_directory(start))
}

/// The host of the master that the image's start script takes from the environment.
pub(crate) fn master_host(start: &Startup) -> Option<String> {
    FLAVOURS.iter().find_map(|flavour| flavour.master_host(start))
}

/// The user that the entrypoint changes to without taking over a new volume.
pub(crate) fn user_without_volume(start: &Startup) -> Option<i64> {
    FLAVOURS.iter().find_map(|flavour| flavour.user_without_volume(start))
}

/// What the image and the environment say of the topology: of several answers the strongest.
pub(crate) fn topology(start: &Startup) -> Option<Topology> {
    Topology::strongest(FLAVOURS.iter().filter_map(|flavour| flavour.topology(start)))
}
