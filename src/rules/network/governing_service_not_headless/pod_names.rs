//! Finds out whether the Pods of a StatefulSet use the DNS names that its governing Service gives them.

use serde_json::Value;

use crate::kubernetes::ClientRole;
use crate::rules::define::door::Door;
use crate::rules::scene::{Scene, StartVariant};
use crate::workload::Topology;

/// Returns true if the Pod template, a mounted file or the configuration has a Pod's name under `service`.
pub(super) fn uses_pod_names(scene: &Scene, service: &str) -> bool {
    let variants = scene.workload().redis_containers().flat_map(StartVariant::list_for_container);
    let mut words = variants.flat_map(StartVariant::known_config_lines).flat_map(|line| line.words.iter());
    any_line(scene, &|line| has_pod_name(line, service))
        || words.any(|word| word.text().is_some_and(|text| has_pod_name(text, service)))
}

/// Returns true for Sentinels without a server, a Cluster of one node, and a Cluster that announces addresses, unless
/// a client calls a Pod by name. The webhook does not read the clients.
pub(super) fn works_by_addresses(scene: &Scene) -> bool {
    let workload = scene.workload();
    let files: Vec<_> = scene.all_containers().flat_map(|container| scene.list_mounted_files(container)).collect();
    let is_of_kind = if workload.servers().next().is_none() {
        !files.is_empty() || any_line(scene, &|line| line.contains("sentinel monitor"))
    } else {
        workload.topology == Topology::Cluster
            && (workload.replicas.value().is_some_and(|pods| *pods <= 1)
                || any_line(scene, &|line| line.contains("cluster-announce-ip")))
    };
    let names = ["announce-hostnames yes", "cluster-announce-hostname", "known-sentinel"];
    // A file whose text is unknown, such as one from a Secret, may contain any configuration.
    if !is_of_kind
        || files.iter().any(|file| file.contents().is_none())
        || any_line(scene, &|line| names.iter().any(|name| line.contains(name)))
    {
        return false;
    }
    let roles = [ClientRole::Application, ClientRole::Exporter, ClientRole::Backup, ClientRole::Tool];
    let mut connections = roles.into_iter().flat_map(|role| scene.list_client_connections(role));
    scene.context().door == Door::Admission
        || connections.all(|connection| connection.mentions.iter().all(|mention| mention.host.pod.is_none()))
}

/// Returns true if `test` holds for a line of the Pod spec or of a mounted file that is no comment.
fn any_line(scene: &Scene, test: &dyn Fn(&str) -> bool) -> bool {
    let mut files = scene.all_containers().flat_map(|container| scene.list_mounted_files(container));
    any_line_of_value(scene.pod_spec(), test)
        || files.any(|file| file.contents().is_some_and(|text| any_line_of_text(text, test)))
}

fn any_line_of_value(value: &Value, test: &dyn Fn(&str) -> bool) -> bool {
    match value {
        Value::String(text) => any_line_of_text(text, test),
        Value::Array(items) => items.iter().any(|item| any_line_of_value(item, test)),
        Value::Object(fields) => fields.values().any(|field| any_line_of_value(field, test)),
        _ => false,
    }
}

fn any_line_of_text(text: &str, test: &dyn Fn(&str) -> bool) -> bool {
    text.lines().any(|line| !line.trim_start().starts_with('#') && test(line))
}

/// Returns true if a line has a name such as `cart-0.SERVICE` or `$HOSTNAME.$DOMAIN`, or asks for the Pod's full name.
fn has_pod_name(line: &str, service: &str) -> bool {
    if ["hostname -f", "hostname --fqdn"].iter().any(|command| line.contains(command)) {
        return true;
    }
    for (before, after) in line.split('.').zip(line.split('.').skip(1)) {
        let label = before.rsplit([' ', '\t', '/', ',', '=']).next().unwrap_or_default().to_ascii_lowercase();
        let has_ordinal = label.rsplit_once('-').is_some_and(|(_, ordinal)| ordinal.parse::<u32>().is_ok());
        let is_variable = label.contains(['$', '`', '%', ')', '}']);
        let is_service = after
            .strip_prefix(service)
            .is_some_and(|rest| !rest.starts_with(|letter: char| letter.is_ascii_alphanumeric() || letter == '-'));
        let is_pod = has_ordinal || (is_variable && ["-$", "hostname", "pod"].iter().any(|part| label.contains(part)));
        if (is_service && (has_ordinal || is_variable)) || (is_pod && after.starts_with('$')) {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::has_pod_name;

    #[test]
    fn a_pod_name_has_an_ordinal_or_a_variable_before_the_service() {
        for line in [
            "replicaof cart-0.cart 6379",
            "cart-$i.cart.shop.svc:6379",
            "--replica-announce-ip $(POD_NAME).cart",
            "name=\"${hostname}.${HEADLESS_SERVICE}\"",
            "cart-0.$DOMAIN",
            "announce-ip $(hostname -f)",
        ] {
            assert!(has_pod_name(line, "cart"), "{line}");
        }
        for line in ["cart.shop.svc", "main.cart.svc", "main-0.main.cart.svc", "cart-0.cart-old", "$name.$ending"] {
            assert!(!has_pod_name(line, "cart"), "{line}");
        }
    }
}
