//! A Dragonfly whose memory request is lower than its limit.

use super::dragonfly_limit_missing::DragonflyLimitMissing;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::gap::fraction_of;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::size;
use crate::rules::scene::Scene;

rule! {
    /// Dragonfly's memory request is below its limit
    ///
    /// ## What it checks
    /// The rule reports a Dragonfly whose memory request is below its limit. A limit without a request passes, because Kubernetes
    /// uses it as the request. A Pod with memory settings of its own (`spec.resources`) is not checked.
    ///
    /// ## Why it matters
    /// Dragonfly sizes itself by the limit, and the scheduler plans with the request. On a full node, a Pod above its request
    /// is the first to be evicted.
    ///
    /// ## Fails
    /// ```yaml
    /// name: dragonfly
    /// image: ghcr.io/dragonflydb/dragonfly:v1.40.1
    /// resources: {requests: {memory: 128Mi}, limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// name: dragonfly
    /// image: ghcr.io/dragonflydb/dragonfly:v1.40.1
    /// resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// The Pods restart, and need a node with that much memory.
    ///
    /// ## Sources
    /// Kubernetes, "Node-pressure Eviction".
    pub(crate) struct DragonflyRequestBelowLimit = RuleInfo {
        id: "dragonfly-request-below-limit",
        group: "dragonfly",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        replaces: &[DragonflyLimitMissing::INFO.id],
    }
}

impl SceneRule for DragonflyRequestBelowLimit {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        if !workload.pod_memory.is_unset() {
            return;
        }
        for server in scene.list_dragonfly_servers() {
            let (name, memory) = (&server.container.name, &server.container.memory);
            let (Some(limit), Some(limit_text)) = (memory.limit_bytes(), memory.limit_text()) else { continue };
            let (request, text, at) = match (&memory.request, memory.default_request) {
                (Some(request), _) => (request.bytes, request.text.clone(), request.at.clone()),
                (None, Some(bytes)) if memory.malformed.is_empty() && memory.limit.is_none() => {
                    (bytes, size::format_quantity(bytes), server.container.at.key("resources"))
                }
                (None, _) => continue,
            };
            if request >= limit {
                continue;
            }
            let message = ViolationMessage::with_container_label(
                name,
                format!("memory request {text} is below the limit {limit_text}"),
            );
            let request_at = server.container.at.join("resources/requests/memory");
            let fix = server.build_manual_advice(vec![AdviceStep::set_workload_field(request_at, limit_text).into()]);
            let finding = Self::finding(workload, name, workload.place(at), message)
                .with_consequence("a full node can evict its Pod");
            findings.push(finding.with_fix(fix).with_gap_to_allowed_value(fraction_of(limit - request, limit)));
        }
    }
}
