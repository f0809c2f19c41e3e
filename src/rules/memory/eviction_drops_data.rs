//! The rule for a queue or store whose `maxmemory-policy` evicts keys.

use crate::purpose::Purpose;
use crate::rules::define::info::{FixSafety, SettingGroup, Stage};
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::cost::MAXMEMORY_POLICY;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::existing_data::has_no_maxmemory;
use crate::rules::scene::{Scene, find_evicting_maxmemory_policy};

rule! {
    /// A queue or store evicts keys
    ///
    /// ## What it checks
    /// The rule reports an `allkeys-*` or `volatile-*` policy on a server whose purpose is `queue` or `store`. It does so even
    /// without a maxmemory, because adding one would start the evictions. Replicas that nothing promotes are not checked.
    ///
    /// If Plimsoll only inferred the purpose, the finding is never denied. It is then only info for a policy that the application
    /// itself ships: Sentry's `volatile-lru` and PostHog's `allkeys-lru`.
    ///
    /// ## Why it matters
    /// A queue is often one key. When the server is full, all its jobs are dropped at once, and no client sees an error.
    /// `volatile-*` drops the keys that expire, which are sessions and the locks of running jobs.
    ///
    /// ## Fails
    /// ```yaml
    /// purpose: queue
    /// args: [--maxmemory, 768mb, --maxmemory-policy, allkeys-lru]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// purpose: queue
    /// args: [--maxmemory, 768mb, --maxmemory-policy, noeviction]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// The fix is unsafe, because it replaces a policy that you wrote. If the application also caches in this server, the cached
    /// keys will fill it. Give the cache a server of its own.
    ///
    /// ## Sources
    /// Redis, "Key eviction".
    pub(crate) struct EvictionDropsData = RuleInfo {
        id: "eviction-drops-data",
        group: "memory",
        severity: Severity::High,
        fix: FixSafety::Unsafe,
        profiles: Profiles::all(WARN).production(DENY),
        // This fix must run before the fix that adds a maxmemory, because eviction starts once there is one.
        stage: Some(Stage::Limit),
        settings: Some(SettingGroup::Limit),
        loses_data: Some(Severity::Low),
    }
}

impl SceneRule for EvictionDropsData {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let Some(purpose) = scene.purpose().filter(|purpose| purpose.is_queue_or_store()) else { return };
        let workload = scene.workload();
        for server in workload.servers().filter(|server| !workload.is_permanent_replica_of_other_workload(server)) {
            let Some(policy) = find_evicting_maxmemory_policy(server) else { continue };
            let lost = match purpose.value {
                _ if policy.value.starts_with("volatile-") => "keys that expire, such as locks,",
                Purpose::Queue => "jobs",
                Purpose::Store | Purpose::Cache => "keys",
            };
            if purpose.is_application_default_eviction_policy(&policy.value)
                && !scene.context().owned.contains(&server.name, MAXMEMORY_POLICY)
            {
                let sentence = format!(
                    "{} evicts {lost} by the policy that its application ships",
                    purpose.describe_as_purpose_with_evidence()
                );
                let violation = Self::finding(
                    workload,
                    &server.name,
                    policy.origin.clone(),
                    ViolationMessage::with_container_label(&server.name, sentence),
                );
                findings.push(violation.with_severity(Severity::Info).depending_on_purpose(purpose));
                continue;
            }
            let when = if has_no_maxmemory(server) { "once it has a maxmemory" } else { "when it is full" };
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!("{} evicts {lost} {when}", purpose.describe_as_purpose_with_evidence()),
            );
            let context = scene.context();
            let mut suggestion = Fix::for_setting_directive(
                context,
                server,
                MAXMEMORY_POLICY,
                purpose.value.recommended_eviction_policy().into(),
                Vec::new(),
            );
            suggestion = suggestion.at_most_unsafe();
            if purpose.source.is_visible_to_webhook() && context.owned.contains(&server.name, MAXMEMORY_POLICY) {
                let advice = "run `CONFIG SET maxmemory-policy noeviction`; the next rollout removes Plimsoll's policy";
                suggestion = Fix::display(advice);
            }
            let violation = Self::finding(workload, &server.name, policy.origin.clone(), message);
            findings.push(violation.with_fix(suggestion).depending_on_purpose(purpose));
        }
    }
}
