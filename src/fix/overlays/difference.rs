//! Lists the differences between two versions of an object. List items are identified by name, as in a strategic merge
//! patch.

use serde_json::Value;

use crate::kubernetes::Pointer;

/// The lists whose items Kustomize merges by `name`.
const NAMED_LISTS: [&str; 4] = ["containers", "initContainers", "env", "volumes"];
/// The fields whose fixes are the same under any memory limit.
const INDEPENDENT: [&str; 5] = ["livenessProbe", "readinessProbe", "cpu", "affinity", "replicas"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum PathKey {
    Key(String),
    Item { name: String, index: usize },
}

#[derive(Debug, Clone)]
pub(super) struct Difference {
    pub(super) path: Vec<PathKey>,
    /// The old value; `Value::Null` if there was none.
    pub(super) old: Value,
    /// The new value; `Value::Null` if the field is removed.
    pub(super) new: Value,
}

impl PathKey {
    pub(super) fn key(&self) -> String {
        match self {
            Self::Key(key) => key.clone(),
            Self::Item { index, .. } => index.to_string(),
        }
    }

    pub(super) fn is(&self, name: &str) -> bool {
        matches!(self, Self::Key(key) if key == name)
    }
}

impl Difference {
    pub(super) fn pointer(&self) -> Pointer {
        to_pointer(&self.path)
    }

    pub(super) fn may_depend_on_limit(&self) -> bool {
        !self.path.iter().any(|step| INDEPENDENT.iter().any(|field| step.is(field)))
    }

    /// Returns the items that are appended to a non-empty list; `None` for any other change.
    pub(super) fn appended(&self) -> Option<&[Value]> {
        let old = self.old.as_array().filter(|old| !old.is_empty())?;
        self.new.as_array()?.strip_prefix(old.as_slice())
    }

    /// Returns true if a patch for this difference must repeat a whole string or list, and so overrides later changes
    /// to it in the base.
    pub(super) fn repeats_source(&self) -> bool {
        match &self.old {
            Value::String(text) => text.trim().contains(char::is_whitespace),
            Value::Array(items) => !items.is_empty() && self.appended().is_none(),
            _ => false,
        }
    }

    /// Splits a newly added `resources` map into one difference per value, since overlays may agree on only some of the
    /// values.
    pub(super) fn split(self) -> Vec<Self> {
        let is_new = self.old.is_null() && self.path.iter().any(|step| step.is("resources"));
        let Some(members) = self.new.as_object().filter(|_| is_new) else { return vec![self] };
        let mut parts = Vec::new();
        for (key, new) in members {
            let path = [self.path.as_slice(), &[PathKey::Key(key.clone())]].concat();
            parts.extend(Self { path, old: Value::Null, new: new.clone() }.split());
        }
        parts
    }
}

pub(super) fn to_pointer(path: &[PathKey]) -> Pointer {
    path.iter().fold(Pointer::root(), |at, step| at.key(step.key()))
}

/// Returns true if one path is a prefix of the other, ignoring list indices.
pub(super) fn overlaps(first: &Pointer, second: &Pointer) -> bool {
    let is_field = |key: &String| key.parse::<usize>().is_err();
    first.segments().filter(is_field).zip(second.segments().filter(is_field)).all(|(first, second)| first == second)
}

pub(super) fn compare(old: &Value, new: &Value) -> Vec<Difference> {
    let mut differences = Vec::new();
    add_differences(&mut differences, &mut Vec::new(), old, new);
    differences
}

fn add_differences(differences: &mut Vec<Difference>, path: &mut Vec<PathKey>, old: &Value, new: &Value) {
    if old == new {
        return;
    }
    let is_named = path.last().is_some_and(|last| NAMED_LISTS.iter().any(|list| last.is(list)));
    let steps: Vec<(PathKey, &Value, &Value)> = match (old, new) {
        (Value::Object(old_fields), Value::Object(new_fields)) => {
            let keys = new_fields.keys().chain(old_fields.keys().filter(|key| !new_fields.contains_key(*key)));
            keys.map(|key| (PathKey::Key(key.clone()), &old[key], &new[key])).collect()
        }
        (Value::Array(old), Value::Array(new)) if is_named && old.iter().map(name_of).eq(new.iter().map(name_of)) => {
            let pairs = old.iter().zip(new).enumerate();
            pairs
                .map(|(index, (old, new))| (PathKey::Item { name: name_of(old).to_owned(), index }, old, new))
                .collect()
        }
        _ => return differences.push(Difference { path: path.clone(), old: old.clone(), new: new.clone() }),
    };
    for (step, old, new) in steps {
        path.push(step);
        add_differences(differences, path, old, new);
        path.pop();
    }
}

pub(super) fn name_of(item: &Value) -> &str {
    item["name"].as_str().unwrap_or_default()
}
