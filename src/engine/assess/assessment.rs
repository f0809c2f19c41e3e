//! A finding with all that the engine knows of it. It becomes the public [`Finding`] only where it leaves the engine.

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
    /// Its fix lacks `withheld` and `no_room`, which [`Assessment::into_violation`] derives from the holds.
    pub(crate) violation: Violation,
    /// The fact that it assumes. Such a finding is never denied.
    pub(crate) assumed: Option<FactName>,
    /// The reasons why its fix is held, in the order in which they were found.
    pub(crate) holds: Vec<Hold>,
    /// True for a master whose replicas are in another workload. Admission does not see them.
    pub(crate) has_followers: bool,
    /// The fields of an operator's resource that its fix sets; empty if that is advice, and for a plain workload.
    pub(crate) writes: Vec<Write>,
}

/// A value for a field.
#[derive(Debug, Clone)]
pub(crate) struct Write {
    pub(crate) field: Field,
    pub(crate) value: Value,
    pub(crate) derived: Option<Derived>,
}

impl Write {
    /// Returns the value in bytes, if it is a maxmemory.
    pub(crate) fn maxmemory(&self) -> Option<u64> {
        if self.field.name() == MAXMEMORY { size::of_directive(self.value.as_str()?) } else { None }
    }
}

impl<'p> Assessment<'p> {
    /// Takes in the finding of a rule.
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

    /// Returns the violation, in which a `fact` without `needs` means that it is assumed.
    pub(crate) fn into_violation(mut self) -> Violation {
        self.violation.fact = self.assumed.or(self.violation.fact);
        // A fix that has become advice has nothing left to hold.
        if let Some(fix) = &mut self.violation.fix
            && !fix.edits.is_empty()
        {
            fix.withheld = self.holds.iter().rev().find_map(Hold::to_withheld);
            fix.no_room = self.holds.iter().rev().find_map(Hold::no_room).map(str::to_owned);
        }
        self.violation
    }

    /// Returns the finding as it is released.
    pub(crate) fn into_finding(self) -> Finding {
        self.into_violation().into_finding()
    }

    /// Adds a reason to hold the fix. Users are told the last one.
    pub(crate) fn hold(&mut self, hold: Hold) {
        if hold.makes_unsafe()
            && let Some(fix) = &mut self.violation.fix
        {
            fix.applicability = Applicability::Unsafe;
        }
        self.holds.push(hold);
    }

    /// Turns the fix into advice.
    pub(crate) fn obstruct(&mut self, obstacle: Obstacle) {
        self.hold(Hold::Obstacle(obstacle));
        self.writes.clear();
    }

    /// Leaves the fix to the user.
    pub(crate) fn withhold(&mut self, why: &str, is_adoptable: bool) {
        self.hold(Hold::Risk(Withheld { why: why.to_owned(), is_adoptable }));
    }

    /// Makes the fix Safe, and forgets the risks for which it was withheld.
    pub(crate) fn trust(&mut self) {
        self.drop_risks();
        if let Some(fix) = &mut self.violation.fix {
            fix.applicability = Applicability::Safe;
        }
    }

    /// Replaces the fix, and with it the risks.
    pub(crate) fn replace_fix(&mut self, proposal: Proposal) {
        self.drop_risks();
        self.violation.set_fix(proposal);
        self.holds.extend(take_holds(&mut self.violation));
    }

    fn drop_risks(&mut self) {
        self.holds.retain(|hold| !matches!(hold, Hold::Risk(_)));
    }

    /// Returns false if the policy's `delivery` keeps the directive of its fix out of the object.
    pub(crate) fn is_delivered(&self) -> bool {
        !self.holds.contains(&Hold::NotDelivered)
    }

    pub(crate) fn is_unschedulable(&self) -> bool {
        self.holds.iter().any(|hold| matches!(hold, Hold::Unschedulable(_)))
    }

    /// Says why the namespace or the nodes have no room for the edits of its fix.
    pub(crate) fn no_room(&self) -> Option<&str> {
        if self.edits().is_empty() { None } else { self.holds.iter().rev().find_map(Hold::no_room) }
    }

    /// Returns the reason why an operator's resource gets advice in place of the fix.
    pub(crate) fn obstacle(&self) -> Option<&Obstacle> {
        self.holds.iter().find_map(|hold| match hold {
            Hold::Obstacle(obstacle) => Some(obstacle),
            _ => None,
        })
    }

    /// Returns the directive whose absence is the finding.
    pub(crate) fn added_directive(&self) -> Option<&'static str> {
        rules::entry(&self.violation.rule)?.info.adds_directive
    }

    /// Returns the directive with which it matters: it is reported where a fix adds that one.
    pub(crate) fn reported_with(&self) -> Option<&'static str> {
        rules::entry(&self.violation.rule)?.info.reported_with
    }

    pub(crate) fn writes_to(&self, field: &Field) -> bool {
        self.writes.iter().any(|write| write.field == *field)
    }

    pub(crate) fn is_safe(&self) -> bool {
        self.violation.fix.as_ref().is_some_and(|fix| fix.applicability == Applicability::Safe)
    }

    /// Returns true if the policy says `mutate` for it.
    pub(crate) fn is_asked_for(&self) -> bool {
        self.policy.action_on(&self.violation).0 == Action::Mutate
    }

    pub(crate) fn edits(&self) -> &[Edit] {
        self.violation.fix.as_ref().map_or(&[], |fix| &fix.edits)
    }

    /// Returns the title of the exception that covers it.
    pub(crate) fn exception(&self, policies: &Policies) -> Option<String> {
        policies.excepted(self.policy, &self.violation).map(Exception::title)
    }

    /// Returns true if the policy allows its fix, in whatever mode and object.
    pub(crate) fn is_allowed(&self, policies: &Policies) -> bool {
        let Some(fix) = &self.violation.fix else { return false };
        let is_forbidden = self.no_room().is_some() || (fix.replaces && self.policy.replaces == Replaces::Deny);
        self.is_safe() && self.is_asked_for() && !is_forbidden && self.exception(policies).is_none()
    }

    /// Returns true if a mutation of its workload may apply the fix.
    pub(crate) fn is_due(&self, policies: &Policies) -> bool {
        let is_enforced = policies.mode(self.policy) == Mode::Enforce;
        let is_held = self.holds.iter().any(Hold::stops_mutation);
        is_enforced && !is_held && self.is_allowed(policies) && !self.touches_others()
    }

    /// Returns true if its fix changes another object: no admission call writes to the cluster.
    pub(crate) fn touches_others(&self) -> bool {
        let own = &self.violation.workload;
        self.edits().iter().any(|edit| matches!(edit, Edit::Set { object: Some(object), .. } if object != own))
    }

    /// Notes whether its directive goes into the object: under another `delivery` than `auto`, only if it is owned there.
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

/// Takes the reasons out of a fix that comes with some.
fn take_holds(violation: &mut Violation) -> Vec<Hold> {
    let mut holds = Vec::new();
    if let Some(fix) = &mut violation.fix {
        holds.extend(fix.withheld.take().map(Hold::Risk));
        holds.extend(fix.no_room.take().map(Hold::NoRoom));
    }
    holds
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
    fn each_hold_decides_the_mutation_and_the_released_fix() {
        let policies = Policies::profile("baseline").unwrap();
        let opted_out = format!("it is annotated {}", crate::engine::OPT_OUT);
        for (hold, is_due, applicability, why_withheld, no_room) in [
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
            assessment.hold(hold.clone());
            assert_eq!(assessment.is_due(&policies), is_due, "{hold:?}");
            let fix = assessment.into_finding().fix.unwrap();
            assert_eq!(fix.applicability, applicability, "{hold:?}");
            assert_eq!(fix.withheld, why_withheld.map(withheld), "{hold:?}");
            assert_eq!(fix.no_room.as_deref(), no_room, "{hold:?}");
        }
    }

    #[test]
    fn the_last_risk_is_told_and_trust_lifts_only_risks() {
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
    fn a_fix_that_becomes_advice_tells_no_hold() {
        let policies = Policies::profile("baseline").unwrap();
        let mut assessment = assess(&policies, raise_request());
        assessment.withhold("data", false);
        assessment.hold(Hold::NoRoom("quota".to_owned()));
        assessment.violation.leave_to_user();
        assert_eq!(assessment.no_room(), None);
        assert_eq!(assessment.into_finding().fix, Some(Fix::display("raise the request")));
    }
}
