//! The rule for Redis metrics that are scraped but used by no alert.

use crate::kubernetes::{Kind, json};
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::{Scene, ScrapeStatus};

rule! {
    /// No alert uses the metrics of Redis
    ///
    /// ## What it checks
    /// If a ServiceMonitor or PodMonitor scrapes the exporter, at least one PrometheusRule in the cluster must use a
    /// `redis_` metric. Only an audit of all namespaces checks this.
    ///
    /// ## Why it matters
    /// Metrics without alerts explain an outage afterwards, and prevent none.
    ///
    /// ## Fails
    /// ```yaml
    /// apiVersion: v1
    /// kind: Pod
    /// metadata: {name: cache, namespace: shop, labels: {app: cache}}
    /// spec:
    ///   containers:
    ///     - {name: redis, image: "redis:7.4"}
    ///     - {name: metrics, image: oliver006/redis_exporter, ports: [{name: metrics, containerPort: 9121}]}
    /// ---
    /// apiVersion: monitoring.coreos.com/v1
    /// kind: PodMonitor
    /// metadata: {name: cache, namespace: shop}
    /// spec: {selector: {matchLabels: {app: cache}}, podMetricsEndpoints: [{port: metrics}]}
    /// ---
    /// {apiVersion: v1, kind: Namespace, metadata: {name: shop}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// apiVersion: v1
    /// kind: Pod
    /// metadata: {name: cache, namespace: shop, labels: {app: cache}}
    /// spec:
    ///   containers:
    ///     - {name: redis, image: "redis:7.4"}
    ///     - {name: metrics, image: oliver006/redis_exporter, ports: [{name: metrics, containerPort: 9121}]}
    /// ---
    /// apiVersion: monitoring.coreos.com/v1
    /// kind: PodMonitor
    /// metadata: {name: cache, namespace: shop}
    /// spec: {selector: {matchLabels: {app: cache}}, podMetricsEndpoints: [{port: metrics}]}
    /// ---
    /// {apiVersion: v1, kind: Namespace, metadata: {name: shop}}
    /// ---
    /// apiVersion: monitoring.coreos.com/v1
    /// kind: PrometheusRule
    /// metadata: {name: redis, namespace: monitoring}
    /// spec: {groups: [{name: redis, rules: [{alert: RedisDown, expr: redis_up == 0}]}]}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: `plimsoll generate alerts` writes a PrometheusRule. Turn the rule off if your alerts are
    /// defined elsewhere, as in Grafana.
    ///
    /// ## Sources
    /// The alerts of `plimsoll generate alerts`.
    pub(crate) struct AlertsMissing = RuleInfo {
        id: "alerts-missing",
        group: "monitoring",
        severity: Severity::Low,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN),
        doors: Doors::CLUSTER,
        needs: &["PodMonitor", "PrometheusRule", "ServiceMonitor"],
    }
}

impl SceneRule for AlertsMissing {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let (workload, Some(exporter)) = (scene.workload(), scene.find_exporter_container()) else { return };
        let Some(rules) =
            scene.list_in_all_namespaces(&Kind::PROMETHEUS_RULE).filter(|_| scene.has_complete_inventory())
        else {
            return;
        };
        if rules.iter().any(|rule| json::mentions(&rule["spec"], "redis_"))
            || scene.find_scrape_status(exporter) != ScrapeStatus::Monitored
        {
            return;
        }
        let message = "its metrics are scraped, but no PrometheusRule uses them".to_owned();
        let fix = Fix::display("apply what `plimsoll generate alerts` prints");
        findings.push(Self::finding(workload, "alerts", workload.place(exporter.at.clone()), message).with_fix(fix));
    }
}

#[cfg(test)]
mod tests {
    use super::AlertsMissing;
    use crate::rules::testing::{in_cluster, passes};

    #[test]
    fn leaves_a_missing_exporter_or_monitor_to_other_rules() {
        passes::<AlertsMissing>(&in_cluster("{}"));
        let exported = "pod: {containers: [{name: redis, image: 'redis:7.4'}, {name: metrics, image: redis_exporter}]}";
        passes::<AlertsMissing>(&in_cluster(exported));
    }
}
