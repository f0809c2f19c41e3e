//! The fallback flavour: a Redis server with a custom command, or an image of Redis Stack, `KeyDB`, Harbor or sclorg.

use serde_json::Value;

use super::facts::FlavourFacts;
use super::variable::FlagsVariable;
use super::{harbor, sclorg, stack};
use crate::kubernetes::text;
use crate::redis::is_official_image;
use crate::shell::{Known, Text, base_name};
use crate::workload::image::image_name;
use crate::workload::role::Role;
use crate::workload::start::Startup;
use crate::workload::start::entrypoint::Process;
use crate::workload::start::way::WayFiles;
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

    fn summary(&self) -> &'static str {
        "Anything else that runs a Redis server."
    }

    fn is_it(&self, _container: &Value, _process: &Process) -> bool {
        true
    }

    fn role_of_image(&self, image: &str) -> Option<Role> {
        let is_server = image_name(image) == "keydb"
            || stack::is_image(image)
            || harbor::is_image(image)
            || sclorg::is_image(image);
        is_server.then_some(Role::Server)
    }

    fn makes_command_line(&self, process: &Process) -> bool {
        runs_start_script(process)
    }

    /// Redis Stack's start script appends `REDIS_ARGS` after its own options.
    fn flags_variable(&self, container: &Value, process: &Process) -> Option<FlagsVariable> {
        let is_read = stack::is_image(text(container, "/image")) && is_bare(process);
        is_read.then_some(FlagsVariable::split_by_shell("REDIS_ARGS"))
    }

    fn replaced_start(&self, image: &str) -> Option<&'static str> {
        if stack::is_image(image) {
            Some("the image's start script, which `args` replace (it takes options from REDIS_ARGS)")
        } else {
            self.default_command(image).map(|_| "a program at the start of `args`, which replace the image's command")
        }
    }

    fn own_words(&self, start: &Startup, files: &WayFiles, _is_sentinel: bool) -> Option<Vec<String>> {
        let image = text(start.container, "/image");
        let is_bare = is_bare(&start.process);
        if !is_bare && !runs_start_script(&start.process) {
            return None;
        }
        if stack::is_image(image) {
            Some(if is_bare { stack::words_of_start_script(start, files) } else { stack::words_of_wrapper(start) })
        } else if sclorg::is_image(image) {
            Some(vec![sclorg::find_file(start, image)])
        } else if harbor::is_image(image) {
            Some(vec![harbor::FILE.to_owned()])
        } else {
            is_keydb(image).then(|| files.has_file(KEYDB_FILE).then(|| KEYDB_FILE.to_owned()).into_iter().collect())
        }
    }

    fn default_file(&self, image: &str) -> Option<&'static str> {
        is_keydb(image).then_some(KEYDB_FILE)
    }

    fn default_command(&self, image: &str) -> Option<&'static [&'static str]> {
        harbor::default_command(image).or_else(|| sclorg::default_command(image))
    }

    fn directives_of_file(&self, image: &str, path: &str) -> Option<&'static str> {
        (path == harbor::FILE && harbor::is_image(image)).then_some(harbor::DIRECTIVES)
    }

    fn known_command(&self, container: &Value, name: &str, _arguments: &[Text]) -> Option<Known> {
        if base_name(name) == stack::WRAPPER {
            return stack::is_image(text(container, "/image")).then_some(Known::StartsServer);
        }
        sclorg::known_command(text(container, "/image"), name)
    }

    /// `KeyDB`'s Dockerfile sets `WORKDIR /data`, and its keydb.conf uses the same directory.
    fn working_directory(&self, image: &str) -> Option<&'static str> {
        if harbor::is_image(image) { Some(harbor::WORKING_DIRECTORY) } else { is_keydb(image).then_some("/data") }
    }

    /// The image of OpsTree's operator reads its topology from the variable `SETUP_MODE`.
    /// Source: OT-CONTAINER-KIT/redis, `entrypoint.sh`.
    fn topology(&self, start: &Startup) -> Option<Topology> {
        if !text(start.container, "/image").contains("opstree/") || !is_bare(&start.process) {
            return None;
        }
        match start.environment.get("SETUP_MODE")? {
            "cluster" => Some(Topology::Cluster),
            "replication" => Some(Topology::Replication),
            _ => None,
        }
    }
}

/// Returns true if a container starts its server through a script of the Redis Stack or sclorg image.
pub(crate) fn runs_start_script(process: &Process) -> bool {
    let mut programs = process.runs.iter().map(|path| base_name(path));
    process.ways.iter().any(|way| way.is_of_image)
        && programs.any(|name| name == stack::WRAPPER || sclorg::START_SCRIPTS.contains(&name))
}

/// Returns true if the manifest gives no command, arguments or script, so that the image's default command runs.
fn is_bare(process: &Process) -> bool {
    process.argv.is_empty() && !process.scripted
}

fn is_keydb(image: &str) -> bool {
    image_name(image) == "keydb" && is_official_image(image)
}
