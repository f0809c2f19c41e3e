//! Recognises Dragonfly (dragonflydb/dragonfly f8eca6d), which implements the Redis protocol but has its own
//! configuration.
//!
//! A Dragonfly container has `Role::Other` and no `Config`, so no code for Redis reads, queries or patches it.

use serde_json::Value;

use super::facts::FlavourFacts;
use crate::kubernetes::{list, said, text};
use crate::shell::base_name;
use crate::workload::image::image_name;
use crate::workload::start::entrypoint::Process;

pub(in crate::workload) const NAME: &str = "dragonfly";

/// The wrapper programs and separators that may precede `dragonfly` on the command line.
const WRAPPERS: [&str; 4] = ["tini", "dumb-init", "--", ENTRYPOINT];
/// The image's entrypoint script, which runs `dragonfly` if its arguments are options.
const ENTRYPOINT: &str = "entrypoint.sh";
/// Flags that only Dragonfly has. The Dragonfly operator always passes `--admin_nopass`.
const OWN_FLAGS: [&str; 2] = ["--proactor_threads", "--admin_nopass"];
/// Flags that distinguish the Dragonfly server from unrelated programs called `dragonfly`.
const SERVER_FLAGS: [&str; 4] = ["--maxmemory", "--requirepass", "--cluster_mode", "--cache_mode"];

/// The flavour of workloads that run Dragonfly.
pub(crate) struct Dragonfly;

impl FlavourFacts for Dragonfly {
    fn name(&self) -> &'static str {
        NAME
    }

    fn summary(&self) -> &'static str {
        "Dragonfly, which only the rules of the group `dragonfly` judge."
    }

    fn is_it(&self, container: &Value, process: &Process) -> bool {
        runs_dragonfly(container, process)
    }
}

/// Returns true if a container runs the Dragonfly server. The image alone is no proof: it also contains `redis-cli`,
/// and unrelated projects share its name.
pub(in crate::workload) fn runs_dragonfly(container: &Value, process: &Process) -> bool {
    if find_first_flag(container).is_some() {
        return has_image(container) || gives_any(container, &OWN_FLAGS);
    }
    let is_started = said(container, "/command").chain(said(container, "/args")).any(|script| starts_server(&script));
    process.scripted && has_image(container) && (is_started || (process.unseen.is_some() && declares_port(container)))
}

/// Returns true if a command of the script runs `dragonfly` or the image's entrypoint.
fn starts_server(script: &str) -> bool {
    script.split(['\n', ';', '|', '&']).any(|command| {
        let program = command.split_whitespace().find(|word| !["exec", "then", "else"].contains(word));
        program.is_some_and(|program| [NAME, ENTRYPOINT].contains(&base_name(program)))
    })
}

/// Returns the index of Dragonfly's first flag in `command` followed by `args`; `None` if they start a shell or another
/// program.
pub(in crate::workload) fn find_first_flag(container: &Value) -> Option<usize> {
    let mut takes_options = list(container, "/command").is_empty();
    let mut index = 0;
    for word in said(container, "/command").chain(said(container, "/args")) {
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
fn has_image(container: &Value) -> bool {
    let image = text(container, "/image");
    let name = image_name(image);
    if !name.contains(NAME) || ["operator", "exporter"].iter().any(|other| name.contains(other)) {
        return false;
    }
    image.contains("dragonflydb")
        || (name == NAME && (declares_port(container) || gives_any(container, &SERVER_FLAGS)))
        || (name == NAME && list(container, "/env").iter().any(|entry| text(entry, "/name") == "DFLY_requirepass"))
}

fn gives_any(container: &Value, flags: &[&str]) -> bool {
    let mut words = said(container, "/command").chain(said(container, "/args"));
    words.any(|word| flags.contains(&word.split('=').next().unwrap_or_default()))
}

fn declares_port(container: &Value) -> bool {
    list(container, "/ports").iter().any(|port| port["containerPort"] == 6379)
}
