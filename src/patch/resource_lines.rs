//! Extracts the owned values of an operator's custom resource, so that the user can copy them into the manifest.

use serde_json::{Value, json};

use super::edit;
use super::resource::{FieldMark, ResourceDraft, mark_key_for_field};
use crate::kubernetes::{ObjectRef, scalar_to_string};
use crate::operators::{ResourceField, find_operator_of_resource};
use crate::redis::{Passwords, may_hold_password, probe_argument_may_hold_password};

/// Returns a partial manifest with the resource's `apiVersion`, `kind`, name and owned fields; `None` if no value is
/// owned, or if the object is not an operator's resource. Lists in which the user may have written a password are
/// omitted.
pub(crate) fn extract_owned_resource_fields(resource: &Value) -> Option<Value> {
    let owned = FieldMark::read(resource).owned;
    let original = read_resource_without_owned_values(resource).filter(|_| !owned.is_empty())?;
    let metadata = json!({"name": resource["metadata"]["name"]});
    let mut lines = json!({"apiVersion": resource["apiVersion"], "kind": resource["kind"], "metadata": metadata});
    for (field, entry) in owned.iter().filter(|(field, _)| !may_contain_password(field, &original)) {
        // A list is copied whole, because a different order of the words in `command` would restart the Pods.
        match field.directive_list_pointer().and_then(|at| Some((at.find(resource)?.clone(), at))) {
            Some((list, at)) => drop(edit::set(&mut lines, &at, list).ok()?),
            None => drop(field.try_set_value(&mut lines, &entry.set)),
        }
    }
    Some(lines)
}

/// An owned value that is not printed, because the list that contains it may also contain a password.
pub(crate) struct OmittedValue {
    pub(crate) name: String,
    /// The instruction for adding the value to the manifest by hand.
    pub(crate) advice: String,
}

/// Lists the owned values that [`extract_owned_resource_fields`] omits because their lists may contain a password.
pub(crate) fn list_values_omitted_for_passwords(resource: &Value) -> Vec<OmittedValue> {
    let Some(original) = read_resource_without_owned_values(resource) else { return Vec::new() };
    let mut omitted_values = Vec::new();
    let owned = FieldMark::read(resource).owned;
    let mut sensitive_fields: Vec<_> =
        owned.iter().filter(|(field, _)| may_contain_password(field, &original)).collect();
    sensitive_fields.sort_by_cached_key(|(field, _)| {
        find_last_option_offset(
            field.directive_list_pointer()?.find(resource)?,
            field.directive_name_or_path_in_block(),
        )
    });
    for (field, entry) in sensitive_fields {
        if field.directive_list_pointer().is_none() {
            let name = field.display_path();
            let advice = format!("copy {name} from the cluster by hand: it may hold a password, so it is not shown");
            omitted_values.push(OmittedValue { name, advice });
            continue;
        }
        let dashes = if field.is_applied_without_restart() { "" } else { "--" };
        let words = format!("{dashes}{} {}", field.directive_name_or_path_in_block(), scalar_to_string(&entry.set));
        let advice = format!(
            "append `{words}` to {} by hand: the list may hold a password, so it is not shown",
            field.display_path()
        );
        omitted_values.push(OmittedValue { name: field.directive_name_or_path_in_block().to_owned(), advice });
    }
    omitted_values
}

/// Returns the text offset of the last `--<name>` among a container's `words`. Callers sort options by this offset,
/// because appending the options in a different order would restart the Pods.
pub(crate) fn find_last_option_offset(words: &Value, directive_name: &str) -> Option<usize> {
    words.to_string().replace("\",\"", " ").rfind(&format!("--{directive_name} "))
}

/// Returns an operator's resource without its owned values; `None` if the object is not an operator's resource.
fn read_resource_without_owned_values(resource: &Value) -> Option<Value> {
    Some(
        ResourceDraft::new(find_operator_of_resource(&ObjectRef::of(resource))?, resource.clone())
            .with_entries_reverted(&FieldMark::read(resource).owned)
            .object,
    )
}

fn may_contain_password(field: &ResourceField, users_resource: &Value) -> bool {
    if mark_key_for_field(field).is_probe_argument() {
        let argument = field.read_effective_value(users_resource).unwrap_or_default();
        return argument.as_str().is_some_and(probe_argument_may_hold_password);
    }
    let list = field.directive_list_pointer().and_then(|at| at.find(users_resource));
    list.is_some_and(|list| may_hold_password(&Passwords::default(), list))
}
