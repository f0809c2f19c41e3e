//! `PromQL` for workloads that lack ready Pods. A Pod that never starts has no exporter, so these queries use the
//! metrics of kube-state-metrics and of the continuous audit.

use super::promql::LabelMatcher;

const SERVERS: &str = "(redis|valkey|keydb|dragonfly)";
/// A regex for the suffixes, such as `-master`, that charts and operators append to the names of Redis workloads.
const ROLES: &str = "(-(master|primary|replicas?|slave|node|cluster|ha|server|leader|follower|sentinel))*";
/// A regex for a Pod's name, whose first group is the workload's name. Suffixes that Kubernetes generates have no
/// vowels.
const POD_NAME: &str = "(.+?)-([0-9]+|([b-df-hj-np-tv-z0-9]{6,10}-)?[b-df-hj-np-tv-z0-9]{5})";

/// The suffixes of the kube-state-metrics names for one workload kind, as in `kube_<kind>_<suffix>`.
struct KindMetricNames {
    kind: &'static str,
    desired: &'static str,
    ready: &'static str,
    updated: &'static str,
}

const KINDS: [KindMetricNames; 3] = [
    KindMetricNames {
        kind: "statefulset",
        desired: "replicas",
        ready: "status_replicas_ready",
        updated: "status_replicas_updated",
    },
    KindMetricNames {
        kind: "deployment",
        desired: "spec_replicas",
        ready: "status_replicas_available",
        updated: "status_replicas_updated",
    },
    KindMetricNames {
        kind: "daemonset",
        desired: "status_desired_number_scheduled",
        ready: "status_number_ready",
        updated: "status_updated_number_scheduled",
    },
];

/// Returns a query for the Redis workloads that should have Pods but have no ready Pod.
pub(super) fn build_no_ready_pod_query(matchers: &[LabelMatcher]) -> String {
    let unready = join_queries_for_workload_kinds(|KindMetricNames { kind, desired, ready, .. }| {
        format!("kube_{kind}_{ready} == 0 and kube_{kind}_{desired} > 0")
    });
    restrict_query_to_redis_workloads(&unready, "down", matchers)
}

/// Returns a query for the Redis workloads that have some but not all Pods ready, unless a rollout is progressing.
pub(super) fn build_partly_ready_query(matchers: &[LabelMatcher]) -> String {
    let unready = join_queries_for_workload_kinds(|KindMetricNames { kind, desired, ready, updated }| {
        format!("(kube_{kind}_{ready} > 0) < kube_{kind}_{desired} unless changes(kube_{kind}_{updated}[5m]) > 0")
    });
    restrict_query_to_redis_workloads(&unready, "degraded", matchers)
}

/// Returns a query for the Redis workloads to which the continuous audit gives `verdict`, such as `degraded`.
pub(super) fn build_audit_verdict_query(verdict: &str, matchers: &[LabelMatcher]) -> String {
    let scope: String = matchers
        .iter()
        .filter(|matcher| matcher.is_for_namespace_label())
        .map(|matcher| format!(", {matcher}"))
        .collect();
    let sets = format!(r#"max by(namespace, workload, reason) (plimsoll_audit_verdicts{{state="{verdict}"{scope}}})"#);
    if matchers.iter().all(LabelMatcher::is_for_namespace_label) {
        return sets;
    }
    format!(
        "{sets}\nand on(namespace, workload) {}",
        add_workload_label("last_over_time(redis_up[1d])", "pod", POD_NAME)
    )
}

/// Builds an expression for each workload kind and joins them with `or`. The label `workload` gets the workload's name.
fn join_queries_for_workload_kinds(build_expression: impl Fn(&KindMetricNames) -> String) -> String {
    KINDS.map(|metrics| add_workload_label(&build_expression(&metrics), metrics.kind, "(.+)")).join("\nor ")
}

fn add_workload_label(expression: &str, source_label: &str, name_regex: &str) -> String {
    format!(r#"label_replace({expression}, "workload", "$1", "{source_label}", "{name_regex}")"#)
}

fn restrict_query_to_redis_workloads(unready_query: &str, outage_state: &str, matchers: &[LabelMatcher]) -> String {
    let mut redis_selectors = vec![add_workload_label("last_over_time(redis_up[1d])", "pod", POD_NAME)];
    let mut audited = String::new();
    // Only namespace matchers can be applied here. Other matchers use labels of the exporter's target, which the
    // kube-state-metrics and audit series lack.
    if matchers.iter().all(LabelMatcher::is_for_namespace_label) {
        let scope = matchers.iter().map(|matcher| format!(", {matcher}")).collect::<Vec<_>>().concat();
        // The resource requests are queried too, because an unscheduled Pod has no container status.
        for metric in ["kube_pod_container_info", "kube_pod_container_resource_requests"] {
            redis_selectors.push(add_workload_label(
                &format!(r#"{metric}{{container=~"{SERVERS}{ROLES}"{scope}}}"#),
                "pod",
                POD_NAME,
            ));
        }
        redis_selectors.push(join_queries_for_workload_kinds(|KindMetricNames { kind, desired, .. }| {
            format!(r#"kube_{kind}_{desired}{{{kind}=~"(.+-)?{SERVERS}{ROLES}"{scope}}}"#)
        }));
        audited = format!("\nor plimsoll_audit_outages{{state=\"{outage_state}\"{scope}}}");
    }
    format!(
        "count by(namespace, workload) ((\n{unready_query}\n) and on(namespace, workload) (\n{}\n){audited})",
        redis_selectors.join("\nor ")
    )
}
