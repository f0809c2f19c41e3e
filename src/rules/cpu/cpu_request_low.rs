//! A Redis server that requests little CPU, or none.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::rules::advice::remedy::Suggestion;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::info::{FixSafety, SettingGroup, Stage};
use crate::rules::define::parameters::CpuParam;
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::applicability::Applicability;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::gap::fraction_of;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{Millicores, Scene};
use crate::workload::FactName;

const DEFAULT_MINIMUM: Millicores = Millicores(250);
/// The lowest CPU request that is enough for a small cache.
const SMALL_CACHE_REQUEST: Millicores = Millicores(50);

/// The parameters, as a `RedisPolicy` writes them.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct CpuRequestLow {
    /// The lowest CPU request that passes (default 250m).
    minimum: CpuParam,
}

impl Default for CpuRequestLow {
    fn default() -> Self {
        Self { minimum: CpuParam(DEFAULT_MINIMUM) }
    }
}

rule! {
    /// A server requests too little CPU
    ///
    /// ## What it checks
    /// The rule reports a server that requests less CPU than `minimum`. A limit without a request counts as the request, and so does
    /// the default of a LimitRange. The webhook reads no LimitRange for this rule, so it only warns of a missing request.
    /// Sentinels and sidecars are not checked.
    ///
    /// ## Why it matters
    /// On a busy node a container gets CPU in proportion to its request. Redis runs all commands on one thread, so every
    /// client waits while that thread does. A request of 50m or more is enough for a small cache, so it is only info unless you
    /// raise `minimum`.
    ///
    /// ## Fails
    /// ```yaml
    /// resources: {requests: {cpu: 50m}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// resources: {requests: {cpu: 250m}}
    /// ```
    ///
    /// ## Parameters
    /// `minimum`: the lowest request that passes, as a quantity (default `250m`).
    ///
    /// ## Fix safety
    /// Unsafe: a higher request counts against quotas, and the Pod may no longer fit its node. If the CPU limit is below
    /// the minimum, raise both by hand. `fix --suggested` writes only a first request, for a server with a memory limit.
    ///
    /// ## Sources
    /// Kubernetes, "Resource Management for Pods and Containers".
    CpuRequestLow = RuleInfo {
        id: "cpu-request-low",
        group: "cpu",
        severity: Severity::Low,
        fix: FixSafety::Unsafe,
        profiles: Profiles::all(AUDIT).production(WARN),
        stage: Some(Stage::Request),
        settings: Some(SettingGroup::Request),
        follows_resources: true,
        reads_only_resources: true,
    }
}

impl SceneRule for CpuRequestLow {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let (workload, CpuParam(minimum)) = (scene.workload(), self.minimum);
        for server in workload.servers() {
            let Some(cpu) = scene.effective_cpu_resources(server) else { continue };
            let request = cpu.request.unwrap_or(Millicores(0));
            if request >= minimum {
                continue;
            }
            let fault = match request {
                Millicores(0) => "has no CPU request".to_owned(),
                _ => format!("requests {request} of CPU, less than {minimum}"),
            };
            let message = ViolationMessage::with_container_as_subject(
                &server.name,
                format!("{fault}: on a busy node its clients wait"),
            );
            let at = server.at.join("resources/requests/cpu");
            let low_limit = cpu.limit.filter(|limit| *limit < minimum);
            let mut steps = vec![AdviceStep::CpuRequest(minimum.to_string())];
            steps.extend(low_limit.map(|_| AdviceStep::CpuLimit(minimum.0.div_ceil(1000))));
            let mut suggestion = Suggestion::new(steps);
            // Leave the edit to the user if they wrote a CPU request, or if the server must first get a memory limit.
            suggestion.is_left_to_user = at.find(scene.object()).is_some() || server.memory.most_bytes().is_none();
            let mut proposal = Fix::from(suggestion);
            if low_limit.is_none() {
                proposal.applicability = Applicability::Unsafe;
                proposal = proposal.replace(at.clone(), minimum.to_string());
            }
            let mut finding = Self::finding(workload, &server.name, workload.place(at), message);
            if request >= SMALL_CACHE_REQUEST && minimum <= DEFAULT_MINIMUM {
                finding.severity = Severity::Info;
            }
            // If a LimitRange may give a default, the finding assumes that none does, and so never causes a denial.
            finding.assumed_fact = cpu.may_get_default.then_some(FactName::Memory);
            findings.push(
                finding.with_gap_to_allowed_value(fraction_of(minimum.0 - request.0, minimum.0)).with_fix(proposal),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::CpuRequestLow;
    use crate::kubernetes::Snapshot;
    use crate::rules::testing::{Fixture, advises, finds, passes, shows};

    #[test]
    fn the_request_is_compared_as_a_quantity() {
        finds::<CpuRequestLow>("{}", "has no CPU request");
        finds::<CpuRequestLow>("resources: {requests: {cpu: 0.1}}", "requests 100m of CPU, less than 250m");
        advises::<CpuRequestLow>("resources: {requests: {cpu: 249m}}", "request 250m");
        passes::<CpuRequestLow>("resources: {requests: {cpu: '0.25'}}");
        passes::<CpuRequestLow>("resources: {requests: {cpu: '${CPU}'}}");
    }

    #[test]
    fn request_defaults_to_the_limit() {
        passes::<CpuRequestLow>("resources: {limits: {cpu: 1}}");
        shows::<CpuRequestLow>("resources: {limits: {cpu: 150m}}");
    }

    #[test]
    fn defaults_of_the_namespace_and_requests_of_the_pod_count() {
        let range = "{}\n---\n{apiVersion: v1, kind: LimitRange, metadata: {name: a, namespace: shop}, \
                     spec: {limits: [{type: Container, defaultRequest: {cpu: 500m}}]}}";
        passes::<CpuRequestLow>(range);
        finds::<CpuRequestLow>(&range.replace("500m", "10m"), "requests 10m");
        passes::<CpuRequestLow>("pod: {resources: {requests: {cpu: 1}}}");
    }

    #[test]
    fn a_missing_request_is_assumed_if_limit_ranges_are_unknown() {
        let rule = crate::rules::entry("cpu-request-low").unwrap().build(None).unwrap();
        for (fragment, is_assumed) in [("{}", true), ("resources: {requests: {cpu: 10m}}", false)] {
            let findings = Fixture::new(fragment).findings_with_inventory(&*rule, &Snapshot::new());
            assert_eq!(findings[0].assumed_fact.is_some(), is_assumed, "{fragment}");
        }
    }

    #[test]
    fn sentinels_are_not_checked() {
        passes::<CpuRequestLow>("command: [redis-sentinel, /etc/sentinel.conf]");
    }
}
