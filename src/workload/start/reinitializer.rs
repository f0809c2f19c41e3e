//! Recognises a sidecar that runs an init container's script again, such as `split-brain-fix` in the chart redis-ha.
//!
//! Such a sidecar is not simulated: it writes the same files as the init container, and simulating it would spend the
//! budget.

use serde_json::Value;

use super::pod::Pod;
use super::pod_scripts::{said_by, says_config_set, scripts_behind};
use crate::kubernetes::list;
use crate::shell::mentions_server;

/// Returns true if a container calls an init container's script, and otherwise neither starts nor configures a server.
pub(super) fn is_reinitializer(pod: &Pod, container: &Value) -> bool {
    let init_containers = list(pod.template, "/spec/initContainers");
    if init_containers.is_empty() {
        return false;
    }
    let command_words = said_by(pod, container);
    if command_words.iter().any(|word| may_configure(pod, word)) {
        return false;
    }
    let scripts = scripts_behind(pod, &command_words);
    if scripts.is_empty() {
        return false;
    }
    let mut is_repeated = false;
    for (name, script) in scripts {
        let mut others = init_containers.iter().filter(|init| !std::ptr::eq(*init, container));
        if !mentions_server(script) && others.any(|init| said_by(pod, init).iter().any(|word| word.ends_with(name))) {
            is_repeated = true;
        } else if may_configure(pod, script) {
            return false;
        }
    }
    // If no container names a server, this container may start one under a name that no script spells out.
    let mut containers = list(pod.template, "/spec/containers").iter();
    is_repeated && containers.any(|other| said_by(pod, other).iter().any(|word| mentions_server(word)))
}

fn may_configure(pod: &Pod, script: &str) -> bool {
    mentions_server(script) || script.to_ascii_lowercase().contains("maxmemory") || says_config_set(script, &pod.meter)
}
