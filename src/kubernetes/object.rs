//! Defines the names of objects and of places in objects. Objects themselves stay JSON trees: typed structs would drop
//! the fields that a newer API server knows, so no patch is ever made from a struct.

use std::fmt::{self, Write};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::json;

/// The full name of a Kubernetes object: its API version, kind, namespace and name. `namespace` is empty for
/// cluster-scoped objects, and if a manifest names none.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ObjectRef {
    /// The object's API group and version, such as `apps/v1`.
    pub api_version: String,
    /// The object's Kubernetes kind, such as `StatefulSet`.
    pub kind: String,
    /// The namespace; empty if the object has none.
    pub namespace: String,
    /// The object's name, or its `generateName` prefix if it has no name yet.
    pub name: String,
}

impl ObjectRef {
    /// Creates an object's name from its API version, kind, namespace and name.
    #[must_use]
    pub fn new(api_version: &str, kind: &str, namespace: &str, name: &str) -> Self {
        Self {
            api_version: api_version.to_owned(),
            kind: kind.to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        }
    }

    /// Reads the API version, kind, namespace and name of an object. Missing or mistyped fields become empty strings.
    #[must_use]
    pub fn of(object: &Value) -> Self {
        let text = |at: &str| json::at(object, at).and_then(Value::as_str).unwrap_or_default().to_owned();
        let mut name = text("/metadata/name");
        if name.is_empty() {
            name = text("/metadata/generateName");
        }
        Self { api_version: text("/apiVersion"), kind: text("/kind"), namespace: text("/metadata/namespace"), name }
    }

    /// Returns the API group, such as `apps` for `apps/v1`; empty for the core group.
    #[must_use]
    pub fn group(&self) -> &str {
        self.api_version.split_once('/').map_or("", |(group, _)| group)
    }
}

impl fmt::Display for ObjectRef {
    /// Writes `StatefulSet shop/redis-node`, or `StatefulSet redis-node` if there is no namespace.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.namespace.is_empty() {
            write!(formatter, "{} {}", self.kind, self.name)
        } else {
            write!(formatter, "{} {}/{}", self.kind, self.namespace, self.name)
        }
    }
}

/// A JSON pointer (RFC 6901), such as `/spec/template/spec/containers/0`. The root is empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Pointer(String);

impl Pointer {
    /// Returns the empty pointer, which refers to the whole document.
    #[must_use]
    pub(crate) fn root() -> Self {
        Self::default()
    }

    /// Creates a pointer from text that is already escaped. A missing leading slash is added.
    #[must_use]
    pub(crate) fn new(text: &str) -> Self {
        if text.is_empty() || text.starts_with('/') { Self(text.to_owned()) } else { Self(format!("/{text}")) }
    }

    /// Returns this pointer extended by one map key, which is escaped here, or by an array index.
    #[must_use]
    pub(crate) fn key(&self, key: impl fmt::Display) -> Self {
        let mut child = String::with_capacity(self.0.len() + 24);
        child.push_str(&self.0);
        let mut child = Self(child);
        child.push(key);
        child
    }

    /// Appends one map key or array index to this pointer, like [`Pointer::key`] but in place.
    pub(crate) fn push(&mut self, key: impl fmt::Display) {
        let start = self.0.len() + 1;
        let _ = write!(self.0, "/{key}"); // Writing to a `String` never fails.
        let written = self.0.get(start..).unwrap_or_default();
        if written.bytes().any(|byte| matches!(byte, b'~' | b'/')) {
            let escaped = written.replace('~', "~0").replace('/', "~1");
            self.0.truncate(start);
            self.0.push_str(&escaped);
        }
    }

    /// Returns this pointer extended by a path that is already escaped, such as `resources/limits`.
    #[must_use]
    pub(crate) fn join(&self, path: &str) -> Self {
        Self([&self.0, "/", path.trim_start_matches('/')].concat())
    }

    /// Returns the pointer to the enclosing map or array; `None` for the root.
    #[must_use]
    pub(crate) fn parent(&self) -> Option<Self> {
        self.0.rsplit_once('/').map(|(parent, _)| Self(parent.to_owned()))
    }

    /// Yields this pointer and each of its parents, up to the root.
    pub(crate) fn ancestors(&self) -> impl Iterator<Item = Self> {
        std::iter::successors(Some(self.clone()), Self::parent)
    }

    /// Yields the pointer's keys and indices, unescaped.
    pub(crate) fn segments(&self) -> impl Iterator<Item = String> {
        self.0.split('/').skip(1).map(|segment| json::unescape_pointer_key(segment).into_owned())
    }

    /// Returns nested objects that have `value` at this pointer, as a merge patch does.
    pub(crate) fn nest(&self, mut value: Value) -> Value {
        for key in self.0.rsplit('/').filter(|key| !key.is_empty()) {
            value = serde_json::json!({json::unescape_pointer_key(key): value});
        }
        value
    }

    /// Returns true if this pointer equals `other` or points inside it.
    #[must_use]
    pub(crate) fn is_within(&self, other: &Self) -> bool {
        self.0.strip_prefix(&other.0).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }

    /// Returns the value that this pointer refers to in `object`; `None` if there is none.
    #[must_use]
    pub fn find<'a>(&self, object: &'a Value) -> Option<&'a Value> {
        json::at(object, &self.0)
    }

    /// Returns the pointer as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Pointer {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// A place in an object, such as the field that a finding points at or that a value comes from.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize)]
pub struct Place {
    /// The name of the object that contains the place.
    pub object: ObjectRef,
    /// The JSON pointer to the field in the object.
    pub at: Pointer,
    /// The 1-based line inside a multi-line string, such as a file in a ConfigMap; `None` if the whole field is meant.
    pub(crate) line: Option<u32>,
    /// The 1-based column inside a line of a multi-line string; `None` if no column is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) column: Option<u32>,
}

impl Place {
    /// Creates a place without a line or column.
    #[must_use]
    pub(crate) fn new(object: ObjectRef, at: Pointer) -> Self {
        Self { object, at, line: None, column: None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_keys() {
        let pointer = Pointer::new("/metadata/annotations").key("plimsoll.dev/a~b");
        assert_eq!(pointer.as_str(), "/metadata/annotations/plimsoll.dev~1a~0b");
        assert_eq!(pointer.segments().last().as_deref(), Some("plimsoll.dev/a~b"));
        assert_eq!(pointer.parent(), Some(Pointer::new("/metadata/annotations")));
    }
}
