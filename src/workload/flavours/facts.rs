//! The questions that each flavour answers.

use serde_json::Value;

use super::variable::FlagsVariable;
use crate::shell::{Known, Shape, Text};
use crate::workload::role::Role;
use crate::workload::start::Startup;
use crate::workload::start::entrypoint::Process;
use crate::workload::start::way::WayFiles;
use crate::workload::topology::Topology;

/// What images and charts of one maker do on their own. A question that a flavour does not answer is asked of the others.
pub(crate) trait FlavourFacts: Sync {
    /// The name in the model's JSON and in policies.
    fn name(&self) -> &'static str;

    /// What it is, for the schema of policies.
    fn summary(&self) -> &'static str;

    /// Whether a server or Sentinel of this container makes its workload one of this flavour.
    fn is_it(&self, container: &Value, process: &Process) -> bool;

    /// The role of an image that is given nothing, options, or a configuration file.
    fn role_of_image(&self, _image: &str) -> Option<Role> {
        None
    }

    /// What a start script of its images runs, by the script's path.
    fn role_of_script(&self, _path: &str) -> Option<Role> {
        None
    }

    /// Whether a start script of its images makes the whole command line, whatever the manifest says behind it.
    fn makes_command_line(&self, _process: &Process) -> bool {
        false
    }

    /// The environment variable whose words its entrypoint appends to the command line.
    fn flags_variable(&self, _container: &Value, _process: &Process) -> Option<FlagsVariable> {
        None
    }

    /// What it takes to know what an image starts with `args`, where those replace its own start script.
    fn replaced_start(&self, _image: &str) -> Option<&'static str> {
        None
    }

    /// What its entrypoint gives a server or Sentinel where the manifest gives no words: the file that it reads, where one is
    /// mounted, and the options that it adds or writes into that.
    fn own_words(&self, _start: &Startup, _files: &WayFiles, _is_sentinel: bool) -> Option<Vec<String>> {
        None
    }

    /// The file that an image's default command names, which `args` would take from the server.
    fn default_file(&self, _image: &str) -> Option<&'static str> {
        None
    }

    /// The image's default command, where `args` replace it and so have to repeat it.
    fn default_command(&self, _image: &str) -> Option<&'static [&'static str]> {
        None
    }

    /// The directives that rules read of a configuration file in the image.
    fn directives_of_file(&self, _image: &str, _path: &str) -> Option<&'static str> {
        None
    }

    /// Whether an image is known to have nothing at a path.
    fn lacks(&self, _image: &str, _path: &str) -> bool {
        false
    }

    /// Whether nothing but this container's own start writes below a folder: it is empty before that.
    fn is_fresh_folder(&self, _container: &Value, _path: &str) -> bool {
        false
    }

    /// A variable for further flags that only some versions or makers of the image read, and perhaps not this one.
    fn doubtful_flags_variable(&self, _start: &Startup) -> Option<&'static str> {
        None
    }

    /// Whether an image is known to set no variable of this name.
    fn lacks_variable(&self, _image: &str, _name: &str) -> bool {
        false
    }

    /// What is certain of a variable of its scripts, whoever sets it.
    fn shape_of_variable(&self, _container: &Value, _name: &str) -> Option<Shape> {
        None
    }

    /// What a program or function of its images does.
    fn known_command(&self, _container: &Value, _name: &str, _arguments: &[Text]) -> Option<Known> {
        None
    }

    /// Whether the entrypoint turns the append-only file on where it makes the configuration and nobody says anything of it.
    fn appends_by_default(&self, _start: &Startup) -> bool {
        false
    }

    /// Whether the configuration that the image brings has no save points.
    fn has_snapshots_off(&self, _start: &Startup) -> bool {
        false
    }

    /// The directory that an image starts in, where the manifest says none.
    fn working_directory(&self, _image: &str) -> Option<&'static str> {
        None
    }

    /// Whether an image's entrypoint hands options to the server.
    fn takes_arguments(&self, _image: &str) -> bool {
        false
    }

    /// The data directory that its entrypoint writes into the configuration which it makes where none is mounted.
    fn data_directory(&self, _start: &Startup) -> Option<String> {
        None
    }

    /// The part of the chart's values that speaks of a container, by the workload that the chart made.
    /// The host of the master that the image's start script takes from the environment.
    fn master_host(&self, _start: &Startup) -> Option<String> {
        None
    }

    /// The user that the entrypoint changes to without taking over a new volume.
    fn user_without_volume(&self, _start: &Startup) -> Option<i64> {
        None
    }

    /// What the image and the environment say of the topology; the configuration says the rest.
    fn topology(&self, _start: &Startup) -> Option<Topology> {
        None
    }
}
