//! Reports Sentinels that monitor their master by a Pod IP address, which changes when the Pod is replaced.

use std::collections::HashSet;
use std::net::Ipv4Addr;
use std::sync::Arc;

use serde_json::Value;

use crate::kubernetes::{Kind, Lookup};
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::remark::WRONG_MASTER_RISK;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{CommandScope, Scene, ScriptText, is_headless};
use crate::workload::Role;

rule! {
    /// Sentinel monitors the IP address of a Pod
    ///
    /// ## What it checks
    /// The rule reports a `sentinel monitor` address in 10.244.0.0/16, 10.42.0.0/16 or 10.233.64.0/18, unless a Service
    /// has that address. These are the usual Pod networks of Flannel, k3s and Kubespray. Any other address passes,
    /// because it may belong to a machine or a Service elsewhere.
    ///
    /// It also reports Sentinels in their own Pods that monitor the result of a DNS lookup (`getent`, `dig` or
    /// `nslookup`) of a server's Pod or headless Service.
    ///
    /// ## Why it matters
    /// A Pod that is replaced gets a new address. Once all servers have moved, the Sentinels keep the dead addresses, hand them to
    /// clients, and never fail over.
    ///
    /// ## Fails
    /// ```yaml
    /// command: [sh, -c]
    /// args:
    ///   - |
    ///     printf 'sentinel monitor main 10.244.1.17 6379 2\n' > /tmp/s.conf
    ///     exec redis-sentinel /tmp/s.conf
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// command: [sh, -c]
    /// args:
    ///   - |
    ///     printf 'sentinel resolve-hostnames yes\nsentinel monitor main cart-0.cart 6379 2\n' > /tmp/s.conf
    ///     exec redis-sentinel /tmp/s.conf
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: running Sentinels keep the old address until they are restarted without their configuration file.
    /// Monitoring a host name needs Redis 6.2.
    ///
    /// ## Sources
    /// Tried with a real Sentinel whose master moved to another address.
    pub(crate) struct SentinelMonitorsPodIp = RuleInfo {
        id: "sentinel-monitors-pod-ip",
        group: "topology",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        doors: Doors::FILES_AND_CLUSTER,
        needs: &["Service"],
    }
}

const DNS_LOOKUP_COMMANDS: [&str; 3] = ["getent ", "nslookup ", "dig "];

impl SceneRule for SentinelMonitorsPodIp {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let Some(sentinel) = workload.containers.iter().find(|container| container.role == Role::Sentinel) else {
            return;
        };
        if scene.custom_resource_kind().is_some() {
            return;
        }
        let links = scene.list_master_links(sentinel);
        let cause =
            if !links.is_empty() && links.iter().all(|link| link.host.is_some_and(|host| is_pod_ip(scene, host))) {
                "the Sentinels monitor a Pod's IP address"
            } else if workload.servers().next().is_none() && monitors_pod_ip_from_dns_lookup(scene) {
                "the start script turns the master's name into its Pod's IP address"
            } else {
                return;
            };
        let message = ViolationMessage::with_container_label(
            &sentinel.name,
            format!("{cause}, so no master is found once the servers' Pods are replaced"),
        );
        let at = links.first().map_or_else(|| workload.place(sentinel.at.clone()), |link| link.at.clone());
        let fix = Fix::display(
            "monitor the Pod's name, with `sentinel resolve-hostnames yes` and `sentinel announce-hostnames yes`, \
             and set each server's `replica-announce-ip` to its name",
        );
        findings.push(
            Self::finding(workload, &sentinel.name, at, message).with_fix(fix).with_risk_of_advice(WRONG_MASTER_RISK),
        );
    }
}

fn is_pod_ip(scene: &Scene, host: &str) -> bool {
    let Ok(address) = host.parse::<Ipv4Addr>() else { return false };
    if !matches!(address.octets(), [10, 244 | 42, _, _] | [10, 233, 64..=127, _]) {
        return false;
    }
    let is_stated_by = |kind: &'static Kind| {
        let list = Lookup::All(kind, scene.workload().object.namespace.clone());
        let list = scene.list_in_own_namespace(kind).and_then(|_| scene.inventory().share_or_copy(&list));
        list.is_some_and(|list| list.index(StatedAddresses::new).0.contains(&address))
    };
    !is_stated_by(&Kind::REDIS_CANDIDATES) && !is_stated_by(&Kind::SERVICE)
}

/// The addresses in 10.0.0.0/8 that Services hold, or that the metadata of Pod templates mentions: some network plugins
/// pin a Pod's address by an annotation.
struct StatedAddresses(HashSet<Ipv4Addr>);

impl StatedAddresses {
    fn new(objects: &[Arc<Value>]) -> Self {
        let mut addresses = HashSet::new();
        for object in objects {
            if object["kind"] == "Service" {
                addresses.extend(list_texts(object).into_iter().filter_map(|text| text.parse::<Ipv4Addr>().ok()));
                continue;
            }
            for text in list_texts(&object["spec"]["template"]["metadata"]) {
                for (start, _) in text.match_indices("10.") {
                    let parts = (0..="255.255.255.255".len()).filter_map(|length| text.get(start..start + length));
                    addresses.extend(parts.filter_map(|part| part.parse::<Ipv4Addr>().ok()));
                }
            }
        }
        Self(addresses)
    }
}

fn list_texts(tree: &Value) -> Vec<&str> {
    match tree {
        Value::Array(list) => list.iter().flat_map(list_texts).collect(),
        Value::Object(map) => map.values().flat_map(list_texts).collect(),
        _ => Vec::from_iter(tree.as_str()),
    }
}

fn monitors_pod_ip_from_dns_lookup(scene: &Scene) -> bool {
    let scripts = scene.script_text(CommandScope::All);
    // A script that runs `SENTINEL REMOVE` reconfigures running Sentinels, so it can correct an outdated address.
    if scripts.contains_phrase("sentinel remove") {
        return false;
    }
    for line in scripts.lines() {
        let Some((_, host)) = line.split_once("sentinel monitor ").and_then(|(_, rest)| rest.split_once(' ')) else {
            continue;
        };
        let commands =
            if host.starts_with("$(") { vec![host] } else { list_values_assigned_to_variable(scripts, host) };
        for command in commands {
            let command = command.trim_start_matches(['$', '(', '`', ' ']);
            let Some(operands) = DNS_LOOKUP_COMMANDS.iter().find_map(|program| command.strip_prefix(program)) else {
                continue;
            };
            let mut names: Vec<&str> =
                operands.split(['|', ')', '`']).next().unwrap_or_default().split_whitespace().collect();
            let values: Vec<&str> =
                names.iter().flat_map(|name| list_values_assigned_to_variable(scripts, name)).collect();
            names.extend(values);
            if names.iter().any(|name| resolves_to_pod_ip(scene, name.trim())) {
                return true;
            }
        }
    }
    false
}

/// Lists the values that the scripts assign to the shell variable at the start of `expression`, such as `$HOST`. Each
/// value extends to the end of its line.
fn list_values_assigned_to_variable<'a>(scripts: &'a ScriptText, expression: &str) -> Vec<&'a str> {
    let Some(reference) = expression.strip_prefix('$') else { return Vec::new() };
    let assignment = format!("{}=", reference.trim_start_matches('{').split([' ', '}']).next().unwrap_or_default());
    let assignments = scripts.lines().filter_map(|line| line.split_once(&assignment));
    assignments.filter(|(before, _)| before.is_empty() || before.ends_with(' ')).map(|(_, value)| value).collect()
}

fn resolves_to_pod_ip(scene: &Scene, host: &str) -> bool {
    let is_direct = match scene.resolve_host(host).service {
        Some(service) => is_headless(service),
        None => host.split_once('.').is_some_and(|(pod, _)| pod.ends_with(|last: char| last.is_ascii_digit())),
    };
    is_direct
        && scene
            .list_workloads_behind_host(host)
            .iter()
            .any(|servers| servers["spec"]["template"]["spec"]["hostNetwork"] != true)
}

#[cfg(test)]
mod tests {
    #[test]
    fn finds_the_addresses_of_services_and_annotations() {
        let metadata = serde_json::json!({"annotations": {"ips": "[\"10.244.0.7\"]"}});
        let objects = [
            serde_json::json!({"kind": "StatefulSet", "spec": {"template": {"metadata": metadata}}}),
            serde_json::json!({"kind": "Service", "spec": {"clusterIPs": ["10.42.0.1"], "note": "not 10.42.0.2"}}),
        ];
        let stated = super::StatedAddresses::new(&objects.map(std::sync::Arc::new)).0;
        assert_eq!(stated, [[10, 244, 0, 7], [10, 42, 0, 1]].map(std::net::Ipv4Addr::from).into());
    }
}
