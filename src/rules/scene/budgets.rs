//! The PodDisruptionBudgets that select a workload's Pods, and how many evictions they allow.

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{Kind, ObjectRef, Place, Pointer, controller, json, selects, text};
use crate::rules::remedy::Remedy;
use crate::rules::step::Step;

/// A budget that selects the workload's Pods.
#[derive(Clone, Copy)]
pub(crate) struct DisruptionBudget<'a> {
    object: &'a Value,
}

impl DisruptionBudget<'_> {
    pub(crate) fn name(&self) -> &str {
        text(self.object, "/metadata/name")
    }

    /// Returns the place of `maxUnavailable` or `minAvailable`.
    pub(crate) fn place(self) -> Place {
        let field = if self.field("maxUnavailable").is_some() { "maxUnavailable" } else { "minAvailable" };
        let at = if self.field(field).is_some() { Pointer::new("/spec").key(field) } else { Pointer::new("/spec") };
        Place::new(ObjectRef::of(self.object), at)
    }

    /// Returns how many of so many healthy Pods may be evicted at once; `None` if the budget gives no number.
    pub(crate) fn evictions(self, pods: u64) -> Option<u64> {
        match (self.field("maxUnavailable"), self.field("minAvailable")) {
            (Some(most), None) => Some(scale(most, pods)?.min(pods)),
            (None, Some(fewest)) => Some(pods.saturating_sub(scale(fewest, pods)?)),
            _ => None,
        }
    }

    /// Returns true if it allows the same number of evictions however many Pods it selects.
    fn is_absolute(self) -> bool {
        self.field("maxUnavailable").is_some_and(Value::is_u64)
    }

    fn field(&self, name: &str) -> Option<&Value> {
        self.object.get("spec")?.get(name).filter(|value| !value.is_null())
    }

    fn selects_pods_of(self, workload: &Value) -> bool {
        let template = if text(workload, "/kind") == "Pod" { workload } else { &workload["spec"]["template"] };
        selects(self.field("selector"), json::at(template, "/metadata/labels").and_then(Value::as_object))
    }
}

/// Reads a number, or a percentage of the Pods. Kubernetes rounds both kinds of percentages up.
fn scale(amount: &Value, pods: u64) -> Option<u64> {
    let Some(percent) = amount.as_str() else { return amount.as_u64() };
    Some(percent.strip_suffix('%')?.parse::<u64>().ok()?.saturating_mul(pods).div_ceil(100))
}

/// The Pods that a budget is known to count.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CountedPods {
    /// Those of this workload.
    pub(crate) own: u64,
    /// Those of all Redis workloads, if the budget's allowance depends on them.
    pub(crate) all: u64,
    /// True if the selector is so wide that it may select Pods without Redis.
    pub(crate) may_be_more: bool,
}

impl<'a> Scene<'a> {
    /// Lists the budgets that select the Pods, except those that an operator maintains.
    pub(crate) fn disruption_budgets(&self) -> Vec<DisruptionBudget<'a>> {
        let workload = self.workload();
        let mut budgets = Vec::new();
        if workload.replicas.value().is_some_and(|replicas| *replicas > 1) {
            // The model has found them already.
            let names = workload.disruption_budgets.value().into_iter().flatten();
            budgets.extend(names.filter_map(|name| self.inventory().object(name).found()));
        } else {
            let listed = self.list(&Kind::POD_DISRUPTION_BUDGET).unwrap_or_default().iter().map(AsRef::<Value>::as_ref);
            let labels = self.pod_labels();
            budgets.extend(listed.filter(|budget| selects(json::at(budget, "/spec/selector"), labels)));
            budgets.retain(|budget| text(budget, "/apiVersion") == "policy/v1");
        }
        budgets.retain(|budget| !self.is_decided_by_operator(budget));
        budgets.into_iter().map(|object| DisruptionBudget { object }).collect()
    }

    /// Lets a drain evict one Pod at a time. The budget keeps its field, because a server-side apply can leave the old field
    /// beside a new one, and the API server refuses that. A `minAvailable` lets a drain evict more Pods after a scale-up, so
    /// it has a condition, and `fix` leaves it to the user.
    pub(crate) fn allow_one_eviction(&self, budget: DisruptionBudget) -> Remedy {
        let set = |field, number: u64| Step::field_of(&ObjectRef::of(budget.object), Pointer::new(field), number);
        let condition = "you raise the number whenever you add Pods";
        let replacement = "create a second budget with maxUnavailable: 1, and only then delete this one";
        match (budget.field("minAvailable"), self.counted_pods(budget).filter(|pods| !pods.may_be_more)) {
            (None, _) => set("/spec/maxUnavailable", 1).into(),
            (_, None) => Remedy::decision("narrow the budget's selector to Redis, and let it allow one eviction"),
            // No minAvailable fits every number of Pods. A Pod with two budgets is not evicted, but one with none is.
            _ if self.horizontal_autoscaler().is_some() => Remedy::decision(replacement),
            (_, Some(pods)) => set("/spec/minAvailable", pods.all.saturating_sub(1)).only_if(condition).into(),
        }
    }

    /// Returns true for a budget whose numbers the user can't write: OpsTree's resources have a `pdb` block, others have none.
    fn is_decided_by_operator(&self, budget: &Value) -> bool {
        let Some(component) = self.component else {
            return self.workload().operator.is_some() && controller(budget).is_some();
        };
        let place = Place::new(ObjectRef::of(budget), Pointer::root());
        component.makes(&place.object) && !component.locate(&place).at.as_str().ends_with("/pdb")
    }

    /// Counts the Pods of a budget; `None` if a number is unknown. An autoscaled workload counts with its `minReplicas`.
    pub(crate) fn counted_pods(&self, budget: DisruptionBudget) -> Option<CountedPods> {
        let workload = self.workload();
        let declared = if workload.object.kind == "Pod" { 1 } else { *workload.replicas.value()? };
        let own = self.horizontal_autoscaler().filter(|_| declared > 0).map_or(declared, |(_, fewest)| fewest);
        if budget.is_absolute() {
            return Some(CountedPods { own, all: own, may_be_more: false });
        }
        let mut all = own;
        for other in self.workloads_at_hand().iter().filter(|other| budget.selects_pods_of(other)) {
            let is_made_by_another =
                matches!(text(other, "/kind"), "Pod" | "ReplicaSet") && controller(other).is_some();
            if is_made_by_another || ObjectRef::of(other) == workload.object {
                continue;
            }
            let replicas = json::at(other, "/spec/replicas").filter(|replicas| !replicas.is_null());
            all = all.saturating_add(replicas.map_or(Some(1), Value::as_u64)?);
        }
        Some(CountedPods { own, all, may_be_more: !self.is_only_for_redis(budget) })
    }

    /// Returns true if the budget's selector demands all that the workload's own does, or a label that names Redis.
    fn is_only_for_redis(&self, budget: DisruptionBudget) -> bool {
        let Some(wanted) = json::at(budget.object, "/spec/selector/matchLabels").and_then(Value::as_object) else {
            return json::at(budget.object, "/spec/selector") == json::at(self.object(), "/spec/selector");
        };
        let own = json::at(self.object(), "/spec/selector").filter(|own| selects(Some(own), Some(wanted)));
        own.is_some() || wanted.values().any(|value| ["redis", "valkey"].iter().any(|name| json::mentions(value, name)))
    }
}
