//! Chooses where in the user's Kustomize files to write a changed value of a rendered object.
//!
//! The value goes into the patch or base that sets it now. A value that depends on the memory limit is never written
//! into a layer below the patch that sets the limit.

use serde_json::Value;

use super::difference::{FieldDifference, PathKey, read_item_name};
use super::locks::OverlayFileLocks;
use crate::kubernetes::{Pointer, scalar_to_string, text_at};
use crate::manifests::{FragmentKind, OverlayFragment, OverlayFragments, YamlAddress};

/// A value to write, with its address in a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct FileWrite {
    pub(super) address: YamlAddress,
    pub(super) value: Value,
}

/// The location and the current value of a field within one Kustomize base or patch.
struct ValueInSource<'a> {
    keys: Vec<String>,
    /// The value in the base or patch; `Value::Null` if the field is not set there.
    written: &'a Value,
}

/// Returns the edit of an existing base or patch that makes a change; `None` if the change needs a new patch. `object`
/// is the rendered object before the change.
pub(super) fn find_in_place_write(
    pieces: &OverlayFragments,
    locks: &OverlayFileLocks,
    object: &Value,
    difference: &FieldDifference,
) -> Option<FileWrite> {
    let is_editable = |write: &FileWrite| locks.explain_why_file_is_locked(&write.address).is_none();
    // If the file that sets the value must not be edited, an existing patch of the object can take the value instead.
    let mut fallback = None;
    for piece in pieces.list_patches_and_base_of(object) {
        if let Some(write) = edit_json_patch_for_list_item(piece, difference) {
            return Some(write).filter(is_editable);
        }
        let reached = resolve_path_in_source(piece, &difference.path);
        let must_write_here = match &reached {
            Some(reached) if !reached.written.is_null() || piece.kind != FragmentKind::MergePatch => true,
            _ => {
                piece.kind == FragmentKind::Resource
                    || difference.may_depend_on_memory_limit() && patch_sets_memory_limit(piece, difference)
            }
        };
        let write = reached.as_ref().and_then(|ValueInSource { keys, written }| {
            let value = apply_change_to_written_value(written, &difference.old, &difference.new);
            let write = value.map(|value| FileWrite { address: piece.address.join_keys(keys), value });
            write.or_else(|| edit_flux_variable(pieces, written, difference))
        });
        match write {
            Some(write) if must_write_here => return Some(write).filter(is_editable).or(fallback),
            None if must_write_here => return None,
            write => fallback = write.filter(is_editable).or(fallback),
        }
    }
    let file = difference.old.as_str().and_then(|text| pieces.find_config_map_file(text));
    let write = file.map(|piece| FileWrite { address: piece.address.clone(), value: difference.new.clone() });
    write.filter(is_editable).or(fallback)
}

/// Resolves a path of the rendered object in a base or patch; `None` if that lacks the list item, or patches another
/// path.
fn resolve_path_in_source<'a>(piece: &'a OverlayFragment, path: &[PathKey]) -> Option<ValueInSource<'a>> {
    let (mut keys, mut written, mut rest) = (Vec::new(), &*piece.value, path);
    if piece.kind == FragmentKind::JsonPatchOperation {
        let operation_path: Vec<String> = read_json_patch_path(piece)?;
        let (start, end) = path.split_at_checked(operation_path.len())?;
        if !start.iter().map(PathKey::to_pointer_segment).eq(operation_path) {
            return None;
        }
        (keys, written, rest) = (vec!["value".to_owned()], &written["value"], end);
    }
    for step in rest {
        let (key, below) = match step {
            PathKey::Key(key) => (key.clone(), &written[key]),
            PathKey::Item { name, .. } => {
                let (index, item) =
                    written.as_array()?.iter().enumerate().find(|(_, item)| read_item_name(item) == name)?;
                (index.to_string(), item)
            }
        };
        keys.push(key);
        written = below;
    }
    Some(ValueInSource { keys, written })
}

/// Returns the path segments of a JSON Patch `add` or `replace` operation; `None` for other operations.
fn read_json_patch_path(operation: &OverlayFragment) -> Option<Vec<String>> {
    let writes = matches!(text_at(&operation.value, "/op"), "add" | "replace");
    writes.then(|| Pointer::new(text_at(&operation.value, "/path")).segments().collect())
}

/// Returns the edit of a JSON Patch operation, if exactly one list item changes and that operation writes the item.
fn edit_json_patch_for_list_item(piece: &OverlayFragment, difference: &FieldDifference) -> Option<FileWrite> {
    let (old, new) = (difference.old.as_array()?, difference.new.as_array()?);
    let mut changed = old.iter().zip(new).filter(|(old, new)| old != new);
    let (item, value) = changed.next().filter(|_| changed.next().is_none() && old.len() == new.len())?;
    let path = read_json_patch_path(piece)?;
    let is_in_list = difference.path.iter().map(PathKey::to_pointer_segment).eq(path.split_last()?.1.iter().cloned());
    (is_in_list && piece.value["value"] == *item)
        .then(|| FileWrite { address: piece.address.join_keys(&["value"]), value: value.clone() })
}

/// Returns true if a patch sets the memory limit of the changed container, or of any container if the change is outside
/// all containers.
fn patch_sets_memory_limit(piece: &OverlayFragment, difference: &FieldDifference) -> bool {
    let is_in_container =
        difference.path.windows(2).position(|pair| pair.first().is_some_and(|key| key.is_key_named("containers")));
    let scope = is_in_container.and_then(|at| difference.path.get(..at + 2)).unwrap_or_default();
    if piece.kind != FragmentKind::JsonPatchOperation {
        return resolve_path_in_source(piece, scope).is_some_and(|reached| contains_memory_limit(reached.written));
    }
    let Some(path) = read_json_patch_path(piece) else { return false };
    let nested = path.iter().rev().fold(piece.value["value"].clone(), |value, key| serde_json::json!({key: value}));
    scope.iter().zip(&path).all(|(step, key)| step.to_pointer_segment() == *key) && contains_memory_limit(&nested)
}

fn contains_memory_limit(value: &Value) -> bool {
    match value {
        Value::Object(fields) => !value["limits"]["memory"].is_null() || fields.values().any(contains_memory_limit),
        Value::Array(items) => items.iter().any(contains_memory_limit),
        _ => false,
    }
}

/// Applies the change from the rendered `old` to `new` to the value as `written` in the file. The parts that Kustomize
/// or Flux substitute are preserved.
fn apply_change_to_written_value(written: &Value, old: &Value, new: &Value) -> Option<Value> {
    match (written, old, new) {
        (_, _, Value::Null) => None,
        _ if written == old => Some(new.clone()),
        // To override a list or a text, a patch would have to repeat it.
        (Value::Null, _, Value::Number(_)) => Some(new.clone()),
        (Value::Null, _, Value::String(text)) if !text.contains(char::is_whitespace) => Some(new.clone()),
        (Value::String(written), Value::String(old), Value::String(new)) => {
            apply_change_to_text_with_variables(written, old, new).map(Value::from)
        }
        (Value::Array(written), Value::Array(old), Value::Array(new)) if written.len() == old.len() => {
            let mut items = Vec::with_capacity(new.len());
            for ((written, old), new) in written.iter().zip(old).zip(new) {
                items.push(if old == new {
                    written.clone()
                } else {
                    apply_change_to_written_value(written, old, new)?
                });
            }
            items.extend(new.get(old.len()..)?.iter().cloned());
            Some(items.into())
        }
        _ => None,
    }
}

/// Applies a change to a script or configuration that contains variables; `None` if a variable comes after the change.
fn apply_change_to_text_with_variables(written: &str, old: &str, new: &str) -> Option<String> {
    let shared: usize =
        old.chars().zip(new.chars()).take_while(|(old, new)| old == new).map(|(old, _)| old.len_utf8()).sum();
    let start = written.strip_suffix(old.get(shared..)?).filter(|_| old.trim().contains(char::is_whitespace))?;
    Some(format!("{start}{}", new.get(shared..)?))
}

/// Returns the edit of the Flux substitution variable, if `written` consists only of a `${…}` reference to it.
fn edit_flux_variable(pieces: &OverlayFragments, written: &Value, difference: &FieldDifference) -> Option<FileWrite> {
    let name = written.as_str()?.strip_prefix("${")?.strip_suffix('}')?.split([':', '=']).next()?;
    let variables = pieces.find_flux_variables()?;
    let is_source =
        variables.value.get(name).is_some_and(|value| scalar_to_string(value) == scalar_to_string(&difference.old));
    let value = Value::from(scalar_to_string(&difference.new));
    is_source.then(|| FileWrite { address: variables.address.join_keys(&[name]), value })
}
