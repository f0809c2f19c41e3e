//! The PodDisruptionBudgets that select a workload's Pods, and how many evictions they allow.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{
    Kind, Lookup, ObjectRef, Place, Pointer, Search, find_controller_owner, json, selector_matches_labels, text_at,
};
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;

/// The number of workloads above which they share one count of a budget's Pods. Sharing makes a result depend on the
/// whole namespace, so a narrow budget is counted each time.
const MAX_WORKLOADS_COUNTED_AGAIN: usize = 16;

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

    fn count_selected_pods(self, workloads: &[&Value]) -> SelectedPods {
        let mut selected = SelectedPods::default();
        for workload in workloads.iter().filter(|workload| self.selects_pods_of(workload)) {
            if is_counted_with_its_owner(workload) {
                continue;
            }
            let replicas = json::at(workload, "/spec/replicas").filter(|replicas| !replicas.is_null());
            match replicas.map_or(Some(1), Value::as_u64) {
                Some(pods) => selected.pods += u128::from(pods),
                None => selected.workloads_of_unknown_size += 1,
            }
        }
        selected
    }

    fn selects_pods_of(self, workload: &Value) -> bool {
        let template = if text_at(workload, "/kind") == "Pod" { workload } else { &workload["spec"]["template"] };
        selector_matches_labels(
            self.spec_field("selector"),
            json::at(template, "/metadata/labels").and_then(Value::as_object),
        )
    }
}

fn is_counted_with_its_owner(workload: &Value) -> bool {
    matches!(text_at(workload, "/kind"), "Pod" | "ReplicaSet") && find_controller_owner(workload).is_some()
}

#[derive(Clone, Copy, Default)]
struct SelectedPods {
    pods: u128,
    workloads_of_unknown_size: usize,
}

/// The Pods that the wide selectors of a namespace match.
#[derive(Default)]
struct PodsBySelector(Mutex<HashMap<Value, SelectedPods>>);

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

    /// Finds another workload that has or needs a budget, and whose Pods a new budget with this workload's selector would
    /// cover too. A Pod with two budgets is never evicted.
    pub(crate) fn find_other_workload_under_new_budget(&self) -> Option<ObjectRef> {
        // An operator chooses the selector itself.
        if self.component.is_some() || self.workload().operator.is_some() {
            return None;
        }
        let own = &self.workload().object;
        let selector = serde_json::json!({"matchLabels": json::at(self.object(), "/spec/selector/matchLabels")?});
        let object = serde_json::json!({"spec": {"selector": selector}});
        let new_budget = DisruptionBudget { object: &object };
        for other in self.search_redis_candidates(&Search::selected_by(&selector)) {
            // An object with only a `generateName` may be this workload.
            let may_be_own = ObjectRef::of(other) == *own || text_at(other, "/metadata/name").is_empty();
            if may_be_own || is_counted_with_its_owner(other) || !new_budget.selects_pods_of(other) {
                continue;
            }
            let pods = new_budget.count_selected_pods(&[other]).pods;
            let labels = json::at(other, "/spec/template/metadata/labels").and_then(Value::as_object);
            let search = Search::selecting(&own.namespace, labels);
            let budgets = self.search_own_namespace(&Kind::POD_DISRUPTION_BUDGET, &search).found().unwrap_or_default();
            if pods > 1 || budgets.into_iter().any(|object| DisruptionBudget { object }.selects_pods_of(other)) {
                return Some(ObjectRef::of(other));
            }
        }
        None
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
        let all = own.saturating_add(self.count_pods_of_other_workloads(budget)?);
        Some(BudgetPodCounts {
            in_this_workload: own,
            in_all_workloads: all,
            may_select_other_pods: !self.budget_selects_only_redis_pods(budget),
        })
    }

    fn count_pods_of_other_workloads(&self, budget: DisruptionBudget) -> Option<u64> {
        let (name, selector) = (&self.workload().object, &budget.object["spec"]["selector"]);
        let workloads = self.search_redis_candidates(&Search::selected_by(selector));
        // An object with only a `generateName` can't be searched for by its name.
        let (all, mut own) = if workloads.len() > MAX_WORKLOADS_COUNTED_AGAIN
            && text_at(self.object(), "/metadata/name") == name.name
            && let Some(list) =
                self.inventory().shared_list(&Lookup::All(&Kind::REDIS_CANDIDATES, name.namespace.clone()))
        {
            let own = self.search_redis_candidates(&Search::stating([name.name.as_str()]));
            let counts = list.index(|_| PodsBySelector::default());
            let mut counts = counts.0.lock().unwrap_or_else(PoisonError::into_inner);
            (*counts.entry(selector.clone()).or_insert_with(|| budget.count_selected_pods(&workloads)), own)
        } else {
            (budget.count_selected_pods(&workloads), workloads)
        };
        own.retain(|workload| ObjectRef::of(workload) == *name);
        let own = budget.count_selected_pods(&own);
        (all.workloads_of_unknown_size == own.workloads_of_unknown_size)
            .then(|| u64::try_from(all.pods.saturating_sub(own.pods)).unwrap_or(u64::MAX))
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn counts_each_selected_pod_once() {
        let workload = |kind: &str, app: &str, replicas: Value| {
            json!({
                "kind": kind,
                "metadata": {"ownerReferences": [{"name": "owner", "controller": true}]},
                "spec": {"replicas": replicas, "template": {"metadata": {"labels": {"app": app}}}},
            })
        };
        let workloads = [
            workload("StatefulSet", "redis", json!(3)),
            workload("Deployment", "redis", Value::Null),
            workload("Deployment", "redis", json!("${PODS}")),
            workload("Deployment", "wiki", json!(5)),
            workload("ReplicaSet", "redis", json!(7)),
        ];
        let object = json!({"spec": {"selector": {"matchLabels": {"app": "redis"}}}});
        let selected = DisruptionBudget { object: &object }.count_selected_pods(&workloads.each_ref());
        assert_eq!((selected.pods, selected.workloads_of_unknown_size), (4, 1));
    }
}
