//! Distinguishes the server's container from its sidecars before any script is simulated, so that sidecars don't spend
//! the server's budget.

use serde_json::Value;

use super::pod::Pod;
use super::pod_scripts::{said_by, scripts_behind};
use crate::kubernetes::{Pointer, list, said, text};
use crate::shell::mentions_server;
use crate::workload::image::image_name;

/// The maximum number of containers that are searched for the server.
const MAX_SEARCHED: usize = 16;

/// Returns the path of the first container that looks like a server, else of the first container. A wrong guess only
/// changes which budget a container is charged to.
pub(super) fn find_main_container(pod: &Pod) -> Option<Pointer> {
    let containers = pod.list_containers();
    let mut searched = containers.iter().take(if containers.len() > 1 { MAX_SEARCHED } else { 0 });
    let server = searched.find(|(_, container)| says_server(pod, container));
    server.or(containers.first()).map(|(at, _)| at.clone())
}

fn says_server(pod: &Pod, container: &Value) -> bool {
    if text(container, "/name").contains("sentinel") {
        return false;
    }
    let has_redis_image = matches!(image_name(text(container, "/image")), "redis" | "valkey" | "keydb");
    let command_words = said_by(pod, container);
    let runs_image = command_words.first().is_none_or(|first| first.starts_with('-') || first.ends_with(".conf"));
    (has_redis_image && runs_image && list(container, "/command").is_empty())
        || command_words.iter().any(|word| mentions_server(word))
        || scripts_behind(pod, &command_words).iter().any(|(_, script)| mentions_server(script))
}

/// Returns true if a container's name or command mentions Sentinel. The container is then first simulated as a
/// Sentinel.
pub(super) fn says_sentinel(container: &Value) -> bool {
    let mut words = said(container, "/command").chain(said(container, "/args"));
    text(container, "/name").contains("sentinel") || words.any(|word| word.contains("sentinel"))
}
