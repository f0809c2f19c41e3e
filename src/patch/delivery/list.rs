//! Inserts items into the lists of a container or Pod, such as `env` and `volumes`.

use serde_json::{Value, json};

use crate::kubernetes::Pointer;
use crate::patch::edit::{self, TreeError};

/// Inserts `value` into a list at `index`, or at the end if the list is shorter. Creates the list if it is missing.
pub(crate) fn insert_into_list(
    object: &mut Value,
    list: &Pointer,
    index: usize,
    value: Value,
) -> Result<(), TreeError> {
    match object.pointer_mut(list.as_str()).and_then(Value::as_array_mut) {
        Some(items) => {
            items.insert(index.min(items.len()), value);
            Ok(())
        }
        None => edit::set(object, list, json!([value])).map(drop),
    }
}
