//! The rule that reports a StatefulSet whose governing Service (`spec.serviceName`) does not exist.

use crate::kubernetes::Pointer;
use crate::rules::advice::remedy::Suggestion;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Context;
use crate::rules::define::door::Door;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::workload::{Topology, Workload};

rule! {
    /// A StatefulSet has no governing Service
    ///
    /// ## What it checks
    /// `spec.serviceName` of a StatefulSet that runs Redis must name a Service in its namespace. The finding is medium
    /// for a standalone server. It is low in files, because the Service may be deployed by other means.
    ///
    /// ## Why it matters
    /// The governing Service gives each Pod its name in DNS. Without it replicas don't find their master, Sentinels
    /// don't find each other, and Cluster nodes lose each other when their addresses change.
    ///
    /// ## Fails
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: StatefulSet
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   serviceName: cache-headles
    ///   selector: {matchLabels: {app: cache}}
    ///   template:
    ///     metadata: {labels: {app: cache}}
    ///     spec:
    ///       containers: [{name: redis, image: "redis:7.4", resources: {limits: {memory: 1Gi}}, args: [--maxmemory, 768mb]}]
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache-headless, namespace: shop}
    /// spec: {clusterIP: None, selector: {app: cache}, ports: [{port: 6379}]}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: StatefulSet
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   serviceName: cache-headless
    ///   selector: {matchLabels: {app: cache}}
    ///   template:
    ///     metadata: {labels: {app: cache}}
    ///     spec:
    ///       containers: [{name: redis, image: "redis:7.4", resources: {limits: {memory: 1Gi}}, args: [--maxmemory, 768mb]}]
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache-headless, namespace: shop}
    /// spec: {clusterIP: None, selector: {app: cache}, ports: [{port: 6379}]}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice. `serviceName` can't be changed after creation. The
    /// webhook only warns, since the Service may be applied a moment later.
    ///
    /// ## Sources
    /// Kubernetes, "StatefulSets", limitations.
    pub(crate) struct GoverningServiceMissing = RuleInfo {
        id: "governing-service-missing",
        group: "network",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY),
        // The webhook only warns, because the Service may be applied a moment after the StatefulSet.
        doors: Doors::WARN_AT_ADMISSION,
        needs: &["Service"],
    }
}

impl ModelRule for GoverningServiceMissing {
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        let Some(governing) = &workload.governing else { return };
        let mut severity = if workload.topology == Topology::Standalone { Severity::Medium } else { Severity::High };
        let (message, fix) = if governing.name.is_empty() {
            let message = "serviceName is empty: the Pods get no stable DNS names".to_owned();
            let name = format!("{}-headless", workload.object.name);
            (
                message,
                Suggestion::new(vec![
                    AdviceStep::HeadlessService(name.clone()),
                    AdviceStep::set_workload_field(Pointer::new("/spec/serviceName"), name),
                ]),
            )
        } else if governing.service.is_unset() && context.door == Door::Files {
            // The Service may come from another chart, or may already exist in the cluster.
            let message = format!("serviceName names Service {}, which is not among the files given", governing.name);
            let fix = AdviceStep::HeadlessService(governing.name.clone())
                .suggest_with_condition("no other file or chart has it");
            severity = Severity::Low;
            (message, fix)
        } else if governing.service.is_unset() && context.door == Door::Admission {
            // The Service may be the next object of the file that is being applied.
            let message = format!("serviceName names Service {}, which does not exist yet", governing.name);
            (
                message,
                AdviceStep::HeadlessService(governing.name.clone())
                    .suggest_with_note("if your files have it, apply it first"),
            )
        } else if governing.service.is_unset() {
            let message = format!("serviceName names Service {}, which is not in the namespace", governing.name);
            (message, Suggestion::new(vec![AdviceStep::HeadlessService(governing.name.clone())]))
        } else {
            return;
        };
        let place = workload.place(Pointer::new("/spec/serviceName"));
        findings.push(Self::finding(workload, "serviceName", place, message).with_severity(severity).with_fix(fix));
    }
}
