//! Computes a short JSON patch that turns one JSON value into another.
//!
//! Fixes change a working copy, and the patch is the difference between the received object and that copy. The patch is
//! therefore minimal and in order, and refers only to paths in the received object. Lists keep their common prefix and
//! suffix, so a word appended to `args` is a single `add`.

use json_patch::jsonptr::{PointerBuf, Token};
use json_patch::{AddOperation, PatchOperation, RemoveOperation, ReplaceOperation};
use serde_json::Value;

use crate::kubernetes::json;

/// Returns the operations that turn `from` into `to`. The patch never uses `test`, `move` or `copy`: a failed `test`
/// would make the API server answer with status 500, without naming Plimsoll.
#[must_use]
pub fn diff(from: &Value, to: &Value) -> Vec<PatchOperation> {
    let mut operations = Vec::new();
    diff_values(&mut operations, LazyPointer::Root, from, to);
    operations
}

/// The path from the root to the value being compared. A JSON pointer is built from the path only if the values differ.
#[derive(Clone, Copy)]
enum LazyPointer<'a> {
    Root,
    Key(&'a LazyPointer<'a>, &'a str),
    Index(&'a LazyPointer<'a>, usize),
}

impl LazyPointer<'_> {
    fn build_pointer(&self) -> PointerBuf {
        match self {
            Self::Root => PointerBuf::root(),
            Self::Key(parent, key) => parent.pointer_to_child(*key),
            Self::Index(parent, index) => parent.pointer_to_child(*index),
        }
    }

    fn pointer_to_child<'t>(&self, token: impl Into<Token<'t>>) -> PointerBuf {
        let mut at = self.build_pointer();
        at.push_back(token);
        at
    }
}

fn add_operation(path: PointerBuf, value: &Value) -> PatchOperation {
    PatchOperation::Add(AddOperation { path, value: value.clone() })
}

fn replace_operation(path: PointerBuf, value: &Value) -> PatchOperation {
    PatchOperation::Replace(ReplaceOperation { path, value: value.clone() })
}

fn remove_operation(path: PointerBuf) -> PatchOperation {
    PatchOperation::Remove(RemoveOperation { path })
}

fn diff_values(operations: &mut Vec<PatchOperation>, at: LazyPointer, from: &Value, to: &Value) {
    match (from, to) {
        (Value::Object(before), Value::Object(after)) => {
            let mut kept = 0;
            for (key, value, new_value) in json::pairs(before, after) {
                match new_value {
                    Some(new_value) => {
                        kept += 1;
                        diff_values(operations, LazyPointer::Key(&at, key), value, new_value);
                    }
                    None => operations.push(remove_operation(at.pointer_to_child(key.as_str()))),
                }
            }
            if kept < after.len() {
                for (key, value) in after.iter().filter(|(key, _)| !before.contains_key(*key)) {
                    operations.push(add_operation(at.pointer_to_child(key.as_str()), value));
                }
            }
        }
        (Value::Array(before), Value::Array(after)) => diff_lists(operations, at, before, after),
        _ if from == to => {}
        _ => operations.push(replace_operation(at.build_pointer(), to)),
    }
}

fn diff_lists(operations: &mut Vec<PatchOperation>, at: LazyPointer, before: &[Value], after: &[Value]) {
    let is_same = |(old_item, new_item): &(&Value, &Value)| json::equal(old_item, new_item);
    let prefix_len = before.iter().zip(after).take_while(is_same).count();
    let (rest_before, rest_after) =
        (before.get(prefix_len..).unwrap_or_default(), after.get(prefix_len..).unwrap_or_default());
    let suffix_len = rest_before.iter().rev().zip(rest_after.iter().rev()).take_while(is_same).count();
    let (middle_before, middle_after) = (rest_before.len() - suffix_len, rest_after.len() - suffix_len);
    let common = middle_before.min(middle_after);
    for (offset, (old_item, new_item)) in rest_before.iter().zip(rest_after).take(common).enumerate() {
        diff_values(operations, LazyPointer::Index(&at, prefix_len + offset), old_item, new_item);
    }
    for _ in common..middle_before {
        operations.push(remove_operation(at.pointer_to_child(prefix_len + common)));
    }
    for (offset, value) in rest_after.iter().enumerate().take(middle_after).skip(common) {
        let index = prefix_len + offset;
        let path = if suffix_len == 0 { at.pointer_to_child("-") } else { at.pointer_to_child(index) };
        operations.push(add_operation(path, value));
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    #[test]
    fn each_appended_word_is_one_add_operation() {
        let from = json!({"args": ["a"]});
        let to = json!({"args": ["a", "--maxmemory", "768mb"]});
        let patch = serde_json::to_value(diff(&from, &to)).unwrap();
        assert_eq!(
            patch,
            json!([{"op": "add", "path": "/args/-", "value": "--maxmemory"}, {"op": "add", "path": "/args/-", "value": "768mb"}])
        );
    }

    fn arbitrary_json() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![
            Just(Value::Null),
            any::<bool>().prop_map(Value::from),
            (0..3i64).prop_map(Value::from),
            "[a~/]{0,2}".prop_map(Value::from)
        ];
        leaf.prop_recursive(4, 32, 4, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..5).prop_map(Value::from),
                prop::collection::btree_map("[a-c~/]{1,2}", inner, 0..4).prop_map(|map| map.into_iter().collect()),
            ]
        })
    }

    proptest! {
        #[test]
        fn the_patch_turns_the_source_into_the_target(from in arbitrary_json(), to in arbitrary_json()) {
            let patch = diff(&from, &to);
            let mut patched = from;
            json_patch::patch(&mut patched, &patch).unwrap();
            prop_assert_eq!(&patched, &to);
        }

        #[test]
        fn equal_values_give_an_empty_patch(tree in arbitrary_json()) {
            prop_assert!(diff(&tree, &tree).is_empty());
        }
    }
}
