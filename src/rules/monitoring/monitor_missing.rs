//! The rule for an exporter that Prometheus does not scrape.

use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::{Scene, ScrapeStatus};

rule! {
    /// Nothing scrapes the exporter
    ///
    /// ## What it checks
    /// A ServiceMonitor, a PodMonitor or the annotation `prometheus.io/scrape` must reach the exporter in a server's
    /// Pod. In files, the rule reports only a monitor that names the wrong port. An audit of all namespaces also
    /// reports a missing monitor.
    ///
    /// ## Why it matters
    /// A monitor refers to a port by its name. If no port has that name, Prometheus ignores the monitor without an
    /// error. The exporter runs, but no alert can fire.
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
    /// spec: {selector: {matchLabels: {app: cache}}, podMetricsEndpoints: [{port: http-metrics}]}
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
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix. Turn the rule off if Prometheus finds its targets in another way.
    ///
    /// ## Sources
    /// Prometheus Operator, "Troubleshooting".
    pub(crate) struct MonitorMissing = RuleInfo {
        id: "monitor-missing",
        group: "monitoring",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN),
        doors: Doors::FILES_AND_CLUSTER,
        needs: &["PodMonitor", "ServiceMonitor"],
    }
}

impl SceneRule for MonitorMissing {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let (workload, Some(exporter)) = (scene.workload(), scene.find_exporter_container()) else { return };
        let (place, message, fix) = match scene.find_scrape_status(exporter) {
            ScrapeStatus::WrongPort(place, correct_port) => {
                let monitor = format!("{} {}", place.object.kind, place.object.name);
                let fix = match correct_port {
                    Some(name) => format!("set the monitor's port to `{name}`"),
                    None => "give the exporter's port a name, and use it in the monitor".to_owned(),
                };
                (place, format!("{monitor} names a port that is not the exporter's: nothing is scraped"), fix)
            }
            ScrapeStatus::Missing if scene.has_complete_inventory() => (
                workload.place(exporter.at.clone()),
                format!("no ServiceMonitor, PodMonitor or scrape annotation reaches exporter {}", exporter.name),
                "create a PodMonitor for the exporter's port".to_owned(),
            ),
            _ => return,
        };
        findings.push(Self::finding(workload, &exporter.name, place, message).with_fix(Fix::display(&fix)));
    }
}

#[cfg(test)]
mod tests {
    use super::MonitorMissing;
    use crate::rules::testing::{CACHE_SERVICE, advises, finds, in_cluster, passes};

    const EXPORTED: &str = "pod: {containers: [{name: redis, image: 'redis:7.4'}, \
                            {name: metrics, image: redis_exporter, ports: [{name: http, containerPort: 9121}]}]}";

    fn with_monitor(namespaces: &str, port: &str) -> String {
        format!(
            "{EXPORTED}{CACHE_SERVICE}\n---\n{{apiVersion: monitoring.coreos.com/v1, kind: ServiceMonitor, \
             metadata: {{name: m, namespace: monitoring}}, spec: {{namespaceSelector: {namespaces}, \
             selector: {{matchLabels: {{app: cache}}}}, endpoints: [{{port: {port}}}]}}}}"
        )
    }

    #[test]
    fn a_service_monitor_names_the_port_of_the_service() {
        passes::<MonitorMissing>(&in_cluster(&with_monitor("{any: true}", "metrics")));
        advises::<MonitorMissing>(&with_monitor("{matchNames: [shop]}", "http"), "`metrics`");
        finds::<MonitorMissing>(&with_monitor("{any: true}", "redis"), "not the exporter's");
    }

    #[test]
    fn reports_a_missing_monitor_only_in_a_cluster_audit() {
        passes::<MonitorMissing>(EXPORTED);
        finds::<MonitorMissing>(&in_cluster(&with_monitor("{}", "metrics")), "no ServiceMonitor");
        let annotated =
            format!("{EXPORTED}\nset: {{template: {{metadata: {{annotations: {{prometheus.io/scrape: 'true'}}}}}}}}");
        passes::<MonitorMissing>(&in_cluster(&annotated));
    }
}
