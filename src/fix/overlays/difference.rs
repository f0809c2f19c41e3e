//! Lists the differences between two versions of an object. List items are identified by name, as in a strategic merge
//! patch.

use serde_json::Value;

use crate::kubernetes::Pointer;

/// The lists whose items Kustomize merges by `name`.
const NAMED_LISTS: [&str; 4] = ["containers", "initContainers", "env", "volumes"];
/// The fields whose fixes are the same under any memory limit.
const LIMIT_INDEPENDENT_FIELDS: [&str; 5] = ["livenessProbe", "readinessProbe", "cpu", "affinity", "replicas"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum PathKey {
    Key(String),
    Item { name: String, index: usize },
}

#[derive(Debug, Clone)]
pub(super) struct FieldDifference {
    pub(super) path: Vec<PathKey>,
    /// The old value; `Value::Null` if there was none.
    pub(super) old: Value,
    /// The new value; `Value::Null` if the field is removed.
    pub(super) new: Value,
}

impl PathKey {
    pub(super) fn to_pointer_segment(&self) -> String {
        match self {
            Self::Key(key) => key.clone(),
            Self::Item { index, .. } => index.to_string(),
        }
    }

    pub(super) fn is_key_named(&self, name: &str) -> bool {
        matches!(self, Self::Key(key) if key == name)
    }
}

impl FieldDifference {
    pub(super) fn to_json_pointer(&self) -> Pointer {
        to_pointer(&self.path)
    }

    pub(super) fn may_depend_on_memory_limit(&self) -> bool {
        !self.path.iter().any(|step| LIMIT_INDEPENDENT_FIELDS.iter().any(|field| step.is_key_named(field)))
    }

    /// Returns the items that are appended to a non-empty list; `None` for any other change.
    pub(super) fn appended_list_items(&self) -> Option<&[Value]> {
        let old = self.old.as_array().filter(|old| !old.is_empty())?;
        self.new.as_array()?.strip_prefix(old.as_slice())
    }

    /// Returns true if a patch for this difference must repeat a whole string or list, and so overrides later changes
    /// to it in the base.
    pub(super) fn needs_patch_repeating_whole_value(&self) -> bool {
        match &self.old {
            Value::String(text) => text.trim().contains(char::is_whitespace),
            Value::Array(items) => !items.is_empty() && self.appended_list_items().is_none(),
            _ => false,
        }
    }

    /// Splits a newly added `resources` map into one difference per value, since overlays may agree on only some of the
    /// values.
    pub(super) fn split_new_resources_into_leaves(self) -> Vec<Self> {
        let is_new = self.old.is_null() && self.path.iter().any(|step| step.is_key_named("resources"));
        let Some(members) = self.new.as_object().filter(|_| is_new) else { return vec![self] };
        let mut parts = Vec::new();
        for (key, new) in members {
            let path = [self.path.as_slice(), &[PathKey::Key(key.clone())]].concat();
            parts.extend(Self { path, old: Value::Null, new: new.clone() }.split_new_resources_into_leaves());
        }
        parts
    }
}

pub(super) fn to_pointer(path: &[PathKey]) -> Pointer {
    path.iter().fold(Pointer::root(), |at, step| at.key(step.to_pointer_segment()))
}

/// Returns true if one path is a prefix of the other, ignoring list indices.
pub(super) fn paths_overlap_ignoring_indices(first: &Pointer, second: &Pointer) -> bool {
    let is_field = |key: &String| key.parse::<usize>().is_err();
    first.segments().filter(is_field).zip(second.segments().filter(is_field)).all(|(first, second)| first == second)
}

pub(super) fn list_field_differences(old: &Value, new: &Value) -> Vec<FieldDifference> {
    let mut differences = Vec::new();
    collect_differences(&mut differences, &mut Vec::new(), old, new);
    differences
}

fn collect_differences(differences: &mut Vec<FieldDifference>, path: &mut Vec<PathKey>, old: &Value, new: &Value) {
    if old == new {
        return;
    }
    let is_named = path.last().is_some_and(|last| NAMED_LISTS.iter().any(|list| last.is_key_named(list)));
    let steps: Vec<(PathKey, &Value, &Value)> = match (old, new) {
        (Value::Object(old_fields), Value::Object(new_fields)) => {
            let keys = new_fields.keys().chain(old_fields.keys().filter(|key| !new_fields.contains_key(*key)));
            keys.map(|key| (PathKey::Key(key.clone()), &old[key], &new[key])).collect()
        }
        (Value::Array(old), Value::Array(new))
            if is_named && old.iter().map(read_item_name).eq(new.iter().map(read_item_name)) =>
        {
            let pairs = old.iter().zip(new).enumerate();
            pairs
                .map(|(index, (old, new))| (PathKey::Item { name: read_item_name(old).to_owned(), index }, old, new))
                .collect()
        }
        _ => return differences.push(FieldDifference { path: path.clone(), old: old.clone(), new: new.clone() }),
    };
    for (step, old, new) in steps {
        path.push(step);
        collect_differences(differences, path, old, new);
        path.pop();
    }
}

pub(super) fn read_item_name(item: &Value) -> &str {
    item["name"].as_str().unwrap_or_default()
}
