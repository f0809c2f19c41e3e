//! Keeps Plimsoll's annotations out of the Pod templates of an operator that copies a resource's annotations there,
//! because each change to a copied annotation would restart the Pods. The webhook adds the annotations to the
//! operator's ignore list, and warns of the restarts that it can't prevent.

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

/// Plimsoll's annotations that take effect without a Pod restart. The opt-out annotation is not among them, because a
/// server loses the values that the operator has sent to it only when it restarts.
const WITHOUT_RESTART: [&str; 5] = [PURPOSE, IGNORE, IGNORE_REASON, ADOPT, MEASURED];

impl Assessor<'_, '_> {
    /// Returns true if the resource has not opted out, its policy is in `enforce` mode, and the policy's ruleset
    /// enables the feature that `gate` tests.
    pub(super) fn may_patch(&self, resource: &Value, components: &[Part], gate: RulesetGate) -> bool {
        let policy = components.first().map(|component| self.policy_of(resource, component));
        !is_opted_out(resource)
            && policy.is_some_and(|policy| gate(policy.ruleset) && self.policies.mode(policy) == Mode::Enforce)
    }

    /// Returns a copy of `received` with Plimsoll's annotations added to the operator's ignore list, which keeps them
    /// out of the Pod templates; `None` if no annotation needs to be listed.
    ///
    /// An annotation that a Pod template already has is not listed, because that would remove it from the template. An
    /// annotation that the stored resource lists stays listed in any mode and ruleset, because it would otherwise be
    /// added to the template.
    pub(super) fn hide_annotations(&self, operator: &dyn Operator, received: &Value) -> Option<Value> {
        let at = operator.ignored_annotations()?;
        let mut names = WITHOUT_RESTART.to_vec();
        names.retain(|name| copied_annotation(operator, received, name).is_some());
        if names.is_empty() {
            return None;
        }
        let components = expand_parts(received, self.surroundings);
        let may_list = self.may_patch(received, &components, ruleset::hides_annotations_from_pods);
        let listed = self.stored_value().map_or(&[][..], |stored| list(stored, at));
        let mut hidden = None;
        for name in names {
            if listed.iter().any(|listed| listed == name)
                || (may_list && !self.is_in_template(operator, &components, name))
            {
                hide_annotation(operator, hidden.get_or_insert_with(|| received.clone()), name);
            }
        }
        hidden
    }

    /// Returns true if the ignore list of `resource` has one of Plimsoll's annotations that the stored list lacks. That
    /// change increments `metadata.generation`.
    pub(super) fn lists_new_annotation(&self, operator: &dyn Operator, resource: &Value) -> bool {
        let Some((stored, at)) = self.stored_value().zip(operator.ignored_annotations()) else { return false };
        let lists = |object: &Value, name: &str| list(object, at).iter().any(|listed| listed == name);
        WITHOUT_RESTART.into_iter().any(|name| lists(resource, name) && !lists(stored, name))
    }

    /// Returns true if the existing Pod templates have the annotation `name`. These are the templates of the stored
    /// resource or, on a create, of the orphaned workloads that the new resource takes over.
    fn is_in_template(&self, operator: &dyn Operator, components: &[Part], name: &str) -> bool {
        if let Some(stored) = self.stored_value() {
            return copied_annotation(operator, stored, name).is_some();
        }
        let mut orphans = components.iter().filter_map(|component| find_orphan(component, self.surroundings.inventory));
        orphans.any(|orphan| field(orphan, "/spec/template/metadata/annotations", name).is_some())
    }

    /// Returns a warning if the update restarts the Pods by changing one of Plimsoll's annotations that the operator
    /// copies into the Pod templates.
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
