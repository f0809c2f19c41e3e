//! Reports a PodDisruptionBudget that never allows an eviction, and so blocks node drains.

use crate::rules::advice::remedy::AdviceOption;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::scene::{DisruptionBudget, Scene};

rule! {
    /// A PodDisruptionBudget never allows an eviction
    ///
    /// ## What it checks
    /// At most one budget may select the Pods, and it must allow one eviction while all Pods are healthy. Percentages
    /// are rounded up, as Kubernetes does. The Pods of all Redis workloads that the budget selects count. If its
    /// selector may also match other applications, only `maxUnavailable: 0` and `minAvailable: 100%` are reported. The
    /// webhook does not check this rule.
    ///
    /// ## Why it matters
    /// A drain waits for the budget for ever, so node upgrades and the cluster autoscaler hang. Managed clusters give up
    /// after a while and delete the Pod regardless. The API server refuses to evict a Pod that two budgets select.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--maxmemory, 768mb]
    /// ---
    /// apiVersion: policy/v1
    /// kind: PodDisruptionBudget
    /// metadata: {name: cache, namespace: shop}
    /// spec: {minAvailable: 1, selector: {matchLabels: {app: cache}}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--maxmemory, 768mb]
    /// ---
    /// apiVersion: policy/v1
    /// kind: PodDisruptionBudget
    /// metadata: {name: cache, namespace: shop}
    /// spec: {minAvailable: 0, selector: {matchLabels: {app: cache}}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice for a `maxUnavailable`. The budget may be meant to
    /// make somebody move the Pod by hand.
    ///
    /// A `minAvailable` must change with the number of replicas, so no value suits a workload with an autoscaler. In
    /// that case, create a second budget with `maxUnavailable: 1`, and then delete the old one. Drains wait while both
    /// exist, so the Pods are never unprotected. Editing the old budget instead can fail under server-side apply.
    ///
    /// ## Sources
    /// Kubernetes, "Specifying a Disruption Budget for your Application" and "API-initiated Eviction".
    pub(crate) struct PdbBlocksDrain = RuleInfo {
        id: "pdb-blocks-drain",
        group: "topology",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN),
        doors: Doors::FILES_AND_CLUSTER,
        needs: &["PodDisruptionBudget", "HorizontalPodAutoscaler"],
    }
}

impl SceneRule for PdbBlocksDrain {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        if workload.replicas.value() == Some(&0) {
            return;
        }
        let (budget, fault, fix) = match scene.list_disruption_budgets().as_slice() {
            [first, second, ..] => (
                *second,
                format!(
                    "PodDisruptionBudgets {} and {} both select its Pods, so every eviction is refused",
                    first.name(),
                    second.name()
                ),
                AdviceOption::from_decision_text("remove one of the budgets, or narrow its selector"),
            ),
            [only] if allows_no_eviction(scene, *only) => (
                *only,
                format!("PodDisruptionBudget {} allows no eviction even while all Pods are healthy", only.name()),
                scene.advise_allowing_one_eviction(*only),
            ),
            _ => return,
        };
        let message = format!("{fault}: node drains and upgrades hang");
        findings.push(Self::finding(workload, "budget", budget.place_of_availability_field(), message).with_fix(fix));
    }
}

fn allows_no_eviction(scene: &Scene, budget: DisruptionBudget) -> bool {
    /// A large Pod count, used if the budget may also select an unknown number of other Pods.
    const MANY: u64 = 1_000_000;
    let Some(pods) = scene.count_pods_selected_by_budget(budget) else { return false };
    budget.count_allowed_evictions(if pods.may_select_other_pods { MANY } else { pods.in_all_workloads }) == Some(0)
}

#[cfg(test)]
mod tests {
    use super::PdbBlocksDrain as Rule;
    use crate::rules::testing::{advises, finds, passes};

    fn budget(name: &str, spec: &str) -> String {
        format!(
            "\n---\n{{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {{name: {name}, namespace: shop}}, \
             spec: {{{spec}, selector: {{matchLabels: {{app: cache}}}}}}}}"
        )
    }

    fn set_with_budget(replicas: u8, spec: &str) -> String {
        format!("set: {{replicas: {replicas}}}{}", budget("a", spec))
    }

    #[test]
    fn percentages_are_rounded_up() {
        for (replicas, spec) in
            [(1, "minAvailable: 1"), (3, "maxUnavailable: 0"), (3, "minAvailable: 67%"), (1, "minAvailable: 50%")]
        {
            finds::<Rule>(&set_with_budget(replicas, spec), "PodDisruptionBudget a allows no eviction");
        }
        for (replicas, spec) in
            [(1, "maxUnavailable: 1"), (3, "maxUnavailable: 10%"), (3, "minAvailable: 66%"), (0, "minAvailable: 1")]
        {
            passes::<Rule>(&set_with_budget(replicas, spec));
        }
        passes::<Rule>(&set_with_budget(3, "minAvailable: '${MIN}'"));
    }

    #[test]
    fn the_advice_keeps_the_field_of_the_budget() {
        advises::<Rule>(&set_with_budget(1, "minAvailable: 1"), "set minAvailable to 0 in");
        advises::<Rule>(&set_with_budget(3, "minAvailable: 100%"), "set minAvailable to 2 in");
        advises::<Rule>(
            &set_with_budget(3, "minAvailable: 100%"),
            "if you raise the number whenever you add Pods, set",
        );
        advises::<Rule>(&set_with_budget(3, "maxUnavailable: 0%"), "set maxUnavailable to 1 in");
        // The selector matches all Pods, so a fixed `minAvailable` would leave other applications unprotected.
        advises::<Rule>(
            &set_with_budget(3, "minAvailable: 100%").replace("{matchLabels: {app: cache}}", "{}"),
            "narrow",
        );
    }

    #[test]
    fn two_budgets_refuse_every_eviction() {
        finds::<Rule>(
            &(set_with_budget(3, "maxUnavailable: 1") + &budget("b", "maxUnavailable: 1")),
            "a and b both select",
        );
    }

    #[test]
    fn the_pods_of_other_workloads_count() {
        let replica = "\n---\n{apiVersion: apps/v1, kind: Deployment, metadata: {name: replica, namespace: shop}, spec: \
            {template: {metadata: {labels: {app: cache}}, spec: {containers: [{name: redis, image: 'redis:7.4'}]}}}}";
        passes::<Rule>(&(set_with_budget(1, "minAvailable: 1") + replica));
        passes::<Rule>(&set_with_budget(1, "minAvailable: 1").replace("{matchLabels: {app: cache}}", "{}"));
        finds::<Rule>(
            &set_with_budget(1, "minAvailable: 100%").replace("{matchLabels: {app: cache}}", "{}"),
            "no eviction",
        );
    }

    #[test]
    fn an_autoscaler_decides_the_number_of_pods() {
        let autoscaler = "\n---\n{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: a, namespace: shop}, \
            spec: {scaleTargetRef: {kind: StatefulSet, name: cache}, minReplicas: 2}}";
        passes::<Rule>(&(set_with_budget(1, "minAvailable: 1") + autoscaler));
        advises::<Rule>(
            &(set_with_budget(1, "minAvailable: 2") + autoscaler),
            "create a second budget with maxUnavailable: 1",
        );
    }
}
