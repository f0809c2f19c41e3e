//! The owned values of an operator's resource as lines for its manifest.

use serde_json::{Value, json};

use super::edit;
use super::resource::{Draft, Marked};
use crate::kubernetes::{ObjectRef, plain};
use crate::operators::{Field, operator_of};

/// Returns the owned fields with version, kind and name; `None` if nothing is owned, and for any other object. Lists that hold
/// the user's own words too are left out, since a password may be among them.
pub(crate) fn extract_resource_lines(resource: &Value) -> Option<Value> {
    let owned = Marked::of(resource).owned;
    let original = read_original(resource).filter(|_| !owned.is_empty())?;
    let metadata = json!({"name": resource["metadata"]["name"]});
    let mut lines = json!({"apiVersion": resource["apiVersion"], "kind": resource["kind"], "metadata": metadata});
    for (field, entry) in owned.iter().filter(|(field, _)| !is_shared(field, &original)) {
        // A list is copied whole: another order of `command` would restart the Pods.
        match field.list().and_then(|at| Some((at.find(resource)?.clone(), at))) {
            Some((list, at)) => drop(edit::set(&mut lines, &at, list).ok()?),
            None => drop(field.set(&mut lines, &entry.set)),
        }
    }
    Some(lines)
}

/// Says what to add to the lists that [`extract_resource_lines`] leaves out.
pub(crate) fn describe_shared_lists(resource: &Value) -> Vec<String> {
    let Some(original) = read_original(resource) else { return Vec::new() };
    let mut described = Vec::new();
    let owned = Marked::of(resource).owned;
    let mut shared: Vec<_> = owned.iter().filter(|(field, _)| is_shared(field, &original)).collect();
    shared.sort_by_cached_key(|(field, _)| find_option(field.list()?.find(resource)?, field.name()));
    for (field, entry) in shared {
        let dashes = if field.is_live() { "" } else { "--" };
        let words = format!("{dashes}{} {}", field.name(), plain(&entry.set));
        described.push(format!(
            "append `{words}` to {} by hand: the list may hold a password, so it is not shown",
            field.path()
        ));
    }
    described
}

/// Finds the last option of a name among a container's words. Appended in another order, options would restart the Pods.
pub(crate) fn find_option(words: &Value, name: &str) -> Option<usize> {
    words.to_string().replace("\",\"", " ").rfind(&format!("--{name} "))
}

/// Returns the resource as the user wrote it; `None` for any other object.
fn read_original(resource: &Value) -> Option<Value> {
    Some(
        Draft::new(operator_of(&ObjectRef::of(resource))?, resource.clone())
            .without(&Marked::of(resource).owned)
            .object,
    )
}

fn is_shared(field: &Field, original: &Value) -> bool {
    field.list().is_some_and(|at| at.find(original).is_some())
}
