//! Sets and removes values in a JSON tree by pointer, and creates missing parent objects.

use serde_json::{Map, Value};

use crate::kubernetes::Pointer;

/// The error for a JSON pointer at which no value can be written.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{at}` can't be written: {why}")]
pub(crate) struct TreeError {
    at: Pointer,
    why: &'static str,
}

pub(crate) fn unwritable_path_error(at: &Pointer, why: &'static str) -> TreeError {
    TreeError { at: at.clone(), why }
}

/// Sets `value` at the pointer `at`, creates missing parent objects, and returns the previous value. A null parent
/// counts as unset, as in Kubernetes. Lists are never created; the segment `-` appends to an existing list.
///
/// # Errors
/// Fails if a parent is neither an object nor a list, or if a list has no such index. `tree` is then unchanged, because
/// no step can fail after the first parent object has been created.
pub(crate) fn set(tree: &mut Value, at: &Pointer, value: Value) -> Result<Option<Value>, TreeError> {
    let mut current = tree;
    let segments: Vec<String> = at.segments().collect();
    let Some((last, parents)) = segments.split_last() else {
        return Ok(Some(std::mem::replace(current, value)));
    };
    for segment in parents {
        current = match current {
            Value::Array(list) => parse_index(segment)
                .and_then(|index| list.get_mut(index))
                .ok_or_else(|| unwritable_path_error(at, "no such index"))?,
            other => ensure_object(other, at)?.entry(segment.as_str()).or_insert(Value::Null),
        };
    }
    match current {
        Value::Array(list) if last == "-" => {
            list.push(value);
            Ok(None)
        }
        Value::Array(list) => {
            let item = parse_index(last)
                .and_then(|index| list.get_mut(index))
                .ok_or_else(|| unwritable_path_error(at, "no such index"))?;
            Ok(Some(std::mem::replace(item, value)))
        }
        other => Ok(ensure_object(other, at)?.insert(last.clone(), value).filter(|before| !before.is_null())),
    }
}

/// Sets `value` as [`set`] does, and returns true if the value at `at` changed.
///
/// # Errors
/// Fails in the same cases as [`set`].
pub(crate) fn set_and_detect_change(tree: &mut Value, at: &Pointer, value: Value) -> Result<bool, TreeError> {
    let is_unchanged = at.find(tree).is_some_and(|before| *before == value);
    set(tree, at, value).map(|_| !is_unchanged)
}

/// Removes and returns the value at the pointer `at`; `None` if there is no such value.
pub(crate) fn remove(tree: &mut Value, at: &Pointer) -> Option<Value> {
    let parent = tree.pointer_mut(at.parent()?.as_str())?;
    let last = at.segments().last()?;
    match parent {
        Value::Object(map) => map.shift_remove(&last),
        Value::Array(list) => parse_index(&last).filter(|index| *index < list.len()).map(|index| list.remove(index)),
        _ => None,
    }
}

fn ensure_object<'a>(value: &'a mut Value, at: &Pointer) -> Result<&'a mut Map<String, Value>, TreeError> {
    if value.is_null() {
        *value = Value::Object(Map::new());
    }
    value.as_object_mut().ok_or_else(|| unwritable_path_error(at, "a parent field is not an object"))
}

/// Parses a list index as RFC 6901 defines it: digits without a leading zero.
fn parse_index(segment: &str) -> Option<usize> {
    let is_valid = segment == "0" || (!segment.starts_with('0') && segment.bytes().all(|byte| byte.is_ascii_digit()));
    is_valid.then(|| segment.parse().ok()).flatten()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn creates_parents_and_returns_the_previous_value() {
        let mut tree = json!({"containers": [{"resources": null}]});
        let at = Pointer::new("/containers/0/resources/limits/memory");
        assert_eq!(set(&mut tree, &at, json!("1Gi")), Ok(None));
        assert_eq!(set(&mut tree, &at, json!("2Gi")), Ok(Some(json!("1Gi"))));
        assert_eq!(tree, json!({"containers": [{"resources": {"limits": {"memory": "2Gi"}}}]}));
    }

    #[test]
    fn refuses_pointers_that_cannot_be_written() {
        let mut tree = json!({"containers": [], "name": "x"});
        for invalid_path in ["/containers/0/name", "/containers/00", "/name/x", "/containers/x"] {
            assert!(set(&mut tree, &Pointer::new(invalid_path), json!(1)).is_err(), "{invalid_path}");
        }
        assert_eq!(remove(&mut tree, &Pointer::new("/containers/3")), None);
        assert_eq!(remove(&mut tree, &Pointer::root()), None);
    }
}
