//! Reports Redis Cluster nodes that can't find each other again after their Pods are replaced.

use crate::operators::OperatorFeature;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fault::OutageCause;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{CommandScope, ConfiguredValue, NodesConfFile, Scene, ScriptText, StartVariant};
use crate::workload::Container;

rule! {
    /// Cluster nodes lose each other when their Pods are replaced
    ///
    /// ## What it checks
    /// The `nodes.conf` of a Cluster node must be on a volume that outlives the Pod. One of these must also keep the
    /// addresses in it valid:
    ///
    /// - a script of the Pod that runs `CLUSTER MEET` or edits the file, as Bitnami's image does;
    /// - a fixed address for each Pod: `hostNetwork`, or a Service for each Pod whose IP is the `cluster-announce-ip`;
    /// - an operator. OpsTree's `RedisCluster` still needs `storage.nodeConfVolume` to keep the file.
    ///
    /// Announcing the Pod's IP or its host name does not help, because the cluster bus connects to the addresses that
    /// it has stored.
    ///
    /// ## Why it matters
    /// Without `nodes.conf` a node starts with a new identity, outside the Cluster. With it, one node that has moved is
    /// found again, since it still reaches the others. Once all Pods have new IPs at the same time, the Cluster stays
    /// failed until somebody runs `CLUSTER MEET`.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--cluster-enabled, "yes"]
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    ///   replicas: 6
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--cluster-enabled, "yes"]
    /// lifecycle:
    ///   postStart:
    ///     exec:
    ///       command:
    ///         - sh
    ///         - -c
    ///         - |
    ///           until redis-cli ping; do sleep 1; done
    ///           for IP in $(getent hosts cache | cut -d ' ' -f 1); do redis-cli cluster meet "$IP" 6379; done
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    ///   replicas: 6
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: choose between a script, a Service for each Pod and an operator.
    ///
    /// ## Sources
    /// "Redis cluster specification", cluster node attributes; redis.conf, `cluster-config-file`. Tried on Redis 7.0,
    /// 8.8 and Valkey 9.1.
    pub(crate) struct ClusterLosesPeers = RuleInfo {
        id: "cluster-loses-peers",
        group: "topology",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        doors: Doors::WARN_AT_ADMISSION,
        explains: &[OutageCause::OldAddresses],
        feature: Some(OperatorFeature::NodesFileClaim),
    }
}

const NODES_FILE_LOST_MESSAGE: &str =
    "nodes.conf is deleted with the Pod, so its replacement starts with a new identity, outside the Cluster";

const RISK: &str = "a node that restarts without its nodes.conf has to join the Cluster again";

impl SceneRule for ClusterLosesPeers {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        if scene.is_operator_feature_off(OperatorFeature::NodesFileClaim)
            && let Some(server) = workload.servers().next()
        {
            let message = ViolationMessage::with_container_label(&server.name, NODES_FILE_LOST_MESSAGE);
            let finding = Self::finding(workload, &server.name, workload.place(server.at.clone()), message);
            findings.push(finding.with_fix(Fix::display("keep nodes.conf on a claim")).with_risk_of_advice(RISK));
        }
        let Some(NodesConfFile { server, start_variant: variant, is_lost_with_pod: is_lost }) =
            scene.find_nodes_conf_without_rejoin()
        else {
            return;
        };
        let (problem, fix) = if is_lost {
            (
                NODES_FILE_LOST_MESSAGE,
                "keep nodes.conf on a claim: mount one at the data directory, or point cluster-config-file into one",
            )
        } else if announces_address_that_changes_with_pod(scene, server, variant, scene.script_text(CommandScope::All))
        {
            (
                "nodes.conf holds Pod IPs that nothing updates, so the Cluster stays down after all Pods were replaced at once",
                "run CLUSTER MEET with the other Pods' IPs after each start, or announce the IP of a Service for each Pod",
            )
        } else {
            return;
        };
        let message = ViolationMessage::with_container_label(&server.name, problem);
        let finding = Self::finding(workload, &server.name, variant.place_of_directive("cluster-enabled"), message);
        findings.push(finding.with_fix(Fix::display(fix)).with_risk_of_advice(RISK));
    }
}

fn announces_address_that_changes_with_pod(
    scene: &Scene,
    server: &Container,
    variant: StartVariant,
    scripts: &ScriptText,
) -> bool {
    let announced = match variant.directive_value("cluster-announce-ip") {
        ConfiguredValue::Unset => None,
        ConfiguredValue::Text(address) | ConfiguredValue::WithPlaceholder(address) => Some(address),
        ConfiguredValue::Unknown => return false,
    };
    // Announcing the Pod's DNS name does not help: the other nodes store the IP address that it resolves to at the
    // time.
    let domain = scene.workload().governing.as_ref().map(|service| format!("}}.{}", service.name));
    announced.zip(domain).is_some_and(|(address, domain)| address.contains(&domain))
        || scene.announces_pod_ip(server, announced, scripts)
}

#[cfg(test)]
mod tests {
    use super::ClusterLosesPeers;
    use crate::rules::testing::replication_fixtures::ON_CLAIM;
    use crate::rules::testing::{finds, passes};

    const POD_IP: &str = "env: [{name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]";

    fn nodes(script_prefix: &str, options: &str, fields: &str) -> String {
        let claim = ON_CLAIM.replace("set: {", "set: {replicas: 6, ");
        let start = serde_json::json!(format!("{script_prefix}\nexec redis-server --cluster-enabled yes {options}"));
        format!("command: [sh, -c, {start}]\n{claim}\n{fields}")
    }

    #[test]
    fn reports_a_nodes_conf_that_is_deleted_with_the_pod() {
        finds::<ClusterLosesPeers>("{args: [--cluster-enabled, 'yes'], set: {replicas: 6}}", "new identity");
        finds::<ClusterLosesPeers>(&nodes("", "--cluster-config-file /tmp/nodes.conf", ""), "new identity");
        finds::<ClusterLosesPeers>("{image: 'bitnami/redis-cluster:8.2.1', set: {replicas: 6}}", "new identity");
        passes::<ClusterLosesPeers>("args: [--cluster-enabled, 'yes']");
        let (meet, in_tmp) =
            ("(sleep 5; redis-cli cluster meet $SEED 6379) &", "--cluster-config-file /tmp/nodes.conf");
        finds::<ClusterLosesPeers>(&nodes(meet, in_tmp, ""), "new identity");
        passes::<ClusterLosesPeers>(&nodes(&meet.replace(')', "; redis-cli cluster replicate $ID)"), in_tmp, ""));
    }

    #[test]
    fn reports_nodes_that_announce_the_pod_ip_or_name() {
        for options in [
            "",
            "--cluster-announce-ip $IP",
            "--cluster-announce-ip $(hostname -i)",
            "--cluster-announce-hostname $HOSTNAME.cache",
        ] {
            finds::<ClusterLosesPeers>(&nodes("", options, POD_IP), "holds Pod IPs");
        }
    }

    #[test]
    fn passes_with_a_repair_script_or_a_stable_address() {
        passes::<ClusterLosesPeers>(&nodes("sed -i \"s/$OLD/$IP/\" /data/nodes.conf", "", POD_IP));
        passes::<ClusterLosesPeers>(&nodes(
            "",
            "--cluster-announce-ip $(getent hosts $HOSTNAME-svc | cut -d ' ' -f 1)",
            "",
        ));
        passes::<ClusterLosesPeers>(&nodes("", "", "pod: {hostNetwork: true}"));
        passes::<ClusterLosesPeers>(&nodes("", "", "lifecycle: {postStart: {exec: {command: [/scripts/unknown]}}}"));
        finds::<ClusterLosesPeers>(&nodes("# CLUSTER MEET by hand", "", ""), "holds Pod IPs");
    }
}
