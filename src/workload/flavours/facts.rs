//! The trait that describes a flavour: a family of Redis images and charts that start in the same manner.

use serde_json::Value;

use super::variable::FlagsVariable;
use crate::shell::{ImageCommandBehaviour, PartialText, TextShape};
use crate::workload::role::Role;
use crate::workload::start::Startup;
use crate::workload::start::entrypoint::ContainerProcess;
use crate::workload::start::way::FilesAtStart;
use crate::workload::topology::Topology;

/// The built-in behaviour of one publisher's images and charts. If a method returns `None` or false, the other flavours
/// are tried.
pub(crate) trait FlavourFacts: Sync {
    /// Returns the flavour's name in the model's JSON and in policies.
    fn name(&self) -> &'static str;

    /// Returns a one-sentence description of the flavour, for the schema of policies.
    fn one_sentence_description(&self) -> &'static str;

    /// Returns true if a workload has this flavour when its server or Sentinel runs in `container`.
    fn matches_container(&self, container: &Value, process: &ContainerProcess) -> bool;

    /// Returns the role, such as server or Sentinel, of a container that runs `_image` without arguments, or with only
    /// options or a configuration file; `None` if the image is not of this flavour.
    fn default_role_of_image(&self, _image: &str) -> Option<Role> {
        None
    }

    /// Returns the container role, server or Sentinel, of the process that the image's start script at `_script_path`
    /// runs; `None` if the script is not of this flavour.
    fn role_started_by_image_script(&self, _script_path: &str) -> Option<Role> {
        None
    }

    /// Returns true if the process runs an image's start script that builds the server's command line itself.
    fn image_script_builds_command_line(&self, _process: &ContainerProcess) -> bool {
        false
    }

    /// Returns the environment variable whose value the image's entrypoint appends to the server's command line.
    fn find_extra_flags_env_variable(&self, _container: &Value, _process: &ContainerProcess) -> Option<FlagsVariable> {
        None
    }

    /// If `args` in the manifest would replace this image's start script, as in Redis Stack, returns a phrase for the
    /// user that names what the analysis then lacks; otherwise `None`.
    fn describe_needs_if_args_replace_start_script(&self, _image: &str) -> Option<&'static str> {
        None
    }

    /// Returns the arguments that the image's entrypoint gives a server or Sentinel if the manifest has none: the
    /// configuration file, if one is mounted, and the options that the entrypoint adds or writes into that file.
    fn list_image_default_arguments(
        &self,
        _start: &Startup,
        _files: &FilesAtStart,
        _is_sentinel: bool,
    ) -> Option<Vec<String>> {
        None
    }

    /// Returns the path of the configuration file that an image's default command passes to the server; `None` if no
    /// such file is known. Setting `args` would drop that file.
    fn find_config_path_in_image_default_command(&self, _image: &str) -> Option<&'static str> {
        None
    }

    /// Returns the image's default command, if `args` in the manifest replace it and so have to repeat it; otherwise
    /// `None`.
    fn find_default_command_that_args_must_repeat(&self, _image: &str) -> Option<&'static [&'static str]> {
        None
    }

    /// Returns the directives that rules need from the configuration file built into the image at `path`; `None` if no
    /// such file is known.
    fn find_redis_conf_excerpt_of_file_in_image(&self, _image: &str, _path: &str) -> Option<&'static str> {
        None
    }

    /// Returns true if the image is known to contain no file or folder at `path`.
    fn image_lacks_path(&self, _image: &str, _path: &str) -> bool {
        false
    }

    /// Returns true if `path` is in a folder that starts empty and that only this container's own startup writes to.
    fn is_path_absent_until_startup_writes_it(&self, _container: &Value, _path: &str) -> bool {
        false
    }

    /// Returns the name of the environment variable for extra server options, if this version or build of the image may
    /// ignore it; otherwise `None`.
    fn find_flags_variable_the_image_may_ignore(&self, _start: &Startup) -> Option<&'static str> {
        None
    }

    /// Returns true if the image is known not to set this environment variable.
    fn image_lacks_variable(&self, _image: &str, _variable_name: &str) -> bool {
        false
    }

    /// Returns the form that the value of a variable in the image's scripts is known to have, such as a single word.
    fn find_possible_characters_of_script_variable(
        &self,
        _container: &Value,
        _variable_name: &str,
    ) -> Option<TextShape> {
        None
    }

    /// Returns how the shell interpreter simulates a program or shell function of the image, such as an entrypoint that
    /// runs its arguments; `None` if this flavour has no such command.
    fn find_effect_of_image_provided_command(
        &self,
        _container: &Value,
        _command_name: &str,
        _arguments: &[PartialText],
    ) -> Option<ImageCommandBehaviour> {
        None
    }

    /// Returns true if the entrypoint generates a configuration with the append-only file on, and no variable overrides
    /// that.
    fn enables_aof_by_default(&self, _start: &Startup) -> bool {
        false
    }

    /// Returns true if the image's default configuration has no `save` points, so that the server writes no periodic
    /// RDB snapshots.
    fn disables_snapshots_by_default(&self, _start: &Startup) -> bool {
        false
    }

    /// Returns the image's working directory, which applies if the manifest sets no `workingDir`.
    fn default_working_directory(&self, _image: &str) -> Option<&'static str> {
        None
    }

    /// Returns true if the image's entrypoint passes options on to the server.
    fn entrypoint_passes_options_to_server(&self, _image: &str) -> bool {
        false
    }

    /// Returns the data directory in the configuration that the entrypoint generates if no file is mounted.
    fn find_default_data_directory(&self, _start: &Startup) -> Option<String> {
        None
    }

    /// Returns the host of the master that this server replicates, if the image's start script takes that host from an
    /// environment variable; otherwise `None`.
    fn find_master_host_in_env(&self, _start: &Startup) -> Option<String> {
        None
    }

    /// Returns the user id that the entrypoint switches to, if it does not first make that user the owner of a new
    /// volume; otherwise `None`.
    fn find_uid_if_entrypoint_skips_volume_chown(&self, _start: &Startup) -> Option<i64> {
        None
    }

    /// Returns the topology, such as replication or Redis Cluster, that the image and the environment variables
    /// indicate, without regard to the Redis configuration; `None` if they indicate none.
    fn infer_topology_from_image_and_env(&self, _start: &Startup) -> Option<Topology> {
        None
    }
}
