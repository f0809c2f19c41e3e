//! Finds the fields in which a workload and its related objects differ between the old and the new manifests. Defaults
//! and random values are ignored.

use std::collections::BTreeSet;
use std::sync::OnceLock;

use serde_json::Value;

use crate::kubernetes::{
    Inventory, ObjectRef, Pointer, list_changes_api_server_would_reject, list_differing_fields,
    strip_defaults_and_normalize_for_comparison,
};
use crate::manifests::{ManifestSet, ManifestWorkload, Project};
use crate::rules::{Context, Derivation, Door, Lifecycle, Scene, WorkloadBeforeChange};

/// An object that is added, removed or changed.
pub(super) struct ChangedObject {
    pub(super) name: ObjectRef,
    /// The object before the change; `Null` if the change adds it.
    pub(super) old: Value,
    /// The object after the change; `Null` if the change removes it.
    pub(super) new: Value,
    pub(super) places: Vec<Pointer>,
}

/// A detector of the fields to which a Helm chart gives a random value at each rendering.
#[derive(Default)]
pub(crate) struct RandomFieldDetector<'a> {
    project: Option<&'a Project>,
    /// The second renderings of the project's charts, each made when it is first needed.
    second_renderings: Vec<OnceLock<Option<ManifestSet>>>,
    known: BTreeSet<(ObjectRef, Pointer)>,
}

impl<'a> RandomFieldDetector<'a> {
    pub(super) fn new(project: &'a Project) -> Self {
        let second_renderings = project.renderings.iter().map(|_| OnceLock::new()).collect();
        Self { project: Some(project), second_renderings, ..Self::default() }
    }

    /// Treats as random each field in which two renderings of the same sources differ.
    pub(crate) fn from_two_renderings(first: &ManifestSet, second: &ManifestSet) -> Self {
        let mut known = BTreeSet::new();
        for (name, object) in first.list_objects() {
            let places =
                second.object(name).found().map(|again| list_differing_fields(object, again)).unwrap_or_default();
            known.extend(places.into_iter().map(|place| (name.clone(), place)));
        }
        Self { known, ..Self::default() }
    }

    /// Returns true if the value at `place` is random: a second rendering of the same sources gives yet another value.
    pub(super) fn is_random_field(&self, set: &ManifestSet, old: &Value, new: &Value, place: &Pointer) -> bool {
        let Some(project) = self.project else { return self.known.contains(&(ObjectRef::of(new), place.clone())) };
        let (Some(Value::String(old_text)), Some(Value::String(new_text))) = (place.find(old), place.find(new)) else {
            return false;
        };
        // Random passwords and checksums keep their length, so a changed length avoids the cost of a second rendering.
        let may_vary = new["kind"] == "Secret"; // Generated certificates vary in length.
        if (old_text.len() != new_text.len() && !may_vary) || place.as_str().ends_with("/image") {
            return false;
        }
        let mut renderings = project.renderings.iter().zip(&self.second_renderings);
        let Some((_, second)) = renderings.find(|(first, _)| std::ptr::eq(*first, set)) else { return false };
        let Some(second) = second.get_or_init(|| project.render_again_if_set_uses_helm(set)) else { return false };
        second
            .object(&ObjectRef::of(new))
            .found()
            .and_then(|again| place.find(again))
            .is_some_and(|again| again != new_text)
    }
}

/// Returns the rule context for a `Scene` that is only queried, and on which no rule runs.
pub(super) fn context_for_read_only_scene() -> Context<'static> {
    Context::new(Door::Files, Lifecycle::MayHoldData, Derivation::default())
}

pub(super) fn build_scene_for_workload<'a>(context: &'a Context, workload: &'a ManifestWorkload) -> Scene<'a> {
    let scene = Scene::new(context, &workload.workload, workload.object(), workload.inventory());
    match workload.component() {
        Some(component) => scene.with_operator_component(component),
        None => scene,
    }
}

pub(super) fn to_state_before_change<'a>(workload: &'a ManifestWorkload) -> WorkloadBeforeChange<'a> {
    let before = WorkloadBeforeChange::new(&workload.workload, workload.object(), workload.inventory());
    WorkloadBeforeChange { component: workload.component(), ..before }
}

/// Lists the workload's objects that differ. The workload itself, or the operator's resource, comes first if it
/// differs.
pub(super) fn list_changed_objects(
    old: &ManifestWorkload,
    new: &ManifestWorkload,
    random: &RandomFieldDetector,
) -> Vec<ChangedObject> {
    let context = context_for_read_only_scene();
    let old_scene = build_scene_for_workload(&context, old);
    let new_scene = build_scene_for_workload(&context, new);
    let mut changed = Vec::new();
    let mut compare = |name: &ObjectRef, old_object: &Value, new_object: &Value| {
        if old_object == new_object {
            return;
        }
        let mut places = list_differing_fields(
            &strip_defaults_and_normalize_for_comparison(old_object),
            &strip_defaults_and_normalize_for_comparison(new_object),
        );
        if places.is_empty() {
            // The API server treats some empty fields as different from missing fields, and rejects such an update.
            places.extend(
                list_changes_api_server_would_reject(old_object, new_object).into_iter().map(|refused| refused.at),
            );
        }
        places.retain(|place| !random.is_random_field(new.manifest_set(), old_object, new_object, place));
        if !places.is_empty() {
            changed.push(ChangedObject {
                name: name.clone(),
                old: old_object.clone(),
                new: new_object.clone(),
                places,
            });
        }
    };
    compare(new.name(), old.written_object(), new.written_object());
    let mut seen = BTreeSet::new();
    for name in new_scene.list_related_object_refs().into_iter().chain(old_scene.list_related_object_refs()) {
        let is_made_by_operator = [old, new]
            .iter()
            .any(|side| side.component().is_some_and(|component| component.has_generated_object(&name)));
        if !is_made_by_operator && seen.insert((name.kind.clone(), name.name.clone())) {
            let old_object = old_scene.find_own_version_of_object(&name).unwrap_or(&Value::Null);
            compare(&name, old_object, new_scene.find_own_version_of_object(&name).unwrap_or(&Value::Null));
        }
    }
    changed
}
