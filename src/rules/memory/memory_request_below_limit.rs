//! The rule for a Redis container whose memory request is lower than its limit.

use super::memory_limit_missing::MemoryLimitMissing;
use super::memory_request_missing::MemoryRequestMissing;
use crate::kubernetes::Quantity;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Context;
use crate::rules::define::info::{FixSafety, SettingGroup, Stage};
use crate::rules::define::profile::{MUTATE_OR_DENY, MUTATE_OR_WARN, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::gap::fraction_of;
use crate::rules::finding::remark::ViolationRemark;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::Scene;
use crate::workload::{Container, Role, Workload};

const EVICTION: &str = "a full node can evict its Pod";

rule! {
    /// The memory request of a Redis container is not its limit
    ///
    /// ## What it checks
    /// The rule reports a server or Sentinel whose memory request differs from its limit. It compares amounts, so `1Gi`
    /// equals `1024Mi`. If the whole Pod has memory settings (`spec.resources`), it compares the Pod's request and limit.
    /// The Pod's request defaults to the sum of its containers' requests. Without a limit of the Pod, the request must cover the
    /// sum of the containers' limits, and may exceed it.
    ///
    /// ## Why it matters
    /// The scheduler reserves only the request, but Redis grows to the limit. The node can then run out of memory, and the kernel
    /// kills a Redis that is within its limit. The finding is low for a Sentinel, which is small and easy to replace, and for a
    /// request that a VerticalPodAutoscaler replaces.
    ///
    /// ## Fails
    /// ```yaml
    /// resources: {requests: {memory: 256Mi}, limits: {memory: 1Gi}}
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
    /// The fix raises the request to the limit, and keeps the two equal from then on. This is safe for a new workload. The
    /// warning says how much more memory all replicas reserve together.
    ///
    /// The fix is unsafe for a running workload, whose Pods may then fit no node. You can allow it with the
    /// annotation `plimsoll.dev/adopt`, or with `spec.maxmemory.existing: atRollout`. A rollback keeps the present request, unless it
    /// undoes an unfinished rollout. The webhook does not raise a request that would fit no node, or that a VerticalPodAutoscaler sets.
    ///
    /// If a LimitRange's default gives the limit, the fix writes that limit too. Otherwise no Pod could be created once the
    /// default falls below the request.
    ///
    /// In a Pod with memory settings of its own, the fix raises the Pod's request in the same way, and leaves the containers'
    /// requests alone. A request above its own limit is never patched, and Kubernetes itself refuses it.
    ///
    /// ## Sources
    /// Kubernetes, "Resource Management for Pods and Containers". Of 41 public manifests with both, none had them equal.
    pub(crate) struct MemoryRequestBelowLimit = RuleInfo {
        id: "memory-request-below-limit",
        group: "memory",
        severity: Severity::High,
        fix: FixSafety::SafeOnCreate,
        profiles: Profiles::all(MUTATE_OR_WARN).production(MUTATE_OR_DENY),
        stage: Some(Stage::Request),
        settings: Some(SettingGroup::Request),
        follows_resources: true,
        reads_only_resources: true,
        is_essential: true,
        replaces: &[MemoryLimitMissing::INFO.id, MemoryRequestMissing::INFO.id],
    }
}

impl ModelRule for MemoryRequestBelowLimit {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        findings.extend(check_pod_level_request(workload));
        for redis in workload.redis_containers() {
            let limit = redis.memory.limit_bytes().zip(redis.memory.limit_text());
            let (Some(request), Some((limit, text))) = (&redis.memory.request, limit) else {
                // Only LimitRange defaults are checked here. `memory-limit-missing` and `memory-request-missing` report
                // absent values.
                findings.extend(check_limit_range_defaults(workload, redis));
                continue;
            };
            if request.bytes == limit || request.bytes == 0 {
                continue;
            }
            let fits_own_limit =
                redis.memory.declared_or_limit_range_limit_bytes().is_none_or(|own| request.bytes <= own);
            if fits_own_limit && !workload.pod_memory.is_unset() {
                continue; // The scheduler uses the Pod-level request instead.
            }
            let place = workload.place(request.at.clone());
            let severity = choose_severity(redis, request.bytes, limit);
            let name = &redis.name;
            let limit_source = if redis.memory.limit.is_some() { "" } else { " that a LimitRange gives" };
            let step = AdviceStep::set_workload_field(request.at.clone(), text.as_str());
            let mut finding = if request.bytes > limit {
                let message = ViolationMessage::with_container_label(
                    name,
                    format!(
                        "memory request {} is above the limit {text}{limit_source}, which Kubernetes refuses",
                        request.text
                    ),
                );
                let step = if uses_limit_range_default_limit(redis) { AdviceStep::Memory(text) } else { step };
                Self::finding(workload, name, place, message).with_fix(Fix::from(step.clone()).with_step(step))
            } else {
                let message = ViolationMessage::with_container_label(
                    name,
                    format!("memory request {} is below the limit {text}{limit_source}", request.text),
                );
                let fix = if uses_limit_range_default_limit(redis) {
                    fix_by_setting_request_and_limit(redis, &text)
                } else {
                    Fix::safe("raise the request to the limit").with_step(step)
                };
                let fix = fix
                    .with_replaces_user_value(true)
                    .with_remark(remark_on_extra_memory_to_schedule(workload, limit - request.bytes));
                Self::finding(workload, name, place, message).with_consequence(EVICTION).with_fix(fix)
            };
            if let Some(limit) = redis.memory.limit_written() {
                finding = finding.with_related_place(workload.place(limit.at.clone()), "the limit");
            }
            findings.push(
                finding
                    .with_severity(severity)
                    .with_gap_to_allowed_value(fraction_of(request.bytes.abs_diff(limit), limit)),
            );
        }
    }

    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let earlier_count = findings.len();
        self.check(scene.context(), findings, scene.workload());
        if !scene.workload().pod_memory.is_unset() {
            return;
        }
        for redis in scene.workload().redis_containers().filter(|redis| scene.find_memory_autoscaler(redis).is_some()) {
            // Kubernetes refuses a request above the limit before any autoscaler sees it.
            if redis.memory.request.as_ref().map(|request| request.bytes) > redis.memory.limit_bytes() {
                continue;
            }
            for finding in findings.iter_mut().skip(earlier_count).filter(|finding| finding.subject == redis.name) {
                finding.severity = Severity::Low;
            }
        }
    }
}

/// Reports a container that sets no memory itself, and gets a request below its limit from a LimitRange.
fn check_limit_range_defaults(workload: &Workload, redis: &Container) -> Option<Finding> {
    let (request, limit) = redis.memory.default_request.zip(redis.memory.default_limit)?;
    if redis.memory.limit.is_some() || request >= limit || request == 0 || !workload.pod_memory.is_unset() {
        return None;
    }
    let [request_text, limit_text] = [request, limit].map(|bytes| Quantity::of_bytes(bytes).to_string());
    let name = &redis.name;
    let message = ViolationMessage::with_container_label(
        name,
        format!("memory request {request_text} is below the limit {limit_text}; a LimitRange gives both"),
    );
    let fix = fix_by_setting_request_and_limit(redis, &limit_text)
        .with_remark(remark_on_extra_memory_to_schedule(workload, limit - request));
    let finding = MemoryRequestBelowLimit::finding(workload, name, workload.place(redis.at.clone()), message)
        .with_consequence(EVICTION);
    Some(
        finding
            .with_severity(choose_severity(redis, request, limit))
            .with_gap_to_allowed_value(fraction_of(limit - request, limit))
            .with_fix(fix),
    )
}

fn uses_limit_range_default_limit(redis: &Container) -> bool {
    redis.memory.limit_written().is_none() && redis.memory.default_limit.is_some()
}

/// Returns the fix that sets both the request and the limit, for a container whose limit is a LimitRange's default. The
/// request must be the first edit, because the engine reads it from that position.
fn fix_by_setting_request_and_limit(redis: &Container, limit_text: &str) -> Fix {
    let set =
        |kind: &str| AdviceStep::set_workload_field(redis.at.join(&format!("resources/{kind}/memory")), limit_text);
    Fix::safe(&format!("set the memory request and the limit to {limit_text}"))
        .with_step(set("requests"))
        .with_step(set("limits"))
}

/// Returns the severity, which is lower for a Sentinel because it is smaller and easier to replace. A Sentinel's
/// request above its limit is still medium, because Kubernetes refuses it.
fn choose_severity(redis: &Container, request: u64, limit: u64) -> Severity {
    match redis.role {
        Role::Sentinel if request < limit => Severity::Low,
        Role::Sentinel => Severity::Medium,
        _ => Severity::High,
    }
}

/// Reports a Pod with Pod-level resources whose memory request differs from its limit.
fn check_pod_level_request(workload: &Workload) -> Option<Finding> {
    let (request, limit) = workload.pod_request_bytes().zip(workload.pod_limit_bytes())?;
    let pod = &workload.pod_memory;
    // Kubernetes accepts a request above the sum of the containers' limits.
    if request == limit || (request > limit && pod.limit.is_none()) || !pod.malformed.is_empty() {
        return None;
    }
    let redis = workload.servers().next().or_else(|| workload.redis_containers().next())?;
    let at = pod.request.as_ref().or(pod.limit.as_ref())?.at.clone();
    let request_text = Quantity::of_bytes(request).to_string();
    let limit_text =
        pod.limit.as_ref().map_or_else(|| Quantity::of_bytes(limit).to_string(), |limit| limit.text.clone());
    let step =
        AdviceStep::set_workload_field(workload.template.join("spec/resources/requests/memory"), limit_text.as_str());
    let (message, fix) = if request > limit {
        let message = format!(
            "the Pod: its memory request {request_text} is above its limit {limit_text}, which Kubernetes refuses"
        );
        let fix = if pod.request.is_some() {
            Fix::from(step)
        } else {
            Fix::display("lower its containers' requests, whose sum is the Pod's request, or raise the Pod's limit")
        };
        (message, fix)
    } else {
        let fix = Fix::safe("raise the Pod's request to the limit")
            .with_step(step)
            .with_replaces_user_value(pod.request.is_some())
            .with_remark(remark_on_extra_memory_to_schedule(workload, limit - request));
        (format!("the Pod: its memory request {request_text} is below the limit {limit_text}"), fix)
    };
    let finding = MemoryRequestBelowLimit::finding(workload, &redis.name, workload.place(at), message);
    let finding = if request < limit { finding.with_consequence(EVICTION) } else { finding };
    Some(
        finding
            .with_severity(choose_severity(redis, request, limit))
            .with_gap_to_allowed_value(fraction_of(request.abs_diff(limit), limit))
            .with_fix(fix),
    )
}

fn remark_on_extra_memory_to_schedule(workload: &Workload, extra_bytes: u64) -> ViolationRemark {
    ViolationRemark::AddedMemoryRequest { bytes: extra_bytes, pods: workload.replicas.value().copied() }
}

#[cfg(test)]
mod tests {
    use crate::rules::memory::memory_request_below_limit::MemoryRequestBelowLimit;
    use crate::rules::testing::{finds, fixes, passes};

    #[test]
    fn raises_request_to_limit() {
        fixes::<MemoryRequestBelowLimit>(
            "resources: {requests: {memory: 1Gi}, limits: {memory: 2Gi}}",
            "resources: {requests: {memory: 2Gi}, limits: {memory: 2Gi}}",
        );
    }

    #[test]
    fn compares_quantities_not_texts() {
        passes::<MemoryRequestBelowLimit>("resources: {requests: {memory: 1024Mi}, limits: {memory: 1Gi}}");
        passes::<MemoryRequestBelowLimit>("resources: {requests: {memory: 1073741824}, limits: {memory: 1Gi}}");
    }

    #[test]
    fn reports_a_request_above_the_limit_as_invalid() {
        finds::<MemoryRequestBelowLimit>(
            "resources: {requests: {memory: 2Gi}, limits: {memory: 1Gi}}",
            "which Kubernetes refuses",
        );
    }

    #[test]
    fn compares_the_request_with_a_limit_ranges_default_limit() {
        let range = "\n---\n{apiVersion: v1, kind: LimitRange, metadata: {name: all, namespace: shop}, \
                     spec: {limits: [{type: Container, default: {memory: 1Gi}}]}}";
        finds::<MemoryRequestBelowLimit>(
            &format!("resources: {{requests: {{memory: 512Mi}}}}{range}"),
            "is below the limit 1Gi that a LimitRange gives",
        );
        finds::<MemoryRequestBelowLimit>(
            &format!("resources: {{requests: {{memory: 2Gi}}}}{range}"),
            "Kubernetes refuses",
        );
    }

    #[test]
    fn reports_a_default_request_below_the_default_limit() {
        let range = "\n---\n{apiVersion: v1, kind: LimitRange, metadata: {name: all, namespace: shop}, \
                     spec: {limits: [{type: Container, default: {memory: 1Gi}, defaultRequest: {memory: 128Mi}}]}}";
        finds::<MemoryRequestBelowLimit>(&format!("resources: {{}}{range}"), "a LimitRange gives both");
        passes::<MemoryRequestBelowLimit>(&format!("resources: {{limits: {{memory: 1Gi}}}}{range}"));
    }

    #[test]
    fn the_fix_writes_a_default_limit_together_with_the_request() {
        let range = "\n---\n{apiVersion: v1, kind: LimitRange, metadata: {name: all, namespace: shop}, \
                     spec: {limits: [{type: Container, default: {memory: 1Gi}, defaultRequest: {memory: 128Mi}}]}}";
        for resources in ["{}", "{requests: {memory: 512Mi}}"] {
            fixes::<MemoryRequestBelowLimit>(
                &format!("resources: {resources}{range}"),
                &format!("resources: {{requests: {{memory: 1Gi}}, limits: {{memory: 1Gi}}}}{range}"),
            );
        }
    }

    /// Kubernetes refuses a Pod whose containers request more memory than the Pod-level request.
    #[test]
    fn raises_only_the_request_of_a_pod_with_memory_of_its_own() {
        let pod = |resources: &str| {
            format!(
                "{{apiVersion: v1, kind: Pod, metadata: {{name: a}}, spec: {{resources: {resources}, containers: [{{name: redis, \
                 image: 'redis:8.2', resources: {{requests: {{memory: 256Mi}}, limits: {{memory: 1Gi}}}}}}]}}}}"
            )
        };
        passes::<MemoryRequestBelowLimit>(&pod("{requests: {memory: 1Gi}, limits: {memory: 1Gi}}"));
        passes::<MemoryRequestBelowLimit>(&pod("{requests: {memory: 1Gi}}"));
        passes::<MemoryRequestBelowLimit>(&pod("{requests: {memory: 2Gi}}"));
        for request in ["requests: {memory: 512Mi}, ", "requests: {memory: '0'}, ", ""] {
            fixes::<MemoryRequestBelowLimit>(
                &pod(&format!("{{{request}limits: {{memory: 2Gi}}}}")),
                &pod("{requests: {memory: 2Gi}, limits: {memory: 2Gi}}"),
            );
        }
        finds::<MemoryRequestBelowLimit>(&pod("{requests: {memory: 512Mi}}"), "512Mi is below the limit 1Gi");
        finds::<MemoryRequestBelowLimit>(
            &pod("{requests: {memory: 2Gi}, limits: {memory: 1Gi}}"),
            "Kubernetes refuses",
        );
    }

    #[test]
    fn a_container_may_request_more_than_the_other_limits_leave_of_the_pods() {
        passes::<MemoryRequestBelowLimit>(
            "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {resources: {requests: {memory: 2Gi}, limits: {memory: 2Gi}}, \
             containers: [{name: redis, image: 'redis:8.2', resources: {requests: {memory: 1536Mi}}}, \
             {name: other, image: busybox, resources: {requests: {memory: 64Mi}, limits: {memory: 1Gi}}}]}}",
        );
    }

    #[test]
    fn leaves_unset_values_to_other_rules() {
        passes::<MemoryRequestBelowLimit>("resources: {limits: {memory: 1Gi}}");
        passes::<MemoryRequestBelowLimit>("resources: {requests: {memory: 1Gi}}");
    }
}
