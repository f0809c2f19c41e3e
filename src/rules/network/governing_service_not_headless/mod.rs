//! The rule that reports a StatefulSet whose governing Service (`spec.serviceName`) has a cluster IP.

mod before_set;
mod pod_names;

use std::borrow::Cow;

use serde_json::Value;

use crate::kubernetes::{ObjectRef, Place, Pointer};
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Context;
use crate::rules::define::door::Door;
use crate::rules::define::info::{FixSafety, Stage};
use crate::rules::define::profile::{ProfileAction, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::Finding;
use crate::rules::finding::applicability::Applicability;
use crate::rules::finding::cost::FixSideEffect;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::remark::ViolationRemark;
use crate::rules::scene::Scene;
use crate::workload::{GoverningService, Service, Topology, Workload};

const MAKE_HEADLESS: &str = "make it headless: clusterIP None";

rule! {
    /// The governing Service of a StatefulSet has a cluster IP
    ///
    /// ## What it checks
    /// The Service that `spec.serviceName` names must be headless (`clusterIP: None`), and each `port` must equal its
    /// `targetPort`.
    ///
    /// A set is denied only if its Pod template, its mounted files or its configuration use a Pod's name, as
    /// `cart-0.cart`, `$HOSTNAME.cart` and `hostname -f` do. Any other set gets a warning at most.
    ///
    /// The finding is low if nothing needs such a name: a standalone server, replicas that follow a Service, a Cluster of
    /// one node or one that announces addresses, and Sentinels that watch a server elsewhere. It is info if such a
    /// workload has only one Pod. In `check` and audits, it stays high for a Cluster or Sentinels that a client calls by
    /// a Pod's name.
    ///
    /// ## Why it matters
    /// Only a headless Service is guaranteed to give each Pod a name of its own. CoreDNS answers such names under a
    /// cluster IP too, but other DNS servers need not. A replica then does not find its master, nor a Sentinel its
    /// peers.
    ///
    /// ## Fails
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: StatefulSet
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   serviceName: cache
    ///   selector: {matchLabels: {app: cache}}
    ///   template:
    ///     metadata: {labels: {app: cache}}
    ///     spec:
    ///       containers: [{name: redis, image: "redis:7.4", resources: {limits: {memory: 1Gi}}, args: [--maxmemory, 768mb]}]
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop}
    /// spec: {selector: {app: cache}, ports: [{port: 6379}]}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: StatefulSet
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   serviceName: cache
    ///   selector: {matchLabels: {app: cache}}
    ///   template:
    ///     metadata: {labels: {app: cache}}
    ///     spec:
    ///       containers: [{name: redis, image: "redis:7.4", resources: {limits: {memory: 1Gi}}, args: [--maxmemory, 768mb]}]
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop}
    /// spec: {clusterIP: None, selector: {app: cache}, ports: [{port: 6379}]}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Safe only while the Service is being created, because a cluster IP can't be changed later. For an existing
    /// Service, the message gives the commands that replace it. A single standalone Pod can keep its Service.
    ///
    /// The webhook makes a new Service headless if a StatefulSet already names it, or if it has the annotation
    /// `plimsoll.dev/headless: "true"`. It never changes a Service that:
    ///
    /// - has a `clusterIP` written into it, or is restored from a backup;
    /// - maps a port to another number, since a headless Service ignores `targetPort`;
    /// - is reached from outside the cluster (type `LoadBalancer` or `NodePort`, or `externalIPs`).
    ///
    /// **Most Services arrive before their StatefulSet**, because Helm and `kubectl apply -f` usually send them first.
    /// Without the annotation, the webhook then makes a Service headless in only two cases:
    ///
    /// - It has port 16379, the Redis Cluster bus. This leaves out a Service whose name or selector is for clients or one
    ///   node, and one whose Pods have a headless Service already or belong to a workload that does not name it.
    /// - Its name ends in `-headless` or `-hl`, it selects the Pods of a Redis, Valkey or KeyDB release, and it has
    ///   port 6379 or 26379.
    ///
    /// A `targetPort` that is a name is assumed to lead to the same number. You can apply the same manifest again
    /// afterwards.
    ///
    /// Any other Service may be meant for clients, so the webhook leaves it as it is. It warns if the Service has the
    /// word `headless` in its name or labels, a name that ends in `-hl`, or port 16379.
    ///
    /// ## Sources
    /// Kubernetes, "Headless Services".
    pub(crate) struct GoverningServiceNotHeadless = RuleInfo {
        id: "governing-service-not-headless",
        group: "network",
        severity: Severity::High,
        fix: FixSafety::Safe,
        profiles: Profiles::all(WARN.by_severity(&[(Severity::High, ProfileAction::MutateOrWarn)]))
            .production(WARN.by_severity(&[(Severity::High, ProfileAction::MutateOrDeny)])),
        stage: Some(Stage::Network),
        fixes_kind: Some("Service"),
        needs: &["Service"],
        is_essential: true,
    }
}

impl GoverningServiceNotHeadless {
    fn report(context: &Context, findings: &mut Vec<Finding>, workload: &Workload, severity: Severity) {
        let Some(governing) = &workload.governing else { return };
        let Some(service) = governing.service.value() else { return };
        let place_in_service = |path: &str| Place::new(service.object.clone(), Pointer::new(path));
        let service_name_place = workload.place(Pointer::new("/spec/serviceName"));
        if !service.headless {
            let message = format!(
                "governing Service {} is not headless: its Pods may get no stable DNS names",
                service.object.name
            );
            findings.push(
                Self::finding(workload, "serviceName", place_in_service("/spec/clusterIP"), message)
                    .with_severity(severity)
                    .with_fix(propose_headless_service_fix(context, governing, service, severity))
                    .with_related_place(service_name_place, "named here"),
            );
        } else if !service.mapped_ports.is_empty() {
            let message = format!(
                "governing Service {} is headless, which ignores its port mapping {}",
                service.object.name,
                service.mapped_ports.join(", ")
            );
            let fix = Fix::display("make port equal targetPort");
            let finding =
                Self::finding(workload, "ports", place_in_service("/spec/ports"), message).with_severity(Severity::Low);
            findings.push(finding.with_fix(fix).with_related_place(service_name_place, "named here"));
        }
    }
}

impl ModelRule for GoverningServiceNotHeadless {
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        let Some(governing) = &workload.governing else { return };
        Self::report(context, findings, workload, choose_severity(workload, may_need_pod_names(workload, governing)));
    }

    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let earlier_count = findings.len();
        let (workload, mut context) = (scene.workload(), Cow::Borrowed(scene.context()));
        let Some(governing) = &workload.governing else { return };
        let has_cluster_ip = governing.service.value().is_some_and(|service| !service.headless);
        let may_need_names = has_cluster_ip && may_need_pod_names(workload, governing);
        let uses_names = may_need_names && pod_names::uses_pod_names(scene, &governing.name);
        let severity =
            choose_severity(workload, uses_names || (may_need_names && !pod_names::works_by_addresses(scene)));
        // A Service in a file may be deployed, and replacing it gains a single Pod nothing.
        if context.door == Door::Files && severity == Severity::Info {
            context.to_mut().service_is_new = false;
        }
        Self::report(&context, findings, workload, severity);
        for finding in findings.iter_mut().skip(earlier_count) {
            finding.is_never_denied = finding.severity == Severity::High && !uses_names;
        }
    }

    fn check_object_without_workload(&self, findings: &mut Vec<Finding>, service: &Value) {
        let (object, at) = (ObjectRef::of(service), Pointer::new("/spec/clusterIP"));
        let name = &object.name;
        let new_finding =
            |message| Self::finding_on_object(&object, "clusterIP", Place::new(object.clone(), at.clone()), message);
        if before_set::is_annotated_headless_and_can_be_made_so(service) {
            let fix = Fix::safe(MAKE_HEADLESS).with_step(AdviceStep::set_workload_field(at.clone(), "None"));
            findings.push(new_finding(format!("Service {name} is annotated as headless")).with_fix(fix));
        } else if before_set::looks_meant_to_be_headless_redis_service(service) {
            let fix = Fix::safe(MAKE_HEADLESS).with_step(AdviceStep::set_workload_field(at.clone(), "None"));
            findings.push(
                new_finding(format!("Service {name} is named as a headless one, but would get a cluster IP"))
                    .with_fix(fix),
            );
        } else if before_set::looks_like_redis_cluster_service(service) {
            let fix = Fix::safe(MAKE_HEADLESS)
                .with_step(AdviceStep::set_workload_field(at.clone(), "None"))
                .with_remark(ViolationRemark::Cost(FixSideEffect::NoClusterIp));
            let message = format!("Service {name} has the Redis Cluster's bus port 16379, but would get a cluster IP");
            findings.push(new_finding(message).with_fix(fix));
        }
        if let Some(evidence) = before_set::find_evidence_of_peer_discovery(service) {
            let fix = Fix::display("if a StatefulSet is to name it, write clusterIP: None: it can't be changed later");
            let message = format!("Service {name} has a cluster IP, but {evidence}");
            findings.push(new_finding(message).with_severity(Severity::Medium).with_fix(fix));
        }
    }
}

fn may_need_pod_names(workload: &Workload, governing: &GoverningService) -> bool {
    match workload.topology {
        Topology::Replication => !workload.is_replica_that_uses_no_pod_dns_name_of_service(&governing.name),
        Topology::Standalone | Topology::Unknown => false,
        Topology::Sentinel | Topology::Cluster => true,
    }
}

fn choose_severity(workload: &Workload, may_need_names: bool) -> Severity {
    if may_need_names {
        Severity::High
    } else if workload.replicas.value().is_some_and(|pods| *pods <= 1) {
        Severity::Info
    } else {
        Severity::Low
    }
}

fn propose_headless_service_fix(
    context: &Context,
    governing: &GoverningService,
    service: &Service,
    severity: Severity,
) -> Fix {
    let name = &service.object.name;
    // The API server allocates a cluster IP before validation, so at admission the user may not have written the IP.
    let may_be_allocated_ip = context.door == Door::Admission && service.allocated;
    if (!context.service_is_new || may_be_allocated_ip) && severity == Severity::Info {
        return Fix::display(
            "leave it while there is one Pod, which clients reach through it; more replicas need a headless Service as serviceName",
        );
    }
    if let Some(exposure) = &service.exposed {
        return propose_switch_to_other_headless_service(
            governing,
            AdviceOption::from_decision_text(format!(
                "{name} {exposure}, and can't be headless: create a second Service with clusterIP: None, and name that in serviceName"
            )),
        );
    }
    let has_plain_ports = service.mapped_ports.is_empty() && service.unresolved_ports.is_empty();
    if context.service_is_new && service.allocated && (has_plain_ports || !may_be_allocated_ip) {
        let start = if may_be_allocated_ip { "create it again with" } else { "its clusterIP is set explicitly: write" };
        return propose_switch_to_other_headless_service(
            governing,
            AdviceOption::from_decision_text(format!(
                "{start} clusterIP: None if no client uses {}, or else name a second, headless Service in serviceName",
                if may_be_allocated_ip { "its IP" } else { "that IP" }
            )),
        );
    }
    let step = AdviceStep::set_field_of_object(&service.object, Pointer::new("/spec/clusterIP"), "None");
    if context.service_is_new && has_plain_ports {
        let fix = Fix::safe(MAKE_HEADLESS).with_step(step.clone());
        // A Service in a file may already be deployed, so the advice must also cover an existing Service.
        return if context.door == Door::Files { fix.with_advice_options(vec![step.into()]) } else { fix };
    }
    if !service.mapped_ports.is_empty() {
        let ports = service.mapped_ports.join(", ");
        return Fix::display(&format!(
            "a headless Service ignores its port mapping {ports}: first move its clients to the targetPort, and make port equal it"
        ));
    }
    if context.service_is_new {
        let ports = service.unresolved_ports.join(", ");
        return Fix::display(&format!(
            "write clusterIP: None, and numbers as targetPort: a headless Service ignores the mapping to {ports}"
        ));
    }
    propose_switch_to_other_headless_service(governing, step.into())
}

/// Returns a fix that points `serviceName` at another headless Service of the same Pods; `fallback` if there is none.
fn propose_switch_to_other_headless_service(governing: &GoverningService, fallback: AdviceOption) -> Fix {
    let Some(headless_name) = &governing.other_headless else { return fallback.into() };
    let at = Pointer::new("/spec/serviceName");
    let mut proposed = Fix::from(
        AdviceStep::set_workload_field(at.clone(), headless_name.clone())
            .suggest_with_note("it is headless and selects the same Pods"),
    );
    proposed.applicability = Applicability::Unsafe;
    proposed.replace(at, headless_name.clone())
}

#[cfg(test)]
mod tests {
    use super::GoverningServiceNotHeadless;
    use crate::rules::finding::fix::Severity;
    use crate::rules::testing::Fixture;

    fn severity_for_args(args: &str) -> Severity {
        let service = "{apiVersion: v1, kind: Service, metadata: {name: cache, namespace: shop}, spec: {}}";
        Fixture::new(&format!("args: [{args}]\n---\n{service}")).findings(&GoverningServiceNotHeadless {})[0].severity
    }

    #[test]
    fn replicas_that_use_no_pod_name_need_no_headless_service() {
        for host in ["master", "master.cache.svc.cluster.local", "10.0.0.7", "master-0.masters"] {
            assert_eq!(severity_for_args(&format!("--replicaof, {host}, '6379'")), Severity::Info, "{host}");
        }
        for host in ["cache-0.cache", "master-0.cache.shop.svc", "'${MASTER}'"] {
            assert_eq!(severity_for_args(&format!("--replicaof, {host}, '6379'")), Severity::High, "{host}");
        }
        assert_eq!(
            severity_for_args("--replicaof, master, '6379', --replica-announce-ip, cache-1.cache"),
            Severity::High
        );
    }
}
