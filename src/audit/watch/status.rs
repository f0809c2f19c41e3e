//! The readiness and the OpenMetrics metrics of the continuous audit.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::{ArcSwap, ArcSwapOption};
use jiff::Timestamp;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Registry, Unit};

use super::findings::{ClusterFindings, FindingCountKey};
use crate::audit::outages::Outage;
use crate::cluster::{MAX_SERIES, overflow_series_rule_and_namespace_labels};
use crate::diagnosis::Diagnosis;
use crate::kubernetes::ObjectRef;
use crate::rules::OutageCause;

/// The state of one replica of the continuous audit, for its readiness probe and its metrics.
#[derive(Default)]
pub(crate) struct AuditStatus {
    is_leader: AtomicBool,
    latest: ArcSwapOption<AuditPassTotals>,
    outages: ArcSwap<Vec<OutageLabels>>,
    verdicts: ArcSwap<Vec<VerdictLabels>>,
}

/// The totals of the latest audit pass.
struct AuditPassTotals {
    time: Timestamp,
    workloads: usize,
    findings: BTreeMap<FindingCountKey, usize>,
}

/// A guard that marks this replica as the leader. Dropping it clears the replica's findings from the metrics.
pub(super) struct LeaderGuard<'a>(&'a AuditStatus);

impl Drop for LeaderGuard<'_> {
    fn drop(&mut self) {
        self.0.is_leader.store(false, Ordering::Release);
        self.0.latest.store(None);
        self.0.outages.store(Arc::default());
        self.0.verdicts.store(Arc::default());
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct FindingLabels {
    rule: String,
    severity: &'static str,
    namespace: String,
}

/// The metric labels of an outage, which also identify it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub(super) struct OutageLabels {
    pub(super) namespace: String,
    kind: String,
    workload: String,
    state: &'static str,
    obstacle: &'static str,
}

impl OutageLabels {
    pub(super) fn new(workload: &ObjectRef, outage: &Outage) -> Self {
        Self {
            namespace: workload.namespace.clone(),
            kind: workload.kind.clone(),
            workload: workload.name.clone(),
            state: if outage.is_down { "down" } else { "degraded" },
            obstacle: outage.cause.name(),
        }
    }
}

/// The metric labels for the confirmed diagnosis of a workload's running servers.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct VerdictLabels {
    namespace: String,
    kind: String,
    workload: String,
    state: &'static str,
    reason: String,
}

impl VerdictLabels {
    pub(super) fn new(workload: &ObjectRef, diagnosis: &Diagnosis) -> Self {
        Self {
            namespace: workload.namespace.clone(),
            kind: workload.kind.clone(),
            workload: workload.name.clone(),
            state: diagnosis.state.json_name(),
            reason: diagnosis.fault.map(OutageCause::name).unwrap_or_default(),
        }
    }
}

impl AuditStatus {
    pub(super) fn set_verdict_metrics(&self, verdicts: Vec<VerdictLabels>) {
        self.verdicts.store(Arc::new(verdicts));
    }

    pub(super) fn set_outage_metrics(&self, outages: Vec<OutageLabels>) {
        self.outages.store(Arc::new(outages));
    }

    pub(super) fn mark_as_leader(&self) -> LeaderGuard<'_> {
        self.is_leader.store(true, Ordering::Release);
        LeaderGuard(self)
    }

    pub(super) fn record_audit_pass(&self, findings: &ClusterFindings) {
        let totals = AuditPassTotals {
            time: Timestamp::now(),
            workloads: findings.workloads,
            findings: findings.counts.clone(),
        };
        self.latest.store(Some(Arc::new(totals)));
    }

    /// Returns the reason why the readiness probe fails; `None` if the replica is ready or is a standby.
    pub(crate) fn not_ready_reason(&self) -> Option<&'static str> {
        let has_looked = !self.is_leader.load(Ordering::Acquire) || self.latest.load().is_some();
        if has_looked { None } else { Some("the cluster was not looked at yet\n") }
    }

    /// Returns the metrics as OpenMetrics text. A standby replica exports only the `leader` gauge.
    pub(crate) fn encode_metrics(&self) -> String {
        let mut registry = Registry::with_prefix("plimsoll_audit");
        let leader: Gauge = Gauge::default();
        leader.set(self.is_leader.load(Ordering::Acquire).into());
        registry.register("leader", "Whether this replica works; the others wait to take over", leader);
        if let Some(totals) = &*self.latest.load() {
            totals.register_metrics(&mut registry);
            let outages: Family<OutageLabels, Gauge> = Family::default();
            for labels in self.outages.load().iter().take(MAX_SERIES) {
                outages.get_or_create(labels).set(1);
            }
            registry.register("outages", "Workloads that have lacked ready Pods for five minutes", outages);
            let verdicts: Family<VerdictLabels, Gauge> = Family::default();
            for labels in self.verdicts.load().iter().take(MAX_SERIES) {
                verdicts.get_or_create(labels).set(1);
            }
            registry.register("verdicts", "Sets of running servers, by whether they serve", verdicts);
        }
        let mut text = String::new();
        // Writing to a `String` can't fail. If it did, the scraper would notice the missing `# EOF` marker.
        let _ = encode(&mut text, &registry);
        text
    }
}

impl AuditPassTotals {
    fn register_metrics(&self, registry: &mut Registry) {
        let findings: Family<FindingLabels, Gauge> = Family::default();
        // The most severe findings get their own series. Beyond `MAX_SERIES`, the rest share the namespace `_others`.
        for (index, (kind, count)) in self.findings.iter().rev().enumerate() {
            let FindingCountKey { severity, rule, namespace } = kind;
            let has_own_series = index < MAX_SERIES;
            let (rule, namespace) = if has_own_series {
                (rule.to_string(), namespace.clone())
            } else {
                overflow_series_rule_and_namespace_labels(rule.as_str())
            };
            let labels = FindingLabels { rule, severity: severity.name(), namespace };
            findings.get_or_create(&labels).inc_by(i64::try_from(*count).unwrap_or(i64::MAX));
        }
        registry.register("findings", "Findings that count, by rule, severity and namespace", findings);
        let workloads: Gauge = Gauge::default();
        workloads.set(i64::try_from(self.workloads).unwrap_or(i64::MAX));
        registry.register("workloads", "Redis workloads", workloads);
        let time: Gauge = Gauge::default();
        time.set(self.time.as_second());
        let help = "When the whole cluster was looked at last, in seconds since 1970";
        registry.register_with_unit("last_look_timestamp", help, Unit::Seconds, time);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rules::Severity;

    #[test]
    fn limits_the_number_of_metric_series() {
        let status = AuditStatus::default();
        let working = status.mark_as_leader();
        assert!(status.not_ready_reason().is_some());
        let mut findings = ClusterFindings::default();
        for number in 0..MAX_SERIES + 10 {
            let namespace = format!("shop-{number:04}");
            findings.counts.insert(FindingCountKey { severity: Severity::Low, rule: "a".into(), namespace }, 2);
        }
        status.record_audit_pass(&findings);
        assert_eq!(status.not_ready_reason(), None);
        let text = status.encode_metrics();
        assert_eq!(text.lines().filter(|line| line.starts_with("plimsoll_audit_findings{")).count(), MAX_SERIES + 1);
        assert!(text.contains(r#"plimsoll_audit_findings{rule="a",severity="low",namespace="_others"} 20"#), "{text}");
        drop(working);
        assert!(!status.encode_metrics().contains("findings"), "another replica tells them now");
    }
}
