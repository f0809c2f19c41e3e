//! The rule that reports Redis Pods to which every Pod of the cluster may connect.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use crate::kubernetes::{ObjectRef, Place, Pointer, array_at};
use crate::rules::advice::chart_fix::{ChartFix, HelmAdvice};
use crate::rules::advice::lines;
use crate::rules::advice::remedy::Suggestion;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::{Scene, TrafficDirection};

/// The parameters, as a `RedisPolicy` writes them.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct NetworkPolicyMissing {
    /// Whether files must include the NetworkPolicy too (default false).
    required: bool,
}

rule! {
    /// No NetworkPolicy limits who may connect
    ///
    /// ## What it checks
    /// A NetworkPolicy for ingress must select the Pods, and none of its rules may open a Redis port to everybody
    /// (`ports` without `from`). For a Helm release, a NetworkPolicy in a file beside its values counts too.
    ///
    /// Files without any NetworkPolicy for the namespace are reported only if `required` is set, because the policy may
    /// be deployed by other means.
    ///
    /// ## Why it matters
    /// By default every Pod of the cluster can reach every other. One compromised Pod anywhere can then guess the password
    /// at full speed, or attack the server itself.
    ///
    /// ## Fails
    /// ```yaml
    /// ports: [{containerPort: 6379}]
    /// ---
    /// apiVersion: networking.k8s.io/v1
    /// kind: NetworkPolicy
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   podSelector: {matchLabels: {app: cache}}
    ///   ingress: [{ports: [{port: 6379}]}]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// ports: [{containerPort: 6379}]
    /// ---
    /// apiVersion: networking.k8s.io/v1
    /// kind: NetworkPolicy
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   podSelector: {matchLabels: {app: cache}}
    ///   ingress: [{from: [{podSelector: {}}]}, {ports: [{port: 9121}]}]
    /// ```
    ///
    /// ## Parameters
    /// `required`: report files without any NetworkPolicy too. It is true under `bounded`, `resilient` and
    /// `production`, and false otherwise.
    ///
    /// ## Fix safety
    /// Manual fix: only you know the clients, and a policy that forgets one cuts it off. The example opens Redis to its
    /// own namespace, and the exporter to everybody. `fix --suggested --details` adds the namespaces of the clients in
    /// your files. Plimsoll does not read policies of a network plugin's own kinds, so turn the rule off if you use
    /// those.
    ///
    /// ## Sources
    /// Kubernetes, "Network Policies". Redis, "Security".
    NetworkPolicyMissing = RuleInfo {
        id: "network-policy-missing",
        group: "network",
        severity: Severity::Low,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN.params(&[("required", "true")])),
        doors: Doors::FILES_AND_CLUSTER,
        needs: &["NetworkPolicy"],
        in_values: Some(advise_chart_values),
    }
}

const CLIENT_CUT_OFF_RISK: &str = "a client that the policy leaves out is cut off";

impl SceneRule for NetworkPolicyMissing {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let Some(policies) = scene.list_ingress_network_policies() else { return };
        if policies.is_empty() && is_protected_by_policy_outside_helm_release(scene) {
            return;
        }
        if policies.is_empty() && (self.required || scene.has_complete_inventory() || scene.has_network_policies()) {
            let has_egress = scene
                .list_isolating_network_policies(TrafficDirection::Egress)
                .is_some_and(|policies| !policies.is_empty());
            let cause = if has_egress {
                "its NetworkPolicies restrict only egress"
            } else {
                "no NetworkPolicy selects its Pods"
            };
            let message = format!("{cause}: every Pod of the cluster may connect");
            let fix = Fix::display("create a NetworkPolicy that admits only its clients, its peers and monitoring");
            let place = workload.place(scene.pointer_in_pod_template("metadata/labels"));
            let lines = lines::build_network_policy_snippets(scene);
            findings.push(
                Self::finding(workload, "ingress", place, message)
                    .with_fix(fix)
                    .with_example_lines(lines)
                    .with_risk_of_advice(CLIENT_CUT_OFF_RISK),
            );
        } else if let Some((place, port)) = find_redis_port_open_to_all(scene, &policies) {
            let message = format!("NetworkPolicy {} opens port {port} to everybody", place.object.name);
            let fix = Fix::display("add `from` to the ingress rule, with its clients and peers");
            findings.push(
                Self::finding(workload, "ingress", place, message)
                    .with_fix(fix)
                    .with_risk_of_advice(CLIENT_CUT_OFF_RISK),
            );
        }
    }
}

/// Returns true if a NetworkPolicy in a plain manifest of the repository restricts ingress to a Helm release's Pods.
fn is_protected_by_policy_outside_helm_release(scene: &Scene) -> bool {
    let policies = scene.list_ingress_policies_outside_helm_release();
    !policies.is_empty() && find_redis_port_open_to_all(scene, &policies).is_none()
}

/// Returns the place of the first NetworkPolicy ingress rule that has no `from` and covers a Redis port, and that port.
fn find_redis_port_open_to_all(scene: &Scene, policies: &[&Value]) -> Option<(Place, u16)> {
    for policy in policies {
        for (index, rule) in array_at(policy, "/spec/ingress").iter().enumerate() {
            if array_at(rule, "/from").is_empty()
                && let Some(port) =
                    scene.redis_ports().into_iter().find(|port| scene.network_rule_includes_port(rule, *port))
            {
                return Some((Place::new(ObjectRef::of(policy), Pointer::new("/spec/ingress").key(index)), port));
            }
        }
    }
    None
}

/// Returns the Helm values that enable the chart's NetworkPolicy and restrict it to labelled clients.
fn advise_chart_values(chart: &ChartFix) -> Option<HelmAdvice> {
    let Some(section) = chart.keys.section.network_policy else {
        return advise_values_for_same_namespace_policy(chart);
    };
    let name = &chart.workload.object.name;
    let endings = ["-master", "-primary", "-replicas", "-replica", "-slave", "-node"];
    let release = endings.iter().find_map(|ending| name.strip_suffix(ending)).unwrap_or(name);
    let reported = &chart.finding.at.object;
    let mut steps = match reported.kind.as_str() {
        "NetworkPolicy" if reported.name == release || reported.name == *name => Vec::new(),
        "NetworkPolicy" => return None,
        _ => vec![chart.build_step_setting_helm_value(&format!("{section}.enabled"), true)],
    };
    steps.push(chart.build_step_setting_helm_value(&format!("{section}.allowExternal"), false));
    let release = if chart.is_release_name_guessed { "RELEASE" } else { release };
    chart.translate_suggestion_to_helm_advice(
        Suggestion::new(steps).with_condition(format!("its clients' Pods have the label `{release}-client: \"true\"`")),
    )
}

/// Returns the Helm values that create a NetworkPolicy which admits only the release's namespace; `None` if the chart
/// has no such values, or if the finding is about an existing NetworkPolicy.
fn advise_values_for_same_namespace_policy(chart: &ChartFix) -> Option<HelmAdvice> {
    let mut steps = Vec::new();
    for setting in chart.keys.chart.namespace_policy {
        // Only keys under `networkPolicy.` are set: another key, such as a list of extra objects, may hold user values.
        let (key, value) = setting
            .to_key_and_json_unless_user_supplied(&Value::Null)
            .filter(|(key, _)| key.starts_with("networkPolicy."))?;
        steps.push(chart.build_step_setting_helm_value(key, value));
    }
    if steps.is_empty() || chart.finding.at.object.kind == "NetworkPolicy" {
        return None;
    }
    chart.translate_suggestion_to_helm_advice(
        Suggestion::new(steps).with_condition("all its clients run in its namespace"),
    )
}

#[cfg(test)]
mod tests {
    use super::NetworkPolicyMissing;
    use crate::rules::testing::{Fixture, finds, in_cluster, passes};

    fn with_policy(container: &str, spec: &str) -> String {
        format!(
            "{container}\n---\n{{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, \
             metadata: {{name: a, namespace: shop}}, spec: {spec}}}"
        )
    }

    #[test]
    fn reports_files_without_any_policy_only_if_one_is_required() {
        passes::<NetworkPolicyMissing>("{}");
        finds::<NetworkPolicyMissing>(&in_cluster("{}"), "no NetworkPolicy selects");
        assert_eq!(Fixture::new("{}").findings_of_scene_rule(NetworkPolicyMissing { required: true }).len(), 1);
    }

    #[test]
    fn only_a_policy_for_ingress_that_selects_the_pods_counts() {
        passes::<NetworkPolicyMissing>(&with_policy("{}", "{podSelector: {}}"));
        passes::<NetworkPolicyMissing>(&with_policy("{}", "{policyTypes: [Ingress]}"));
        let other = with_policy("{}", "{podSelector: {matchLabels: {app: other}}}");
        finds::<NetworkPolicyMissing>(&other, "no NetworkPolicy selects");
        finds::<NetworkPolicyMissing>(&with_policy("{}", "{policyTypes: [Egress]}"), "restrict only egress");
    }

    #[test]
    fn a_rule_without_from_counts_only_on_a_redis_port() {
        let named = "ports: [{name: redis, containerPort: 6379}]";
        for rule in ["{}", "{ports: [{port: redis}]}", "{ports: [{port: 6000, endPort: 7000}]}"] {
            finds::<NetworkPolicyMissing>(&with_policy(named, &format!("{{ingress: [{rule}]}}")), "port 6379");
        }
        for rule in ["{ports: [{port: 9121}]}", "{ports: [{port: 6379, protocol: UDP}]}", "{from: [{podSelector: {}}]}"]
        {
            passes::<NetworkPolicyMissing>(&with_policy(named, &format!("{{ingress: [{rule}]}}")));
        }
        passes::<NetworkPolicyMissing>(&with_policy("args: [--port, 7000]", "{ingress: [{ports: [{port: 6379}]}]}"));
    }
}
