//! The PodDisruptionBudgets that select a workload's Pods, and how many evictions they allow.

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{
    Kind, ObjectRef, Place, Pointer, Search, find_controller_owner, json, selector_matches_labels, text_at,
};
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;

/// A PodDisruptionBudget that selects the workload's Pods.
#[derive(Clone, Copy)]
pub(crate) struct DisruptionBudget<'a> {
    object: &'a Value,
}

impl DisruptionBudget<'_> {
    pub(crate) fn name(&self) -> &str {
        text_at(self.object, "/metadata/name")
    }

    /// Returns the place of the budget's `maxUnavailable` or `minAvailable`, or of its `spec` if neither is set.
    pub(crate) fn place_of_availability_field(self) -> Place {
        let field = if self.spec_field("maxUnavailable").is_some() { "maxUnavailable" } else { "minAvailable" };
        let at =
            if self.spec_field(field).is_some() { Pointer::new("/spec").key(field) } else { Pointer::new("/spec") };
        Place::new(ObjectRef::of(self.object), at)
    }

    /// Returns how many of the healthy Pods may be evicted at once; `None` if the budget has no usable number.
    pub(crate) fn count_allowed_evictions(self, healthy_pods: u64) -> Option<u64> {
        match (self.spec_field("maxUnavailable"), self.spec_field("minAvailable")) {
            (Some(max_unavailable), None) => {
                Some(resolve_to_pod_count(max_unavailable, healthy_pods)?.min(healthy_pods))
            }
            (None, Some(min_available)) => {
                Some(healthy_pods.saturating_sub(resolve_to_pod_count(min_available, healthy_pods)?))
            }
            _ => None,
        }
    }

    /// Returns true if the budget allows the same number of evictions however many Pods it selects.
    fn has_numeric_max_unavailable(self) -> bool {
        self.spec_field("maxUnavailable").is_some_and(Value::is_u64)
    }

    fn spec_field(&self, name: &str) -> Option<&Value> {
        self.object.get("spec")?.get(name).filter(|value| !value.is_null())
    }

    fn selects_pods_of(self, workload: &Value) -> bool {
        let template = if text_at(workload, "/kind") == "Pod" { workload } else { &workload["spec"]["template"] };
        selector_matches_labels(
            self.spec_field("selector"),
            json::at(template, "/metadata/labels").and_then(Value::as_object),
        )
    }
}

/// Converts a budget's number or percentage into a number of Pods. Kubernetes rounds a percentage up, for both
/// `minAvailable` and `maxUnavailable`.
fn resolve_to_pod_count(number_or_percent: &Value, total_pods: u64) -> Option<u64> {
    let Some(percent) = number_or_percent.as_str() else { return number_or_percent.as_u64() };
    Some(percent.strip_suffix('%')?.parse::<u64>().ok()?.saturating_mul(total_pods).div_ceil(100))
}

/// The numbers of Pods that a PodDisruptionBudget is known to select.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BudgetPodCounts {
    /// The number of Pods of the workload that is being judged.
    pub(crate) in_this_workload: u64,
    /// The number of Pods of all Redis workloads that the budget selects. Only this workload is counted if the budget
    /// has a numeric `maxUnavailable`.
    pub(crate) in_all_workloads: u64,
    /// True if the budget's selector is so wide that it may also select Pods without Redis.
    pub(crate) may_select_other_pods: bool,
}

impl<'a> Scene<'a> {
    /// Lists the PodDisruptionBudgets that select the workload's Pods, except those that an operator controls.
    pub(crate) fn list_disruption_budgets(&self) -> Vec<DisruptionBudget<'a>> {
        let workload = self.workload();
        let mut budgets = Vec::new();
        if workload.replicas.value().is_some_and(|replicas| *replicas > 1) {
            // For a workload with several replicas, the model already lists the names of the budgets.
            let names = workload.disruption_budgets.value().into_iter().flatten();
            budgets.extend(names.filter_map(|name| self.inventory().object(name).found()));
        } else {
            let found = self.search_own_namespace(&Kind::POD_DISRUPTION_BUDGET, &self.selecting_own_pods()).found();
            let listed = found.into_iter().flatten();
            let labels = self.pod_labels();
            budgets.extend(listed.filter(|budget| selector_matches_labels(json::at(budget, "/spec/selector"), labels)));
            budgets.retain(|budget| text_at(budget, "/apiVersion") == "policy/v1");
        }
        budgets.retain(|budget| !self.is_budget_controlled_by_operator(budget));
        budgets.into_iter().map(|object| DisruptionBudget { object }).collect()
    }

    /// Returns the advice that makes a PodDisruptionBudget allow one eviction at a time.
    ///
    /// The budget keeps the field that it uses, because a server-side apply can leave the old field beside a new one,
    /// which the API server refuses. A fixed `minAvailable` allows more evictions after a scale-up, so that suggestion
    /// has a condition and `plimsoll fix` leaves it to the user.
    pub(crate) fn advise_allowing_one_eviction(&self, budget: DisruptionBudget) -> AdviceOption {
        let set = |field, number: u64| {
            AdviceStep::set_field_of_object(&ObjectRef::of(budget.object), Pointer::new(field), number)
        };
        let condition = "you raise the number whenever you add Pods";
        let replacement = "create a second budget with maxUnavailable: 1, and only then delete this one";
        match (
            budget.spec_field("minAvailable"),
            self.count_pods_selected_by_budget(budget).filter(|pods| !pods.may_select_other_pods),
        ) {
            (None, _) => set("/spec/maxUnavailable", 1).into(),
            (_, None) => {
                AdviceOption::from_decision_text("narrow the budget's selector to Redis, and let it allow one eviction")
            }
            // With an autoscaler, no `minAvailable` fits every number of Pods, so the budget must be replaced. The new
            // budget comes first, because a Pod with two budgets is not evicted, but a Pod with none is.
            _ if self.find_hpa_with_min_replicas().is_some() => AdviceOption::from_decision_text(replacement),
            (_, Some(pods)) => set("/spec/minAvailable", pods.in_all_workloads.saturating_sub(1))
                .suggest_with_condition(condition)
                .into(),
        }
    }

    /// Returns true if an operator sets the budget's numbers and the user can't change them. Only OpsTree's custom
    /// resources have a `pdb` block for these numbers.
    fn is_budget_controlled_by_operator(&self, budget: &Value) -> bool {
        let Some(component) = self.component else {
            return self.workload().operator.is_some() && find_controller_owner(budget).is_some();
        };
        let place = Place::new(ObjectRef::of(budget), Pointer::root());
        component.has_generated_object(&place.object)
            && !component.translate_place_to_resource(&place).at.as_str().ends_with("/pdb")
    }

    /// Counts the Pods that a budget selects; `None` if a replica count is unknown. An autoscaled workload counts with
    /// its `minReplicas`.
    pub(crate) fn count_pods_selected_by_budget(&self, budget: DisruptionBudget) -> Option<BudgetPodCounts> {
        let workload = self.workload();
        let declared = if workload.object.kind == "Pod" { 1 } else { *workload.replicas.value()? };
        let own = self
            .find_hpa_with_min_replicas()
            .filter(|_| declared > 0)
            .map_or(declared, |(_, min_replicas)| min_replicas);
        if budget.has_numeric_max_unavailable() {
            return Some(BudgetPodCounts {
                in_this_workload: own,
                in_all_workloads: own,
                may_select_other_pods: false,
            });
        }
        let mut all = own;
        let search = Search::selected_by(&budget.object["spec"]["selector"]);
        for other in self.search_redis_candidates(&search).into_iter().filter(|other| budget.selects_pods_of(other)) {
            let is_made_by_another =
                matches!(text_at(other, "/kind"), "Pod" | "ReplicaSet") && find_controller_owner(other).is_some();
            if is_made_by_another || ObjectRef::of(other) == workload.object {
                continue;
            }
            let replicas = json::at(other, "/spec/replicas").filter(|replicas| !replicas.is_null());
            all = all.saturating_add(replicas.map_or(Some(1), Value::as_u64)?);
        }
        Some(BudgetPodCounts {
            in_this_workload: own,
            in_all_workloads: all,
            may_select_other_pods: !self.budget_selects_only_redis_pods(budget),
        })
    }

    /// Returns true if the budget's selector is at least as narrow as the workload's own selector, or requires a label
    /// whose value mentions Redis or Valkey.
    fn budget_selects_only_redis_pods(&self, budget: DisruptionBudget) -> bool {
        let Some(wanted) = json::at(budget.object, "/spec/selector/matchLabels").and_then(Value::as_object) else {
            return json::at(budget.object, "/spec/selector") == json::at(self.object(), "/spec/selector");
        };
        let own =
            json::at(self.object(), "/spec/selector").filter(|own| selector_matches_labels(Some(own), Some(wanted)));
        own.is_some() || wanted.values().any(|value| ["redis", "valkey"].iter().any(|name| json::mentions(value, name)))
    }
}
