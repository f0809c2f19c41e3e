//! The mark: which values of a workload are owned, as an annotation on the workload (not on its Pod template, where it
//! would roll out).
//!
//! `{"v":1,"redis/maxmemory":{"via":"args","set":"768mb","limit":"1Gi","derive":"ratio:0.75"},
//! "redis/resources.requests.memory":{"set":"1Gi","was":"256Mi"}}`. The key is the container and the JSON path in it,
//! or the directive of its server; no `was` means that we added the value. A directive that is absent waits: once
//! nobody else says anything, we may add it again. `{"set":null}` is one that could not be given yet.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::kubernetes::Quantity;
use crate::rules::maxmemory::size;
use crate::rules::{Derived, OwnedMaxmemory, OwnedValue, OwnedValues};

/// The annotation on the workload.
pub const ANNOTATION: &str = "plimsoll.dev/applied";

/// The `derive` of a limit that a LimitRange's default gave.
const FROM_DEFAULT: &str = "limit-range";

/// The values of one workload that are owned.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Mark {
    /// By container and path in it.
    pub entries: BTreeMap<Key, Entry>,
}

/// A place that survives a change of order: the container's name and the path in it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    /// The container.
    pub container: String,
    /// The path, joined by dots: `resources.requests.memory`; or the name of a directive, `maxmemory`.
    pub path: String,
}

impl Key {
    /// The key for a directive of a container's server.
    #[must_use]
    pub fn directive(container: &str, name: &str) -> Self {
        Self { container: container.to_owned(), path: name.to_owned() }
    }

    /// Returns true for a request or a limit.
    pub(crate) fn is_amount(&self) -> bool {
        self.path.starts_with("resources.")
    }
}

/// One owned value.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Entry {
    /// For a directive, by which path it is delivered: `args`, `script`, `env:NAME` or `overlay:<mountPath>:<key>`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub via: Option<String>,
    /// What we set.
    pub set: Value,
    /// The user's value, where we replaced it; for `args`, the image's default command, where we wrote that too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub was: Option<Value>,
    /// For a derived directive, the limit that it was derived from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<String>,
    /// For a derived directive, how it was derived: `ratio:0.75`. For a limit from a default, `limit-range`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub derive: Option<String>,
}

impl Mark {
    /// What the rules need to know of it.
    #[must_use]
    pub fn owned_values(&self) -> OwnedValues {
        self.entries.iter().map(|(key, entry)| entry.owned_value(key)).collect()
    }

    pub(crate) fn has_default_limit(&self) -> bool {
        self.entries.values().any(Entry::is_default_limit)
    }

    /// An entry of another directive that reaches the same container by the same path.
    pub(crate) fn beside(&self, key: &Key, via: &str) -> Option<&Entry> {
        let mut others = self.entries.iter().filter(|(other, _)| *other != key && other.container == key.container);
        others.find(|(_, entry)| entry.via.as_deref() == Some(via)).map(|(_, entry)| entry)
    }
}

/// An entry under `container/path`; nothing where it is none.
pub(super) fn parse_entry(key: &str, value: Value) -> Option<(Key, Entry)> {
    let (container, path) = key.split_once('/')?;
    let key = Key { container: container.to_owned(), path: path.to_owned() };
    Some((key, serde_json::from_value(value).ok()?))
}

impl Entry {
    /// The entry for an added directive.
    pub(crate) fn delivered(via: String, value: &str, derived: Option<&Derived>) -> Self {
        let limit = derived.map(|derived| derived.limit.clone());
        let derive = derived.map(|derived| derived.by.clone());
        Self { via: Some(via), set: Value::from(value), was: None, limit, derive }
    }

    /// The entry for a limit that is written with a request, because a LimitRange's default gave it.
    pub(crate) fn default_limit(set: Value) -> Self {
        Self { via: None, set, was: None, limit: None, derive: Some(FROM_DEFAULT.to_owned()) }
    }

    pub(crate) fn is_default_limit(&self) -> bool {
        self.via.is_none() && self.derive.as_deref() == Some(FROM_DEFAULT)
    }

    /// The entry for a directive or an amount to write at a later rollout, if nobody sets it then.
    #[must_use]
    pub fn awaited() -> Self {
        Self { via: None, set: Value::Null, was: None, limit: None, derive: None }
    }

    /// Whether it is a directive, given or awaited, and no value of the object itself.
    #[must_use]
    pub fn is_directive(&self) -> bool {
        self.via.is_some() || self.set.is_null()
    }

    pub(crate) fn owned_value(&self, key: &Key) -> OwnedValue {
        let sizes = self.maxmemory_bytes().zip(self.limit_bytes()).filter(|_| key.path == size::MAXMEMORY);
        let maxmemory = sizes.map(|(bytes, limit_bytes)| OwnedMaxmemory { bytes, limit_bytes });
        OwnedValue { container: key.container.clone(), path: key.path.clone(), maxmemory, is_waiting: false }
    }

    /// The memory size that we set, in bytes, where it is a directive that takes one.
    #[must_use]
    pub fn maxmemory_bytes(&self) -> Option<u64> {
        let set = self.set.as_str().filter(|_| self.via.is_some())?;
        size::of_directive(set)
    }

    /// The limit that it was derived from, in bytes.
    #[must_use]
    pub fn limit_bytes(&self) -> Option<u64> {
        Quantity::parse(self.limit.as_deref()?).ok()?.bytes()
    }
}

/// Whether two values are the same to the API server: amounts by value, everything else as it is.
#[must_use]
pub(crate) fn same(one: &Value, other: &Value) -> bool {
    one == other || parse_quantity(one).is_some_and(|one| parse_quantity(other).is_some_and(|other| one == other))
}

/// An amount, as text or as a number.
fn parse_quantity(value: &Value) -> Option<Quantity> {
    match value {
        Value::String(text) => Quantity::parse(text).ok(),
        Value::Number(number) => Quantity::parse(&number.to_string()).ok(),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn amounts_are_the_same_by_value() {
        assert!(same(&json!("1024Mi"), &json!("1Gi")));
        assert!(same(&json!(5), &json!(5)));
        assert!(!same(&json!("a"), &json!("b")));
    }
}
