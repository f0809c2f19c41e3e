//! A finding with all that the engine knows of it. It becomes the public [`Finding`] only where it leaves the engine.

use serde_json::Value;

use crate::kubernetes::Pointer;
use crate::operators::Field;
use crate::policy::{Action, DeliveryMode, Exception, Mode, Policies, Policy, Replaces};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{self, Applicability, Derived, Edit, Finding, OwnedValues, Violation, Withheld};
use crate::workload::FactName;

/// A finding on one component.
#[derive(Clone)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct Assessment<'p> {
    /// The index of the component.
    pub(crate) part: usize,
    pub(crate) policy: &'p Policy,
    pub(crate) violation: Violation,
    /// The fact that it assumes. Such a finding is never denied.
    pub(crate) assumed: Option<FactName>,
    /// True for a memory request that has run as it is. It is not denied.
    pub(crate) is_excused: bool,
    /// True if its fix is withheld for the nodes or an autoscaler. A value that it set earlier does not stay.
    pub(crate) is_unschedulable: bool,
    /// True if Plimsoll leaves it for the sake of old data. It is not denied, whoever may have made that up.
    pub(crate) is_withheld: bool,
    /// True if its fix is left out because the workload opts out.
    pub(crate) is_opted_out: bool,
    /// False if the policy's `delivery` keeps the directive of its fix out of the object.
    pub(crate) is_delivered: bool,
    /// True for a master whose replicas are in another workload. Admission does not see them.
    pub(crate) has_followers: bool,
    /// True if its fix changes a request that the container reads.
    pub(crate) is_request_read: bool,
    /// The fields of an operator's resource that its fix sets; empty if that is advice, and for a plain workload.
    pub(crate) writes: Vec<Write>,
    /// The reason why an operator's resource gets advice instead.
    pub(crate) obstacle: Option<Obstacle>,
    /// A warning for a maxmemory that stays lower than the limit allows.
    pub(crate) held_back: Option<String>,
}

/// A value for a field.
#[derive(Debug, Clone)]
pub(crate) struct Write {
    pub(crate) field: Field,
    pub(crate) value: Value,
    pub(crate) derived: Option<Derived>,
}

/// The reason why a fix is not written to a field.
#[derive(Debug, Clone)]
pub(crate) enum Obstacle {
    /// The operator stops sending at this line.
    RefusedLine(Pointer),
    /// Any other, with the way around it.
    Other(String),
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
            violation,
            is_excused: false,
            is_unschedulable: false,
            is_withheld: false,
            is_opted_out: false,
            is_delivered: true,
            has_followers: false,
            is_request_read: false,
            writes: Vec::new(),
            obstacle: None,
            held_back: None,
        }
    }

    /// Returns the violation, in which a `fact` without `needs` means that it is assumed.
    pub(crate) fn into_violation(mut self) -> Violation {
        self.violation.fact = self.assumed.or(self.violation.fact);
        self.violation
    }

    /// Returns the finding as it is released.
    pub(crate) fn into_finding(self) -> Finding {
        self.into_violation().into_finding()
    }

    /// Turns the fix into advice.
    pub(crate) fn obstruct(&mut self, obstacle: Obstacle) {
        self.obstacle = Some(obstacle);
        self.writes.clear();
    }

    /// Leaves the fix to the user.
    pub(crate) fn withhold(&mut self, why: &str, is_adoptable: bool) {
        if let Some(fix) = &mut self.violation.fix {
            fix.applicability = Applicability::Unsafe;
            fix.withheld = Some(Withheld { why: why.to_owned(), is_adoptable });
        }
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
        let is_forbidden = fix.no_room.is_some() || (fix.replaces && self.policy.replaces == Replaces::Deny);
        self.is_safe() && self.is_asked_for() && !is_forbidden && self.exception(policies).is_none()
    }

    /// Returns true if a mutation of its workload may apply the fix.
    pub(crate) fn is_due(&self, policies: &Policies) -> bool {
        let is_enforced = policies.mode(self.policy) == Mode::Enforce;
        is_enforced && self.is_delivered && self.is_allowed(policies) && !self.touches_others()
    }

    /// Returns true if its fix changes another object: no admission call writes to the cluster.
    pub(crate) fn touches_others(&self) -> bool {
        let own = &self.violation.workload;
        self.edits().iter().any(|edit| matches!(edit, Edit::Set { object: Some(object), .. } if object != own))
    }

    /// Notes whether its directive goes into the object: under another `delivery` than `auto`, only if it is owned there.
    pub(crate) fn check_delivery(&mut self, owned: &OwnedValues) {
        self.is_delivered = self.policy.delivery == DeliveryMode::Auto
            || self.edits().iter().all(|edit| match edit {
                Edit::Directive { container, name, .. } => owned.contains(container, name),
                Edit::Set { .. } => true,
            });
    }
}
