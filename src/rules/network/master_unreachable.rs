//! The rule that reports replicas or Sentinels that can't connect to their master.

use serde_json::Value;

use crate::kubernetes::{ObjectRef, Place, Pointer, text_at};
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{ConnectionBlocker, Scene};
use crate::workload::{Container, Topology};

rule! {
    /// A replica or Sentinel can't reach the master
    ///
    /// ## What it checks
    /// The rule checks each replica, each Sentinel, and each master that a failover can turn into a replica:
    ///
    /// - If NetworkPolicies restrict its egress, one of them must allow the master's Pods and port.
    /// - If it finds the master by name, one of them must also allow DNS over UDP. A `podSelector` alone covers only
    ///   the policy's own namespace.
    /// - If NetworkPolicies open the master's port to some Pods, they must open it to this one.
    /// - The master must listen on the port that is named.
    /// - In a cluster, the Service in the master's name must exist. Files don't show that it is missing.
    ///
    /// There is a medium finding if the master's address names one namespace, but its Service is in another. This
    /// happens when a namespace is renamed.
    ///
    /// ## Why it matters
    /// All Pods start and get ready. But the replicas hold no data, and the Sentinels take the master for down and find no
    /// replica to promote. A namespace that denies egress by default usually causes it.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--replicaof, cart-master, "6379"]
    /// ---
    /// apiVersion: networking.k8s.io/v1
    /// kind: NetworkPolicy
    /// metadata: {name: closed, namespace: shop}
    /// spec:
    ///   podSelector: {}
    ///   policyTypes: [Egress]
    ///   egress: [{to: [{podSelector: {}}]}]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--replicaof, cart-master, "6379"]
    /// ---
    /// apiVersion: networking.k8s.io/v1
    /// kind: NetworkPolicy
    /// metadata: {name: closed, namespace: shop}
    /// spec:
    ///   podSelector: {}
    ///   policyTypes: [Egress]
    ///   egress: [{to: [{podSelector: {}}]}, {ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]}]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix. No profile denies it, because another policy may allow the traffic. That could be one that is
    /// deployed by other means, or one of a network plugin's own kind.
    ///
    /// ## Sources
    /// Kubernetes, "Network Policies". No network plugin was run.
    pub(crate) struct MasterUnreachable = RuleInfo {
        id: "master-unreachable",
        group: "network",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        doors: Doors::FILES_AND_CLUSTER,
        needs: &["NetworkPolicy", "Service"],
        harm: Some(Harm::Unreachable),
    }
}

impl SceneRule for MasterUnreachable {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        if workload.topology != Topology::Standalone && scene.custom_resource_kind().is_none() {
            // The containers of a Pod share one network, so one finding covers all of them.
            findings
                .extend(workload.redis_containers().find_map(|redis| find_unreachable_master_violation(scene, redis)));
        }
    }
}

fn find_unreachable_master_violation<'a>(scene: &Scene<'a>, redis: &'a Container) -> Option<Finding> {
    let links = scene.list_master_links(redis);
    let (link, blocker) = links.iter().find_map(|link| Some((link, scene.find_connection_blocker(link)?)))?;
    let (cause, fix, at) = match blocker {
        ConnectionBlocker::Egress { policy, port } => (
            format!(
                "NetworkPolicy {} restricts its egress, and none allows the master",
                text_at(policy, "/metadata/name")
            ),
            format!(
                "add an egress rule to the Pods of the master and its replicas{}",
                port.map_or_else(String::new, |port| format!(", for port {port}"))
            ),
            locate_network_policy_field(policy, "egress"),
        ),
        ConnectionBlocker::Dns { policy } => (
            format!(
                "NetworkPolicy {} restricts its egress, and none allows DNS for the master's name",
                text_at(policy, "/metadata/name")
            ),
            "add an egress rule for port 53, UDP and TCP, to the cluster's DNS".to_owned(),
            locate_network_policy_field(policy, "egress"),
        ),
        ConnectionBlocker::Ingress { policy } => (
            format!("NetworkPolicy {} opens the master's port to other Pods only", text_at(policy, "/metadata/name")),
            "add the Pods of the replicas and Sentinels to `from`".to_owned(),
            locate_network_policy_field(policy, "ingress"),
        ),
        ConnectionBlocker::ClosedPort { port, open } => (
            format!("it calls port {port}, but the master listens on {open}"),
            format!("name port {open} for the master"),
            link.at.clone(),
        ),
        ConnectionBlocker::MissingService => (
            "no Service has the name by which it looks for its master".to_owned(),
            "name the master's Service, or create a Service of that name".to_owned(),
            link.at.clone(),
        ),
        ConnectionBlocker::OtherNamespace => {
            return Some(build_master_in_other_namespace_violation(scene, redis, link.at.clone()));
        }
    };
    let harm = link.describe_effect_of_failure(redis.role);
    let unless = if at.object.kind == "NetworkPolicy" { ", unless a Cilium or Calico policy allows it" } else { "" };
    let message = ViolationMessage::with_container_label(&redis.name, format!("{cause}: {harm}{unless}"));
    Some(MasterUnreachable::finding(scene.workload(), "master", at, message).with_fix(Fix::display(&fix)))
}

fn build_master_in_other_namespace_violation(scene: &Scene, redis: &Container, place: Place) -> Finding {
    let namespace = &scene.workload().object.namespace;
    let message = ViolationMessage::with_container_label(
        &redis.name,
        format!("it looks for its master in another namespace, but the Service of that name is in {namespace}"),
    );
    let fix = Fix::display("leave the namespace out of the master's name, unless the master does run there");
    MasterUnreachable::finding(scene.workload(), "master", place, message).with_severity(Severity::Medium).with_fix(fix)
}

fn locate_network_policy_field(policy: &Value, spec_field: &str) -> Place {
    let spec = Pointer::new("/spec");
    Place::new(ObjectRef::of(policy), if policy["spec"][spec_field].is_null() { spec } else { spec.key(spec_field) })
}
