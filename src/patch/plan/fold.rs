//! The two forms of a workload: folded as it is stored, and unfolded as the engine reads it.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Map, Value};

use super::apply::{apply, read_limit};
use super::format::{ContainerPlan, PLAN, Plan, annotations_at};
use super::guards::{image_name, start_digest};
use super::memory::{PLAN_MEMORY, describe_memory};
use super::probe_word;
use crate::kubernetes::{Pointer, json};
use crate::patch::ownership::mark::{Entry, Mark};
use crate::patch::ownership::{holds, same_template, still_owned, take_out};
use crate::patch::{container_path, edit};

/// The place where an unfolded object notes the annotations of its plan. No API server stores such a field.
pub(super) const NOTE: &str = "/metadata/plimsollPlan";
const TEMPLATE: &str = "/spec/template";

/// Returns true if a workload's Pod template has a plan, readable or not.
pub(crate) fn has_plan(object: &Value) -> bool {
    let annotations = json::at(object, "/spec/template/metadata/annotations");
    annotations.is_some_and(|annotations| [PLAN, PLAN_MEMORY].iter().any(|key| annotations.get(key).is_some()))
}

pub(crate) fn is_unfolded(object: &Value) -> bool {
    json::at(object, NOTE).is_some()
}

/// Returns a workload as its Pods run: with the values of its plan in the Pod template, and in the mark.
pub(crate) fn unfolded(object: &Arc<Value>) -> Arc<Value> {
    if has_plan(object) { Arc::new(unfold(Value::clone(object))) } else { Arc::clone(object) }
}

/// Returns an unfolded workload as it is stored, and any other as it is.
pub(crate) fn folded(object: &Arc<Value>) -> Arc<Value> {
    fold_as(object, object, object).map_or_else(|| Arc::clone(object), Arc::new)
}

/// Returns an unfolded workload as its user wrote it, and any other as it is.
pub(crate) fn as_written(object: &Arc<Value>) -> Arc<Value> {
    if !is_unfolded(object) {
        return Arc::clone(object);
    }
    let mut written = without_owned(object, object);
    Mark::remove(&mut written);
    Arc::new(written)
}

/// Returns a workload with the annotations of another's plan.
pub(crate) fn with_plan_of(mut object: Value, other: &Value) -> Value {
    put_annotations(&mut object, read_annotations(other));
    object
}

pub(crate) fn without_plan(object: &Value) -> Value {
    let mut object = object.clone();
    remove_annotations(&mut object);
    object
}

/// Returns an unfolded workload as one that holds its values itself.
pub(crate) fn without_note(mut object: Value) -> Value {
    edit::remove(&mut object, &Pointer::new(NOTE));
    object
}

/// Moves the owned values of a workload into a plan; `None` if its Pods would not get them all. `sent` is the object of
/// the request.
pub(crate) fn fold(mutated: &Value, sent: &Value) -> Option<Value> {
    let owned = still_owned(mutated);
    let mut folded = without_owned(mutated, sent);
    if owned.entries.is_empty() {
        return Some(folded);
    }
    let plan = make_plan(&owned, &folded, mutated)?;
    let mut annotations = Map::from_iter([(PLAN.to_owned(), plan.to_annotation())]);
    annotations.extend(describe_memory(&plan, &folded).map(|lines| (PLAN_MEMORY.to_owned(), lines)));
    put_annotations(&mut folded, annotations);
    let again = unfold(folded.clone());
    owned.entries.keys().all(|key| holds(&again, &owned, key)).then_some(folded)
}

/// Folds a workload into the very annotations that `before` was unfolded from, whichever version wrote them; `None` unless
/// both have the same Pod template and own the same parts of it.
pub(crate) fn fold_as(mutated: &Value, sent: &Value, before: &Value) -> Option<Value> {
    let annotations = json::at(before, NOTE)?.as_object()?;
    if !same_template(mutated, before) {
        return None;
    }
    let mut folded = without_owned(mutated, sent);
    if !same_template(&folded, &without_owned(before, sent)) {
        return None;
    }
    put_annotations(&mut folded, annotations.clone());
    Some(folded)
}

fn unfold(mut object: Value) -> Value {
    let (plan, stored) = (Plan::of(&object), Mark::of(&object));
    let annotations = read_annotations(&object);
    remove_annotations(&mut object);
    // Beside a plan, all of the template is the user's.
    let mut mark = stored.clone();
    for (key, entry) in still_owned(&object).entries {
        mark.entries.remove(&key);
        if entry.is_directive() || key.is_amount() {
            mark.entries.insert(key, Entry::awaited());
        }
    }
    // The plan has the last word: a rollback that Plimsoll missed brings an older plan, but not the older mark.
    for (key, entry) in plan.map(|plan| apply(&mut object, &plan)).unwrap_or_default().entries {
        let marked = stored.entries.get(&key).filter(|marked| marked.set == entry.set && marked.via == entry.via);
        mark.entries.insert(key, marked.cloned().unwrap_or(entry));
    }
    if mark != stored {
        mark.write(&mut object);
    }
    // An object whose metadata is not an object can't be stored anyway.
    let _ = edit::set(&mut object, &Pointer::new(NOTE), Value::Object(annotations));
    object
}

fn make_plan(owned: &Mark, bare: &Value, mutated: &Value) -> Option<Plan> {
    let mut by_container: BTreeMap<&str, BTreeMap<String, Entry>> = BTreeMap::new();
    for (key, entry) in &owned.entries {
        let mut entry = if probe_word::is_path(&key.path) { probe_word::conceal(entry)? } else { entry.clone() };
        if entry.is_directive() {
            entry.was.take_if(|was| !was.is_array()); // The user's part of a variable.
        }
        by_container.entry(&key.container).or_default().insert(key.path.clone(), entry);
    }
    let mut containers = BTreeMap::new();
    for (name, values) in by_container {
        let image = image_name(bare, name)?.to_owned();
        let mut container = ContainerPlan { image, limit: read_limit(mutated, name), start: String::new(), values };
        container.start = start_digest(bare, name, &container.directives(name))?;
        containers.insert(name.to_owned(), container);
    }
    Some(Plan::new(containers))
}

/// Returns a workload with the Pod template as its user wrote it, spelled as in `sent` if that has the same.
fn without_owned(unfolded: &Value, sent: &Value) -> Value {
    let (mut object, owned) = (without_note(unfolded.clone()), still_owned(unfolded));
    take_out(&mut object, &owned, &owned);
    for key in owned.entries.keys() {
        let Some(container) = container_path::container(&object, &key.container) else { continue };
        for at in ["resources/requests", "resources/limits"].map(|path| container.join(path)) {
            if at.find(&object).and_then(Value::as_object).is_some_and(Map::is_empty) {
                edit::remove(&mut object, &at);
            }
        }
    }
    let mut written = without_plan(sent);
    if same_template(&object, &written)
        && let (Some(template), Some(written)) = (object.pointer_mut(TEMPLATE), written.pointer_mut(TEMPLATE))
    {
        *template = written.take();
    }
    object
}

fn is_of_plan(key: &str) -> bool {
    key.strip_prefix(PLAN).is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
}

fn read_annotations(object: &Value) -> Map<String, Value> {
    let annotations = annotations_at(object).find(object).and_then(Value::as_object).into_iter().flatten();
    annotations.filter(|(key, _)| is_of_plan(key)).map(|(key, value)| (key.clone(), value.clone())).collect()
}

fn remove_annotations(object: &mut Value) {
    let at = annotations_at(object);
    for key in read_annotations(object).keys() {
        edit::remove(object, &at.key(key));
    }
}

fn put_annotations(object: &mut Value, annotations: Map<String, Value>) {
    let at = annotations_at(object);
    for (key, value) in annotations {
        // A template whose metadata is not an object can't be stored anyway.
        let _ = edit::set(object, &at.key(key), value);
    }
}
