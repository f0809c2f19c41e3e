//! Reports a master that fewer than three Sentinels monitor, too few to keep a majority if one is lost.

use crate::kubernetes::Pointer;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Context;
use crate::rules::define::info::{FixSafety, Stage, Strongest};
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::sentinel_set::{MIN_SENTINELS, likely_has_sentinels_elsewhere};
use crate::workload::{Role, Workload};

rule! {
    /// Too few Sentinels to agree on a failover
    ///
    /// ## What it checks
    /// At least three Sentinels must watch a master, also after a scale down. The rule counts the Sentinel containers
    /// in all Pods of the workload, and those of other workloads that watch the same master. A workload that is scaled
    /// to 0 passes. One or two Sentinels with a quorum above their number may rely on others elsewhere, so they get
    /// `quorum-not-majority` instead.
    ///
    /// The webhook counts the StatefulSets, Deployments and DaemonSets that are already in the namespace. So if your
    /// third Sentinel has a workload of its own, apply it before the other two.
    ///
    /// The number of Sentinels is an unknown fact if the workloads can't be listed, if one of them has Sentinels whose
    /// master is not written out, or if the master is in another namespace.
    ///
    /// ## Why it matters
    /// A failover needs the agreement of a majority of all Sentinels. If there are two and one is lost with the
    /// master's node, no majority is left, and there is no failover.
    ///
    /// ## Fails
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: Deployment
    /// metadata: {name: sentinels, namespace: shop}
    /// spec:
    ///   replicas: 2
    ///   selector: {matchLabels: {app: sentinels}}
    ///   template:
    ///     metadata: {labels: {app: sentinels}}
    ///     spec:
    ///       containers: [{name: sentinel, image: "redis:7.4", command: [redis-sentinel, /data/sentinel.conf]}]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: Deployment
    /// metadata: {name: sentinels, namespace: shop}
    /// spec:
    ///   replicas: 3
    ///   selector: {matchLabels: {app: sentinels}}
    ///   template:
    ///     metadata: {labels: {app: sentinels}}
    ///     spec:
    ///       containers: [{name: sentinel, image: "redis:7.4", command: [redis-sentinel, /data/sentinel.conf]}]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Unsafe: more replicas cost memory, claims and a synchronisation each.
    ///
    /// ## Sources
    /// Redis, "High availability with Redis Sentinel"; bitnami/charts#4239.
    pub(crate) struct TooFewSentinels = RuleInfo {
        id: "too-few-sentinels",
        group: "topology",
        severity: Severity::High,
        fix: FixSafety::Unsafe,
        profiles: Profiles::all(WARN).production(DENY),
        stage: Some(Stage::Topology),
        at_scale: Strongest::Deny,
    }
}

impl ModelRule for TooFewSentinels {
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        let Some(sentinels) = &workload.sentinels else { return };
        let Some(count) = sentinels.known().filter(|count| (1..MIN_SENTINELS).contains(count)) else { return };
        let Some(own_count) =
            sentinels.count.filter(|own_count| *own_count > 0 && !likely_has_sentinels_elsewhere(context, sentinels))
        else {
            return;
        };
        let Some(container) = workload.containers.iter().find(|container| container.role == Role::Sentinel) else {
            return;
        };
        let noun = if count == 1 { "Sentinel watches" } else { "Sentinels watch" };
        let message =
            format!("{count} {noun} the master: after the loss of one there is no majority, hence no failover");
        let at = Pointer::new("/spec/replicas");
        let per_pod = own_count / workload.replicas.value().copied().unwrap_or(1).max(1);
        let replicas = (MIN_SENTINELS - (count - own_count)).div_ceil(per_pod.max(1));
        let fix = Fix::unsafe_(&format!("set replicas to {replicas}"))
            .with_step(AdviceStep::set_replicas(replicas))
            .with_replaces_user_value(true);
        #[expect(clippy::cast_precision_loss, reason = "counts below three")]
        let gap = (MIN_SENTINELS - count) as f64 / MIN_SENTINELS as f64;
        findings.push(
            Self::finding(workload, &container.name, workload.place(at), message)
                .with_fix(fix)
                .with_gap_to_allowed_value(gap),
        );
    }
}
