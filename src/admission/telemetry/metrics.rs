//! The webhook's metrics, rendered as OpenMetrics text. Label values come from small fixed sets. The only label taken
//! from a request is the namespace of a finding, and the number of those series is bounded.
//!
//! Each server has its own registry instead of a global registry, so that several servers can run in one process.

use std::time::Duration;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};

use super::findings::{FindingCounts, RuleActions};
use super::outcome::Outcome;
use super::preview::Preview;
use crate::cluster::PolicyCounts;
use crate::engine::{Hook, Maker};
use crate::kubernetes::Kind;

/// The content type of [`Metrics::render`].
pub(crate) const METRICS_CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The histogram buckets for the duration of a review. A review aims at 50 µs, look-ups take milliseconds, and the API
/// server waits 30 s at most.
const DURATION_BUCKETS_SECONDS: [f64; 14] =
    [0.000_05, 0.000_1, 0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.1, 0.5, 1.0, 3.0, 10.0];

/// The values of the label `kind`, besides the kinds of operators' resources. Any other kind is counted as `other`.
const KIND_LABELS: [&str; 13] = [
    "StatefulSet",
    "Deployment",
    "DaemonSet",
    "Rollout",
    "CloneSet",
    "DeploymentConfig",
    "Pod",
    "ConfigMap",
    "Service",
    "PersistentVolumeClaim",
    "Scale",
    "RedisPolicy",
    "RedisPolicyException",
];
/// The values of the label `operation`. Any other operation is counted as `other`.
const OPERATION_LABELS: [&str; 3] = ["CREATE", "UPDATE", "DELETE"];

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ReviewLabels {
    hook: &'static str,
    kind: &'static str,
    operation: &'static str,
    result: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ChildLabels {
    maker: &'static str,
    result: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct HookLabels {
    hook: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RefusalLabels {
    code: u16,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ResultLabels {
    result: &'static str,
}

/// The metrics of one webhook server.
pub(crate) struct Metrics {
    registry: Registry,
    reviews: Family<ReviewLabels, Counter>,
    children: Family<ChildLabels, Counter>,
    review_duration: Family<HookLabels, Histogram>,
    findings: FindingCounts,
    previews: Family<ResultLabels, Counter>,
    preview_findings: FindingCounts,
    refusals: Family<RefusalLabels, Counter>,
    lookups: Family<ResultLabels, Counter>,
    events: Family<ResultLabels, Counter>,
    panics: Counter,
    timeouts: Counter,
    unsettled: Counter,
    handshake_failures: Counter,
    reload_failures: Counter,
    certificate_expiry: Gauge,
    certificate_problem: Gauge,
    ready: Gauge,
    reviews_in_flight: Gauge,
    connections: Gauge,
    policies_in_force: Gauge,
    policies_refused: Gauge,
    watches_failing: Gauge,
    index_ready: Gauge,
    index_objects: Gauge,
}

/// A guard that decrements a gauge when dropped.
pub(crate) struct GaugeGuard(Gauge);

impl GaugeGuard {
    fn increment(gauge: &Gauge) -> Self {
        gauge.inc();
        Self(gauge.clone())
    }
}

impl Drop for GaugeGuard {
    fn drop(&mut self) {
        self.0.dec();
    }
}

impl Metrics {
    pub(crate) fn new() -> Self {
        let metrics = Self {
            registry: Registry::with_prefix("plimsoll"),
            reviews: Family::default(),
            children: Family::default(),
            review_duration: Family::new_with_constructor(|| Histogram::new(DURATION_BUCKETS_SECONDS)),
            findings: FindingCounts::default(),
            previews: Family::default(),
            preview_findings: FindingCounts::default(),
            refusals: Family::default(),
            lookups: Family::default(),
            events: Family::default(),
            panics: Counter::default(),
            timeouts: Counter::default(),
            unsettled: Counter::default(),
            handshake_failures: Counter::default(),
            reload_failures: Counter::default(),
            certificate_expiry: Gauge::default(),
            certificate_problem: Gauge::default(),
            ready: Gauge::default(),
            reviews_in_flight: Gauge::default(),
            connections: Gauge::default(),
            policies_in_force: Gauge::default(),
            policies_refused: Gauge::default(),
            watches_failing: Gauge::default(),
            index_ready: Gauge::default(),
            index_objects: Gauge::default(),
        };
        // Each series starts at 0, so that Prometheus sees the first increment as an increase.
        for outcome in Preview::OUTCOMES {
            metrics.previews.get_or_create(&ResultLabels { result: outcome.name() }).inc_by(0);
        }
        metrics.register_all_metrics()
    }

    /// Registers each metric with its name and help text. The encoder appends the unit to a name, `_total` to the name
    /// of a counter, and a full stop to the help text.
    fn register_all_metrics(mut self) -> Self {
        let registry = &mut self.registry;
        let help = "Reviews answered, by hook, kind, operation and result";
        registry.register("reviews", help, self.reviews.clone());
        let help = "Redis workloads made by a controller or an operator, which are never denied, by maker and result";
        registry.register("children", help, self.children.clone());
        let help = "Time from a review's first byte to its answer, by hook";
        registry.register_with_unit("review_duration", help, Unit::Seconds, self.review_duration.clone());
        let help = "Findings in reviews, by rule, what was done about them and namespace; dry runs are left out";
        registry.register("findings", help, self.findings.family.clone());
        let help =
            "Requests with findings under observe or warn, each once, by the result that enforce would have given";
        registry.register("previews", help, self.previews.clone());
        let help = "Findings in those requests, by rule, what enforce would have done about them and namespace";
        registry.register("preview_findings", help, self.preview_findings.family.clone());
        let help = "Requests that were answered with an HTTP error, by status";
        registry.register("requests_refused", help, self.refusals.clone());
        registry.register("lookups", "Look-ups of objects around a workload, by result", self.lookups.clone());
        registry.register("events", "Events for fixes and warnings: written, failed or dropped", self.events.clone());
        registry.register("panics", "Panics in reviews; each is an internal error", self.panics.clone());
        registry.register("timeouts", "Reviews given up at the API server's deadline", self.timeouts.clone());
        let help = "Reviews whose fixes did not converge: nothing was patched";
        registry.register("unsettled", help, self.unsettled.clone());
        let help = "TLS handshakes that failed or took too long";
        registry.register("tls_handshake_failures", help, self.handshake_failures.clone());
        let help = "Failed attempts to take over the certificate files; the last good pair stays";
        registry.register("certificate_reload_failures", help, self.reload_failures.clone());
        let help = "When the serving certificate expires, in seconds since 1970";
        let expiry = self.certificate_expiry.clone();
        registry.register_with_unit("certificate_expiry_timestamp", help, Unit::Seconds, expiry);
        let help =
            "1 while the managed certificate's Secret, a caBundle or a webhook's path is missing, wrong or unreadable";
        registry.register("certificate_problem", help, self.certificate_problem.clone());
        registry.register("ready", "1 while /readyz answers 200", self.ready.clone());
        registry.register("reviews_in_flight", "Reviews being answered", self.reviews_in_flight.clone());
        registry.register("connections", "Connections open", self.connections.clone());
        let help = "RedisPolicy objects in force; the profile is not among them";
        registry.register("policies_in_force", help, self.policies_in_force.clone());
        let help = "RedisPolicy and RedisPolicyException objects with an error; the last good policies stay in force";
        registry.register("policies_refused", help, self.policies_refused.clone());
        let help = "Kinds that can't be watched now; their last known state stays in force";
        registry.register("watches_failing", help, self.watches_failing.clone());
        let help = "1 while the index covers all kinds; without it reviews list workloads, which is slower";
        registry.register("index_ready", help, self.index_ready.clone());
        let help = "Workloads and Services in the index; 0 while it is not ready";
        registry.register("index_objects", help, self.index_objects.clone());
        self
    }

    pub(crate) fn count_review(&self, review: &CompletedReview<'_>) {
        let hook = hook_name(review.hook);
        let labels = ReviewLabels {
            hook,
            kind: kind_label(review.kind),
            operation: known_label_or_other(&OPERATION_LABELS, review.operation),
            result: review.outcome.name(),
        };
        self.reviews.get_or_create(&labels).inc();
        self.review_duration.get_or_create(&HookLabels { hook }).observe(review.duration.as_secs_f64());
    }

    /// Counts the review of a workload that a controller or an operator created from another object.
    pub(crate) fn count_controller_created_workload(&self, maker: Maker, outcome: Outcome) {
        self.children.get_or_create(&ChildLabels { maker: maker.name(), result: outcome.name() }).inc();
    }

    pub(crate) fn count_findings(&self, rule_actions: &RuleActions, namespace: &str) {
        self.findings.count_findings(rule_actions, namespace);
    }

    pub(crate) fn count_enforce_preview(&self, preview: &Preview, namespace: &str) {
        self.previews.get_or_create(&ResultLabels { result: preview.outcome.name() }).inc();
        self.preview_findings.count_findings(&preview.rule_actions, namespace);
    }

    pub(crate) fn count_http_error_response(&self, code: u16) {
        self.refusals.get_or_create(&RefusalLabels { code }).inc();
    }

    pub(crate) fn count_lookup(&self, result: &'static str) {
        self.lookups.get_or_create(&ResultLabels { result }).inc();
    }

    pub(crate) fn count_kubernetes_event(&self, result: &'static str) {
        self.events.get_or_create(&ResultLabels { result }).inc();
    }

    pub(crate) fn count_panic(&self) {
        self.panics.inc();
    }

    pub(crate) fn count_timeout(&self) {
        self.timeouts.inc();
    }

    pub(crate) fn count_review_with_unconverged_fixes(&self) {
        self.unsettled.inc();
    }

    pub(crate) fn count_tls_handshake_failure(&self) {
        self.handshake_failures.inc();
    }

    pub(crate) fn count_certificate_reload_failure(&self) {
        self.reload_failures.inc();
    }

    pub(crate) fn set_policy_counts(&self, counts: PolicyCounts) {
        set_gauge(&self.policies_in_force, counts.active);
        set_gauge(&self.policies_refused, counts.refused);
        set_gauge(&self.watches_failing, counts.failing_watches);
    }

    /// Sets the expiry time of the serving certificate, in seconds since the Unix epoch.
    pub(crate) fn set_certificate_expiry(&self, unix_seconds: i64) {
        self.certificate_expiry.set(unix_seconds);
    }

    pub(crate) fn set_certificate_problem(&self, has_problem: bool) {
        self.certificate_problem.set(has_problem.into());
    }

    pub(crate) fn set_ready(&self, is_ready: bool) {
        self.ready.set(is_ready.into());
    }

    /// Sets the number of objects in the workload index. `None` means that the index is not ready.
    pub(crate) fn set_workload_index_size(&self, objects: Option<usize>) {
        self.index_ready.set(objects.is_some().into());
        self.index_objects.set(i64::try_from(objects.unwrap_or(0)).unwrap_or(i64::MAX));
    }

    /// Counts a review in flight until the guard is dropped.
    pub(crate) fn track_review_in_flight(&self) -> GaugeGuard {
        GaugeGuard::increment(&self.reviews_in_flight)
    }

    /// Counts an open connection until the guard is dropped.
    pub(crate) fn track_open_connection(&self) -> GaugeGuard {
        GaugeGuard::increment(&self.connections)
    }

    /// Renders all metrics as OpenMetrics text.
    pub(crate) fn render(&self) -> String {
        let mut text = String::new();
        // Writing to a `String` can't fail. If it did, the scraper would notice the missing `# EOF` line.
        let _ = encode(&mut text, &self.registry);
        text
    }
}

/// The facts about an answered review that go into the metrics and the log. `kind` and `operation` are copied unchecked
/// from the request.
pub(crate) struct CompletedReview<'a> {
    pub(crate) hook: Hook,
    pub(crate) kind: &'a str,
    pub(crate) operation: &'a str,
    pub(crate) outcome: Outcome,
    pub(crate) duration: Duration,
}

fn set_gauge(gauge: &Gauge, count: usize) {
    gauge.set(i64::try_from(count).unwrap_or(i64::MAX));
}

fn known_label_or_other(known_labels: &[&'static str], value: &str) -> &'static str {
    known_labels.iter().find(|label| **label == value).copied().unwrap_or("other")
}

fn kind_label(kind_name: &str) -> &'static str {
    let resource = Kind::all().iter().find(|kind| kind.is_redis_operator_custom_resource() && kind.name == kind_name);
    resource.map_or_else(|| known_label_or_other(&KIND_LABELS, kind_name), |kind| kind.name)
}

pub(crate) fn hook_name(hook: Hook) -> &'static str {
    match hook {
        Hook::Mutate => "mutate",
        Hook::Validate => "validate",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count_patched_review(metrics: &Metrics, kind: &str, operation: &str) {
        let duration = Duration::from_micros(70);
        metrics.count_review(&CompletedReview {
            hook: Hook::Mutate,
            kind,
            operation,
            outcome: Outcome::Patched,
            duration,
        });
    }

    #[test]
    fn counts_unknown_kinds_and_operations_as_other() {
        let metrics = Metrics::new();
        count_patched_review(&metrics, "StatefulSet", "CREATE");
        count_patched_review(&metrics, "Evil\"kind", "EXPLODE");
        let guard = metrics.track_review_in_flight();
        let text = metrics.render();
        let patched =
            r#"plimsoll_reviews_total{hook="mutate",kind="StatefulSet",operation="CREATE",result="patched"} 1"#;
        assert!(text.contains(patched), "{text}");
        assert!(text.contains(r#"kind="other",operation="other""#) && !text.contains("Evil"), "{text}");
        assert!(text.contains(r#"plimsoll_review_duration_seconds_bucket{le="0.0001",hook="mutate"} 2"#), "{text}");
        assert!(text.contains("plimsoll_reviews_in_flight 1\n"), "{text}");
        drop(guard);
        assert!(metrics.render().contains("plimsoll_reviews_in_flight 0\n"));
    }

    #[test]
    fn renders_valid_openmetrics_text() {
        let metrics = Metrics::new();
        metrics.count_http_error_response(413);
        metrics.set_certificate_expiry(1_800_000_000);
        let text = metrics.render();
        for line in [
            "# TYPE plimsoll_requests_refused counter",
            r#"plimsoll_requests_refused_total{code="413"} 1"#,
            "plimsoll_panics_total 0",
            "# UNIT plimsoll_certificate_expiry_timestamp_seconds seconds",
            "plimsoll_certificate_expiry_timestamp_seconds 1800000000",
        ] {
            assert!(text.lines().any(|rendered| rendered == line), "{line}: {text}");
        }
        assert!(!text.contains("_total_total") && !text.contains(".."), "{text}");
        assert!(text.ends_with("# EOF\n"), "{text}");
    }
}
