//! The rule that reports a service mesh proxy between Sentinels and the servers that they monitor.

use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::{ConfiguredValue, Scene, StartVariant};
use crate::workload::{Container, Role, Topology};

rule! {
    /// A mesh's proxy hides the Pods' addresses from Sentinel
    ///
    /// ## What it checks
    /// If the Pods of a Sentinel set get the sidecar of Istio, Linkerd, Kuma or Consul, they must exclude the ports of
    /// Redis and Sentinel from it. Plimsoll reads the labels and annotations of the Pods and of their Namespace. A
    /// server with `replica-announce-ip` passes, and so does a Sentinel with `sentinel announce-ip`.
    ///
    /// ## Why it matters
    /// A master knows its replicas by the source of their connections, which is now its own proxy (127.0.0.6 with Istio).
    /// Sentinel takes these addresses from the master, reaches no replica there, and has none to promote.
    ///
    /// ## Fails
    /// ```yaml
    /// command: [sh, -c, "echo sentinel monitor main 10.0.0.1 6379 2 > /tmp/s.conf; exec redis-sentinel /tmp/s.conf"]
    /// set: {template: {metadata: {labels: {sidecar.istio.io/inject: "true"}}}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// command: [sh, -c, "echo sentinel monitor main 10.0.0.1 6379 2 > /tmp/s.conf; exec redis-sentinel /tmp/s.conf"]
    /// set:
    ///   template:
    ///     metadata:
    ///       labels: {sidecar.istio.io/inject: "true"}
    ///       annotations:
    ///         traffic.sidecar.istio.io/excludeInboundPorts: 6379,26379
    ///         traffic.sidecar.istio.io/excludeOutboundPorts: 6379,26379
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: the mesh neither encrypts nor authorizes traffic on an excluded port.
    ///
    /// ## Sources
    /// istio/istio, issue 16078; spotahome/redis-operator, issue 312.
    pub(crate) struct MeshBreaksSentinel = RuleInfo {
        id: "mesh-breaks-sentinel",
        group: "network",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
    }
}

impl SceneRule for MeshBreaksSentinel {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        if workload.topology != Topology::Sentinel {
            return;
        }
        let Some(mesh) = scene.find_service_mesh() else { return };
        let unannounced = workload.redis_containers().filter(|redis| lacks_announce_ip_directive(scene, redis));
        let ports = unannounced
            .flat_map(|redis| scene.ports_and_auth(redis).open_ports())
            .filter(|port| scene.is_port_proxied_by_mesh(mesh, *port));
        let ports: Vec<String> = ports.map(|port| port.to_string()).collect();
        if ports.is_empty() {
            return;
        }
        let ports = ports.join(",");
        let message = format!(
            "{}'s proxy takes the connections to port {ports}: Sentinel gets the proxy's address for its peers, and can't fail over",
            mesh.name
        );
        let fix = Fix::display(&format!(
            "annotate the Pods with `{}: \"{ports}\"` and exclude the same ports outbound, or announce each Pod's own name \
             (replica-announce-ip, sentinel announce-ip)",
            mesh.excluded_ports_annotation
        ));
        findings.push(
            Self::finding(workload, "mesh", workload.place(scene.pointer_in_pod_template("metadata")), message)
                .with_fix(fix),
        );
    }
}

/// Returns true if a container is known to set neither `replica-announce-ip` nor `sentinel announce-ip`. Returns false
/// if the image's own script starts it, because Bitnami's scripts announce an address.
fn lacks_announce_ip_directive(scene: &Scene, redis: &Container) -> bool {
    StartVariant::list_for_container(redis).all(|variant| {
        let is_unannounced = if redis.role == Role::Sentinel {
            variant
                .directive_lines("sentinel")
                .is_some_and(|mut lines| !lines.any(|line| line.is_sentinel_directive("announce-ip")))
        } else {
            variant.directive_value("replica-announce-ip") == ConfiguredValue::Unset
        };
        is_unannounced && !variant.is_started_by_image_script(scene.container_json(redis))
    })
}

#[cfg(test)]
mod tests {
    use super::MeshBreaksSentinel;
    use crate::rules::testing::{finds, passes};

    const ISTIO: &str = "sidecar.istio.io/inject: 'true'";

    fn sentinel_with_annotations(line: &str, annotations: &str) -> String {
        format!(
            "command: [sh, -c, 'echo {line} > /tmp/s.conf; exec redis-sentinel /tmp/s.conf']\n\
             set: {{template: {{metadata: {{annotations: {{{annotations}}}}}}}}}"
        )
    }

    #[test]
    fn each_mesh_has_its_own_annotations() {
        finds::<MeshBreaksSentinel>(&sentinel_with_annotations("", "linkerd.io/inject: enabled"), "Linkerd's proxy");
        let other_port = format!("{ISTIO}, traffic.sidecar.istio.io/excludeInboundPorts: '6379'");
        finds::<MeshBreaksSentinel>(&sentinel_with_annotations("", &other_port), "port 26379");
        passes::<MeshBreaksSentinel>(&sentinel_with_annotations(
            "",
            "linkerd.io/inject: enabled, config.linkerd.io/skip-inbound-ports: '25,26000-27000'",
        ));
        passes::<MeshBreaksSentinel>(&sentinel_with_annotations(
            "",
            &format!("{ISTIO}, traffic.sidecar.istio.io/includeInboundPorts: ''"),
        ));
    }

    #[test]
    fn a_pod_can_opt_out_of_its_namespaces_mesh() {
        let namespace =
            "---\n{apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {istio-injection: enabled}}}";
        finds::<MeshBreaksSentinel>(&format!("{}\n{namespace}", sentinel_with_annotations("", "")), "Istio's proxy");
        passes::<MeshBreaksSentinel>(&format!(
            "{}\n{namespace}",
            sentinel_with_annotations("", "sidecar.istio.io/inject: 'false'")
        ));
    }

    #[test]
    fn announced_addresses_and_other_topologies_pass() {
        passes::<MeshBreaksSentinel>(&sentinel_with_annotations("sentinel announce-ip $HOSTNAME.cache", ISTIO));
        passes::<MeshBreaksSentinel>(&format!("set: {{template: {{metadata: {{annotations: {{{ISTIO}}}}}}}}}"));
    }
}
