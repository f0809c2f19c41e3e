//! Reports a workload with several Redis Pods and no PodDisruptionBudget.

use crate::kubernetes::Pointer;
use crate::operators::OperatorFeature;
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Context;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::scene::Scene;
use crate::workload::Workload;

rule! {
    /// No PodDisruptionBudget covers the Pods of a workload
    ///
    /// ## What it checks
    /// A workload with two or more replicas must have a PodDisruptionBudget that selects its Pods. The webhook does not
    /// check this rule, because it would have to list all budgets.
    ///
    /// ## Why it matters
    /// Without a budget, draining nodes for an upgrade may evict all Pods at once. That can take a master together with
    /// its replicas, or so many Sentinels that they can't agree on a failover.
    ///
    /// ## Fails
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: StatefulSet
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   replicas: 3
    ///   serviceName: cache
    ///   selector: {matchLabels: {app: cache}}
    ///   template:
    ///     metadata: {labels: {app: cache}}
    ///     spec: {containers: [{name: redis, image: "redis:7.4", args: [--maxmemory, 768mb]}]}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: StatefulSet
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   replicas: 3
    ///   serviceName: cache
    ///   selector: {matchLabels: {app: cache}}
    ///   template:
    ///     metadata: {labels: {app: cache}}
    ///     spec: {containers: [{name: redis, image: "redis:7.4", args: [--maxmemory, 768mb]}]}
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
    /// No automatic fix, but `fix --suggested` can write the advice. A budget can also block drains, so check how many
    /// Pods may be down at once. A Pod with two budgets is never evicted, so `fix` writes none whose selector would also
    /// match another Redis workload that has or needs one.
    ///
    /// ## Sources
    /// Kubernetes, "Specifying a Disruption Budget for your Application".
    pub(crate) struct PdbMissing = RuleInfo {
        id: "pdb-missing",
        group: "topology",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN),
        doors: Doors::FILES_AND_CLUSTER,
        needs: &["PodDisruptionBudget"],
        feature: Some(OperatorFeature::DisruptionBudget),
    }
}

impl ModelRule for PdbMissing {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        let Some(replicas) = workload.replicas.value().filter(|replicas| **replicas > 1) else { return };
        if !workload.disruption_budgets.is_unset() {
            return; // A budget covers the Pods, or the budgets are unknown and the engine reports the missing input.
        }
        let evicted = if workload.sentinels.is_some() { "a majority of the Sentinels" } else { "all of them" };
        let message = format!("no PodDisruptionBudget covers its {replicas} Pods: a drain may evict {evicted} at once");

        let place = workload.place(Pointer::new("/spec/replicas"));
        findings.push(Self::finding(workload, "replicas", place, message).with_fix(AdviceStep::DisruptionBudget));
    }

    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let earlier_count = findings.len();
        self.check(scene.context(), findings, scene.workload());
        if let Some(finding) = findings.get_mut(earlier_count)
            && let Some(other) = scene.find_other_workload_under_new_budget()
        {
            let advice = format!(
                "create a PodDisruptionBudget with maxUnavailable: 1, but give no Pod two budgets: this workload's \
                 selector also matches {} {}",
                other.kind, other.name
            );
            finding.set_fix(AdviceOption::from_decision_text(advice).into());
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::rules::testing::{advises, finds, passes, shows};
    use crate::rules::topology::pdb_missing::PdbMissing;

    const SET: &str = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: cache, namespace: shop}, spec: {replicas: 2, \
                       template: {metadata: {labels: {app: cache}}, spec: {containers: [{name: redis, image: 'redis:7.4'}]}}}}";

    fn with_budget(namespace: &str, selector: &str) -> String {
        format!(
            "{SET}\n---\n{{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {{name: b, namespace: {namespace}}}, \
             spec: {{minAvailable: 1, selector: {selector}}}}}"
        )
    }

    #[test]
    fn passes_with_any_budget_that_selects_the_pods() {
        shows::<PdbMissing>(SET);
        passes::<PdbMissing>(&with_budget("shop", "{matchLabels: {app: cache}}"));
        passes::<PdbMissing>(&with_budget("shop", "{}"));
        finds::<PdbMissing>(&with_budget("shop", "{matchLabels: {app: other}}"), "its 2 Pods");
        // A `policy/v1beta1` budget works only on some clusters, so the engine reports a missing input, not a finding.
        passes::<PdbMissing>(&with_budget("shop", "{}").replace("policy/v1,", "policy/v1beta1,"));
    }

    #[test]
    fn advises_no_selector_that_gives_another_workload_two_budgets() {
        let wide = SET.replace("replicas: 2,", "replicas: 2, selector: {matchLabels: {app: cache}},");
        let single = SET.replace("name: cache", "name: other").replace("replicas: 2", "replicas: 1");
        let single = single.replace("{app: cache}", "{app: cache, role: other}");
        let budget = with_budget("shop", "{matchLabels: {role: other}}").replace(SET, &single);
        for neighbour in [budget.clone(), budget.replace("replicas: 1", "replicas: 0")] {
            advises::<PdbMissing>(&format!("{wide}\n---\n{neighbour}"), "also matches StatefulSet other");
        }
        for neighbour in [single, budget.replace("app: cache", "app: queue")] {
            advises::<PdbMissing>(&format!("{wide}\n---\n{neighbour}"), "the Pods' labels as selector");
        }
    }

    #[test]
    fn passes_a_single_pod() {
        passes::<PdbMissing>("{args: [--maxmemory, 1gb]}");
        passes::<PdbMissing>(&SET.replace("replicas: 2", "replicas: 1"));
    }
}
