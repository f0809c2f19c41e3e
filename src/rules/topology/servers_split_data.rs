//! Reports a Service that balances clients over several standalone servers, each of which has different keys.

use serde_json::Value;

use crate::kubernetes::{Pointer, text_at};
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::info::{FixSafety, Strongest};
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::{CommandScope, Scene, is_headless};
use crate::workload::Topology;

rule! {
    /// One Service spreads clients over unrelated data sets
    ///
    /// ## What it checks
    /// The rule reports several standalone servers of one workload behind a Service with a cluster IP. A server is
    /// standalone if it has no `replicaof`, no Sentinel and no Cluster, and no script or agent in its Pod may join it
    /// to others.
    ///
    /// A headless Service passes, since clients can shard over it. So does `internalTrafficPolicy: Local`, which gives
    /// each node its own cache. The webhook checks only a StatefulSet's governing Service.
    ///
    /// `deployment-splits-data` is another name for this rule.
    ///
    /// ## Why it matters
    /// `replicas: 3` does not make Redis replicate. Each Pod has a data set of its own and each connection reaches
    /// another one, so keys that were just written are missing, sessions get lost, and a lock is granted several times.
    ///
    /// ## Fails
    /// ```yaml
    /// set: {replicas: 3}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop}
    /// spec: {selector: {app: cache}, ports: [{port: 6379}]}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// set: {replicas: 1}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop}
    /// spec: {selector: {app: cache}, ports: [{port: 6379}]}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: the Pods that are removed take their keys with them.
    ///
    /// ## Sources
    /// Redis, "Redis replication"; Kubernetes, "Virtual IPs and Service Proxies".
    pub(crate) struct ServersSplitData = RuleInfo {
        id: "servers-split-data",
        group: "topology",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY).cache(DENY),
        at_scale: Strongest::Warn,
        needs: &["Service"],
        alias: Some("deployment-splits-data"),
    }
}

/// The commands by which a script may set up replication between the servers at run time.
const REPLICATION_COMMANDS: [&str; 3] = ["replicaof", "slaveof", "sentinel monitor"];

impl SceneRule for ServersSplitData {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let Some(pods) = workload.replicas.value().filter(|pods| **pods > 1) else { return };
        let Some(server) = workload.servers().next() else { return };
        let is_known = server.config.as_ref().is_some_and(|config| config.unseen.is_none());
        if workload.topology != Topology::Standalone || scene.custom_resource_kind().is_some() || !is_known {
            return;
        }
        let ports: Vec<u16> = scene.ports_and_auth(server).open_ports().collect();
        let Some(service) =
            scene.selecting_services().iter().find(|service| is_service_load_balancing_ports(scene, service, &ports))
        else {
            return;
        };
        let scripts = scene.script_text(CommandScope::All);
        if !scripts.is_complete || scripts.lines().any(may_set_up_replication) {
            return;
        }
        let message = format!(
            "Service {} spreads connections over {pods} servers that don't replicate: each has other keys",
            text_at(service, "/metadata/name")
        );
        let fix = Fix::manual_from_options(vec![
            AdviceStep::set_replicas(1).suggest_with_condition("the other Pods' keys may go").into(),
            AdviceOption::from_decision_text(
                "run a master with replicas and Sentinels, or a Cluster (each replica loses its own keys)",
            ),
        ]);
        let at = workload.place(Pointer::new("/spec/replicas"));
        findings.push(Self::finding(workload, &server.name, at, message).with_fix(fix));
    }
}

/// Returns true if a script line may set up replication at run time. A line that only logs or writes a file does not
/// count, because the model already includes its effect.
fn may_set_up_replication(script_line: &str) -> bool {
    let only_writes = ["echo ", "log "].iter().any(|program| script_line.starts_with(program))
        && !script_line.contains(['|', ';', '&'])
        && !script_line.contains("-cli");
    !only_writes && REPLICATION_COMMANDS.iter().any(|command| script_line.contains(command))
}

/// Returns true if the Service load-balances connections over the workload's Pods on one of `ports`.
fn is_service_load_balancing_ports(scene: &Scene, service: &Value, ports: &[u16]) -> bool {
    if is_headless(service) || text_at(service, "/spec/internalTrafficPolicy") == "Local" {
        return false;
    }
    ports.iter().any(|port| scene.service_forwards_to_port(service, *port))
}

#[cfg(test)]
mod tests {
    use super::ServersSplitData;
    use crate::rules::testing::replication_fixtures::{
        add_container_fields, master_or_replica_container_yaml, script_container_yaml, server_container_yaml,
        service_yaml, stateful_set_yaml,
    };
    use crate::rules::testing::{finds, passes};

    const BALANCED: &str = "selector: {app: cart}, ports: [{port: 6379}]";

    fn behind(containers: &[String], spec: &str) -> String {
        stateful_set_yaml("cart", 3, containers) + &service_yaml("clients", spec)
    }

    #[test]
    fn any_kind_and_flavour_is_reported() {
        let text = behind(&[server_container_yaml("")], BALANCED);
        finds::<ServersSplitData>(&text, "Service clients spreads connections over 3 servers");
        finds::<ServersSplitData>(&text.replace("StatefulSet", "Deployment"), "3 servers");
        for container in ["{name: v, image: 'valkey/valkey:8.1.1'}", "{name: b, image: 'bitnami/redis:7.4.1'}"] {
            finds::<ServersSplitData>(&behind(&[container.to_owned()], BALANCED), "3 servers");
        }
        let unused =
            script_container_yaml("redis", "if false; then\necho replicaof a 1 >> /tmp/c\nfi\nexec redis-server");
        finds::<ServersSplitData>(&behind(&[unused], BALANCED), "3 servers");
        let named =
            add_container_fields(&server_container_yaml("--port 7000"), "ports: [{name: db, containerPort: 7000}]");
        finds::<ServersSplitData>(
            &behind(&[named], "selector: {app: cart}, ports: [{port: 1, targetPort: db}]"),
            "3 servers",
        );
    }

    #[test]
    fn a_service_that_does_not_balance_redis_passes() {
        for spec in [
            &format!("clusterIP: None, {BALANCED}"),
            &format!("internalTrafficPolicy: Local, {BALANCED}"),
            "selector: {app: cart}, ports: [{port: 8080}]",
            "selector: {app: cart, statefulset.kubernetes.io/pod-name: cart-0}, ports: [{port: 6379}]",
        ] {
            passes::<ServersSplitData>(&behind(&[server_container_yaml("")], spec));
        }
    }

    #[test]
    fn servers_that_may_be_joined_pass() {
        let hook = "lifecycle: {postStart: {exec: {command: [redis-cli, REPLICAOF, cart-0.cart, '6379']}}}";
        for containers in [
            vec![master_or_replica_container_yaml("", "")],
            vec![server_container_yaml("--cluster-enabled yes")],
            vec![server_container_yaml("/etc/unknown.conf")],
            vec![add_container_fields(&server_container_yaml(""), hook)],
            vec![server_container_yaml(""), "{name: agent, image: example.com/redis-manager}".to_owned()],
            vec![server_container_yaml(""), "{name: join, image: busybox, command: [/join.sh]}".to_owned()],
        ] {
            passes::<ServersSplitData>(&behind(&containers, BALANCED));
        }
    }
}
