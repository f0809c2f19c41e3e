//! A finding with its policy, and with the reasons why its fix is withheld.

use serde_json::Value;

use super::withhold_reason::{FieldBlocker, WithholdReason};
use crate::operators::ResourceField;
use crate::policy::{Action, DeliveryMode, Exception, Mode, Policies, Policy, Replaces};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{self, Applicability, Derived, Edit, Finding, Fix, OwnedValues, Withheld};

/// A finding on one component.
#[derive(Clone)]
pub(crate) struct Assessment<'p> {
    /// The index of the component.
    pub(crate) component_index: usize,
    pub(crate) policy: &'p Policy,
    /// The rule's finding. Its fix lacks `withheld` and `no_room`, which [`Assessment::into_finding`] derives from
    /// `withhold_reasons`.
    pub(crate) finding: Finding,
    /// The reasons why the fix is withheld, in the order in which they were found.
    pub(crate) withhold_reasons: Vec<WithholdReason>,
    /// True for a master whose replicas are in another workload. Admission doesn't look up those replicas.
    pub(crate) has_replicas_in_other_workload: bool,
    /// The fields of an operator's resource that the fix sets; empty if the fix is only advice, or for a plain
    /// workload.
    pub(crate) field_writes: Vec<FieldWrite>,
}

/// A value that a fix writes to a field of an operator's resource.
#[derive(Debug, Clone)]
pub(crate) struct FieldWrite {
    pub(crate) field: ResourceField,
    pub(crate) value: Value,
    pub(crate) derived: Option<Derived>,
}

impl FieldWrite {
    /// Returns the value in bytes if the field is maxmemory.
    pub(crate) fn maxmemory_bytes(&self) -> Option<u64> {
        if self.field.directive_name_or_path_in_block() == MAXMEMORY {
            size::parse_redis_size(self.value.as_str()?)
        } else {
            None
        }
    }
}

impl<'p> Assessment<'p> {
    /// Creates the assessment of a rule's finding.
    pub(crate) fn new(policy: &'p Policy, mut finding: Finding) -> Self {
        Self {
            component_index: 0,
            policy,
            withhold_reasons: take_withhold_reasons(&mut finding),
            finding,
            has_replicas_in_other_workload: false,
            field_writes: Vec::new(),
        }
    }

    /// Converts into the finding, with the withhold reasons copied into its fix.
    pub(crate) fn into_finding(mut self) -> Finding {
        // A fix without edits is only advice, so there is nothing to withhold.
        if let Some(fix) = &mut self.finding.fix
            && !fix.edits.is_empty()
        {
            fix.withheld = self.withhold_reasons.iter().rev().find_map(WithholdReason::to_withheld);
            fix.no_room = self
                .withhold_reasons
                .iter()
                .rev()
                .find_map(WithholdReason::capacity_shortage_reason)
                .map(str::to_owned);
        }
        self.finding
    }

    /// Adds a reason to withhold the fix. Messages show the last reason.
    pub(crate) fn add_withhold_reason(&mut self, reason: WithholdReason) {
        if reason.makes_fix_unsafe()
            && let Some(fix) = &mut self.finding.fix
        {
            fix.applicability = Applicability::Unsafe;
        }
        self.withhold_reasons.push(reason);
    }

    /// Turns the fix into advice, because `blocker` prevents writing it to the operator's resource.
    pub(crate) fn withhold_operator_field_writes(&mut self, blocker: FieldBlocker) {
        self.add_withhold_reason(WithholdReason::FieldBlocked(blocker));
        self.field_writes.clear();
    }

    /// Withholds the fix as risky, so that the user has to apply it.
    pub(crate) fn withhold_fix_as_risky(&mut self, why: &str, is_lifted_by_adopting: bool) {
        self.add_withhold_reason(WithholdReason::Risk(Withheld {
            why: why.to_owned(),
            is_adoptable: is_lifted_by_adopting,
        }));
    }

    /// Marks the fix as `Safe`, and removes the risks for which it was withheld.
    pub(crate) fn mark_fix_as_safe(&mut self) {
        self.remove_risk_reasons();
        if let Some(fix) = &mut self.finding.fix {
            fix.applicability = Applicability::Safe;
        }
    }

    /// Replaces the fix, and replaces the old fix's risks with those of `proposal`.
    pub(crate) fn replace_fix(&mut self, proposal: Fix) {
        self.remove_risk_reasons();
        self.finding.set_fix(proposal);
        self.withhold_reasons.extend(take_withhold_reasons(&mut self.finding));
    }

    fn remove_risk_reasons(&mut self) {
        self.withhold_reasons.retain(|reason| !matches!(reason, WithholdReason::Risk(_)));
    }

    /// Returns false if the policy's `delivery` setting forbids writing the fix's directive into the object.
    pub(crate) fn is_directive_delivery_allowed(&self) -> bool {
        !self.withhold_reasons.contains(&WithholdReason::DeliveryForbidden)
    }

    pub(crate) fn is_unschedulable(&self) -> bool {
        self.withhold_reasons.iter().any(|reason| matches!(reason, WithholdReason::Unschedulable(_)))
    }

    /// Returns the reason why the namespace or the nodes lack capacity for the fix's edits.
    pub(crate) fn capacity_shortage_reason(&self) -> Option<&str> {
        if self.fix_edits().is_empty() {
            None
        } else {
            self.withhold_reasons.iter().rev().find_map(WithholdReason::capacity_shortage_reason)
        }
    }

    /// Returns the reason why an operator's resource gets advice in place of the fix.
    pub(crate) fn operator_field_blocker(&self) -> Option<&FieldBlocker> {
        self.withhold_reasons.iter().find_map(|reason| match reason {
            WithholdReason::FieldBlocked(blocker) => Some(blocker),
            _ => None,
        })
    }

    /// Returns the directive that the finding reports as missing, and that its fix adds.
    pub(crate) fn missing_directive(&self) -> Option<&'static str> {
        rules::entry(&self.finding.rule)?.info.adds_directive
    }

    /// Returns the directive that makes this finding relevant. The finding is reported when another fix adds that
    /// directive.
    pub(crate) fn directive_that_makes_finding_relevant(&self) -> Option<&'static str> {
        rules::entry(&self.finding.rule)?.info.reported_with
    }

    pub(crate) fn fix_writes_operator_field(&self, field: &ResourceField) -> bool {
        self.field_writes.iter().any(|write| write.field == *field)
    }

    pub(crate) fn has_safe_fix(&self) -> bool {
        self.finding.fix.as_ref().is_some_and(|fix| fix.applicability == Applicability::Safe)
    }

    /// Returns true if the policy's action for the finding is `mutate`.
    pub(crate) fn is_policy_action_mutate(&self) -> bool {
        self.policy.action_and_fallback_for(&self.finding).0 == Action::Mutate
    }

    pub(crate) fn fix_edits(&self) -> &[Edit] {
        self.finding.fix.as_ref().map_or(&[], |fix| &fix.edits)
    }

    /// Returns the title of the exception that covers the finding.
    pub(crate) fn find_exception_title(&self, policies: &Policies) -> Option<String> {
        policies.find_unexpired_exception_waiving_finding(self.policy, &self.finding).map(Exception::title)
    }

    /// Returns true if the policy allows the fix, regardless of the mode and of which object the fix changes.
    pub(crate) fn is_fix_allowed_by_policy(&self, policies: &Policies) -> bool {
        let Some(fix) = &self.finding.fix else { return false };
        let is_forbidden =
            self.capacity_shortage_reason().is_some() || (fix.replaces && self.policy.replaces == Replaces::Deny);
        self.has_safe_fix()
            && self.is_policy_action_mutate()
            && !is_forbidden
            && self.find_exception_title(policies).is_none()
    }

    /// Returns true if a mutation of the workload should apply the fix.
    pub(crate) fn should_apply_fix(&self, policies: &Policies) -> bool {
        let is_enforced = policies.effective_mode_of_policy(self.policy) == Mode::Enforce;
        let is_withheld = self.withhold_reasons.iter().any(WithholdReason::prevents_applying_fix);
        is_enforced && !is_withheld && self.is_fix_allowed_by_policy(policies) && !self.fix_changes_other_objects()
    }

    /// Returns true if the fix changes another object. Admission can't apply such a fix, because it never writes to the
    /// cluster.
    pub(crate) fn fix_changes_other_objects(&self) -> bool {
        let workload = &self.finding.workload;
        self.fix_edits().iter().any(|edit| matches!(edit, Edit::Set { object: Some(object), .. } if object != workload))
    }

    /// Withholds the fix if the policy's `delivery` is not `auto` and the fix sets a directive that is not already
    /// owned.
    pub(crate) fn withhold_if_delivery_forbidden(&mut self, owned: &OwnedValues) {
        let is_delivered = self.policy.delivery == DeliveryMode::Auto
            || self.fix_edits().iter().all(|edit| match edit {
                Edit::Directive { container, name, .. } => owned.contains(container, name),
                Edit::Set { .. } => true,
            });
        if !is_delivered {
            self.add_withhold_reason(WithholdReason::DeliveryForbidden);
        }
    }
}

/// Removes `withheld` and `no_room` from the finding's fix, and returns them as withhold reasons.
fn take_withhold_reasons(finding: &mut Finding) -> Vec<WithholdReason> {
    let mut reasons = Vec::new();
    if let Some(fix) = &mut finding.fix {
        reasons.extend(fix.withheld.take().map(WithholdReason::Risk));
        reasons.extend(fix.no_room.take().map(WithholdReason::NoCapacity));
    }
    reasons
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::{ObjectRef, Place, Pointer};
    use crate::policy::Target;
    use crate::rules::Applicability::{Safe, Unsafe};
    use crate::rules::{Fix, Identity, Severity};

    fn raise_request() -> Fix {
        Fix::new(Safe, "raise the request").add(Pointer::new("/request"), "1Gi")
    }

    fn assess(policies: &Policies, fix: Fix) -> Assessment<'_> {
        let workload = ObjectRef::new("apps/v1", "StatefulSet", "shop", "cart");
        let at = Place::new(workload.clone(), Pointer::root());
        let identity = Identity { rule: "memory-request-below-limit".into(), workload, subject: "redis".to_owned() };
        let finding = Finding::new(identity, Severity::High, at, String::new()).with_fix(fix);
        Assessment::new(policies.of(&Target::namespace("shop")), finding)
    }

    fn withheld(why: &str) -> Withheld {
        Withheld { why: why.to_owned(), is_adoptable: false }
    }

    #[test]
    fn each_withhold_reason_decides_mutation_and_public_fix() {
        let policies = Policies::profile("baseline").unwrap();
        let opted_out = format!("it is annotated {}", crate::engine::OPT_OUT);
        for (reason, should_apply, applicability, why_withheld, no_room) in [
            (WithholdReason::Risk(withheld("data")), false, Unsafe, Some("data"), None),
            (WithholdReason::OptedOut, false, Unsafe, Some(opted_out.as_str()), None),
            (WithholdReason::ContainerReadsRequest, false, Unsafe, None, None),
            (WithholdReason::DeliveryForbidden, false, Safe, None, None),
            (WithholdReason::NoCapacity("quota".to_owned()), false, Safe, None, Some("quota")),
            (WithholdReason::Unschedulable("nodes".to_owned()), false, Safe, None, Some("nodes")),
            (WithholdReason::FieldBlocked(FieldBlocker::RefusedLine(Pointer::root())), false, Safe, None, None),
            (WithholdReason::MissedMutation(withheld("no answer")), true, Safe, Some("no answer"), None),
            (WithholdReason::RanWithSameRequest, true, Safe, None, None),
            (WithholdReason::ExistingData, true, Safe, None, None),
            (WithholdReason::MaxmemoryKeptLower("lower".to_owned()), true, Safe, None, None),
        ] {
            let mut assessment = assess(&policies, raise_request());
            assessment.add_withhold_reason(reason.clone());
            assert_eq!(assessment.should_apply_fix(&policies), should_apply, "{reason:?}");
            let fix = assessment.into_finding().fix.unwrap();
            assert_eq!(fix.applicability, applicability, "{reason:?}");
            assert_eq!(fix.withheld, why_withheld.map(withheld), "{reason:?}");
            assert_eq!(fix.no_room.as_deref(), no_room, "{reason:?}");
        }
    }

    #[test]
    fn reports_last_risk_and_marking_safe_clears_only_risks() {
        let policies = Policies::profile("baseline").unwrap();
        let mut assessment = assess(&policies, Fix { withheld: Some(withheld("the rule's")), ..raise_request() });
        assert!(!assessment.should_apply_fix(&policies));
        assessment.withhold_fix_as_risky("later", false);
        assert_eq!(assessment.clone().into_finding().fix.unwrap().withheld, Some(withheld("later")));
        assessment.mark_fix_as_safe();
        assert!(assessment.should_apply_fix(&policies));
        assessment.add_withhold_reason(WithholdReason::NoCapacity("quota".to_owned()));
        assessment.mark_fix_as_safe();
        assert!(!assessment.should_apply_fix(&policies));
    }

    #[test]
    fn fix_that_becomes_advice_reports_no_withhold_reason() {
        let policies = Policies::profile("baseline").unwrap();
        let mut assessment = assess(&policies, raise_request());
        assessment.withhold_fix_as_risky("data", false);
        assessment.add_withhold_reason(WithholdReason::NoCapacity("quota".to_owned()));
        assessment.finding.make_fix_manual();
        assert_eq!(assessment.capacity_shortage_reason(), None);
        assert_eq!(assessment.into_finding().fix, Some(Fix::display("raise the request")));
    }
}
