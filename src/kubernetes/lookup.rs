//! Defines the look-ups: an object by its name, all objects of a kind, or Pods by their labels.

use serde_json::Value;

use super::json;
use super::kinds::{Kind, KindRole};
use super::object::ObjectRef;

/// A request to read one object or a list of objects.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Lookup {
    /// A look-up of one object by its name.
    Object(ObjectRef),
    /// A look-up of all objects of a kind in the given namespace.
    All(&'static Kind, String),
    /// A look-up of the Pods in a namespace that have these labels (sorted by key). The result may be truncated if
    /// there are many Pods.
    Pods(String, Vec<(String, String)>),
}

impl Lookup {
    /// The namespace value that requests a list across all namespaces. Only the file and audit doors support it.
    pub(crate) const ALL_NAMESPACES: &str = "*";

    /// Returns the look-ups of lists (by namespace, or across all namespaces) whose results would include the object
    /// `name`.
    pub(crate) fn lookups_of_lists_that_include_object(name: &ObjectRef) -> Vec<Self> {
        let Some(kind) = Kind::of(name) else { return Vec::new() };
        let mut lists = vec![Self::All(kind, name.namespace.clone())];
        if kind.template.is_some() {
            lists.push(Self::All(&Kind::REDIS_CANDIDATES, name.namespace.clone()));
        } else if kind.role == KindRole::Neighbour {
            lists.push(Self::All(kind, Self::ALL_NAMESPACES.to_owned()));
        }
        lists
    }

    /// Estimates the bytes of memory for storing this look-up, including the message of an unknown result.
    pub(crate) fn estimate_memory_bytes(&self) -> usize {
        let name = if let Self::Object(object) = self { object.name.len() } else { 0 };
        2 * (size_of::<Self>() + self.namespace().len() + name)
    }

    /// Returns the namespace that this look-up reads from.
    #[must_use]
    pub fn namespace(&self) -> &str {
        match self {
            Self::Object(name) => &name.namespace,
            Self::All(_, namespace) | Self::Pods(namespace, _) => namespace,
        }
    }

    /// Returns the kind that this look-up reads; `None` if Plimsoll doesn't know the kind.
    #[must_use]
    pub fn kind(&self) -> Option<&'static Kind> {
        match self {
            Self::Object(name) => Kind::of(name),
            Self::All(kind, _) => Some(kind),
            Self::Pods(_, _) => Kind::find("", "Pod"),
        }
    }

    /// Returns true if `object`, whose name is `name`, matches this look-up.
    #[must_use]
    pub fn means(&self, name: &ObjectRef, object: &Value) -> bool {
        match self {
            Self::Object(wanted) => wanted == name,
            Self::All(kind, node) if **kind == Kind::PODS_OF_NODE => {
                is_of_kind(name, kind) && json::at(object, "/spec/nodeName").is_some_and(|own| own == node)
            }
            Self::All(kind, namespace) => is_of_kind(name, kind) && name.namespace == *namespace,
            Self::Pods(namespace, labels) => {
                name.kind == "Pod" && name.namespace == *namespace && has_all_labels(object, labels)
            }
        }
    }

    /// Describes this look-up as a missing input for a message, such as "a list of pods in shop".
    #[must_use]
    pub fn needs(&self) -> String {
        match self {
            Self::Object(name) => format!("a look at {name}"),
            Self::All(kind, namespace) => format!("a list of {} in {namespace}", kind.plural),
            Self::Pods(namespace, _) => format!("a list of pods in {namespace}"),
        }
    }
}

fn is_of_kind(object_ref: &ObjectRef, kind: &Kind) -> bool {
    object_ref.kind == kind.name && object_ref.group() == kind.group()
}

fn has_all_labels(object: &Value, labels: &[(String, String)]) -> bool {
    let actual = json::at(object, "/metadata/labels");
    labels.iter().all(|(key, value)| actual.and_then(|actual| actual.get(key)?.as_str()) == Some(value))
}
