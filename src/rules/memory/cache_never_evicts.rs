//! The rule for a cache without an eviction policy.

use crate::rules::define::info::{FixSafety, SettingGroup, Stage};
use crate::rules::define::profile::{MUTATE_OR_WARN, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::cost::MAXMEMORY_POLICY;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::remark::ViolationRemark;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::scene::Scene;

rule! {
    /// A cache has no eviction policy
    ///
    /// ## What it checks
    /// The rule reports a cache that sets no `maxmemory-policy`. A server is a cache if you declare that purpose, or if its labels
    /// show that it is the cache of a known application.
    ///
    /// ## Why it matters
    /// Redis evicts nothing by default. A full cache then refuses every write, and most clients pass that error on to the
    /// application.
    ///
    /// ## Fails
    /// ```yaml
    /// purpose: cache
    /// args: [--maxmemory, 768mb]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// purpose: cache
    /// args: [--maxmemory, 768mb, --maxmemory-policy, allkeys-lru]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// The fix sets `allkeys-lru`, and is safe for a new workload. A declared cache that already runs with a maxmemory gets it at
    /// its next rollout. The fix is unsafe for Argo CD's server unless you declare its purpose, because that server also holds
    /// revoked tokens.
    ///
    /// ## Sources
    /// Redis, "Key eviction".
    pub(crate) struct CacheNeverEvicts = RuleInfo {
        id: "cache-never-evicts",
        group: "memory",
        severity: Severity::Medium,
        fix: FixSafety::SafeOnCreate,
        profiles: Profiles::all(MUTATE_OR_WARN),
        stage: Some(Stage::Maxmemory),
        adds_directive: Some(MAXMEMORY_POLICY),
        reported_with: Some(MAXMEMORY),
        settings: Some(SettingGroup::MaxmemoryDirective),
    }
}

impl SceneRule for CacheNeverEvicts {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let Some(purpose) = scene.purpose().filter(|purpose| purpose.is_cache_by_declaration_or_labels()) else {
            return;
        };
        let workload = scene.workload();
        for server in workload.servers() {
            if server.config.as_ref().is_none_or(|config| !config.directive(MAXMEMORY_POLICY).is_unset()) {
                continue;
            }
            let text = format!(
                "{} has no maxmemory-policy, and refuses writes when it is full",
                purpose.describe_as_purpose_with_evidence()
            );
            let mut advice = scene.advise_eviction_policy(server, purpose.value.recommended_eviction_policy());
            if let Some(risk) = purpose.eviction_risk
                && !scene.context().owned.contains(&server.name, MAXMEMORY_POLICY)
            {
                advice = advice.at_most_unsafe();
                advice = advice.with_remark(ViolationRemark::Caveat(risk.to_owned()));
            }
            let message = ViolationMessage::with_container_label(&server.name, text);
            let violation = Self::finding(workload, &server.name, workload.place(server.at.clone()), message);
            findings.push(violation.with_fix(advice).depending_on_purpose(purpose));
        }
    }
}
