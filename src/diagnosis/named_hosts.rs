//! Finds the host names in a workload's scripts and settings. They show which servers a Sentinel was meant to monitor,
//! since the Sentinel itself keeps only the IP address that a name once resolved to.

use serde_json::Value;

use crate::kubernetes::{Inventory, array_at, find_possible_service_hosts_in_config_line, strings_at, text_at};
use crate::workload::Workload;

/// Lists the possible host names in a workload's commands, environment variables and ConfigMaps.
pub(super) fn list_hosts_in_scripts_and_settings(
    workload: &Workload,
    object: &Value,
    inventory: &dyn Inventory,
) -> Vec<String> {
    let Some(template) = workload.template.find(object) else { return Vec::new() };
    let namespace = &workload.object.namespace;
    let volumes = array_at(template, "/spec/volumes");
    let mut config_maps: Vec<&str> = volumes.iter().map(|volume| text_at(volume, "/configMap/name")).collect();
    let mut texts = Vec::new();
    for container in array_at(template, "/spec/initContainers").iter().chain(array_at(template, "/spec/containers")) {
        texts.push([strings_at(container, "/command"), strings_at(container, "/args")].concat().join(" "));
        for variable in array_at(container, "/env") {
            texts.push(format!("{}={}", text_at(variable, "/name"), text_at(variable, "/value")));
            config_maps.push(text_at(variable, "/valueFrom/configMapKeyRef/name"));
        }
        config_maps.extend(array_at(container, "/envFrom").iter().map(|source| text_at(source, "/configMapRef/name")));
    }
    for name in config_maps.into_iter().filter(|name| !name.is_empty()) {
        let data = inventory.config_map(namespace, name).found().and_then(|config_map| config_map["data"].as_object());
        for (key, value) in data.into_iter().flatten() {
            texts.push(format!("{key}={}", value.as_str().unwrap_or_default()));
        }
    }
    let mut hosts = Vec::new();
    for line in texts.iter().flat_map(|text| text.lines()).filter(|line| !line.trim_start().starts_with('#')) {
        hosts.extend(list_hosts_in_line(line, namespace));
    }
    hosts.sort_unstable();
    hosts.dedup();
    hosts
}

/// Lists the possible host names in one line of a script or setting. A bare name such as `redis` may also be a user or
/// a directory, so it counts only if `find_hosts_in_line` recognises it as a host.
fn list_hosts_in_line(line: &str, namespace: &str) -> Vec<String> {
    let mut hosts = Vec::new();
    for word in line.split(|letter: char| !letter.is_ascii_alphanumeric() && !".-_/".contains(letter)) {
        if word.contains(['.', '-']) && !word.contains(['/', '_']) {
            hosts.push(word.trim_start_matches('-').to_owned());
        }
    }
    for host in find_possible_service_hosts_in_config_line(line, namespace) {
        if host.pod.is_none() && host.namespace == namespace {
            hosts.push(host.service);
        }
    }
    hosts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_hosts_in_any_syntax_but_not_users_or_folders() {
        let names = |line: &str, host: &str| list_hosts_in_line(line, "shop").iter().any(|found| found == host);
        assert!(names("IP=$(nslookup cart-0.cart|tail -1)", "cart-0.cart"));
        assert!(names("nodes=cart-0.cart,cart-1.cart", "cart-1.cart"));
        assert!(names("ping ${MASTER:-cart-0.cart}", "cart-0.cart"));
        assert!(names("MASTER_HOST=cart", "cart"));
        assert!(!names("chown cart /etc/cart", "cart"));
    }
}
