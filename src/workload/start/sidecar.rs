//! Tells the server's container from its sidecars before any script is run, so that theirs don't spend its budget.

use serde_json::Value;

use super::pod::Pod;
use super::pod_scripts::{said_by, scripts_behind};
use crate::kubernetes::{Pointer, list, said, text};
use crate::shell::mentions_server;
use crate::workload::image::image_name;

/// Containers among which the server is looked for.
const MAX_SEARCHED: usize = 16;

/// Returns the first container that looks like a server, else the first of all. A wrong guess only charges another budget.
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
    let is_of_redis = matches!(image_name(text(container, "/image")), "redis" | "valkey" | "keydb");
    let said = said_by(pod, container);
    let runs_image = said.first().is_none_or(|first| first.starts_with('-') || first.ends_with(".conf"));
    (is_of_redis && runs_image && list(container, "/command").is_empty())
        || said.iter().any(|word| mentions_server(word))
        || scripts_behind(pod, &said).iter().any(|(_, script)| mentions_server(script))
}

/// Returns true if a container looks like a Sentinel: then it is followed as one first.
pub(super) fn says_sentinel(container: &Value) -> bool {
    let mut words = said(container, "/command").chain(said(container, "/args"));
    text(container, "/name").contains("sentinel") || words.any(|word| word.contains("sentinel"))
}
