//! The fallback flavour: a Redis server with a custom command, or an image of Redis Stack, `KeyDB`, Harbor or sclorg.

use serde_json::Value;

use super::facts::FlavourFacts;
use super::variable::FlagsVariable;
use super::{harbor, hardened, sclorg, stack};
use crate::kubernetes::text_at;
use crate::redis::{HardenedImage, is_official_image};
use crate::shell::{ImageCommandBehaviour, PartialText, base_name};
use crate::workload::image::image_name;
use crate::workload::role::Role;
use crate::workload::start::Startup;
use crate::workload::start::entrypoint::ContainerProcess;
use crate::workload::start::way::FilesAtStart;
use crate::workload::topology::Topology;

/// The flavour of every Redis server that matches no other flavour.
pub(crate) struct Plain;

/// The configuration file that `KeyDB`'s image contains and names in its default command. The image's entrypoint
/// accepts options and files.
/// Source: Snapchat/KeyDB, `pkg/docker/Dockerfile`.
const KEYDB_FILE: &str = "/etc/keydb/keydb.conf";

impl FlavourFacts for Plain {
    fn name(&self) -> &'static str {
        "plain"
    }

    fn one_sentence_description(&self) -> &'static str {
        "Anything else that runs a Redis server."
    }

    fn matches_container(&self, _container: &Value, _process: &ContainerProcess) -> bool {
        true
    }

    fn default_role_of_image(&self, image: &str) -> Option<Role> {
        let is_server = image_name(image) == "keydb"
            || stack::is_redis_stack_image(image)
            || harbor::is_harbor_image(image)
            || sclorg::is_sclorg_image(image);
        is_server.then_some(Role::Server)
    }

    fn image_script_builds_command_line(&self, process: &ContainerProcess) -> bool {
        runs_stack_or_sclorg_start_script(process)
    }

    /// Redis Stack's start script appends `REDIS_ARGS` after its own options.
    fn find_extra_flags_env_variable(&self, container: &Value, process: &ContainerProcess) -> Option<FlagsVariable> {
        let is_read = stack::is_redis_stack_image(text_at(container, "/image")) && uses_image_default_command(process);
        is_read.then_some(FlagsVariable::appended_last_with_word_splitting("REDIS_ARGS"))
    }

    fn describe_needs_if_args_replace_start_script(&self, image: &str) -> Option<&'static str> {
        if stack::is_redis_stack_image(image) {
            Some("the image's start script, which `args` replace (it takes options from REDIS_ARGS)")
        } else if HardenedImage::identify(image).is_some() {
            None // The entrypoint takes options, or `find_wrong_start` says that it does not.
        } else {
            self.find_default_command_that_args_must_repeat(image)
                .map(|_| "a program at the start of `args`, which replace the image's command")
        }
    }

    fn list_image_default_arguments(
        &self,
        start: &Startup,
        files: &FilesAtStart,
        _is_sentinel: bool,
    ) -> Option<Vec<String>> {
        let image = text_at(start.container, "/image");
        let is_bare = uses_image_default_command(&start.process);
        if !is_bare && !runs_stack_or_sclorg_start_script(&start.process) {
            return None;
        }
        if stack::is_redis_stack_image(image) {
            Some(if is_bare {
                stack::list_server_arguments_added_by_start_script(start, files)
            } else {
                stack::list_dir_arguments_added_by_wrapper_script(start)
            })
        } else if sclorg::is_sclorg_image(image) {
            Some(vec![sclorg::find_config_file_path(start, image)])
        } else if let Some([_, arguments @ ..]) =
            hardened::find_command_for_mounted_config(start).or_else(|| hardened::find_image_default_command(image))
        {
            Some(arguments.iter().map(ToString::to_string).collect())
        } else if harbor::is_harbor_image(image) {
            Some(vec![harbor::CONFIG_FILE.to_owned()])
        } else {
            is_official_keydb_image(image)
                .then(|| files.may_have_file(KEYDB_FILE).then(|| KEYDB_FILE.to_owned()).into_iter().collect())
        }
    }

    fn find_config_path_in_image_default_command(&self, image: &str) -> Option<&'static str> {
        is_official_keydb_image(image).then_some(KEYDB_FILE)
    }

    fn find_default_command_that_args_must_repeat(&self, image: &str) -> Option<&'static [&'static str]> {
        harbor::find_image_default_command(image)
            .or_else(|| sclorg::find_image_default_command(image))
            .or_else(|| hardened::find_image_default_command(image))
    }

    fn entrypoint_passes_options_to_server(&self, image: &str) -> bool {
        HardenedImage::identify(image) == Some(HardenedImage::Chainguard)
    }

    fn find_redis_conf_excerpt_of_file_in_image(&self, image: &str, path: &str) -> Option<&'static str> {
        (path == harbor::CONFIG_FILE && harbor::is_harbor_image(image))
            .then_some(harbor::DIRECTIVES)
            .or_else(|| hardened::find_directives(image, path))
    }

    fn find_effect_of_image_provided_command(
        &self,
        container: &Value,
        name: &str,
        _arguments: &[PartialText],
    ) -> Option<ImageCommandBehaviour> {
        if base_name(name) == stack::WRAPPER {
            return stack::is_redis_stack_image(text_at(container, "/image"))
                .then_some(ImageCommandBehaviour::StartsServer);
        }
        sclorg::find_behaviour_of_entrypoint_or_start_script(text_at(container, "/image"), name)
    }

    /// `KeyDB`'s Dockerfile sets `WORKDIR /data`, and its keydb.conf uses the same directory.
    fn default_working_directory(&self, image: &str) -> Option<&'static str> {
        if harbor::is_harbor_image(image) {
            Some(harbor::WORKING_DIRECTORY)
        } else {
            let is_chainguard = HardenedImage::identify(image) == Some(HardenedImage::Chainguard);
            (is_chainguard || is_official_keydb_image(image)).then_some("/data")
        }
    }

    /// The image of OpsTree's operator reads its topology from the variable `SETUP_MODE`.
    /// Source: OT-CONTAINER-KIT/redis, `entrypoint.sh`.
    fn infer_topology_from_image_and_env(&self, start: &Startup) -> Option<Topology> {
        if !text_at(start.container, "/image").contains("opstree/") || !uses_image_default_command(&start.process) {
            return None;
        }
        match start.environment.get_value_if_declared_and_fully_known("SETUP_MODE")? {
            "cluster" => Some(Topology::Cluster),
            "replication" => Some(Topology::Replication),
            _ => None,
        }
    }
}

/// Returns true if a container starts its server through a script of the Redis Stack or sclorg image.
pub(crate) fn runs_stack_or_sclorg_start_script(process: &ContainerProcess) -> bool {
    let mut programs = process.unknown_programs.iter().map(|path| base_name(path));
    process.start_commands.iter().any(|way| way.uses_image_script)
        && programs.any(|name| name == stack::WRAPPER || sclorg::START_SCRIPTS.contains(&name))
}

/// Returns true if the manifest gives no command, arguments or script, so that the image's default command runs.
fn uses_image_default_command(process: &ContainerProcess) -> bool {
    process.argv.is_empty() && !process.is_scripted
}

fn is_official_keydb_image(image: &str) -> bool {
    image_name(image) == "keydb" && is_official_image(image)
}
