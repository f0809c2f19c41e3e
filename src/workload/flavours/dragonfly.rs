//! Recognises Dragonfly (dragonflydb/dragonfly f8eca6d), which implements the Redis protocol but has its own
//! configuration.
//!
//! A Dragonfly container has `Role::Dragonfly` and no `Config`, so no code for Redis reads, queries or patches it.

use serde_json::Value;

use super::facts::FlavourFacts;
use crate::kubernetes::{array_at, iter_strings_at, text_at};
use crate::shell::base_name;
use crate::workload::image::image_name;
use crate::workload::start::entrypoint::ContainerProcess;

pub(in crate::workload) const NAME: &str = "dragonfly";

/// The wrapper programs and separators that may precede `dragonfly` on the command line.
const WRAPPERS: [&str; 4] = ["tini", "dumb-init", "--", ENTRYPOINT];
/// The image's entrypoint script, which runs `dragonfly` if its arguments are options.
const ENTRYPOINT: &str = "entrypoint.sh";
/// Flags that only Dragonfly has. The Dragonfly operator always passes `--admin_nopass`.
const DRAGONFLY_ONLY_FLAGS: [&str; 2] = ["--proactor_threads", "--admin_nopass"];
/// Flags that distinguish the Dragonfly server from unrelated programs called `dragonfly`.
const SERVER_FLAGS: [&str; 4] = ["--maxmemory", "--requirepass", "--cluster_mode", "--cache_mode"];

/// The flavour of workloads that run Dragonfly.
pub(crate) struct DragonflyFlavour;

impl FlavourFacts for DragonflyFlavour {
    fn name(&self) -> &'static str {
        NAME
    }

    fn one_sentence_description(&self) -> &'static str {
        "Dragonfly, which only the rules of the group `dragonfly` judge."
    }

    fn matches_container(&self, container: &Value, process: &ContainerProcess) -> bool {
        runs_dragonfly(container, process)
    }
}

/// Returns true if a container runs the Dragonfly server. The image alone is no proof: it also contains `redis-cli`,
/// and unrelated projects share its name.
pub(in crate::workload) fn runs_dragonfly(container: &Value, process: &ContainerProcess) -> bool {
    if find_first_flag_index(container).is_some() {
        return has_dragonfly_image(container) || has_any_flag_in_command_or_args(container, &DRAGONFLY_ONLY_FLAGS);
    }
    let is_started = iter_strings_at(container, "/command")
        .chain(iter_strings_at(container, "/args"))
        .any(|script| script_starts_dragonfly(&script));
    process.is_scripted
        && has_dragonfly_image(container)
        && (is_started || (process.unseen.is_some() && declares_redis_port(container)))
}

/// Returns true if a command of the script runs `dragonfly` or the image's entrypoint.
fn script_starts_dragonfly(script: &str) -> bool {
    script.split(['\n', ';', '|', '&']).any(|command| {
        let program = command.split_whitespace().find(|word| !["exec", "then", "else"].contains(word));
        program.is_some_and(|program| [NAME, ENTRYPOINT].contains(&base_name(program)))
    })
}

/// Returns the index of Dragonfly's first flag in `command` followed by `args`; `None` if they start a shell or another
/// program.
pub(in crate::workload) fn find_first_flag_index(container: &Value) -> Option<usize> {
    let mut takes_options = array_at(container, "/command").is_empty();
    let mut index = 0;
    for word in iter_strings_at(container, "/command").chain(iter_strings_at(container, "/args")) {
        match base_name(&word) {
            name if WRAPPERS.contains(&name) => takes_options |= name == ENTRYPOINT,
            _ if word.starts_with('-') => break,
            NAME => return Some(index + 1),
            _ => return None,
        }
        index += 1;
    }
    takes_options.then_some(index)
}

/// Returns true for the images of `dragonflydb` and their mirrors. Any other image called `dragonfly` counts only with
/// the server's port, flags or password variable.
fn has_dragonfly_image(container: &Value) -> bool {
    let image = text_at(container, "/image");
    let name = image_name(image);
    if !name.contains(NAME) || ["operator", "exporter"].iter().any(|other| name.contains(other)) {
        return false;
    }
    image.contains("dragonflydb")
        || (name == NAME
            && (declares_redis_port(container) || has_any_flag_in_command_or_args(container, &SERVER_FLAGS)))
        || (name == NAME
            && array_at(container, "/env").iter().any(|entry| text_at(entry, "/name") == "DFLY_requirepass"))
}

fn has_any_flag_in_command_or_args(container: &Value, flags: &[&str]) -> bool {
    let mut words = iter_strings_at(container, "/command").chain(iter_strings_at(container, "/args"));
    words.any(|word| flags.contains(&word.split('=').next().unwrap_or_default()))
}

fn declares_redis_port(container: &Value) -> bool {
    array_at(container, "/ports").iter().any(|port| port["containerPort"] == 6379)
}
