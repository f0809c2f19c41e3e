//! The rule that reports Pods which need each other's DNS names to get ready, while their governing Service publishes
//! only ready Pods.

use serde_json::Value;

use crate::kubernetes::{ObjectRef, Place, Pointer, array_at, iter_strings_at, text_at};
use crate::rules::advice::chart_fix::{ChartFix, HelmAdvice};
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::info::{FixSafety, Stage};
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::{MountedFile, Scene, is_headless};
use crate::workload::{KnownChart, Topology};

rule! {
    /// The governing Service hides the peers that a Pod needs to get ready
    ///
    /// ## What it checks
    /// The governing Service of a Sentinel set or Cluster must have `publishNotReadyAddresses: true` if a Pod can't get
    /// ready without a peer's DNS name. That is so if the Pods use that Service's names, and one of these holds:
    ///
    /// - A readiness or startup probe demands a peer, such as a replication link or `cluster_state:ok`.
    /// - The start script waits for DNS.
    ///
    /// Pods that get ready on their own pass. So does a set like that of the chart redis-ha, whose master gets ready
    /// alone and is reached through a Service for each Pod.
    ///
    /// ## Why it matters
    /// DNS answers only for ready Pods. After all Pods have restarted together, each waits for a name that exists only once
    /// another is ready, and the set stays down until somebody steps in.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--cluster-enabled, "yes", --cluster-announce-hostname, $(POD_NAME).cache]
    /// readinessProbe: {exec: {command: [sh, -c, "redis-cli cluster info | grep cluster_state:ok"]}}
    /// set: {replicas: 6, podManagementPolicy: Parallel}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop}
    /// spec: {clusterIP: None, selector: {app: cache}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--cluster-enabled, "yes", --cluster-announce-hostname, $(POD_NAME).cache]
    /// readinessProbe: {exec: {command: [sh, -c, "redis-cli cluster info | grep cluster_state:ok"]}}
    /// set: {replicas: 6, podManagementPolicy: Parallel}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop}
    /// spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {app: cache}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Unsafe: clients of the same Service are then also sent to Pods that are not ready.
    ///
    /// ## Sources
    /// Kubernetes, "DNS for Services and Pods".
    pub(crate) struct NotReadyAddressesHidden = RuleInfo {
        id: "not-ready-addresses-hidden",
        group: "network",
        severity: Severity::Medium,
        fix: FixSafety::Unsafe,
        profiles: Profiles::all(AUDIT).production(WARN).cache(WARN),
        stage: Some(Stage::Network),
        needs: &["Service"],
        in_values: Some(advise_chart_values),
    }
}

/// Substrings which show that a probe passes only if another Cluster node or Sentinel is up.
const PEER_CHECK_HINTS: [&str; 3] = ["cluster_state", "ckquorum", "num-other-sentinels"];
/// Substrings which show that a probe requires a replica's link to its master. Redis' `ROLE` command replies
/// `connected` on a linked replica.
const MASTER_LINK_CHECK_HINTS: [&str; 2] = ["master_link_status", "\"connected\""];
/// Substrings which show that a probe distinguishes a master from a replica.
const ROLE_CHECK_HINTS: [&str; 6] = ["role:master", "role:slave", "= \"master\"", "= master", "= \"slave\"", "= slave"];
/// Substrings of the names of the per-Pod Services that the chart redis-ha and its forks create. These Services also
/// publish Pods that are not ready.
const PER_POD_SERVICE_HINTS: [&str; 2] = ["-announce-$", "-announce-0"];
const DNS_LOOKUP_COMMANDS: [&str; 3] = ["getent ", "nslookup ", "dig "];
/// The environment variables that list the host names for which Bitnami's Cluster images wait at startup.
const NODE_LIST_VARIABLES: [&str; 2] = ["REDIS_NODES=", "VALKEY_NODES="];

impl SceneRule for NotReadyAddressesHidden {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let has_peers = matches!(workload.topology, Topology::Sentinel | Topology::Cluster)
            && workload.replicas.value().is_some_and(|pods| *pods > 1);
        let Some(service) = scene.governing_service() else { return };
        if !has_peers || scene.custom_resource_kind().is_some() {
            return;
        }
        if service["spec"]["publishNotReadyAddresses"] == true || !is_headless(service) {
            return;
        }
        let (object, at) = (ObjectRef::of(service), Pointer::new("/spec/publishNotReadyAddresses"));
        let Some(reason) = explain_why_readiness_needs_peer_dns(scene, &object) else { return };
        let message = format!(
            "governing Service {} publishes only ready Pods, but {reason}: after a restart of all Pods none may get ready",
            object.name
        );
        let step = AdviceStep::set_field_of_object(&object, at.clone(), true);
        let fix = Fix::unsafe_("set publishNotReadyAddresses: true on the Service").with_step(step);
        findings.push(Self::finding(workload, "serviceName", Place::new(object, at), message).with_fix(fix));
    }
}

fn explain_why_readiness_needs_peer_dns(scene: &Scene, service: &ObjectRef) -> Option<&'static str> {
    let mut starts = scene
        .all_containers()
        .map(|container| read_startup_command_scripts_and_env(scene, container))
        .collect::<Vec<_>>();
    starts.retain(|start| mentions_service_host_name(start, service));
    let is_in_configuration = scene.workload().redis_containers().any(|redis| {
        let files = scene.list_mounted_files(scene.container_json(redis));
        files.iter().filter_map(MountedFile::contents).any(|text| mentions_service_host_name(text, service))
    });
    if starts.is_empty() && !is_in_configuration {
        return None;
    }
    let has_pod_services = starts.iter().any(|start| contains_any_word(start, &PER_POD_SERVICE_HINTS));
    let mut is_gated = !array_at(scene.pod_spec(), "/initContainers").is_empty();
    for redis in scene.workload().redis_containers() {
        for probe in [&redis.probes.readiness, &redis.probes.startup].into_iter().flatten() {
            is_gated = true;
            let script = append_mounted_scripts_to_command(
                scene,
                scene.container_json(redis),
                join_string_array_at(&probe.declared, "/exec/command"),
            );
            let is_linked_anyway = has_pod_services && contains_any_word(&script, &ROLE_CHECK_HINTS);
            if contains_any_word(&script, &PEER_CHECK_HINTS)
                || (contains_any_word(&script, &MASTER_LINK_CHECK_HINTS) && !is_linked_anyway)
            {
                return Some("a probe waits for a peer");
            }
        }
    }
    (is_gated && !has_pod_services && starts.iter().any(|start| script_waits_for_dns(start)))
        .then_some("the start waits for their names")
}

fn contains_any_word(script: &str, words: &[&str]) -> bool {
    words.iter().any(|word| script.contains(word))
}

/// Returns a container's command line, the mounted scripts that it names, and its environment variables, as one string.
fn read_startup_command_scripts_and_env<'a>(scene: &Scene<'a>, container: &'a Value) -> String {
    let mut start = append_mounted_scripts_to_command(
        scene,
        container,
        format!("{} {}", join_string_array_at(container, "/command"), join_string_array_at(container, "/args")),
    );
    for entry in array_at(container, "/env") {
        start.extend(["\n", text_at(entry, "/name"), "=", text_at(entry, "/value")]);
    }
    start
}

fn append_mounted_scripts_to_command<'a>(scene: &Scene<'a>, container: &'a Value, command: String) -> String {
    let files = scene.list_mounted_files(container);
    let scripts: Vec<&str> =
        files.iter().filter(|file| command.contains(&file.path)).filter_map(MountedFile::contents).collect();
    command + "\n" + &scripts.join("\n")
}

fn join_string_array_at(object: &Value, pointer: &str) -> String {
    iter_strings_at(object, pointer).collect::<Vec<_>>().join(" ")
}

/// Returns true if `text` contains a DNS name under the Service's domain, or the Service's bare name in a position
/// where a host is expected, such as after `-h`.
fn mentions_service_host_name(text: &str, service: &ObjectRef) -> bool {
    let mut previous = "";
    for word in text
        .split(|letter: char| !letter.is_ascii_alphanumeric() && !"-_.".contains(letter))
        .filter(|word| !word.is_empty())
    {
        let mut labels = word.split('.');
        let (first, second) = (labels.next().unwrap_or_default(), labels.next());
        let expects_host = matches!(previous, "-h" | "hosts" | "nslookup")
            || previous.ends_with("SERVICE")
            || previous.ends_with("HOST");
        let is_service = first == service.name
            && second.map_or(expects_host, |second| second.is_empty() || second == service.namespace);
        if is_service || second == Some(&service.name) {
            return true;
        }
        previous = word;
    }
    false
}

fn script_waits_for_dns(start_script: &str) -> bool {
    let loops = ["until ", "while "].iter().any(|word| start_script.contains(word));
    NODE_LIST_VARIABLES.iter().any(|name| start_script.contains(name))
        || (loops && DNS_LOOKUP_COMMANDS.iter().any(|program| start_script.contains(program)))
}

/// Returns a note for a chart, such as redis-ha, that has no Helm value for `publishNotReadyAddresses`.
fn advise_chart_values(chart: &ChartFix) -> Option<HelmAdvice> {
    let KnownChart { name, hides_unready_pods, .. } = chart.keys.chart;
    let note = format!("chart {name} has no value for it: patch the Service, for example with a post-renderer");
    hides_unready_pods.then_some(HelmAdvice::Note(note))
}

#[cfg(test)]
mod tests {
    use super::NotReadyAddressesHidden;
    use crate::rules::testing::{finds, passes, with_file, with_service};

    const PING: &str = "readinessProbe: {exec: {command: [redis-cli, ping]}}";
    const JOINED: &str =
        "readinessProbe: {exec: {command: [sh, -c, 'redis-cli cluster info | grep cluster_state:ok']}}";

    fn cluster_workload(before: &str, probe: &str) -> String {
        format!("command: [sh, -c, '{before}; exec redis-server --cluster-enabled yes']\n{probe}\nset: {{replicas: 6}}")
    }

    fn with_headless_service(objects: &str) -> String {
        with_service(objects, "cache", "{clusterIP: None}")
    }

    #[test]
    fn a_probe_that_needs_a_peer_is_found_in_its_script() {
        let container =
            cluster_workload("redis-cli -h cache ping", "startupProbe: {exec: {command: [sh, /conf/ready.sh]}}");
        let objects = with_file(&container, "ready.sh", "redis-cli info | grep master_link_status:up");
        finds::<NotReadyAddressesHidden>(&with_headless_service(&objects), "a probe waits for a peer");
    }

    #[test]
    fn a_master_that_passes_alone_is_reached_through_the_service_of_its_pod() {
        let script = "redis-cli info | grep -e role:master -e master_link_status:up";
        let probe = "readinessProbe: {exec: {command: [sh, /conf/ready.sh]}}";
        let announced =
            cluster_workload("redis-cli -h cache ping; until getent hosts cache-announce-0; do sleep 1; done", probe);
        passes::<NotReadyAddressesHidden>(&with_headless_service(&with_file(&announced, "ready.sh", script)));
        let unannounced = cluster_workload("redis-cli -h cache ping", probe);
        finds::<NotReadyAddressesHidden>(
            &with_headless_service(&with_file(&unannounced, "ready.sh", script)),
            "waits for a peer",
        );
    }

    #[test]
    fn a_start_that_waits_for_dns_is_found() {
        let waits = "until getent hosts cache-0.cache.shop.svc; do sleep 1; done";
        finds::<NotReadyAddressesHidden>(&with_headless_service(&cluster_workload(waits, PING)), "the start waits");
        passes::<NotReadyAddressesHidden>(&with_headless_service(&cluster_workload(waits, "")));
    }

    #[test]
    fn pods_that_need_no_name_to_get_ready_pass() {
        passes::<NotReadyAddressesHidden>(&with_headless_service(&cluster_workload("echo cache-0.cache", PING)));
        passes::<NotReadyAddressesHidden>(&with_headless_service(&cluster_workload("echo cache cache.conf", JOINED)));
        passes::<NotReadyAddressesHidden>(&cluster_workload("echo cache-0.cache", JOINED));
    }
}
