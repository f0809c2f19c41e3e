//! The rule for a Redis Cluster that redirects its clients to addresses which they cannot reach.

use std::borrow::Cow;

use serde_json::Value;

use crate::kubernetes::{ObjectRef, Place, Pointer, is_exposed_outside_cluster, iter_strings_at, json, text_at};
use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{ConfiguredValue, EnvValue, MountedFile, Scene, StartVariant, is_internal_load_balancer};
use crate::workload::{Container, Topology};

rule! {
    /// Cluster clients are redirected to addresses that they can't reach
    ///
    /// ## What it checks
    /// A Redis Cluster behind a `LoadBalancer` or `NodePort` Service must announce an outside address for each Pod.
    /// With `cluster-preferred-endpoint-type hostname`, the announced name must exist in DNS. A `ClusterIP` Service
    /// passes, and so does an internal load balancer, whose network may route Pod addresses.
    ///
    /// ## Why it matters
    /// A client asks any node, and is sent with `MOVED` to the node that owns the key. If that address is a Pod IP and the client
    /// is outside, or a name that nothing resolves, the first connection works and most commands time out.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--cluster-enabled, "yes"]
    /// set: {replicas: 6}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: seed, namespace: shop}
    /// spec: {type: LoadBalancer, selector: {app: cache}, ports: [{port: 6379}]}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--cluster-enabled, "yes"]
    /// set: {replicas: 6}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: seed, namespace: shop}
    /// spec: {type: ClusterIP, selector: {app: cache}, ports: [{port: 6379}]}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix. The webhook checks only the governing Service.
    ///
    /// ## Sources
    /// Redis, "Scale with Redis Cluster"; redis.conf, "CLUSTER DOCKER/NAT support".
    pub(crate) struct ClusterNotReachableByPod = RuleInfo {
        id: "cluster-not-reachable-by-pod",
        group: "network",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY),
        needs: &["Service"],
        harm: Some(Harm::Unreachable),
        chart_topic: Some(ChartTopic::Line("cluster-preferred-endpoint-type")),
    }
}

const HOSTNAME: &str = "cluster-announce-hostname";
const IP: &str = "cluster-announce-ip";

impl SceneRule for ClusterNotReachableByPod {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        if workload.topology != Topology::Cluster || scene.custom_resource_kind().is_some() {
            return;
        }
        let Some(server) = workload.servers().next() else { return };
        let problems: Option<Vec<_>> = StartVariant::list_for_container(server)
            .map(|variant| Some((variant, describe_announced_hostname_problem(scene, server, variant)?)))
            .collect();
        if let Some((variant, problem)) = problems.as_ref().and_then(|problems| problems.first()) {
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!("Cluster clients are redirected by hostname, but {problem}"),
            );
            let fix = Fix::display("announce <pod>.<governing Service>.<namespace>.svc as cluster-announce-hostname");
            let place = variant.place_of_directive("cluster-preferred-endpoint-type");
            findings.push(Self::finding(workload, "hostname", place, message).with_fix(fix));
        } else if let Some(service) = find_external_service_shared_by_pods(scene, server)
            && StartVariant::list_for_container(server)
                .all(|variant| announces_cluster_internal_address(scene, server, variant))
        {
            let message = format!(
                "Service {} routes external clients to the Cluster, whose nodes redirect them to addresses inside Kubernetes",
                text_at(service, "/metadata/name")
            );
            let fix = "give each Pod an outside Service and announce its address (cluster-announce-ip, cluster-announce-port), \
                       or keep the clients inside";
            let place = Place::new(ObjectRef::of(service), Pointer::new("/spec/type"));
            findings.push(Self::finding(workload, "service", place, message).with_fix(Fix::display(fix)));
        }
    }
}

fn find_external_service_shared_by_pods<'a>(scene: &Scene<'a>, server: &Container) -> Option<&'a Value> {
    let auth = scene.ports_and_auth(server);
    let is_one_of_many = scene.workload().replicas.value().is_some_and(|pods| *pods > 1);
    let mut services = scene
        .selecting_services()
        .iter()
        .copied()
        .filter(|service| is_exposed_outside_cluster(service) && !is_internal_load_balancer(service));
    let service =
        services.find(|service| auth.open_ports().any(|port| scene.service_forwards_to_port(service, port)))?;
    (is_one_of_many && scene.pod_spec()["hostNetwork"] != true).then_some(service)
}

/// Returns true if the Cluster node is known to announce its Pod's IP or a name in the Kubernetes cluster's DNS.
fn announces_cluster_internal_address(scene: &Scene, server: &Container, variant: StartVariant) -> bool {
    let container = scene.container_json(server);
    // The address is unknown if Bitnami's script reads it from a variable, or if Valkey announces a separate address to
    // clients.
    if (variant.is_started_by_image_script(container) && json::mentions(container, "ANNOUNCE_"))
        || ["cluster-announce-client-ipv4", "cluster-announce-client-ipv6"]
            .iter()
            .any(|name| variant.directive_value(name) != ConfiguredValue::Unset)
    {
        return false;
    }
    let endpoint = variant.directive_value("cluster-preferred-endpoint-type");
    if endpoint.equals_ignoring_case("hostname") {
        let Some(host) = read_announced_address(scene, server, variant, HOSTNAME) else { return false };
        let governing = scene.workload().governing.as_ref().map(|governing| governing.name.as_str());
        return parse_service_name_from_host(&host).is_some()
            || host.rsplit_once('.').is_some_and(|(_, last)| Some(last) == governing);
    }
    let is_pod_ip = variant.directive_value(IP) == ConfiguredValue::Unset
        || read_announced_address(scene, server, variant, IP)
            .is_some_and(|ip| find_downward_api_field(scene, server, &ip) == Some("status.podIP"));
    is_pod_ip && (endpoint == ConfiguredValue::Unset || endpoint.equals_ignoring_case("ip"))
}

/// Returns the address that `directive` announces, with variables spelled as `${NAME}`. The redis.conf parser drops a
/// line with a variable if the directive accepts only host names or IPs. The value is then taken from the command and
/// the mounted files, provided that all occurrences agree.
fn read_announced_address(scene: &Scene, server: &Container, variant: StartVariant, directive: &str) -> Option<String> {
    if let ConfiguredValue::Text(value) | ConfiguredValue::WithPlaceholder(value) = variant.directive_value(directive) {
        return Some(value.to_owned());
    }
    variant.config_file_paths()?;
    let container = scene.container_json(server);
    let mut texts: Vec<_> = iter_strings_at(container, "/command").chain(iter_strings_at(container, "/args")).collect();
    texts.extend(scene.list_mounted_files(container).iter().filter_map(MountedFile::contents).map(Cow::Borrowed));
    let words: Vec<&str> =
        texts.iter().flat_map(|text| text.split([' ', '\t', '\n', ';', '"'])).filter(|word| !word.is_empty()).collect();
    let mut values = words.windows(2).filter_map(|pair| match pair {
        [option, value] if option.trim_start_matches('-') == directive => Some(*value),
        _ => None,
    });
    let value = values.next().filter(|value| value.contains('$') && values.all(|other| other == *value))?;
    Some(match value.strip_prefix('$') {
        Some(bare) if !bare.contains(['{', '(', '.']) => format!("${{{bare}}}"),
        _ => value.replace('(', "{").replace(')', "}"),
    })
}

fn describe_announced_hostname_problem(
    scene: &Scene,
    server: &Container,
    variant: StartVariant,
) -> Option<&'static str> {
    if !variant.directive_value("cluster-preferred-endpoint-type").equals_ignoring_case("hostname")
        || variant.is_started_by_image_script(scene.container_json(server))
    {
        return None;
    }
    if variant.directive_value(HOSTNAME) == ConfiguredValue::Unset {
        return Some("no hostname is announced");
    }
    let host = read_announced_address(scene, server, variant, HOSTNAME).filter(|host| host.starts_with('$'))?;
    // Pods can resolve each other's bare names with a search domain, or with a Service of that name for each.
    let is_bare = host.eq_ignore_ascii_case("${HOSTNAME}")
        || find_downward_api_field(scene, server, &host) == Some("metadata.name");
    let may_resolve = !scene.pod_spec()["dnsConfig"].is_null() || scene.pod_spec()["hostNetwork"] == true;
    if is_bare && !may_resolve && scene.can_list_services() && scene.list_single_pod_services().next().is_none() {
        return Some("a Pod's bare name is not in DNS");
    }
    let governing = scene.workload().governing.as_ref()?;
    let is_other =
        parse_service_name_from_host(&host).is_some_and(|service| service != governing.name && !service.contains('$'));
    is_other.then_some("the name is not under the governing Service, so it is not in DNS")
}

/// Returns the Service name from a host name of the form `<pod>.<service>.<namespace>.svc…`.
fn parse_service_name_from_host(host: &str) -> Option<&str> {
    let labels: Vec<&str> = host.split('.').collect();
    match labels.as_slice() {
        [_, service, _, "svc", ..] => Some(service),
        _ => None,
    }
}

/// Returns the downward API field, such as `status.podIP`, behind a variable reference such as `${POD_IP}`.
fn find_downward_api_field<'a>(scene: &Scene<'a>, server: &Container, variable_reference: &str) -> Option<&'a str> {
    match scene
        .read_env_variable(scene.container_json(server), variable_reference.strip_prefix("${")?.strip_suffix('}')?)
    {
        EnvValue::Field(field) => Some(field),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::ClusterNotReachableByPod;
    use crate::rules::testing::{finds, passes, with_service};

    const BY_NAME: &str = "--cluster-preferred-endpoint-type, hostname, --cluster-announce-hostname";

    fn cluster_yaml(args: &str) -> String {
        let field =
            |name: &str, path: &str| format!("{{name: {name}, valueFrom: {{fieldRef: {{fieldPath: {path}}}}}}}");
        let env =
            [field("IP", "status.podIP"), field("NODE", "status.hostIP"), field("POD", "metadata.name")].join(", ");
        format!("args: [--cluster-enabled, 'yes', {args}]\nenv: [{env}]\nset: {{replicas: 6}}")
    }

    fn with_node_port_service(objects: &str) -> String {
        with_service(objects, "seed", "{type: NodePort, ports: [{port: 6379}]}")
    }

    #[test]
    fn outside_clients_need_outside_addresses() {
        for args in ["", "--cluster-announce-ip, $(IP)", &format!("{BY_NAME}, $(POD).cache.shop.svc")] {
            finds::<ClusterNotReachableByPod>(&with_node_port_service(&cluster_yaml(args)), "Service seed");
        }
        for args in ["--cluster-announce-ip, $(NODE)", &format!("{BY_NAME}, $(POD).example.com")] {
            passes::<ClusterNotReachableByPod>(&with_node_port_service(&cluster_yaml(args)));
        }
    }

    #[test]
    fn passes_a_service_for_another_port_or_topology() {
        passes::<ClusterNotReachableByPod>(&with_service(
            &cluster_yaml(""),
            "metrics",
            "{type: NodePort, ports: [{port: 9121}]}",
        ));
        passes::<ClusterNotReachableByPod>(&with_node_port_service("set: {replicas: 2}"));
    }

    #[test]
    fn an_announced_name_has_to_be_in_dns() {
        finds::<ClusterNotReachableByPod>(&cluster_yaml(&format!("{BY_NAME}, $(POD)")), "bare name");
        finds::<ClusterNotReachableByPod>(
            &cluster_yaml(&format!("{BY_NAME}, $(POD).other.shop.svc")),
            "governing Service",
        );
        finds::<ClusterNotReachableByPod>(&cluster_yaml("--cluster-preferred-endpoint-type, hostname"), "no hostname");
        passes::<ClusterNotReachableByPod>(&cluster_yaml(&format!("{BY_NAME}, $(POD).cache.shop.svc.cluster.local")));
        passes::<ClusterNotReachableByPod>(&cluster_yaml("--cluster-announce-hostname, $(POD)"));
        let own = "{selector: {statefulset.kubernetes.io/pod-name: cache-0}}";
        passes::<ClusterNotReachableByPod>(&with_service(&cluster_yaml(&format!("{BY_NAME}, $(POD)")), "cache-0", own));
    }
}
