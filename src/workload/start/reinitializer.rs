//! Recognises a sidecar that runs an init container's script again, such as `split-brain-fix` in the chart redis-ha.
//!
//! Such a sidecar is not simulated: it writes the same files as the init container, and simulating it would spend the
//! budget.

use serde_json::Value;

use super::pod::PodContext;
use super::pod_scripts::{
    list_name_and_text_of_called_scripts, may_config_set_directive_that_rules_read, read_command_and_args,
};
use crate::kubernetes::array_at;
use crate::shell::mentions_server_program;

/// Returns true if a container calls an init container's script, and otherwise neither starts nor configures a server.
pub(super) fn is_sidecar_that_only_reruns_init_container_script(pod: &PodContext, container: &Value) -> bool {
    let init_containers = array_at(pod.template, "/spec/initContainers");
    if init_containers.is_empty() {
        return false;
    }
    let command_words = read_command_and_args(pod, container);
    if command_words.iter().any(|word| may_start_or_configure_server(pod, word)) {
        return false;
    }
    let scripts = list_name_and_text_of_called_scripts(pod, &command_words);
    if scripts.is_empty() {
        return false;
    }
    let mut is_repeated = false;
    for (name, script) in scripts {
        let mut others = init_containers.iter().filter(|init| !std::ptr::eq(*init, container));
        if !mentions_server_program(script)
            && others.any(|init| read_command_and_args(pod, init).iter().any(|word| word.ends_with(name)))
        {
            is_repeated = true;
        } else if may_start_or_configure_server(pod, script) {
            return false;
        }
    }
    // The sidecar is skipped only if some container's command names a server program, such as `redis-server`. Otherwise
    // the sidecar itself may start the server under a name that no script spells out, and must be simulated.
    let mut containers = array_at(pod.template, "/spec/containers").iter();
    is_repeated
        && containers.any(|other| read_command_and_args(pod, other).iter().any(|word| mentions_server_program(word)))
}

fn may_start_or_configure_server(pod: &PodContext, script: &str) -> bool {
    mentions_server_program(script)
        || script.to_ascii_lowercase().contains("maxmemory")
        || may_config_set_directive_that_rules_read(script, &pod.meter)
}
