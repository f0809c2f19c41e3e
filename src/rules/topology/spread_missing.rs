//! Reports a workload whose Redis Pods may all be scheduled on one node.

use serde_json::Value;

use crate::kubernetes::{Search, array_at, text_at};
use crate::operators::OperatorFeature;
use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::advice::step::{ANTI_AFFINITY, AdviceStep, preferred_anti_affinity_term};
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{FixSafety, Stage};
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::Scene;

const PREFERRED: &str = "/affinity/podAntiAffinity/preferredDuringSchedulingIgnoredDuringExecution";
const REQUIRED: &str = "/affinity/podAntiAffinity/requiredDuringSchedulingIgnoredDuringExecution";

rule! {
    /// Nothing keeps the Pods of a workload on different nodes
    ///
    /// ## What it checks
    /// A workload with two or more replicas must have a Pod anti-affinity or a topology spread constraint that selects
    /// its own Pods. Preferred terms count, and so do zones, a `hostPort` and `hostNetwork`. A `ValkeyCluster` with
    /// replicas must spread its shards.
    ///
    /// If a single replica follows a master in another workload that Plimsoll can read, one of the two workloads must
    /// have such a term.
    ///
    /// ## Why it matters
    /// By default the scheduler spreads Pods only loosely. If a master shares a node with its replicas or with most
    /// Sentinels, the loss of that node takes the copies and the failover with it.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--cluster-enabled, "yes"]
    /// set: {replicas: 6}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--cluster-enabled, "yes"]
    /// set: {replicas: 6}
    /// pod:
    ///   affinity:
    ///     podAntiAffinity:
    ///       preferredDuringSchedulingIgnoredDuringExecution:
    ///         - weight: 100
    ///           podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: cache}}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Unsafe: it restarts the Pods and changes where they run. The fix adds a preferred term, which never leaves a Pod
    /// pending. If Plimsoll does not know the name of a chart's release, `fix --suggested` leaves out the labels that
    /// contain that name.
    ///
    /// ## Sources
    /// Kubernetes, "Assigning Pods to Nodes" and "Pod Topology Spread Constraints".
    pub(crate) struct SpreadMissing = RuleInfo {
        id: "spread-missing",
        group: "topology",
        severity: Severity::Medium,
        fix: FixSafety::Unsafe,
        profiles: Profiles::all(AUDIT).production(WARN),
        stage: Some(Stage::Topology),
        harm: Some(Harm::NodeLoss),
        chart_topic: Some(ChartTopic::Affinity),
        feature: Some(OperatorFeature::ShardSpread),
    }
}

impl SceneRule for SpreadMissing {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let (workload, pod_spec) = (scene.workload(), scene.pod_spec());
        let Some(&pods) = workload.replicas.value() else { return };
        if scene.custom_resource_kind().is_some() && scene.resource_field_for_pod_field("spec/affinity").is_none() {
            return;
        }
        let selectors = list_anti_affinity_and_spread_selectors(pod_spec);
        if pods == 0
            || uses_host_port_or_network(pod_spec)
            || selectors.iter().any(|selector| scene.may_select_own_pods(*selector))
        {
            return;
        }
        let (message, workload_to_avoid) = match pods {
            1 if selectors.is_empty() && scene.is_operator_feature_off(OperatorFeature::ShardSpread) => (
                "nothing keeps a shard's replicas off its primary's node: one node may take a shard down".to_owned(),
                scene.object(),
            ),
            1 => {
                let master = find_master_workload(scene).filter(|_| selectors.is_empty());
                let Some(master) = master.filter(|master| {
                    list_anti_affinity_and_spread_selectors(&master["spec"]["template"]["spec"]).is_empty()
                }) else {
                    return;
                };
                ("nothing keeps this replica off its master's node: one node may take both down".to_owned(), master)
            }
            _ if selectors.is_empty() => (
                format!("nothing spreads its {pods} Pods over nodes: one node may take all of them down"),
                scene.object(),
            ),
            _ => (
                format!(
                    "no anti-affinity or spread constraint selects its own {pods} Pods: one node may take all of them down"
                ),
                scene.object(),
            ),
        };
        let place = workload.place(scene.pointer_in_pod_template("spec"));
        let finding = Self::finding(workload, "replicas", place, message);
        findings.push(finding.with_fix(suggest_anti_affinity(scene, workload_to_avoid)));
    }
}

/// Lists the label selectors of all anti-affinity terms and spread constraints.
fn list_anti_affinity_and_spread_selectors(pod_spec: &Value) -> Vec<Option<&Value>> {
    let preferred = array_at(pod_spec, PREFERRED).iter().map(|weighted| &weighted["podAffinityTerm"]);
    let terms = preferred.chain(array_at(pod_spec, REQUIRED)).chain(array_at(pod_spec, "/topologySpreadConstraints"));
    terms.map(|term| term.get("labelSelector")).collect()
}

/// Returns true if the Pod uses `hostNetwork` or a `hostPort`, which keeps two such Pods off the same node.
fn uses_host_port_or_network(pod_spec: &Value) -> bool {
    let mut ports = array_at(pod_spec, "/containers").iter().flat_map(|container| array_at(container, "/ports"));
    pod_spec["hostNetwork"] == true || ports.any(|port| port["hostPort"].as_u64().is_some_and(|number| number > 0))
}

/// Returns the master's workload, found by matching the replica's `replicaof` host against the names of other
/// workloads.
fn find_master_workload<'a>(scene: &Scene<'a>) -> Option<&'a Value> {
    let workload = scene.workload();
    let host =
        workload.servers().next()?.config.as_ref()?.replicaof_host_per_start_command().next()??.split('.').next()?;
    let name = Some(host.strip_suffix("-0").unwrap_or(host)).filter(|name| *name != workload.object.name)?;
    let named = scene.search_redis_candidates(&Search::stating([name]));
    named.into_iter().find(|other| text_at(other, "/metadata/name") == name)
}

fn suggest_anti_affinity(scene: &Scene, workload_to_avoid: &Value) -> Fix {
    if let Some(field) = scene.resource_field_for_pod_field("spec/affinity") {
        return Fix::display(&format!("add {ANTI_AFFINITY} to {field}"));
    }
    let Some(selector) = scene.selector_without_guessed_release_name(workload_to_avoid) else {
        return Fix::display(&format!("add {ANTI_AFFINITY}"));
    };
    let at = scene.pointer_in_pod_template(&format!("spec{PREFERRED}"));
    // `Step::Spread` may become a Helm value, which would replace existing terms. So if there are any, the new term is
    // appended as a plain field.
    let step = match array_at(scene.pod_spec(), PREFERRED) {
        [] => AdviceStep::Spread { at, selector },
        _ => AdviceStep::set_workload_field(at.key("-"), preferred_anti_affinity_term(&selector)),
    };
    Fix::unsafe_(&format!("add {ANTI_AFFINITY}")).with_step(step)
}

#[cfg(test)]
mod tests {
    use super::SpreadMissing as Rule;
    use crate::patch::apply_fix;
    use crate::rules::testing::{Fixture, advises, finds, passes};

    const TERM: &str = "{topologyKey: topology.kubernetes.io/zone, labelSelector: {matchLabels: {app: cache}}}";

    fn trio(pod: &str) -> String {
        format!("{{set: {{replicas: 3}}, pod: {{{pod}}}}}")
    }

    #[test]
    fn requires_a_term_that_selects_the_workloads_own_pods() {
        let required =
            format!("affinity: {{podAntiAffinity: {{requiredDuringSchedulingIgnoredDuringExecution: [{TERM}]}}}}");
        finds::<Rule>(&trio(""), "nothing spreads its 3 Pods");
        finds::<Rule>(&trio(&required.replace("cache", "redis")), "selects its own 3 Pods");
        finds::<Rule>(&trio(&required.replace("podAntiAffinity", "podAffinity")), "nothing spreads");
        passes::<Rule>(&trio(&required));
        passes::<Rule>(&trio(&format!("topologySpreadConstraints: [{TERM}]")));
        passes::<Rule>(&trio("hostNetwork: true"));
        passes::<Rule>("{}");
    }

    #[test]
    fn the_fixed_workload_passes() {
        let fixture = Fixture::new(&trio(""));
        let mut object = (*fixture.objects[0]).clone();
        apply_fix(&mut object, None, &fixture.findings_of_scene_rule(Rule::default())[0]).unwrap();
        passes::<Rule>(&object.to_string());
    }

    #[test]
    fn checks_a_single_replica_together_with_its_master() {
        let replica = "args: [--replicaof, master-0.master, '6379']";
        let pair = format!(
            "{replica}\n---\n{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: master, namespace: shop}}, \
             spec: {{template: {{spec: {{containers: [{{name: redis, image: 'redis:7.4'}}]}}}}}}}}"
        );
        finds::<Rule>(&pair, "off its master's node");
        passes::<Rule>(&pair.replace("{containers:", &format!("{{topologySpreadConstraints: [{TERM}], containers:")));
        passes::<Rule>(replica);
    }

    #[test]
    fn names_the_affinity_field_of_a_custom_resource() {
        advises::<Rule>(
            "{apiVersion: redis.redis.opstreelabs.in/v1beta2, kind: RedisReplication, metadata: {name: a, namespace: shop}, \
             spec: {clusterSize: 3, kubernetesConfig: {image: redis}}}",
            "to spec.affinity",
        );
    }
}
