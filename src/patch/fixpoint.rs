//! Writes fixes into an object and its Pod template, and records them in the mark.

use std::borrow::Borrow;
use std::sync::Arc;

use serde_json::Value;

use super::container_path;
use super::delivery::directive::Directive;
use super::delivery::put::put;
use super::edit::{self, TreeError};
use super::ownership::LIMIT;
use super::ownership::mark::{Entry, Key, Mark, same};
use super::ownership::owned::{delivered, directive};
use super::stages::{by_stage, settle, stage_of};
use crate::kubernetes::{ObjectRef, Pointer, Quantity};
use crate::rules::{Derived, Edit, Finding, Stage};
use crate::workload::Workload;

/// What an evaluation of the working copy gives.
#[derive(Debug, Default)]
pub struct Evaluation {
    /// The model; `None` if the object under fix is not a workload (a Service).
    pub workload: Option<Arc<Workload>>,
    /// The findings whose fixes are to be applied.
    pub findings: Vec<Finding>,
}

/// What came of it.
#[derive(Debug, Default)]
pub struct Fixed {
    /// The findings that were fixed.
    pub applied: Vec<Finding>,
    /// Whether the last round changed nothing. Else nothing may be patched.
    pub converged: bool,
}

/// Applies fixes to `object` until none is left, and records them in `mark`. `carried` is the mark as it was, for the
/// values that the user had written before we replaced them. `evaluate` is given the object, and the findings that were
/// fixed since it was asked before.
pub fn apply_to_fixpoint(
    object: &mut Value,
    mark: &mut Mark,
    carried: &Mark,
    evaluate: &mut dyn FnMut(&Value, &[Finding]) -> Evaluation,
) -> Fixed {
    let mut applied = Vec::new();
    let converged = apply_until_settled(object, mark, carried, &mut applied, &mut |object, fixed| {
        let Evaluation { workload, findings } = evaluate(object, fixed);
        (workload, findings)
    });
    Fixed { applied, converged }
}

/// A function that returns the model of the working copy, and the findings to fix in it.
type Evaluate<'a, F> = dyn FnMut(&Value, &[F]) -> (Option<Arc<Workload>>, Vec<F>) + 'a;

/// Does the same for anything that holds a finding, and adds the fixed ones to `applied`. Returns true if the fixes settle.
pub(crate) fn apply_until_settled<F: Borrow<Finding>>(
    object: &mut Value,
    mark: &mut Mark,
    carried: &Mark,
    applied: &mut Vec<F>,
    evaluate: &mut Evaluate<F>,
) -> bool {
    let mut record = Record { mark: std::mem::take(mark), carried };
    let mut evaluated = applied.len();
    let converged = settle(|_| {
        let (workload, findings) = evaluate(object, applied.get(evaluated..).unwrap_or_default());
        evaluated = applied.len();
        by_stage(findings, |finding: &F| stage_of(finding.borrow())).any(|findings| {
            for finding in findings {
                if record.apply_fix(object, workload.as_deref(), finding.borrow()) == Ok(true) {
                    applied.push(finding);
                }
            }
            applied.len() > evaluated
        })
    });
    *mark = record.mark;
    converged
}

/// Applies the fix of one finding to `object`, without a mark. Edits of other objects are left out. Returns whether the
/// object was changed.
///
/// # Errors
/// When the object has no place for it. Nothing is changed then.
pub fn apply_fix(object: &mut Value, workload: Option<&Workload>, finding: &Finding) -> Result<bool, TreeError> {
    Record { mark: Mark::default(), carried: &Mark::default() }.apply_fix(object, workload, finding)
}

/// Puts a directive where it takes effect, and records it in `mark`. Returns whether the object was changed.
///
/// # Errors
/// When the object has no place for it. Nothing is changed then.
pub(crate) fn deliver_directive(
    (object, mark): (&mut Value, &mut Mark),
    workload: &Workload,
    key: &Key,
    value: &str,
    derived: Option<&Derived>,
) -> Result<bool, TreeError> {
    let mut record = Record { mark: std::mem::take(mark), carried: &Mark::default() };
    let asked = Asked { container: &key.container, directive: Directive { name: &key.path, value }, derived };
    let delivered = record.deliver(object, workload, &asked);
    *mark = record.mark;
    delivered
}

/// The values owned in the object being fixed, now and before.
struct Record<'a> {
    mark: Mark,
    carried: &'a Mark,
}

/// A directive that a fix gives to a server.
struct Asked<'a> {
    container: &'a str,
    directive: Directive<'a>,
    derived: Option<&'a Derived>,
}

impl Record<'_> {
    /// Applies the fix of one finding, and records it.
    fn apply_fix(
        &mut self,
        object: &mut Value,
        workload: Option<&Workload>,
        finding: &Finding,
    ) -> Result<bool, TreeError> {
        let edits = finding.fix.as_ref().map_or(&[] as &[Edit], |fix| &fix.edits);
        // One edit changes all or nothing; what comes before one that fails has to be taken back.
        let before = (edits.len() > 1).then(|| {
            let at = changed_by(object, edits);
            (at.find(object).cloned(), at, self.mark.clone())
        });
        let mut is_changed = false;
        for edit in edits {
            let applied = match edit {
                Edit::Set { object: other, at, value } => {
                    let target = other.as_ref().unwrap_or(&finding.workload);
                    self.set(object, target, at, value, stage_of(finding))
                }
                Edit::Directive { container, name, value, derived } => {
                    let directive = Directive { name, value };
                    let asked = Asked { container, directive, derived: derived.as_ref() };
                    workload.map_or(Ok(false), |workload| self.deliver(object, workload, &asked))
                }
            };
            match applied {
                Ok(more) => is_changed |= more,
                Err(error) => {
                    if let Some((Some(value), at, before)) = before {
                        edit::set(object, &at, value)?;
                        self.mark = before;
                    }
                    return Err(error);
                }
            }
        }
        Ok(is_changed)
    }

    /// Puts a value at a place, where `object` is the one that it is meant for.
    fn set(
        &mut self,
        object: &mut Value,
        target: &ObjectRef,
        at: &Pointer,
        value: &Value,
        stage: Option<Stage>,
    ) -> Result<bool, TreeError> {
        let this = ObjectRef::of(object);
        if target.kind != this.kind || target.name != this.name {
            return Ok(false);
        }
        let previous = edit::set(object, at, value.clone())?;
        let is_changed = previous.as_ref() != Some(value);
        if let Some(key) = container_path::key_of(object, at) {
            // If the previous value was already owned, the user's original is carried over.
            let earlier = self.mark.entries.get(&key).or_else(|| self.carried.entries.get(&key));
            let was = match (earlier, previous) {
                (Some(earlier), Some(previous)) if same(&previous, &earlier.set) => earlier.was.clone(),
                (_, previous) => previous,
            };
            let entry = if stage == Some(Stage::Request) && key.path == LIMIT {
                Entry { was, ..Entry::default_limit(value.clone()) }
            } else {
                Entry { via: None, set: value.clone(), was, limit: None, derive: None }
            };
            self.mark.entries.insert(key, entry);
        }
        Ok(is_changed)
    }

    /// Puts a directive where it takes effect.
    fn deliver(&mut self, object: &mut Value, workload: &Workload, asked: &Asked) -> Result<bool, TreeError> {
        let key = Key::directive(asked.container, asked.directive.name);
        if let Some(is_changed) = self.rewrite(object, &key, asked) {
            return Ok(is_changed);
        }
        let Some(put) = put(object, workload, asked.container, asked.directive)? else { return Ok(false) };
        let via = put.path.name();
        // The variable may hold another owned directive: then the user's value is the one from before that.
        let was = self.mark.beside(&key, &via).map_or(put.was, |beside| beside.was.clone());
        let entry = self.entry(&key, via, asked);
        self.mark.entries.insert(key, Entry { was, ..entry });
        Ok(put.is_change)
    }

    /// Gives a directive that we have put into `object` already another value; nothing where we have not.
    fn rewrite(&mut self, object: &mut Value, key: &Key, asked: &Asked) -> Option<bool> {
        let earlier = self.mark.entries.get(key)?;
        let (delivered, old) = delivered(&self.mark, key).zip(directive(key, earlier))?;
        if !delivered.holds(object, old) {
            return None;
        }
        let is_changed = old != asked.directive;
        delivered.rewrite(object, old, asked.directive.value);
        let entry = self.entry(key, earlier.via.clone()?, asked);
        let entry = Entry { was: earlier.was.clone(), ..entry };
        self.mark.entries.insert(key.clone(), entry);
        Some(is_changed)
    }

    /// The entry of a directive. How it was derived stays as it was under the same limit, whatever a new policy would say.
    fn entry(&self, key: &Key, via: String, asked: &Asked) -> Entry {
        let mut entry = Entry::delivered(via, asked.directive.value, asked.derived);
        let limit = entry.limit.as_deref().and_then(|limit| Quantity::parse(limit).ok()).and_then(Quantity::bytes);
        let earlier = self.carried.entries.get(key).filter(|earlier| earlier.set == entry.set);
        if let Some(earlier) = earlier.filter(|earlier| earlier.limit_bytes() == limit && earlier.derive.is_some()) {
            entry.derive.clone_from(&earlier.derive);
        }
        entry
    }
}

/// The existing place in the object that contains all that these edits may change.
fn changed_by(object: &Value, edits: &[Edit]) -> Pointer {
    let places = edits.iter().map(|edit| match edit {
        Edit::Set { at, .. } => at.clone(),
        Edit::Directive { .. } => Pointer::root(),
    });
    let place = places.reduce(|one, other| share_place(&one, &other)).unwrap_or_default();
    place.ancestors().find(|at| at.find(object).is_some_and(|value| !value.is_null())).unwrap_or_default()
}

/// The innermost place that holds both.
fn share_place(one: &Pointer, other: &Pointer) -> Pointer {
    one.ancestors().find(|above| other.is_within(above)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::rules::{Fix, Identity, Severity};

    /// A finding whose fix puts 1 at these places.
    fn finding(object: &Value, places: &[&str]) -> Finding {
        let workload = ObjectRef::of(object);
        let fix = places.iter().fold(Fix::safe("fix"), |fix, at| fix.add(Pointer::new(at), 1));
        let at = crate::kubernetes::Place::new(workload.clone(), Pointer::root());
        let identity = Identity { rule: "probe-timeout-short".into(), workload, subject: String::new() };
        Finding::new(identity, Severity::Low, at, String::new()).fix(fix)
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
            let finding = finding(&object, &[&places[0], &places[1]]);
            let mut edited = object.clone();
            let mut record = Record { mark: Mark::default(), carried: &Mark::default() };
            assert!(record.apply_fix(&mut edited, None, &finding).is_err(), "{first} {second}");
            assert_eq!((&edited, &record.mark), (&object, &Mark::default()), "{first} {second}");
        }
    }

    #[test]
    fn a_value_that_is_set_already_is_no_change() {
        let mut object = json!({"kind": "StatefulSet", "metadata": {"name": "a"}, "spec": {"replicas": 1}});
        let finding = finding(&object, &["/spec/replicas"]);
        let edit = |object: &mut Value| apply_fix(object, None, &finding);
        assert_eq!(edit(&mut object), Ok(false));
        object["spec"]["replicas"] = json!(3);
        assert_eq!(edit(&mut object), Ok(true));
    }
}
