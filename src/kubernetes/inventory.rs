//! Defines the read-only store of the other objects that a workload refers to, and the result of a look-up in it.

use std::sync::Arc;

use serde_json::Value;

use super::lookup::Lookup;
use super::object::ObjectRef;
use super::search::Search;
use super::shared_list::SharedList;
use crate::budget::Budget;

/// The result of a look-up. A forbidden or failed look-up is [`Seen::Unknown`], never [`Seen::Absent`].
#[derive(Debug, Clone, PartialEq)]
pub enum Seen<T> {
    /// The look-up found the object or list.
    Found(T),
    /// The look-up succeeded, and the object does not exist.
    Absent,
    /// The look-up failed or was not made. The text describes the missing input, such as "a list of pods in shop".
    Unknown(String),
}

impl<T> Seen<T> {
    /// Returns the value that the look-up found; `None` if it is absent or unknown.
    pub fn found(self) -> Option<T> {
        match self {
            Self::Found(value) => Some(value),
            Self::Absent | Self::Unknown(_) => None,
        }
    }

    pub(crate) fn map<U>(self, convert: impl FnOnce(T) -> U) -> Seen<U> {
        match self {
            Self::Found(value) => Seen::Found(convert(value)),
            Self::Absent => Seen::Absent,
            Self::Unknown(needs) => Seen::Unknown(needs),
        }
    }
}

impl<T: Default> Seen<T> {
    /// Returns the objects of a list, which is empty if it is absent; `None` if it is unknown.
    pub(crate) fn listed(self) -> Option<T> {
        match self {
            Self::Found(objects) => Some(objects),
            Self::Absent => Some(T::default()),
            Self::Unknown(_) => None,
        }
    }
}

/// A read-only store of the other objects that a workload refers to, such as ConfigMaps and Services.
pub trait Inventory {
    /// Returns the objects that the inventory has for `lookup`, without fetching anything. An empty list is `Absent`.
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]>;

    /// Returns at least those objects of `list` that `search` wants, in the list's order. The result is `Absent` only
    /// if the whole list is empty. An inventory without an index returns all objects.
    fn search(&self, list: &Lookup, _search: &Search) -> Seen<Vec<&Arc<Value>>> {
        self.look(list).map(|objects| objects.iter().collect())
    }

    /// Returns the objects that [`Inventory::look`] finds, with their indexes; `None` if it finds none, or if the
    /// inventory keeps no such list.
    fn shared_list(&self, _list: &Lookup) -> Option<&Arc<SharedList>> {
        None
    }

    /// Returns the inventory's shared list, or else a copy of its objects; `None` if the list is empty or unknown.
    fn share_or_copy(&self, list: &Lookup) -> Option<Arc<SharedList>> {
        self.shared_list(list).cloned().or_else(|| self.answer(list).found().map(SharedList::new))
    }

    /// Returns the work and memory budget shared by all models that are built with this inventory; `None` if each model
    /// has only its own limit.
    fn budget(&self) -> Option<&Budget> {
        None
    }

    /// Returns the result of [`Inventory::look`] as an owned value, which the caller can keep.
    fn answer(&self, lookup: &Lookup) -> Seen<Vec<Arc<Value>>> {
        self.look(lookup).map(<[_]>::to_vec)
    }

    /// Looks up one object by its name.
    fn object(&self, object: &ObjectRef) -> Seen<&Value> {
        self.first(&Lookup::Object(object.clone()))
    }

    /// Returns the first object that matches a look-up.
    fn first(&self, lookup: &Lookup) -> Seen<&Value> {
        match self.look(lookup) {
            Seen::Found(objects) => objects.first().map_or(Seen::Absent, |object| Seen::Found(object)),
            Seen::Absent => Seen::Absent,
            Seen::Unknown(needs) => Seen::Unknown(needs),
        }
    }

    /// Looks up a ConfigMap by its namespace and name.
    fn config_map(&self, namespace: &str, name: &str) -> Seen<&Value> {
        self.object(&ObjectRef::new("v1", "ConfigMap", namespace, name))
    }

    /// Looks up a Service by its namespace and name.
    fn service(&self, namespace: &str, name: &str) -> Seen<&Value> {
        self.object(&ObjectRef::new("v1", "Service", namespace, name))
    }
}
