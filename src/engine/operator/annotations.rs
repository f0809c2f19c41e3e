//! Plimsoll's annotations on a resource whose operator copies annotations into its Pod templates. There, each change of one would
//! restart the Pods. The webhook lists them as not to be copied, and warns of the restarts that it can't prevent.

use serde_json::Value;

use crate::engine::assess::assessor::Assessor;
use crate::engine::judge::ignore::{IGNORE, IGNORE_REASON};
use crate::engine::request::intent::{OPT_OUT, is_opted_out};
use crate::engine::request::past::find_orphan;
use crate::engine::resource::{Part, expand_parts};
use crate::kubernetes::{ObjectRef, field, list};
use crate::operators::{Operator, operator_of};
use crate::patch::resource::{copied_annotation, hide_annotation};
use crate::policy::Mode;
use crate::purpose::PURPOSE;
use crate::rules::ruleset::{self, RulesetGate};
use crate::rules::{ADOPT, MEASURED};

/// The annotations that need no restart. An opt-out does: only a new server loses the values that an operator has sent to it.
const WITHOUT_RESTART: [&str; 5] = [PURPOSE, IGNORE, IGNORE_REASON, ADOPT, MEASURED];

impl Assessor<'_, '_> {
    /// Returns true if the webhook may patch a resource in the way that a ruleset has brought.
    pub(super) fn may_patch(&self, resource: &Value, parts: &[Part], gate: RulesetGate) -> bool {
        let policy = parts.first().map(|part| self.policy_of(resource, part));
        !is_opted_out(resource)
            && policy.is_some_and(|policy| gate(policy.ruleset) && self.policies.mode(policy) == Mode::Enforce)
    }

    /// Returns a resource whose annotations stay out of the Pod templates; `None` if there is nothing to list.
    ///
    /// One that a template has already is not listed, since it would leave the template. One that the stored resource lists stays
    /// listed under any mode and ruleset, since it would enter it.
    pub(super) fn hide_annotations(&self, operator: &dyn Operator, received: &Value) -> Option<Value> {
        let at = operator.ignored_annotations()?;
        let mut names = WITHOUT_RESTART.to_vec();
        names.retain(|name| copied_annotation(operator, received, name).is_some());
        if names.is_empty() {
            return None;
        }
        let parts = expand_parts(received, self.surroundings);
        let may_list = self.may_patch(received, &parts, ruleset::hides_annotations_from_pods);
        let listed = self.stored_value().map_or(&[][..], |stored| list(stored, at));
        let mut hidden = None;
        for name in names {
            if listed.iter().any(|listed| listed == name) || (may_list && !self.is_in_template(operator, &parts, name))
            {
                hide_annotation(operator, hidden.get_or_insert_with(|| received.clone()), name);
            }
        }
        hidden
    }

    /// Returns true if a resource lists one of the annotations that the stored one does not. That raises its generation.
    pub(super) fn lists_new_annotation(&self, operator: &dyn Operator, resource: &Value) -> bool {
        let Some((stored, at)) = self.stored_value().zip(operator.ignored_annotations()) else { return false };
        let lists = |object: &Value, name: &str| list(object, at).iter().any(|listed| listed == name);
        WITHOUT_RESTART.into_iter().any(|name| lists(resource, name) && !lists(stored, name))
    }

    /// Returns true if the Pods have an annotation: those of the stored resource, or of a workload that a new one takes over.
    fn is_in_template(&self, operator: &dyn Operator, parts: &[Part], name: &str) -> bool {
        if let Some(stored) = self.stored_value() {
            return copied_annotation(operator, stored, name).is_some();
        }
        let mut orphans = parts.iter().filter_map(|part| find_orphan(part, self.surroundings.inventory));
        orphans.any(|orphan| field(orphan, "/spec/template/metadata/annotations", name).is_some())
    }

    /// Warns of an update that changes one of Plimsoll's annotations in the Pod templates.
    pub(crate) fn warn_of_copied_annotations(&self, resource: &Value) -> Option<String> {
        let (stored, old) = (self.stored_value()?, self.old.first().filter(|old| old.expanded.is_some())?);
        let object = ObjectRef::of(resource);
        let operator = operator_of(&object)?;
        let mut changed = Vec::from(WITHOUT_RESTART);
        changed.push(OPT_OUT);
        changed.retain(|name| copied_annotation(operator, stored, name) != copied_annotation(operator, resource, name));
        if changed.is_empty() || self.policies.mode(self.policy_of(resource, old)) == Mode::Observe {
            return None;
        }
        Some(format!(
            "{}: this update restarts the Pods now, because the operator copies {} into their template",
            object.name,
            changed.join(" and ")
        ))
    }
}
