//! The built-in behaviour of known images and charts, grouped into flavours. To add a flavour, add a file here and a
//! line in [`FLAVOURS`].
//!
//! Each query tries all flavours and uses the first result, since a mirror may keep an image's scripts and files under
//! another name. A workload's own flavour is the first one that matches its container.

mod bitnami;
mod bitnami_cluster;
mod bitnami_library;
mod bitnami_start;
pub(super) mod dragonfly;
mod facts;
mod harbor;
mod hardened;
mod official;
mod plain;
mod sclorg;
mod script;
mod stack;
/// Returns true if `path` is a default data directory or configuration file of a known image.
pub(crate) fn is_default_data_or_config_path_of_known_image(path: &str) -> bool {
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
pub(crate) use self::hardened::{WrongStart, find_config_file_put_before_options, find_wrong_start};
pub(crate) use self::official::{
    entrypoint_drops_root_without_capability_check, image_starts_as_root, keeps_default_capability,
};
pub(crate) use self::plain::runs_stack_or_sclorg_start_script as runs_server_script;
use self::variable::FlagsVariable;
use super::role::Role;
use super::start::Startup;
use super::start::entrypoint::ContainerProcess;
use super::start::images::ImageKnowledge;
use super::start::way::FilesAtStart;
use super::topology::Topology;
use crate::kubernetes::{array_at, text_at};
use crate::redis::is_official_image;
use crate::shell::{ImageCommandBehaviour, PartialText, TextShape};

/// All flavours, in the order in which they are tried. The last flavour matches every container.
const FLAVOURS: [&dyn FlavourFacts; 6] = [
    &dragonfly::DragonflyFlavour,
    &bitnami::Bitnami,
    &bitnami_cluster::BitnamiCluster,
    &official::Official,
    &script::ScriptFlavour,
    &plain::Plain,
];

/// The family of images or charts that a workload belongs to, such as Bitnami's or the official images.
#[derive(Clone, Copy)]
pub(crate) struct Flavour(&'static dyn FlavourFacts);

impl Flavour {
    /// Lists all flavours.
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        FLAVOURS.into_iter().map(Self)
    }

    /// Returns the flavour with this name; `None` if there is none.
    #[must_use]
    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::all().find(|flavour| flavour.name() == name)
    }

    /// Returns the flavour of a server or Sentinel container, or the flavour `plain` if there is no such container.
    pub(crate) fn detect_from_server_startup(start: Option<&Startup>) -> Self {
        let plain = Self(&plain::Plain);
        let Some(start) = start else { return plain };
        Self::all().find(|flavour| flavour.0.matches_container(start.container, &start.process)).unwrap_or(plain)
    }

    /// Returns the flavour's name in the model's JSON and in policies.
    #[must_use]
    pub(crate) fn name(self) -> &'static str {
        self.0.name()
    }

    /// Returns a one-sentence description of the flavour.
    #[must_use]
    pub(crate) fn summary(self) -> &'static str {
        self.0.one_sentence_description()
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

/// Returns the role, such as server or Sentinel, of a container that runs `image` without arguments, or with only
/// options or a configuration file; `None` for an unknown image.
pub(crate) fn default_role_of_image(image: &str) -> Option<Role> {
    FLAVOURS.iter().find_map(|flavour| flavour.default_role_of_image(image))
}

/// Returns true for a public server or Sentinel image whose startup Plimsoll models, or a mirror that keeps its path.
pub(crate) fn is_known_server_or_sentinel_image(image: &str) -> bool {
    let has_known_publisher = is_official_image(image)
        || bitnami_start::is_bitnami_image(image)
        || crate::redis::HardenedImage::identify(image).is_some()
        || find_default_command_that_args_must_repeat(image).is_some();
    has_known_publisher && default_role_of_image(image).is_some()
}

/// Returns the image's default command; `None` if it is unknown or the container sets `command` or `args`. To add an
/// option, `args` must first repeat that command.
pub(crate) fn find_image_command_unless_overridden(start: &Startup) -> Option<&'static [&'static str]> {
    let is_bare = ["/command", "/args"].iter().all(|field| array_at(start.container, field).is_empty());
    if !is_bare {
        return None;
    }
    hardened::find_command_for_mounted_config(start)
        .or_else(|| find_default_command_that_args_must_repeat(text_at(start.container, "/image")))
}

fn find_default_command_that_args_must_repeat(image: &str) -> Option<&'static [&'static str]> {
    FLAVOURS.iter().find_map(|flavour| flavour.find_default_command_that_args_must_repeat(image))
}

/// Returns the container role, server or Sentinel, of the process that an image's start script runs; `None` for an
/// unknown script.
pub(crate) fn role_started_by_image_script(script_path: &str) -> Option<Role> {
    FLAVOURS.iter().find_map(|flavour| flavour.role_started_by_image_script(script_path))
}

/// Returns true if the process runs an image's start script that builds the server's command line itself.
pub(crate) fn image_script_builds_command_line(process: &ContainerProcess) -> bool {
    FLAVOURS.iter().any(|flavour| flavour.image_script_builds_command_line(process))
}

/// Returns the environment variable whose value the image's entrypoint appends to the server's command line.
pub(crate) fn find_extra_flags_env_variable(container: &Value, process: &ContainerProcess) -> Option<FlagsVariable> {
    FLAVOURS.iter().find_map(|flavour| flavour.find_extra_flags_env_variable(container, process))
}

/// Returns the name of the environment variable for extra server options, if this version or build of the image may
/// ignore it; otherwise `None`.
pub(crate) fn find_flags_variable_the_image_may_ignore(start: &Startup) -> Option<&'static str> {
    FLAVOURS.iter().find_map(|flavour| flavour.find_flags_variable_the_image_may_ignore(start))
}

/// Returns the arguments that the image gives a server or Sentinel if the manifest has none.
pub(crate) fn list_image_default_arguments(start: &Startup, files: &FilesAtStart, is_sentinel: bool) -> Vec<String> {
    FLAVOURS
        .iter()
        .find_map(|flavour| flavour.list_image_default_arguments(start, files, is_sentinel))
        .unwrap_or_default()
}

/// Returns the path of the configuration file that an image's default command passes to the server; `None` if no such
/// file is known. Setting `args` would drop that file.
pub(crate) fn find_config_path_in_image_default_command(image: &str) -> Option<&'static str> {
    FLAVOURS.iter().find_map(|flavour| flavour.find_config_path_in_image_default_command(image))
}

/// Returns true if the image's entrypoint enables the append-only file, and no variable overrides that.
pub(crate) fn enables_aof_by_default(start: &Startup) -> bool {
    FLAVOURS.iter().any(|flavour| flavour.enables_aof_by_default(start))
}

/// Returns true if the image's default configuration has no `save` points, so that the server writes no periodic RDB
/// snapshots.
pub(crate) fn disables_snapshots_by_default(start: &Startup) -> bool {
    FLAVOURS.iter().any(|flavour| flavour.disables_snapshots_by_default(start))
}

/// Provides facts about known images to the interpreter of start scripts, by querying all flavours in order.
pub(crate) struct AllFlavours;

impl ImageKnowledge for AllFlavours {
    fn default_working_directory(&self, image: &str) -> Option<&'static str> {
        FLAVOURS.iter().find_map(|flavour| flavour.default_working_directory(image))
    }

    fn describe_missing_input_if_args_skip_start_script(&self, image: &str) -> Option<&'static str> {
        FLAVOURS.iter().find_map(|flavour| flavour.describe_needs_if_args_replace_start_script(image))
    }

    fn redis_conf_text_bundled_in_image(&self, image: &str, path: &str) -> Option<&'static str> {
        FLAVOURS.iter().find_map(|flavour| flavour.find_redis_conf_excerpt_of_file_in_image(image, path))
    }

    fn knows_all_config_and_variables_of_image(&self, container: &Value) -> bool {
        let image = crate::kubernetes::text_at(container, "/image");
        !crate::redis::Server::of_image(image).may_bake_configuration()
            || bitnami_start::is_bitnami_container(container)
            || matches!(super::image::image_name(image), "busybox" | "alpine" | "debian" | "ubuntu" | "bash")
    }

    fn is_image_known_to_lack_path(&self, image: &str, path: &str) -> bool {
        FLAVOURS.iter().any(|flavour| flavour.image_lacks_path(image, path))
    }

    fn is_in_initially_empty_folder(&self, container: &Value, path: &str) -> bool {
        FLAVOURS.iter().any(|flavour| flavour.is_path_absent_until_startup_writes_it(container, path))
    }

    fn is_image_known_to_lack_variable(&self, image: &str, name: &str) -> bool {
        FLAVOURS.iter().any(|flavour| flavour.image_lacks_variable(image, name))
    }

    fn possible_characters_of_variable(&self, container: &Value, name: &str) -> TextShape {
        FLAVOURS
            .iter()
            .find_map(|flavour| flavour.find_possible_characters_of_script_variable(container, name))
            .unwrap_or(TextShape::Any)
    }

    fn effect_of_image_command(
        &self,
        container: &Value,
        name: &str,
        arguments: &[PartialText],
    ) -> Option<ImageCommandBehaviour> {
        FLAVOURS.iter().find_map(|flavour| flavour.find_effect_of_image_provided_command(container, name, arguments))
    }
}

/// Returns true if the image's entrypoint is known to pass options on to the server.
pub(crate) fn entrypoint_passes_options_to_server(image: &str) -> bool {
    FLAVOURS.iter().any(|flavour| flavour.entrypoint_passes_options_to_server(image))
}

/// Returns the data directory in the configuration that the entrypoint generates if no file is mounted.
pub(crate) fn find_default_data_directory(start: &Startup) -> Option<String> {
    FLAVOURS.iter().find_map(|flavour| flavour.find_default_data_directory(start))
}

/// Returns the host of the master that this server replicates, if the image's start script takes that host from an
/// environment variable; otherwise `None`.
pub(crate) fn find_master_host_in_env(start: &Startup) -> Option<String> {
    FLAVOURS.iter().find_map(|flavour| flavour.find_master_host_in_env(start))
}

/// Returns the user id that the entrypoint switches to, if it does not first make that user the owner of a new volume;
/// otherwise `None`.
pub(crate) fn find_uid_if_entrypoint_skips_volume_chown(start: &Startup) -> Option<i64> {
    FLAVOURS.iter().find_map(|flavour| flavour.find_uid_if_entrypoint_skips_volume_chown(start))
}

/// Returns the topology that the image and the environment variables indicate; `None` if they indicate none. If
/// flavours disagree, the order of precedence is Redis Cluster, Sentinel, replication, standalone.
pub(crate) fn infer_topology_from_image_and_env(start: &Startup) -> Option<Topology> {
    Topology::pick_most_complex(FLAVOURS.iter().filter_map(|flavour| flavour.infer_topology_from_image_and_env(start)))
}
