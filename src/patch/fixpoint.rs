//! Writes fixes into an object and its Pod template, and records them in the mark.

use std::sync::Arc;

use serde_json::Value;

use super::container_path;
use super::delivery::directive::{DEFAULT_SAVE_POINTS, Directive};
use super::delivery::put::{add_directive_to_server, lacks_save_points_for_argument};
use super::edit::{self, TreeError};
use super::ownership::MEMORY_LIMIT_PATH;
use super::ownership::mark::{Entry, Key, Mark, are_equal_values_or_quantities};
use super::ownership::owned::{directives_with_same_delivery, entry_as_directive};
use super::stages::{group_by_stage, repeat_until_unchanged, stage_of_finding};
use crate::kubernetes::{ObjectRef, Pointer, Quantity};
use crate::rules::{Derived, Edit, Finding, SAVE, Stage};
use crate::workload::Workload;

/// A callback that returns the model of the object that is being fixed, and the findings to fix next.
type Evaluate<'a> = dyn FnMut(&Value, &[Finding]) -> (Option<Arc<Workload>>, Vec<Finding>) + 'a;

/// Applies fixes to `object` until none remains, records them in `mark`, and appends their findings to `fixed_findings`.
/// `preserved` is the previous mark, which has the user's original values. `evaluate` receives the object, and the
/// findings that were fixed since its previous call.
///
/// Returns true if the fixes converge. Otherwise the caller must not patch the object.
pub(crate) fn apply_fixes_until_converged(
    object: &mut Value,
    mark: &mut Mark,
    preserved: &Mark,
    fixed_findings: &mut Vec<Finding>,
    evaluate: &mut Evaluate,
) -> bool {
    let mut writer = FixWriter { mark: std::mem::take(mark), preserved };
    let mut evaluated_count = fixed_findings.len();
    let converged = repeat_until_unchanged(|_| {
        let (workload, findings) = evaluate(object, fixed_findings.get(evaluated_count..).unwrap_or_default());
        evaluated_count = fixed_findings.len();
        group_by_stage(findings, stage_of_finding).any(|findings| {
            for finding in findings {
                if writer.apply_fix(object, workload.as_deref(), &finding) == Ok(true) {
                    fixed_findings.push(finding);
                }
            }
            fixed_findings.len() > evaluated_count
        })
    });
    *mark = writer.mark;
    converged
}

/// Applies the fix of a finding to `object`, without writing a mark. Edits of other objects are skipped. Returns true
/// if `object` changed.
///
/// # Errors
/// Fails, and leaves `object` unchanged, if a field that has to be set can't be written.
pub(crate) fn apply_fix(object: &mut Value, workload: Option<&Workload>, finding: &Finding) -> Result<bool, TreeError> {
    FixWriter { mark: Mark::default(), preserved: &Mark::default() }.apply_fix(object, workload, finding)
}

/// Adds the directive that `key` names to its Redis container, and records it in `mark`. Returns true if `object`
/// changed.
///
/// # Errors
/// Fails, and leaves `object` unchanged, if a field that has to be set can't be written.
pub(crate) fn add_and_record_directive(
    (object, mark): (&mut Value, &mut Mark),
    workload: &Workload,
    key: &Key,
    value: &str,
    derived: Option<&Derived>,
) -> Result<bool, TreeError> {
    let mut writer = FixWriter { mark: std::mem::take(mark), preserved: &Mark::default() };
    let requested =
        RequestedDirective { container: &key.container, directive: Directive { name: &key.path, value }, derived };
    let is_changed = writer.add_or_update_directive(object, workload, &requested);
    *mark = writer.mark;
    is_changed
}

/// Applies fixes, and records each written value in `mark`. `preserved` is the mark from before this mutation.
struct FixWriter<'a> {
    mark: Mark,
    preserved: &'a Mark,
}

/// A directive that a fix sets for the Redis server in `container`.
struct RequestedDirective<'a> {
    container: &'a str,
    directive: Directive<'a>,
    derived: Option<&'a Derived>,
}

impl FixWriter<'_> {
    /// Applies the fix of a finding, and records the written values in the mark. Returns true if `object` changed.
    fn apply_fix(
        &mut self,
        object: &mut Value,
        workload: Option<&Workload>,
        finding: &Finding,
    ) -> Result<bool, TreeError> {
        let edits = finding.fix.as_ref().map_or(&[] as &[Edit], |fix| &fix.edits);
        // A single edit is atomic. A fix with several edits needs a backup, to undo the earlier edits if a later one
        // fails.
        let backup = (edits.len() > 1).then(|| {
            let at = find_subtree_containing_edits(object, edits);
            (at.find(object).cloned(), at, self.mark.clone())
        });
        let mut is_changed = false;
        for edit in edits {
            let applied = match edit {
                Edit::Set { object: edit_target, at, value } => {
                    let target = edit_target.as_ref().unwrap_or(&finding.workload);
                    self.set_and_record_field(object, target, at, value, stage_of_finding(finding))
                }
                Edit::Directive { container, name, value, derived } => {
                    let directive = Directive { name, value };
                    let requested = RequestedDirective { container, directive, derived: derived.as_ref() };
                    workload.map_or(Ok(false), |workload| self.add_or_update_directive(object, workload, &requested))
                }
            };
            match applied {
                Ok(has_edit_changed) => is_changed |= has_edit_changed,
                Err(error) => {
                    if let Some((Some(value), at, previous_mark)) = backup {
                        edit::set(object, &at, value)?;
                        self.mark = previous_mark;
                    }
                    return Err(error);
                }
            }
        }
        Ok(is_changed)
    }

    /// Sets `value` at the pointer `at`, and records a container's field in the mark. Changes nothing unless `object`
    /// is the edit's `target`.
    fn set_and_record_field(
        &mut self,
        object: &mut Value,
        target: &ObjectRef,
        at: &Pointer,
        value: &Value,
        stage: Option<Stage>,
    ) -> Result<bool, TreeError> {
        let object_ref = ObjectRef::of(object);
        if target.kind != object_ref.kind || target.name != object_ref.name {
            return Ok(false);
        }
        let previous = edit::set(object, at, value.clone())?;
        let is_changed = previous.as_ref() != Some(value);
        if let Some(key) = container_path::key_of(object, at) {
            // If Plimsoll already owned the previous value, the new entry preserves the user's original value.
            let previous_entry = self.mark.entries.get(&key).or_else(|| self.preserved.entries.get(&key));
            let was = match (previous_entry, previous) {
                (Some(previous_entry), Some(previous))
                    if are_equal_values_or_quantities(&previous, &previous_entry.set) =>
                {
                    previous_entry.was.clone()
                }
                (_, previous) => previous,
            };
            let entry = if stage == Some(Stage::Request) && key.path == MEMORY_LIMIT_PATH {
                Entry { was, ..Entry::for_limit_from_limit_range(value.clone()) }
            } else {
                Entry { via: None, set: value.clone(), was, limit: None, derive: None }
            };
            self.mark.entries.insert(key, entry);
        }
        Ok(is_changed)
    }

    /// Adds a directive to its Redis container, or changes its value if it is already owned. Returns true if `object`
    /// changed.
    fn add_or_update_directive(
        &mut self,
        object: &mut Value,
        workload: &Workload,
        requested: &RequestedDirective,
    ) -> Result<bool, TreeError> {
        let key = Key::directive(requested.container, requested.directive.name);
        if let Some(is_changed) = self.update_owned_directive(object, &key, requested) {
            return Ok(is_changed);
        }
        if key.path != SAVE && lacks_save_points_for_argument(object, workload, requested.container) {
            let points = RequestedDirective { directive: DEFAULT_SAVE_POINTS, derived: None, ..*requested };
            self.add_or_update_directive(object, workload, &points)?;
        }
        let Some(added) = add_directive_to_server(object, workload, requested.container, requested.directive)? else {
            return Ok(false);
        };
        let via = added.path.name();
        // If the environment variable has another owned directive, that directive's entry has the user's original
        // value.
        let was =
            self.mark.find_other_entry_with_same_delivery(&key, &via).map_or(added.was, |sibling| sibling.was.clone());
        let entry = self.build_directive_entry(&key, via, requested);
        self.mark.entries.insert(key, Entry { was, ..entry });
        Ok(added.is_changed)
    }

    /// Changes the value of a directive that Plimsoll has already written into `object`. Returns whether the value
    /// changed; `None` if `object` has no such owned directive.
    fn update_owned_directive(
        &mut self,
        object: &mut Value,
        key: &Key,
        requested: &RequestedDirective,
    ) -> Option<bool> {
        let previous_entry = self.mark.entries.get(key)?;
        let (delivered, old_directive) =
            directives_with_same_delivery(&self.mark, key).zip(entry_as_directive(key, previous_entry))?;
        if !delivered.contains_directive(object, old_directive) {
            return None;
        }
        let is_changed = old_directive != requested.directive;
        delivered.set_directive_value(object, old_directive, requested.directive.value);
        let entry = self.build_directive_entry(key, previous_entry.via.clone()?, requested);
        let entry = Entry { was: previous_entry.was.clone(), ..entry };
        self.mark.entries.insert(key.clone(), entry);
        Some(is_changed)
    }

    /// Builds the mark's entry for a directive. If the value and the memory limit are unchanged, the entry keeps its
    /// previous formula (`derive`), even if the current policy has a different formula.
    fn build_directive_entry(&self, key: &Key, delivery_path: String, requested: &RequestedDirective) -> Entry {
        let mut entry = Entry::for_delivered_directive(delivery_path, requested.directive.value, requested.derived);
        let limit = entry.limit.as_deref().and_then(|limit| Quantity::parse(limit).ok()).and_then(Quantity::bytes);
        let previous_entry = self.preserved.entries.get(key).filter(|previous_entry| previous_entry.set == entry.set);
        if let Some(previous_entry) =
            previous_entry.filter(|previous| previous.limit_bytes() == limit && previous.derive.is_some())
        {
            entry.derive.clone_from(&previous_entry.derive);
        }
        entry
    }
}

/// Returns the pointer to the innermost existing value of `object` that contains every field that `edits` may change.
fn find_subtree_containing_edits(object: &Value, edits: &[Edit]) -> Pointer {
    let places = edits.iter().map(|edit| match edit {
        Edit::Set { at, .. } => at.clone(),
        Edit::Directive { .. } => Pointer::root(),
    });
    let place = places.reduce(|first, second| find_common_ancestor(&first, &second)).unwrap_or_default();
    place.ancestors().find(|at| at.find(object).is_some_and(|value| !value.is_null())).unwrap_or_default()
}

/// Returns the deepest pointer that is equal to or an ancestor of both pointers.
fn find_common_ancestor(first: &Pointer, second: &Pointer) -> Pointer {
    first.ancestors().find(|ancestor| second.is_within(ancestor)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::rules::{Fix, Identity, Severity};

    /// Returns a finding whose fix sets the value 1 at each pointer in `places`.
    fn finding_that_sets(object: &Value, places: &[&str]) -> Finding {
        let workload = ObjectRef::of(object);
        let fix = places.iter().fold(Fix::safe("fix"), |fix, at| fix.add(Pointer::new(at), 1));
        let at = crate::kubernetes::Place::new(workload.clone(), Pointer::root());
        let identity = Identity { rule: "probe-timeout-short".into(), workload, subject: String::new() };
        Finding::new(identity, Severity::Low, at, String::new()).with_fix(fix)
    }

    #[test]
    fn a_fix_that_fails_in_the_middle_changes_nothing() {
        let container = "/spec/template/spec/containers/0";
        let object = json!({"kind": "StatefulSet", "metadata": {"name": "a"}, "spec": {"template": {"spec": {
            "containers": [{"name": "redis", "resources": null, "livenessProbe": {"exec": {"command": "x"}}}],
        }}}});
        for (first, second) in [
            ("livenessProbe/timeoutSeconds", "livenessProbe/exec/command/2"),
            ("resources/limits/memory", "resources/limits/memory/x"),
            ("resources/limits/memory", "name/x"),
            ("env", "env/0"),
        ] {
            let places = [first, second].map(|field| format!("{container}/{field}"));
            let finding = finding_that_sets(&object, &[&places[0], &places[1]]);
            let mut edited = object.clone();
            let mut writer = FixWriter { mark: Mark::default(), preserved: &Mark::default() };
            assert!(writer.apply_fix(&mut edited, None, &finding).is_err(), "{first} {second}");
            assert_eq!((&edited, &writer.mark), (&object, &Mark::default()), "{first} {second}");
        }
    }

    #[test]
    fn setting_an_equal_value_reports_no_change() {
        let mut object = json!({"kind": "StatefulSet", "metadata": {"name": "a"}, "spec": {"replicas": 1}});
        let finding = finding_that_sets(&object, &["/spec/replicas"]);
        let edit = |object: &mut Value| apply_fix(object, None, &finding);
        assert_eq!(edit(&mut object), Ok(false));
        object["spec"]["replicas"] = json!(3);
        assert_eq!(edit(&mut object), Ok(true));
    }
}
