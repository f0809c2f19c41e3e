//! The rule for a Redis container without a memory request.

use super::memory_limit_missing::MemoryLimitMissing;
use crate::rules::advice::remedy::Decision;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Context;
use crate::rules::define::info::{FixSafety, SettingGroup, Stage};
use crate::rules::define::profile::{MUTATE_OR_DENY, MUTATE_OR_WARN, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::define::same_cause::SameCause;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::workload::{Role, Workload};

/// The usual limit for a Sentinel.
pub(crate) const SENTINEL_MEMORY: &str = "128Mi";

rule! {
    /// A Redis container has no memory request
    ///
    /// ## What it checks
    /// The rule reports a server or Sentinel whose container has no memory request, or a request of 0. A container with only a limit
    /// passes, because Kubernetes uses the limit as the request. If the whole Pod has memory settings (`spec.resources`), those count.
    ///
    /// ## Why it matters
    /// A Pod without a request lands on any node, however full, and is the first to be evicted or killed there. The finding is low
    /// for a Sentinel, which is small and easy to replace.
    ///
    /// ## Fails
    /// ```yaml
    /// resources: {requests: {memory: 0}, limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// If there is a limit, the fix sets the request to it. This is safe for a new workload. It is unsafe for a running server,
    /// which restarts and may then fit no node.
    ///
    /// ## Sources
    /// Kubernetes, "Pod Quality of Service Classes".
    pub(crate) struct MemoryRequestMissing = RuleInfo {
        id: "memory-request-missing",
        group: "memory",
        severity: Severity::High,
        fix: FixSafety::SafeOnCreate,
        profiles: Profiles::all(MUTATE_OR_WARN).production(MUTATE_OR_DENY),
        stage: Some(Stage::Request),
        settings: Some(SettingGroup::Request),
        same_cause: Some(SameCause::AsInContainer(MemoryLimitMissing::INFO.id)),
        follows_resources: true,
        reads_only_resources: true,
    }
}

impl ModelRule for MemoryRequestMissing {
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        // `memory-request-below-limit` raises a Pod-level request of 0 to the Pod's limit.
        if workload.pod_request_bytes().max(workload.pod_limit_bytes()) > Some(0)
            || !workload.pod_memory.malformed.is_empty()
        {
            return;
        }
        for redis in workload.redis_containers() {
            if !redis.memory.malformed.is_empty() || redis.memory.default_unseen.is_some() {
                continue; // A value is set but malformed, or an unread LimitRange may provide the request.
            }
            let at = redis.at.join("resources/requests/memory");
            let fix = match (&redis.memory.request, &redis.memory.limit) {
                (Some(request), _) if request.bytes > 0 => continue,
                (None, Some(_)) => continue, // The API server copies the limit to the request.
                // A LimitRange provides a default request, or copies its default limit to the request.
                (None, None) if redis.memory.default_limit.or(redis.memory.default_request) > Some(0) => continue,
                (Some(_), Some(limit)) => {
                    let applicability = context.safe_on_create(&redis.name, "resources.requests.memory");
                    Fix::new(applicability, "raise the request to the limit")
                        .with_step(AdviceStep::set_workload_field(at, limit.text.clone()))
                        .with_replaces_user_value(true)
                }
                (_, None) if redis.role == Role::Sentinel => AdviceStep::Memory(SENTINEL_MEMORY.to_owned()).into(),
                (_, None) => Fix::from(Decision::EqualRequestAndLimit),
            };
            let message = ViolationMessage::with_container_as_subject(&redis.name, "has no memory request");
            let place = workload.place(redis.at.join("resources"));
            let severity = if redis.role == Role::Sentinel { Severity::Low } else { Severity::High };
            findings.push(
                Self::finding(workload, &redis.name, place, message)
                    .with_consequence("a full node evicts its Pod first")
                    .with_severity(severity)
                    .with_fix(fix)
                    .with_gap_to_allowed_value(1.0),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::rules::memory::memory_request_missing::MemoryRequestMissing;
    use crate::rules::testing::{fixes, passes, shows};

    #[test]
    fn raises_a_request_of_zero() {
        fixes::<MemoryRequestMissing>(
            "resources: {requests: {memory: '0'}, limits: {memory: 1Gi}}",
            "resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}",
        );
    }

    #[test]
    fn passes_a_limit_without_a_request() {
        passes::<MemoryRequestMissing>("resources: {limits: {memory: 1Gi}}");
    }

    #[test]
    fn passes_pod_level_memory() {
        let pod = |resources: &str| {
            format!(
                "{{apiVersion: v1, kind: Pod, metadata: {{name: a}}, spec: {{resources: {resources}, \
                 containers: [{{name: redis, image: 'redis:8.2'}}]}}}}"
            )
        };
        passes::<MemoryRequestMissing>(&pod("{requests: {memory: 1Gi}}"));
        passes::<MemoryRequestMissing>(&pod("{limits: {memory: 1Gi}}"));
        shows::<MemoryRequestMissing>(&pod("{requests: {cpu: 1}}"));
    }

    #[test]
    fn a_malformed_quantity_does_not_count_as_missing() {
        passes::<MemoryRequestMissing>("resources: {requests: {memory: 1GB}}");
        passes::<MemoryRequestMissing>("resources: {limits: {memory: 1GB}}");
    }

    #[test]
    fn passes_a_request_from_a_limit_range() {
        let range = |entry: &str| {
            format!(
                "resources: {{}}\n---\n{{apiVersion: v1, kind: LimitRange, metadata: {{name: all, namespace: shop}}, \
                 spec: {{limits: [{{type: Container, {entry}}}]}}}}"
            )
        };
        passes::<MemoryRequestMissing>(&range("defaultRequest: {memory: 256Mi}"));
        passes::<MemoryRequestMissing>(&range("min: {memory: 256Mi}"));
        passes::<MemoryRequestMissing>(&range("max: {memory: 1Gi}"));
        shows::<MemoryRequestMissing>(&range("min: {cpu: 1}"));
    }

    #[test]
    fn the_fix_is_manual_without_request_and_limit() {
        shows::<MemoryRequestMissing>("resources: {}");
    }
}
