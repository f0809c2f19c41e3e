//! Chooses where in the user's Kustomize files to write a changed value of a rendered object.
//!
//! The value goes into the patch or base that sets it now. A value that depends on the memory limit is never written
//! into a layer below the patch that sets the limit.

use serde_json::Value;

use super::difference::{Difference, PathKey, name_of};
use super::locks::Locks;
use crate::kubernetes::{Pointer, scalar_to_string, text_at};
use crate::manifests::{Address, Form, Piece, Pieces};

/// A value to write, with its address in a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Write {
    pub(super) address: Address,
    pub(super) value: Value,
}

/// The location and the current value of a field within one Kustomize base or patch.
struct Reached<'a> {
    keys: Vec<String>,
    /// The value in the base or patch; `Value::Null` if the field is not set there.
    written: &'a Value,
}

/// Returns the edit of an existing base or patch that makes a change; `None` if the change needs a new patch. `object`
/// is the rendered object before the change.
pub(super) fn find_place(pieces: &Pieces, locks: &Locks, object: &Value, difference: &Difference) -> Option<Write> {
    let is_editable = |write: &Write| locks.explain(&write.address).is_none();
    // If the file that sets the value must not be edited, an existing patch of the object can take the value instead.
    let mut fallback = None;
    for piece in pieces.list_sources(object) {
        if let Some(write) = write_item(piece, difference) {
            return Some(write).filter(is_editable);
        }
        let reached = reach(piece, &difference.path);
        let must_write_here = match &reached {
            Some(reached) if !reached.written.is_null() || piece.form != Form::MergePatch => true,
            _ => piece.form == Form::Resource || difference.may_depend_on_limit() && sets_limit(piece, difference),
        };
        let write = reached.as_ref().and_then(|Reached { keys, written }| {
            let value = transfer(written, &difference.old, &difference.new);
            let write = value.map(|value| Write { address: piece.address.below(keys), value });
            write.or_else(|| write_variable(pieces, written, difference))
        });
        match write {
            Some(write) if must_write_here => return Some(write).filter(is_editable).or(fallback),
            None if must_write_here => return None,
            write => fallback = write.filter(is_editable).or(fallback),
        }
    }
    let mut texts = pieces.of_form(Form::Text).filter(|piece| *piece.value == difference.old);
    let write = texts.next().map(|piece| Write { address: piece.address.clone(), value: difference.new.clone() });
    write.filter(is_editable).or(fallback)
}

/// Resolves a path of the rendered object in a base or patch; `None` if that lacks the list item, or patches another
/// path.
fn reach<'a>(piece: &'a Piece, path: &[PathKey]) -> Option<Reached<'a>> {
    let (mut keys, mut written, mut rest) = (Vec::new(), &*piece.value, path);
    if piece.form == Form::Operation {
        let operation_path: Vec<String> = read_path(piece)?;
        let (start, end) = path.split_at_checked(operation_path.len())?;
        if !start.iter().map(PathKey::key).eq(operation_path) {
            return None;
        }
        (keys, written, rest) = (vec!["value".to_owned()], &written["value"], end);
    }
    for step in rest {
        let (key, below) = match step {
            PathKey::Key(key) => (key.clone(), &written[key]),
            PathKey::Item { name, .. } => {
                let (index, item) = written.as_array()?.iter().enumerate().find(|(_, item)| name_of(item) == name)?;
                (index.to_string(), item)
            }
        };
        keys.push(key);
        written = below;
    }
    Some(Reached { keys, written })
}

/// Returns the path segments of a JSON Patch `add` or `replace` operation; `None` for other operations.
fn read_path(operation: &Piece) -> Option<Vec<String>> {
    let writes = matches!(text_at(&operation.value, "/op"), "add" | "replace");
    writes.then(|| Pointer::new(text_at(&operation.value, "/path")).segments().collect())
}

/// Returns the edit of a JSON Patch operation, if exactly one list item changes and that operation writes the item.
fn write_item(piece: &Piece, difference: &Difference) -> Option<Write> {
    let (old, new) = (difference.old.as_array()?, difference.new.as_array()?);
    let mut changed = old.iter().zip(new).filter(|(old, new)| old != new);
    let (item, value) = changed.next().filter(|_| changed.next().is_none() && old.len() == new.len())?;
    let path = read_path(piece)?;
    let is_in_list = difference.path.iter().map(PathKey::key).eq(path.split_last()?.1.iter().cloned());
    (is_in_list && piece.value["value"] == *item)
        .then(|| Write { address: piece.address.below(&["value"]), value: value.clone() })
}

/// Returns true if a patch sets the memory limit of the changed container, or of any container if the change is outside
/// all containers.
fn sets_limit(piece: &Piece, difference: &Difference) -> bool {
    let is_in_container =
        difference.path.windows(2).position(|pair| pair.first().is_some_and(|key| key.is("containers")));
    let scope = is_in_container.and_then(|at| difference.path.get(..at + 2)).unwrap_or_default();
    if piece.form != Form::Operation {
        return reach(piece, scope).is_some_and(|reached| has_limit(reached.written));
    }
    let Some(path) = read_path(piece) else { return false };
    let nested = path.iter().rev().fold(piece.value["value"].clone(), |value, key| serde_json::json!({key: value}));
    scope.iter().zip(&path).all(|(step, key)| step.key() == *key) && has_limit(&nested)
}

fn has_limit(value: &Value) -> bool {
    match value {
        Value::Object(fields) => !value["limits"]["memory"].is_null() || fields.values().any(has_limit),
        Value::Array(items) => items.iter().any(has_limit),
        _ => false,
    }
}

/// Applies the change from the rendered `old` to `new` to the value as `written` in the file. The parts that Kustomize
/// or Flux substitute are preserved.
fn transfer(written: &Value, old: &Value, new: &Value) -> Option<Value> {
    match (written, old, new) {
        (_, _, Value::Null) => None,
        _ if written == old => Some(new.clone()),
        // To override a list or a text, a patch would have to repeat it.
        (Value::Null, _, Value::Number(_)) => Some(new.clone()),
        (Value::Null, _, Value::String(text)) if !text.contains(char::is_whitespace) => Some(new.clone()),
        (Value::String(written), Value::String(old), Value::String(new)) => {
            transfer_words(written, old, new).map(Value::from)
        }
        (Value::Array(written), Value::Array(old), Value::Array(new)) if written.len() == old.len() => {
            let mut items = Vec::with_capacity(new.len());
            for ((written, old), new) in written.iter().zip(old).zip(new) {
                items.push(if old == new { written.clone() } else { transfer(written, old, new)? });
            }
            items.extend(new.get(old.len()..)?.iter().cloned());
            Some(items.into())
        }
        _ => None,
    }
}

/// Applies a change to a script or configuration that contains variables; `None` if a variable comes after the change.
fn transfer_words(written: &str, old: &str, new: &str) -> Option<String> {
    let shared: usize =
        old.chars().zip(new.chars()).take_while(|(old, new)| old == new).map(|(old, _)| old.len_utf8()).sum();
    let start = written.strip_suffix(old.get(shared..)?).filter(|_| old.trim().contains(char::is_whitespace))?;
    Some(format!("{start}{}", new.get(shared..)?))
}

/// Returns the edit of the Flux substitution variable, if `written` consists only of a `${…}` reference to it.
fn write_variable(pieces: &Pieces, written: &Value, difference: &Difference) -> Option<Write> {
    let name = written.as_str()?.strip_prefix("${")?.strip_suffix('}')?.split([':', '=']).next()?;
    let variables = pieces.of_form(Form::Variables).next()?;
    let is_source =
        variables.value.get(name).is_some_and(|value| scalar_to_string(value) == scalar_to_string(&difference.old));
    let value = Value::from(scalar_to_string(&difference.new));
    is_source.then(|| Write { address: variables.address.below(&[name]), value })
}
