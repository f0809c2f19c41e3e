//! Recognises the volumes, mounts and script lines that a chart adds when it is given its first extra Redis directive.

use serde_json::Value;

use crate::kubernetes::{Pointer, array_at, text_at};

/// Returns a copy of `workload` without the volumes of `config_maps` and their mounts, or without the fields by which
/// OpsTree's resource names them.
pub(super) fn without_config_map_references(workload: &Value, config_maps: &[&str]) -> Value {
    let mut workload = workload.clone();
    for block in ["/spec/redisConfig", "/spec/redisLeader/redisConfig", "/spec/redisFollower/redisConfig"] {
        if let Some(config) = workload.pointer_mut(block)
            && config_maps.contains(&text_at(config, "/additionalRedisConfig"))
            && let Some(fields) = config.as_object_mut()
        {
            fields.shift_remove("additionalRedisConfig");
            if fields.is_empty() {
                *config = Value::Null;
            }
        }
    }
    let Some(pod) = workload.pointer_mut("/spec/template/spec") else { return workload };
    let mut volumes = Vec::new();
    for volume in array_at(pod, "/volumes") {
        if config_maps.contains(&text_at(volume, "/configMap/name")) {
            volumes.push(volume["name"].clone());
        }
    }
    let mut lists = vec![Pointer::new("/volumes")];
    for containers in ["/containers", "/initContainers"] {
        for index in 0..array_at(pod, containers).len() {
            lists.push(Pointer::new(containers).key(index).key("volumeMounts"));
        }
    }
    for at in lists {
        let Some(slot) = pod.pointer_mut(at.as_str()) else { continue };
        let Some(items) = slot.as_array_mut().filter(|items| !items.is_empty()) else { continue };
        items.retain(|item| !volumes.contains(&item["name"]));
        if items.is_empty() {
            *slot = Value::Null;
        }
    }
    workload
}

/// Returns true for a script line that is only boilerplate around appended directives: the start or end of a
/// here-document, or an `echo` of a blank line or a comment.
pub(super) fn is_heredoc_or_echo_boilerplate(line: &str) -> bool {
    let words: Vec<&str> = line.split_whitespace().collect();
    match words.as_slice() {
        ["EOF"] | ["cat", ">>", _, "<<", "EOF" | "'EOF'"] | ["echo", "\"\"", ">>", _] => true,
        ["echo", "\"#", .., ">>", _] => !line.contains([';', '&', '|', '$', '`']),
        _ => false,
    }
}
