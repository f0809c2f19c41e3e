//! A finding with all the engine's data about it. An `Assessment` becomes the public [`Finding`] only when it leaves
//! the engine.

use serde_json::Value;

use super::hold::{Hold, Obstacle};
use crate::operators::Field;
use crate::policy::{Action, DeliveryMode, Exception, Mode, Policies, Policy, Replaces};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{self, Applicability, Derived, Edit, Finding, OwnedValues, Proposal, Violation, Withheld};
use crate::workload::FactName;

/// A finding on one component.
#[derive(Clone)]
pub(crate) struct Assessment<'p> {
    /// The index of the component.
    pub(crate) part: usize,
    pub(crate) policy: &'p Policy,
    /// The rule's finding. Its fix lacks `withheld` and `no_room`, which [`Assessment::into_violation`] derives from
    /// `withhold_reasons`.
    pub(crate) violation: Violation,
    /// The fact that the finding assumes without proof. Such a finding is never denied.
    pub(crate) assumed: Option<FactName>,
    /// The reasons why the fix is withheld, in the order in which they were found.
    pub(crate) holds: Vec<Hold>,
    /// True for a master whose replicas are in another workload. Admission doesn't look up those replicas.
    pub(crate) has_followers: bool,
    /// The fields of an operator's resource that the fix sets; empty if the fix is only advice, or for a plain
    /// workload.
    pub(crate) writes: Vec<Write>,
}

/// A value that a fix writes to a field of an operator's resource.
#[derive(Debug, Clone)]
pub(crate) struct Write {
    pub(crate) field: Field,
    pub(crate) value: Value,
    pub(crate) derived: Option<Derived>,
}

impl Write {
    /// Returns the value in bytes if the field is maxmemory.
    pub(crate) fn maxmemory(&self) -> Option<u64> {
        if self.field.name() == MAXMEMORY { size::of_directive(self.value.as_str()?) } else { None }
    }
}

impl<'p> Assessment<'p> {
    /// Creates the assessment of a rule's violation.
    pub(crate) fn new(policy: &'p Policy, mut violation: Violation) -> Self {
        Self {
            part: 0,
            policy,
            assumed: if violation.is_assumed() { violation.fact.take() } else { None },
            holds: take_holds(&mut violation),
            violation,
            has_followers: false,
            writes: Vec::new(),
        }
    }

    /// Converts into the violation, with the withhold reasons copied into its fix. In the result, a `fact` without
    /// `needs` is an assumed fact.
    pub(crate) fn into_violation(mut self) -> Violation {
        self.violation.fact = self.assumed.or(self.violation.fact);
        // A fix without edits is only advice, so there is nothing to withhold.
        if let Some(fix) = &mut self.violation.fix
            && !fix.edits.is_empty()
        {
            fix.withheld = self.holds.iter().rev().find_map(Hold::to_withheld);
            fix.no_room = self.holds.iter().rev().find_map(Hold::no_room).map(str::to_owned);
        }
        self.violation
    }

    /// Converts into the public `Finding`.
    pub(crate) fn into_finding(self) -> Finding {
        self.into_violation().into_finding()
    }

    /// Adds a reason to withhold the fix. Messages show the last reason.
    pub(crate) fn hold(&mut self, reason: Hold) {
        if reason.makes_unsafe()
            && let Some(fix) = &mut self.violation.fix
        {
            fix.applicability = Applicability::Unsafe;
        }
        self.holds.push(reason);
    }

    /// Turns the fix into advice, because `blocker` prevents writing it to the operator's resource.
    pub(crate) fn obstruct(&mut self, blocker: Obstacle) {
        self.hold(Hold::Obstacle(blocker));
        self.writes.clear();
    }

    /// Withholds the fix as risky, so that the user has to apply it.
    pub(crate) fn withhold(&mut self, why: &str, is_adoptable: bool) {
        self.hold(Hold::Risk(Withheld { why: why.to_owned(), is_adoptable }));
    }

    /// Marks the fix as `Safe`, and removes the risks for which it was withheld.
    pub(crate) fn trust(&mut self) {
        self.drop_risks();
        if let Some(fix) = &mut self.violation.fix {
            fix.applicability = Applicability::Safe;
        }
    }

    /// Replaces the fix, and replaces the old fix's risks with those of `proposal`.
    pub(crate) fn replace_fix(&mut self, proposal: Proposal) {
        self.drop_risks();
        self.violation.set_fix(proposal);
        self.holds.extend(take_holds(&mut self.violation));
    }

    fn drop_risks(&mut self) {
        self.holds.retain(|reason| !matches!(reason, Hold::Risk(_)));
    }

    /// Returns false if the policy's `delivery` setting forbids writing the fix's directive into the object.
    pub(crate) fn is_delivered(&self) -> bool {
        !self.holds.contains(&Hold::NotDelivered)
    }

    pub(crate) fn is_unschedulable(&self) -> bool {
        self.holds.iter().any(|reason| matches!(reason, Hold::Unschedulable(_)))
    }

    /// Returns the reason why the namespace or the nodes lack capacity for the fix's edits.
    pub(crate) fn no_room(&self) -> Option<&str> {
        if self.edits().is_empty() { None } else { self.holds.iter().rev().find_map(Hold::no_room) }
    }

    /// Returns the reason why an operator's resource gets advice in place of the fix.
    pub(crate) fn obstacle(&self) -> Option<&Obstacle> {
        self.holds.iter().find_map(|reason| match reason {
            Hold::Obstacle(blocker) => Some(blocker),
            _ => None,
        })
    }

    /// Returns the directive that the finding reports as missing, and that its fix adds.
    pub(crate) fn added_directive(&self) -> Option<&'static str> {
        rules::entry(&self.violation.rule)?.info.adds_directive
    }

    /// Returns the directive that makes this finding relevant. The finding is reported when another fix adds that
    /// directive.
    pub(crate) fn reported_with(&self) -> Option<&'static str> {
        rules::entry(&self.violation.rule)?.info.reported_with
    }

    pub(crate) fn writes_to(&self, field: &Field) -> bool {
        self.writes.iter().any(|write| write.field == *field)
    }

    pub(crate) fn is_safe(&self) -> bool {
        self.violation.fix.as_ref().is_some_and(|fix| fix.applicability == Applicability::Safe)
    }

    /// Returns true if the policy's action for the finding is `mutate`.
    pub(crate) fn is_asked_for(&self) -> bool {
        self.policy.action_on(&self.violation).0 == Action::Mutate
    }

    pub(crate) fn edits(&self) -> &[Edit] {
        self.violation.fix.as_ref().map_or(&[], |fix| &fix.edits)
    }

    /// Returns the title of the exception that covers the finding.
    pub(crate) fn exception(&self, policies: &Policies) -> Option<String> {
        policies.excepted(self.policy, &self.violation).map(Exception::title)
    }

    /// Returns true if the policy allows the fix, regardless of the mode and of which object the fix changes.
    pub(crate) fn is_allowed(&self, policies: &Policies) -> bool {
        let Some(fix) = &self.violation.fix else { return false };
        let is_forbidden = self.no_room().is_some() || (fix.replaces && self.policy.replaces == Replaces::Deny);
        self.is_safe() && self.is_asked_for() && !is_forbidden && self.exception(policies).is_none()
    }

    /// Returns true if a mutation of the workload should apply the fix.
    pub(crate) fn is_due(&self, policies: &Policies) -> bool {
        let is_enforced = policies.mode(self.policy) == Mode::Enforce;
        let is_withheld = self.holds.iter().any(Hold::stops_mutation);
        is_enforced && !is_withheld && self.is_allowed(policies) && !self.touches_others()
    }

    /// Returns true if the fix changes another object. Admission can't apply such a fix, because it never writes to the
    /// cluster.
    pub(crate) fn touches_others(&self) -> bool {
        let workload = &self.violation.workload;
        self.edits().iter().any(|edit| matches!(edit, Edit::Set { object: Some(object), .. } if object != workload))
    }

    /// Withholds the fix if the policy's `delivery` is not `auto` and the fix sets a directive that is not already
    /// owned.
    pub(crate) fn check_delivery(&mut self, owned: &OwnedValues) {
        let is_delivered = self.policy.delivery == DeliveryMode::Auto
            || self.edits().iter().all(|edit| match edit {
                Edit::Directive { container, name, .. } => owned.contains(container, name),
                Edit::Set { .. } => true,
            });
        if !is_delivered {
            self.hold(Hold::NotDelivered);
        }
    }
}

/// Removes `withheld` and `no_room` from the violation's fix, and returns them as withhold reasons.
fn take_holds(violation: &mut Violation) -> Vec<Hold> {
    let mut reasons = Vec::new();
    if let Some(fix) = &mut violation.fix {
        reasons.extend(fix.withheld.take().map(Hold::Risk));
        reasons.extend(fix.no_room.take().map(Hold::NoRoom));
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
        let violation = Violation::new(identity, Severity::High, at, String::new().into()).fix(fix);
        Assessment::new(policies.of(&Target::namespace("shop")), violation)
    }

    fn withheld(why: &str) -> Withheld {
        Withheld { why: why.to_owned(), is_adoptable: false }
    }

    #[test]
    fn each_withhold_reason_decides_mutation_and_public_fix() {
        let policies = Policies::profile("baseline").unwrap();
        let opted_out = format!("it is annotated {}", crate::engine::OPT_OUT);
        for (reason, should_apply, applicability, why_withheld, no_room) in [
            (Hold::Risk(withheld("data")), false, Unsafe, Some("data"), None),
            (Hold::OptedOut, false, Unsafe, Some(opted_out.as_str()), None),
            (Hold::RequestRead, false, Unsafe, None, None),
            (Hold::NotDelivered, false, Safe, None, None),
            (Hold::NoRoom("quota".to_owned()), false, Safe, None, Some("quota")),
            (Hold::Unschedulable("nodes".to_owned()), false, Safe, None, Some("nodes")),
            (Hold::Obstacle(Obstacle::RefusedLine(Pointer::root())), false, Safe, None, None),
            (Hold::NotMutated(withheld("no answer")), true, Safe, Some("no answer"), None),
            (Hold::RanAsItIs, true, Safe, None, None),
            (Hold::OldData, true, Safe, None, None),
            (Hold::KeptLower("lower".to_owned()), true, Safe, None, None),
        ] {
            let mut assessment = assess(&policies, raise_request());
            assessment.hold(reason.clone());
            assert_eq!(assessment.is_due(&policies), should_apply, "{reason:?}");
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
        assert!(!assessment.is_due(&policies));
        assessment.withhold("later", false);
        assert_eq!(assessment.clone().into_finding().fix.unwrap().withheld, Some(withheld("later")));
        assessment.trust();
        assert!(assessment.is_due(&policies));
        assessment.hold(Hold::NoRoom("quota".to_owned()));
        assessment.trust();
        assert!(!assessment.is_due(&policies));
    }

    #[test]
    fn fix_that_becomes_advice_reports_no_withhold_reason() {
        let policies = Policies::profile("baseline").unwrap();
        let mut assessment = assess(&policies, raise_request());
        assessment.withhold("data", false);
        assessment.hold(Hold::NoRoom("quota".to_owned()));
        assessment.violation.leave_to_user();
        assert_eq!(assessment.no_room(), None);
        assert_eq!(assessment.into_finding().fix, Some(Fix::display("raise the request")));
    }
}
