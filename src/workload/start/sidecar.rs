//! Distinguishes the server's container from its sidecars before any script is simulated, so that sidecars don't spend
//! the server's budget.

use serde_json::Value;

use super::pod::PodContext;
use super::pod_scripts::{list_name_and_text_of_called_scripts, read_command_and_args};
use crate::kubernetes::{Pointer, array_at, iter_strings_at, text_at};
use crate::shell::mentions_server_program;
use crate::workload::image::image_name;

/// The maximum number of containers that are searched for the server.
const MAX_SEARCHED: usize = 16;

/// Returns the JSON pointer to the first container that looks like a Redis server, else to the first container; `None`
/// if the Pod has no containers. A wrong guess only changes which budget a container is charged to.
pub(super) fn guess_server_container(pod: &PodContext) -> Option<Pointer> {
    let containers = pod.list_containers_and_native_sidecars();
    let mut searched = containers.iter().take(if containers.len() > 1 { MAX_SEARCHED } else { 0 });
    let server = searched.find(|(_, container)| looks_like_server_container(pod, container));
    server.or(containers.first()).map(|(at, _)| at.clone())
}

fn looks_like_server_container(pod: &PodContext, container: &Value) -> bool {
    if text_at(container, "/name").contains("sentinel") {
        return false;
    }
    let has_redis_image = matches!(image_name(text_at(container, "/image")), "redis" | "valkey" | "keydb");
    let command_words = read_command_and_args(pod, container);
    let runs_image = command_words.first().is_none_or(|first| first.starts_with('-') || first.ends_with(".conf"));
    (has_redis_image && runs_image && array_at(container, "/command").is_empty())
        || command_words.iter().any(|word| mentions_server_program(word))
        || list_name_and_text_of_called_scripts(pod, &command_words)
            .iter()
            .any(|(_, script)| mentions_server_program(script))
}

/// Returns true if a container's name or command mentions Sentinel. The container is then first simulated as a
/// Sentinel.
pub(super) fn name_or_command_mentions_sentinel(container: &Value) -> bool {
    let mut words = iter_strings_at(container, "/command").chain(iter_strings_at(container, "/args"));
    text_at(container, "/name").contains("sentinel") || words.any(|word| word.contains("sentinel"))
}
