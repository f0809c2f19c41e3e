//! The rule that reports a Service for Redis that also leads to Pods without a server.

use serde_json::Value;

use crate::kubernetes::{ObjectRef, Place, Pointer, array_at, text_at};
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::scene::{Scene, is_headless};

rule! {
    /// A Service for Redis also selects Pods that run no server
    ///
    /// ## What it checks
    /// The rule reports a Service that leads to a server's port, and also selects the Pods of a workload without a server, such as
    /// an exporter or an application. These pass:
    ///
    /// - Pods that declare that port, or that run a proxy.
    /// - Pods that lack the port which a `targetPort` names, because Kubernetes leaves them out.
    /// - A headless Service that gives the StatefulSet's Pods their names.
    ///
    /// The rule is new in 0.12, so under a pin of 0.11 it fails no run.
    ///
    /// ## Why it matters
    /// The Service spreads new connections over all selected Pods, and those without a server refuse them. Clients fail now and
    /// then, while every Pod is ready.
    ///
    /// ## Fails
    /// ```yaml
    /// set: {template: {metadata: {labels: {app: cache, release: shop}}}}
    /// ---
    /// apiVersion: apps/v1
    /// kind: Deployment
    /// metadata: {name: web, namespace: shop}
    /// spec:
    ///   selector: {matchLabels: {app: web}}
    ///   template:
    ///     metadata: {labels: {app: web, release: shop}}
    ///     spec: {containers: [{name: web, image: "nginx:1.27"}]}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache-clients, namespace: shop}
    /// spec: {selector: {release: shop}, ports: [{port: 6379}]}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// set: {template: {metadata: {labels: {app: cache, release: shop}}}}
    /// ---
    /// apiVersion: apps/v1
    /// kind: Deployment
    /// metadata: {name: web, namespace: shop}
    /// spec:
    ///   selector: {matchLabels: {app: web}}
    ///   template:
    ///     metadata: {labels: {app: web, release: shop}}
    ///     spec: {containers: [{name: web, image: "nginx:1.27"}]}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache-clients, namespace: shop}
    /// spec: {selector: {app: cache, release: shop}, ports: [{port: 6379}]}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: another port of the Service may be meant for the other Pods. No profile denies it, because a Pod can listen on
    /// a port that it does not declare.
    ///
    /// ## Sources
    /// Kubernetes, "Service".
    pub(crate) struct ServiceSelectsOtherPods = RuleInfo {
        id: "service-selects-other-pods",
        group: "network",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        since: (0, 12),
        doors: Doors::FILES_AND_CLUSTER,
        needs: &["Service"],
    }
}

impl SceneRule for ServiceSelectsOtherPods {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        for service in scene.selecting_services() {
            let name = ObjectRef::of(service);
            if is_headless(service) && name.name == text_at(scene.object(), "/spec/serviceName") {
                continue;
            }
            let Some((other, port)) = find_workload_without_server(scene, service) else { continue };
            // A Service of the same name in another folder belongs to another environment.
            if scene.inventory().object(&name).found() != Some(*service) {
                continue;
            }
            let message = format!(
                "Service {} also selects the Pods of {} {}, which run no server: some connections to port {port} fail",
                name.name, other.kind, other.name
            );
            let fix = AdviceOption::from_decision_text(
                "add a label that only the servers' Pods have to the Service's selector, unless another port needs the others",
            );
            let place = Place::new(name.clone(), Pointer::new("/spec/selector"));
            findings.push(Self::finding(scene.workload(), &name.name, place, message).with_fix(fix));
        }
    }
}

/// Finds a workload without a server that a port of the Service leads to, if that port leads to a server too.
fn find_workload_without_server<'s>(scene: &Scene, service: &'s Value) -> Option<(ObjectRef, &'s Value)> {
    for other in scene.list_other_selected_workloads(service) {
        for entry in array_at(service, "/spec/ports") {
            let Some(target) = scene.resolve_target_port(entry) else { continue };
            let mut open = scene.workload().servers().flat_map(|server| scene.ports_and_auth(server).open_ports());
            let port_name = text_at(entry, "/targetPort");
            if open.any(|port| port == target)
                && (port_name.is_empty() || other.declares_port_named(port_name))
                && !other.is_proxy
                && !other.declares_port(target)
                && !scene.may_workload_take_redis_commands(&other.name)
            {
                return Some((other.name, &entry["port"]));
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::ServiceSelectsOtherPods as Rule;
    use crate::rules::testing::{finds, passes, with_service};

    const SERVER: &str = "ports: [{name: redis, containerPort: 6379}]";
    const PLAIN: &str = "{ports: [{port: 6379}]}";
    const NAMED: &str = "{ports: [{port: 6379, targetPort: redis}]}";

    /// Returns a server, a Service, and a Deployment with the server's labels.
    fn beside(container: &str, replicas: u8, service: &str) -> String {
        let other = format!(
            "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: other, namespace: shop}}, spec: {{replicas: {replicas}, \
             template: {{metadata: {{labels: {{app: cache}}}}, spec: {{containers: [{{name: a, {container}}}]}}}}}}}}"
        );
        with_service(&format!("{SERVER}\n---\n{other}"), "front", service)
    }

    #[test]
    fn reports_an_exporter_an_application_and_a_sentinel() {
        for container in [
            "image: 'oliver006/redis_exporter:v1.80.1'",
            "image: nginx",
            "image: 'redis:7.4', command: [redis-sentinel, /conf/s.conf]",
        ] {
            finds::<Rule>(&beside(container, 1, PLAIN), "also selects the Pods of Deployment other");
        }
    }

    #[test]
    fn passes_pods_that_may_answer_or_do_not_run() {
        for container in ["image: 'redis:7.4'", "image: haproxy", "image: a, ports: [{containerPort: 6379}]"] {
            passes::<Rule>(&beside(container, 1, PLAIN));
        }
        passes::<Rule>(&beside("image: nginx", 0, PLAIN));
    }

    #[test]
    fn only_a_port_that_leads_to_both_counts() {
        passes::<Rule>(&beside("image: nginx", 1, NAMED));
        passes::<Rule>(&beside("image: nginx", 1, "{ports: [{port: 80}]}"));
        finds::<Rule>(&beside("image: nginx, ports: [{name: redis, containerPort: 80}]", 1, NAMED), "port 6379");
    }
}
