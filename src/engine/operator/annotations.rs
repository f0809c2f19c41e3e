//! Keeps Plimsoll's annotations out of the Pod templates of an operator that copies a resource's annotations there,
//! because each change to a copied annotation would restart the Pods. The webhook adds the annotations to the
//! operator's ignore list, and warns of the restarts that it can't prevent.

use serde_json::Value;

use crate::engine::assess::assessor::Assessor;
use crate::engine::judge::ignore::IGNORE_REASON;
use crate::engine::request::intent::{OPT_OUT, is_opted_out};
use crate::engine::request::prior::find_orphaned_workload;
use crate::engine::resource::{ComponentModel, expand_components};
use crate::kubernetes::{ObjectRef, array_at, string_in_map};
use crate::operators::{ResourceOperator, find_operator_of_resource};
use crate::patch::resource::{exclude_annotation_from_pod_templates, read_annotation_if_copied_to_pods};
use crate::policy::Mode;
use crate::purpose::PURPOSE;
use crate::rules::{ADOPT, AOF_WRITTEN, IGNORE, MEASURED_ANNOTATION};

/// Plimsoll's annotations that take effect without a Pod restart. The opt-out annotation is not among them, because a
/// server loses the values that the operator has sent to it only when it restarts.
const ANNOTATIONS_NEEDING_NO_RESTART: [&str; 6] =
    [PURPOSE, IGNORE, IGNORE_REASON, ADOPT, MEASURED_ANNOTATION, AOF_WRITTEN];

impl Assessor<'_, '_> {
    /// Returns true if the resource has not opted out, and its policy is in `enforce` mode.
    pub(super) fn may_patch_resource(&self, resource: &Value, components: &[ComponentModel]) -> bool {
        let policy = components.first().map(|component| self.policy_for_component(resource, component));
        !is_opted_out(resource)
            && policy.is_some_and(|policy| self.policies.effective_mode_of_policy(policy) == Mode::Enforce)
    }

    /// Returns a copy of `received` with Plimsoll's annotations added to the operator's ignore list, which keeps them
    /// out of the Pod templates; `None` if no annotation needs to be listed.
    ///
    /// An annotation that a Pod template already has is not listed, because that would remove it from the template. An
    /// annotation that the stored resource lists stays listed in any mode, because it would otherwise be added to the
    /// template.
    pub(super) fn with_annotations_excluded_from_pods(
        &self,
        operator: &dyn ResourceOperator,
        received: &Value,
    ) -> Option<Value> {
        let at = operator.pointer_to_annotations_not_copied_to_pods()?;
        let mut names = ANNOTATIONS_NEEDING_NO_RESTART.to_vec();
        names.retain(|name| read_annotation_if_copied_to_pods(operator, received, name).is_some());
        if names.is_empty() {
            return None;
        }
        let components = expand_components(received, self.surroundings);
        let may_list = self.may_patch_resource(received, &components);
        let listed = self.prior_object().map_or(&[][..], |stored| array_at(stored, at));
        let mut hidden = None;
        for name in names {
            if listed.iter().any(|listed| listed == name)
                || (may_list && !self.is_annotation_in_pod_template(operator, &components, name))
            {
                exclude_annotation_from_pod_templates(operator, hidden.get_or_insert_with(|| received.clone()), name);
            }
        }
        hidden
    }

    /// Returns true if the ignore list of `resource` has one of Plimsoll's annotations that the stored list lacks. That
    /// change increments `metadata.generation`.
    pub(super) fn newly_excludes_annotation_from_pods(
        &self,
        operator: &dyn ResourceOperator,
        resource: &Value,
    ) -> bool {
        let Some((stored, at)) = self.prior_object().zip(operator.pointer_to_annotations_not_copied_to_pods()) else {
            return false;
        };
        let lists = |object: &Value, name: &str| array_at(object, at).iter().any(|listed| listed == name);
        ANNOTATIONS_NEEDING_NO_RESTART.into_iter().any(|name| lists(resource, name) && !lists(stored, name))
    }

    /// Returns true if the existing Pod templates have the annotation `annotation_key`. These are the templates of the stored
    /// resource or, on a create, of the orphaned workloads that the new resource takes over.
    fn is_annotation_in_pod_template(
        &self,
        operator: &dyn ResourceOperator,
        components: &[ComponentModel],
        annotation_key: &str,
    ) -> bool {
        if let Some(stored) = self.prior_object() {
            return read_annotation_if_copied_to_pods(operator, stored, annotation_key).is_some();
        }
        let mut orphans =
            components.iter().filter_map(|component| find_orphaned_workload(component, self.surroundings.inventory));
        orphans.any(|orphan| string_in_map(orphan, "/spec/template/metadata/annotations", annotation_key).is_some())
    }

    /// Returns a warning if the update restarts the Pods by changing one of Plimsoll's annotations that the operator
    /// copies into the Pod templates.
    pub(crate) fn warn_of_restart_by_copied_annotations(&self, resource: &Value) -> Option<String> {
        let (stored, old) =
            (self.prior_object()?, self.history.old_components.first().filter(|old| old.expanded.is_some())?);
        let object = ObjectRef::of(resource);
        let operator = find_operator_of_resource(&object)?;
        let mut changed = Vec::from(ANNOTATIONS_NEEDING_NO_RESTART);
        changed.push(OPT_OUT);
        changed.retain(|name| {
            read_annotation_if_copied_to_pods(operator, stored, name)
                != read_annotation_if_copied_to_pods(operator, resource, name)
        });
        if changed.is_empty()
            || self.policies.effective_mode_of_policy(self.policy_for_component(resource, old)) == Mode::Observe
        {
            return None;
        }
        Some(format!(
            "{}: this update restarts the Pods now, because the operator copies {} into their template",
            object.name,
            changed.join(" and ")
        ))
    }
}
