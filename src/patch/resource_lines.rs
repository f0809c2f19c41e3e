//! The owned values of an operator's resource as lines for its manifest.

use serde_json::{Value, json};

use super::edit;
use super::resource::{Draft, Marked};
use crate::kubernetes::{ObjectRef, plain};
use crate::operators::{Field, operator_of};
use crate::redis::holds_no_secret;

/// Returns the owned fields with version, kind and name; `None` if nothing is owned, and for any other object. Lists in which
/// the user may have written a password are left out.
pub(crate) fn extract_resource_lines(resource: &Value) -> Option<Value> {
    let owned = Marked::of(resource).owned;
    let original = read_original(resource).filter(|_| !owned.is_empty())?;
    let metadata = json!({"name": resource["metadata"]["name"]});
    let mut lines = json!({"apiVersion": resource["apiVersion"], "kind": resource["kind"], "metadata": metadata});
    for (field, entry) in owned.iter().filter(|(field, _)| !may_hold_password(field, &original)) {
        // A list is copied whole: another order of `command` would restart the Pods.
        match field.list().and_then(|at| Some((at.find(resource)?.clone(), at))) {
            Some((list, at)) => drop(edit::set(&mut lines, &at, list).ok()?),
            None => drop(field.set(&mut lines, &entry.set)),
        }
    }
    Some(lines)
}

/// An owned value that is not printed, because a password may stand beside it.
pub(crate) struct LeftOut {
    pub(crate) name: String,
    /// The way to write it by hand.
    pub(crate) advice: String,
}

/// Lists the values that [`extract_resource_lines`] leaves out.
pub(crate) fn list_left_out(resource: &Value) -> Vec<LeftOut> {
    let Some(original) = read_original(resource) else { return Vec::new() };
    let mut described = Vec::new();
    let owned = Marked::of(resource).owned;
    let mut shared: Vec<_> = owned.iter().filter(|(field, _)| may_hold_password(field, &original)).collect();
    shared.sort_by_cached_key(|(field, _)| find_option(field.list()?.find(resource)?, field.name()));
    for (field, entry) in shared {
        let dashes = if field.is_live() { "" } else { "--" };
        let words = format!("{dashes}{} {}", field.name(), plain(&entry.set));
        let advice =
            format!("append `{words}` to {} by hand: the list may hold a password, so it is not shown", field.path());
        described.push(LeftOut { name: field.name().to_owned(), advice });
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

fn may_hold_password(field: &Field, original: &Value) -> bool {
    field.list().is_some_and(|at| at.find(original).is_some_and(|list| !holds_no_secret(list)))
}
