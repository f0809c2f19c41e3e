//! Reports a PodDisruptionBudget that allows more simultaneous evictions than the Redis topology can survive.

use crate::rules::advice::chart_fix::{ChartFix, HelmAdvice};
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::scene::Scene;
use crate::workload::{RequiredHelmValue, Sentinels, Topology, Workload};

rule! {
    /// A PodDisruptionBudget allows more evictions than Redis survives
    ///
    /// ## What it checks
    /// A budget must not allow too many evictions at once:
    ///
    /// - Of Sentinels, it must leave both a majority and their quorum.
    /// - In a Redis Cluster, it may allow only one eviction.
    /// - Of a master and its replicas, it must leave at least one Pod.
    ///
    /// Percentages are rounded up, as Kubernetes does. The webhook does not check this rule.
    ///
    /// ## Why it matters
    /// An upgrade drains several nodes at once if budgets let it. Without a majority, Sentinels can't replace the master that
    /// was just evicted. In a cluster, two Pods may be two masters, or a master and its only replica.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--cluster-enabled, "yes"]
    /// set: {replicas: 6}
    /// ---
    /// apiVersion: policy/v1
    /// kind: PodDisruptionBudget
    /// metadata: {name: cache, namespace: shop}
    /// spec: {maxUnavailable: 25%, selector: {matchLabels: {app: cache}}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--cluster-enabled, "yes"]
    /// set: {replicas: 6}
    /// ---
    /// apiVersion: policy/v1
    /// kind: PodDisruptionBudget
    /// metadata: {name: cache, namespace: shop}
    /// spec: {maxUnavailable: 1, selector: {matchLabels: {app: cache}}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice for a `maxUnavailable`. A stricter budget makes
    /// drains take longer. If you use `minAvailable`, change it whenever the number of replicas changes.
    ///
    /// ## Sources
    /// Kubernetes, "Specifying a Disruption Budget for your Application". Redis, "High availability with Redis Sentinel" and
    /// "Redis cluster specification".
    pub(crate) struct PdbAllowsQuorumLoss = RuleInfo {
        id: "pdb-allows-quorum-loss",
        group: "topology",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN),
        doors: Doors::FILES_AND_CLUSTER,
        needs: &["PodDisruptionBudget", "HorizontalPodAutoscaler"],
        in_values: Some(advise_pdb_in_helm_values),
    }
}

impl SceneRule for PdbAllowsQuorumLoss {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        if workload.topology == Topology::Standalone || workload.replicas.value().is_none_or(|replicas| *replicas < 2) {
            return;
        }
        // Kubernetes refuses to evict a Pod that two PodDisruptionBudgets select, so only a single budget is checked.
        let [budget] = scene.list_disruption_budgets()[..] else { return };
        let Some(pods) = scene.count_pods_selected_by_budget(budget) else { return };
        let Some(evicted) =
            budget.count_allowed_evictions(pods.in_all_workloads).map(|allowed| allowed.min(pods.in_this_workload))
        else {
            return;
        };
        let Some(outcome) = describe_outage_from_evictions(workload, evicted, pods.in_this_workload) else { return };
        let message = format!(
            "PodDisruptionBudget {} lets a drain evict {evicted} of its {} Pods at once: {outcome}",
            budget.name(),
            pods.in_this_workload
        );
        let fix = scene.advise_allowing_one_eviction(budget);
        findings.push(Self::finding(workload, "budget", budget.place_of_availability_field(), message).with_fix(fix));
    }
}

fn describe_outage_from_evictions(workload: &Workload, evicted_pods: u64, total_pods: u64) -> Option<&'static str> {
    if evicted_pods < 2 {
        return None; // If one eviction is too many, the fault is in the number of Sentinels or the quorum.
    }
    if workload
        .sentinels
        .as_ref()
        .is_some_and(|sentinels| loses_sentinel_quorum_after_evictions(sentinels, evicted_pods, total_pods))
    {
        return Some("too few Sentinels remain for a failover");
    }
    let server = workload.servers().next()?;
    match workload.topology {
        Topology::Cluster => Some("two masters, or a master and its replica, may be down together"),
        Topology::Replication | Topology::Sentinel
            if evicted_pods == total_pods && !workload.is_permanent_replica_of_other_workload(server) =>
        {
            Some("the master and all its replicas may be down together")
        }
        _ => None,
    }
}

fn loses_sentinel_quorum_after_evictions(sentinels: &Sentinels, evicted_pods: u64, total_pods: u64) -> bool {
    let Some((own_sentinels, all_sentinels)) = sentinels.count.zip(sentinels.known()) else { return false };
    let quorum = sentinels.quorum.value().map_or(0, |quorum| quorum.value);
    all_sentinels.saturating_sub(evicted_pods.saturating_mul((own_sentinels / total_pods).max(1)))
        < quorum.max(all_sentinels / 2 + 1)
}

/// Returns the advice as Helm values, if the budget is the chart's own and has a `minAvailable` by default.
fn advise_pdb_in_helm_values(chart: &ChartFix) -> Option<HelmAdvice> {
    let settings = chart.keys.section.disruption_budget?;
    let resets_minimum = settings.iter().any(|setting| matches!(setting, RequiredHelmValue::To("pdb.minAvailable", _)));
    if !resets_minimum || !chart.workload.object.name.starts_with(&chart.finding.at.object.name) {
        return None;
    }
    chart.translate_suggestion_to_helm_advice(AdviceStep::DisruptionBudget)
}

#[cfg(test)]
mod tests {
    use super::PdbAllowsQuorumLoss as Rule;
    use crate::rules::testing::{advises, finds, passes};

    const SENTINEL: &str = "command: [redis-sentinel, /etc/sentinel.conf]";

    fn set_with_budget(container: &str, replicas: u8, spec: &str) -> String {
        format!(
            "{{{container}, set: {{replicas: {replicas}}}}}\n---\n{{apiVersion: policy/v1, kind: PodDisruptionBudget, \
             metadata: {{name: a, namespace: shop}}, spec: {{{spec}, selector: {{matchLabels: {{app: cache}}}}}}}}"
        )
    }

    #[test]
    fn a_majority_of_sentinels_must_remain() {
        for spec in ["minAvailable: 1", "maxUnavailable: 2", "maxUnavailable: 34%"] {
            finds::<Rule>(
                &set_with_budget(SENTINEL, 3, spec),
                "evict 2 of its 3 Pods at once: too few Sentinels remain",
            );
        }
        for (replicas, spec) in
            [(3, "minAvailable: 51%"), (3, "maxUnavailable: 33%"), (5, "maxUnavailable: 2"), (2, "minAvailable: 1")]
        {
            passes::<Rule>(&set_with_budget(SENTINEL, replicas, spec));
        }
    }

    #[test]
    fn a_cluster_may_lose_one_pod() {
        let cluster = "args: [--cluster-enabled, 'yes']";
        finds::<Rule>(&set_with_budget(cluster, 6, "minAvailable: 4"), "two masters");
        advises::<Rule>(&set_with_budget(cluster, 6, "minAvailable: 4"), "set minAvailable to 5 in");
        passes::<Rule>(&set_with_budget(cluster, 6, "minAvailable: 5"));
    }

    #[test]
    fn a_master_or_one_replica_must_remain() {
        let own_master = "args: [--replicaof, cache-0.cache, '6379']";
        finds::<Rule>(&set_with_budget(own_master, 3, "maxUnavailable: 100%"), "the master and all its replicas");
        passes::<Rule>(&set_with_budget(own_master, 3, "minAvailable: 1"));
        passes::<Rule>(&set_with_budget("args: [--replicaof, master, '6379']", 3, "maxUnavailable: 3"));
        passes::<Rule>(&set_with_budget("args: []", 3, "maxUnavailable: 3"));
    }

    #[test]
    fn a_budget_of_an_operator_counts_if_the_resource_sets_it() {
        finds::<Rule>(
            "{apiVersion: redis.redis.opstreelabs.in/v1beta2, kind: RedisCluster, metadata: {name: a, namespace: shop}, spec: \
             {clusterSize: 3, kubernetesConfig: {image: redis}, redisLeader: {pdb: {enabled: true, maxUnavailable: 2}}}}",
            "two masters",
        );
        passes::<Rule>(
            "{apiVersion: databases.spotahome.com/v1, kind: RedisFailover, metadata: {name: a, namespace: shop}, \
             spec: {redis: {replicas: 5}, sentinel: {replicas: 5}}}",
        );
    }
}
