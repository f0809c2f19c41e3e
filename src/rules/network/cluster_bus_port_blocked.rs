//! The rule for NetworkPolicies that admit clients, but block the traffic between Cluster nodes or Sentinels.

use serde_json::{Value, json};

use crate::kubernetes::{ObjectRef, Place, Pointer, array_at};
use crate::rules::define::info::{Doors, FixSafety, Stage};
use crate::rules::define::profile::{ProfileAction, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fault::OutageCause;
use crate::rules::finding::fix::{Edit, Fix, Severity};
use crate::rules::scene::{ConfiguredValue, Scene, StartVariant, TrafficDirection};
use crate::workload::{Container, Role, Topology};

rule! {
    /// NetworkPolicies block the port on which peers talk
    ///
    /// ## What it checks
    /// If NetworkPolicies open a Redis port of the Pods, they must also open the peers' port between those Pods, for
    /// ingress and egress. That is the Cluster bus (`cluster-port`, by default the server's port + 10000) or Sentinel's
    /// port.
    ///
    /// The clients of a Cluster or a Sentinel set connect to each Pod. So there is also a low finding if no policy
    /// admits clients to the server port.
    ///
    /// ## Why it matters
    /// Nodes that can't use the bus mark each other as failed, and the Cluster stops serving. Sentinels that can't reach each
    /// other never agree on a failover, which shows only when the master dies.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--cluster-enabled, "yes"]
    /// set: {replicas: 6}
    /// ---
    /// apiVersion: networking.k8s.io/v1
    /// kind: NetworkPolicy
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   podSelector: {matchLabels: {app: cache}}
    ///   ingress: [{from: [{podSelector: {}}], ports: [{port: 6379}]}]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--cluster-enabled, "yes"]
    /// set: {replicas: 6}
    /// ---
    /// apiVersion: networking.k8s.io/v1
    /// kind: NetworkPolicy
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   podSelector: {matchLabels: {app: cache}}
    ///   ingress: [{from: [{podSelector: {}}], ports: [{port: 6379}, {port: 16379}]}]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Unsafe: it opens a port. The added rule admits only the workload's own Pods; add the Pods of other shards yourself.
    ///
    /// ## Sources
    /// Redis, "Scale with Redis Cluster": TCP ports. Kubernetes, "Network Policies".
    pub(crate) struct ClusterBusPortBlocked = RuleInfo {
        id: "cluster-bus-port-blocked",
        group: "network",
        severity: Severity::High,
        fix: FixSafety::Unsafe,
        profiles: Profiles::all(WARN).production(WARN.by_severity(&[(Severity::High, ProfileAction::Deny)])),
        stage: Some(Stage::Network),
        doors: Doors::FILES_AND_CLUSTER,
        needs: &["NetworkPolicy"],
        explains: &[OutageCause::NodesCutOff],
    }
}

const BUS_OFFSET: u16 = 10000;

impl SceneRule for ClusterBusPortBlocked {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        if matches!(scene.workload().topology, Topology::Cluster | Topology::Sentinel) && scene.has_network_policies() {
            let blocked = report_blocked_peer_port(scene, TrafficDirection::Ingress)
                .or_else(|| report_blocked_peer_port(scene, TrafficDirection::Egress));
            findings.extend(blocked.or_else(|| report_blocked_client_port(scene)));
        }
    }
}

fn report_blocked_peer_port(scene: &Scene, direction: TrafficDirection) -> Option<Finding> {
    let workload = scene.workload();
    let (port, port_name, harm) =
        workload.redis_containers().find_map(|redis| find_cluster_bus_or_sentinel_port(scene, redis))?;
    let policies = scene.list_isolating_network_policies(direction)?;
    // If the workload has a single Pod, its peers are in other workloads, whose Pods have different labels.
    let is_alone = workload.replicas.value().is_none_or(|pods| *pods <= 1);
    let mut rules = policies.iter().flat_map(|policy| direction.rules_in_policy(policy));
    if rules.any(|rule| {
        scene.network_rule_includes_port(rule, port)
            && (is_alone || scene.rule_peers_may_include_own_pods(direction, rule))
    }) {
        return None;
    }
    // A NetworkPolicy that opens no Redis port is not reported: it is a default, which other policies may add to.
    let ports = scene.redis_ports();
    let opens_redis = |rule: &Value| {
        !array_at(rule, "/ports").is_empty() && ports.iter().any(|port| scene.network_rule_includes_port(rule, *port))
    };
    let is_for_redis = |rule: &Value| {
        opens_redis(rule) || (direction == TrafficDirection::Ingress && array_at(rule, "/ports").is_empty())
    };
    let policy = policies.into_iter().find(|policy| direction.rules_in_policy(policy).iter().any(is_for_redis))?;
    let (object, at) = (ObjectRef::of(policy), Pointer::new("/spec").key(direction.rules_field_name()));
    let message = format!(
        "NetworkPolicy {} leaves port {port} ({port_name}) closed for {} between the Pods: {harm}",
        object.name,
        direction.rules_field_name()
    );
    let mut rules = direction.rules_in_policy(policy).to_vec();
    let peers = [json!({"podSelector": selector_for_workload_pods(scene)})];
    rules.push(json!({direction.peers_field_name(): peers, "ports": [{"protocol": "TCP", "port": port}]}));
    let edit = Edit::Set { object: Some(object.clone()), at: at.clone(), value: rules.into() };
    let fix = Fix::unsafe_(&format!("add an {} rule for port {port} between the Pods", direction.rules_field_name()))
        .edit(edit);
    Some(ClusterBusPortBlocked::finding(workload, "peers", Place::new(object, at), message).with_fix(fix))
}

/// Returns the port on which a container talks to its peers, the port's name, and the consequence of blocking it.
fn find_cluster_bus_or_sentinel_port(scene: &Scene, redis: &Container) -> Option<(u16, &'static str, &'static str)> {
    let auth = scene.ports_and_auth(redis);
    let variant = StartVariant::list_for_container(redis).next()?;
    let uses_tls = variant
        .directive_value(if redis.role == Role::Sentinel { "tls-replication" } else { "tls-cluster" })
        .equals_ignoring_case("yes");
    let port = if uses_tls { auth.tls_port.number()? } else { auth.open_ports().next()? };
    if redis.role == Role::Sentinel {
        return Some((port, "Sentinel", "they can't agree on a failover"));
    }
    let bus = match variant.directive_value("cluster-port") {
        _ if scene.workload().topology != Topology::Cluster => return None,
        ConfiguredValue::Unset | ConfiguredValue::Text("0") => port.checked_add(BUS_OFFSET)?,
        ConfiguredValue::Text(bus) => bus.parse().ok()?,
        ConfiguredValue::WithPlaceholder(_) | ConfiguredValue::Unknown => return None,
    };
    Some((bus, "the Cluster bus", "the nodes mark each other as failed"))
}

fn report_blocked_client_port(scene: &Scene) -> Option<Finding> {
    let workload = scene.workload();
    let ports: Vec<u16> = workload.servers().flat_map(|server| scene.ports_and_auth(server).open_ports()).collect();
    let policies = scene.list_ingress_network_policies()?;
    let selector = selector_for_workload_pods(scene);
    for rule in policies.iter().flat_map(|policy| TrafficDirection::Ingress.rules_in_policy(policy)) {
        let from = array_at(rule, "/from");
        let is_for_peers = !from.is_empty() && from.iter().all(|peer| peer["podSelector"] == selector);
        if !is_for_peers && ports.iter().any(|port| scene.network_rule_includes_port(rule, *port)) {
            return None;
        }
    }
    let (policy, port) = (policies.first()?, ports.first()?);
    let message = format!("no NetworkPolicy admits clients to port {port}, although they have to connect to each Pod");
    let fix = Fix::display(&format!("add an ingress rule for port {port} from the clients' Pods"));
    let place = Place::new(ObjectRef::of(policy), Pointer::new("/spec/ingress"));
    Some(ClusterBusPortBlocked::finding(workload, "clients", place, message).with_severity(Severity::Low).with_fix(fix))
}

fn selector_for_workload_pods(scene: &Scene) -> Value {
    let selector = &scene.object()["spec"]["selector"];
    let is_label_selector = selector.get("matchLabels").is_some() || selector.get("matchExpressions").is_some();
    if is_label_selector { selector.clone() } else { json!({"matchLabels": scene.pod_labels()}) }
}

#[cfg(test)]
mod tests {
    use super::ClusterBusPortBlocked;
    use crate::rules::finding::fix::Edit;
    use crate::rules::testing::{Fixture, finds, passes};

    const CLUSTER: &str = "{args: [--cluster-enabled, 'yes'], set: {replicas: 6}}";
    const CLIENTS: &str = "ingress: [{ports: [{port: 6379}]}]";

    fn with_policies(workload: &str, specs: &[&str]) -> String {
        let policies = specs.iter().enumerate().map(|(index, spec)| {
            format!(
                "\n---\n{{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, \
                 metadata: {{name: p{index}, namespace: shop}}, spec: {{{spec}}}}}"
            )
        });
        policies.fold(workload.to_owned(), |objects, policy| objects + &policy)
    }

    #[test]
    fn combines_the_rules_of_several_network_policies() {
        finds::<ClusterBusPortBlocked>(&with_policies(CLUSTER, &[CLIENTS]), "port 16379 (the Cluster bus)");
        for from in
            ["{podSelector: {matchLabels: {app: cache}}}", "{namespaceSelector: {}}", "{ipBlock: {cidr: 10.0.0.0/8}}"]
        {
            let bus = format!("ingress: [{{from: [{from}], ports: [{{port: 16000, endPort: 17000}}]}}]");
            passes::<ClusterBusPortBlocked>(&with_policies(CLUSTER, &[CLIENTS, &bus]));
        }
        for from in [
            "{podSelector: {matchLabels: {app: web}}}",
            "{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: web}}}",
        ] {
            let others = format!("ingress: [{{from: [{from}]}}]");
            finds::<ClusterBusPortBlocked>(&with_policies(CLUSTER, &[&others]), "port 16379");
        }
    }

    #[test]
    fn the_fix_opens_the_port() {
        let finding = Fixture::new(&with_policies(CLUSTER, &[CLIENTS]))
            .findings_of_scene_rule(ClusterBusPortBlocked {})
            .remove(0);
        let Edit::Set { value, .. } = &finding.fix.unwrap().edits[0] else { panic!("no value is set") };
        passes::<ClusterBusPortBlocked>(&with_policies(CLUSTER, &[&format!("ingress: {value}")]));
    }

    #[test]
    fn cluster_port_moves_the_bus() {
        let moved = "{args: [--cluster-enabled, 'yes', --cluster-port, '7000'], set: {replicas: 6}}";
        finds::<ClusterBusPortBlocked>(
            &with_policies(moved, &["ingress: [{ports: [{port: 6379}, {port: 16379}]}]"]),
            "7000",
        );
        passes::<ClusterBusPortBlocked>(&with_policies(moved, &["ingress: [{ports: [{port: 6379}, {port: 7000}]}]"]));
    }

    #[test]
    fn egress_and_sentinels_count_too() {
        finds::<ClusterBusPortBlocked>(
            &with_policies(CLUSTER, &["ingress: [{}], egress: [{ports: [{port: 6379}]}]"]),
            "egress",
        );
        let sentinel = "{command: [sh, -c, 'echo > /tmp/s.conf; exec redis-sentinel /tmp/s.conf'], set: {replicas: 3}}";
        let clients = "ingress: [{from: [{podSelector: {matchLabels: {app: web}}}], ports: [{port: 26379}]}]";
        finds::<ClusterBusPortBlocked>(&with_policies(sentinel, &[clients]), "port 26379 (Sentinel)");
    }

    #[test]
    fn missing_clients_are_low_and_other_topologies_pass() {
        let peers = "ingress: [{from: [{podSelector: {matchLabels: {app: cache}}}]}]";
        for spec in ["podSelector: {}", peers] {
            finds::<ClusterBusPortBlocked>(&with_policies(CLUSTER, &[spec]), "no NetworkPolicy admits clients");
        }
        passes::<ClusterBusPortBlocked>(&with_policies("{}", &[CLIENTS]));
        passes::<ClusterBusPortBlocked>(CLUSTER);
    }
}
