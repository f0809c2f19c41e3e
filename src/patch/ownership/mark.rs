//! The mark lists the owned values of a workload. The annotation is on the workload itself, because a change to an
//! annotation of the Pod template would restart the Pods.
//!
//! Example: `{"v":1,"redis/maxmemory":{"via":"args","set":"768mb","limit":"1Gi","derive":"ratio:0.75"},
//! "redis/resources.requests.memory":{"set":"1Gi","was":"256Mi"}}`. A key is a container name followed by a field path
//! or a directive name. An entry without `was` is a value that Plimsoll added. A listed directive that the object lacks
//! is waiting: Plimsoll may add the directive again once no other source sets it. `{"set":null}` is a directive that
//! Plimsoll could not write yet. The Pod-level memory request has the key `Pod/resources.requests.memory`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::kubernetes::Quantity;
use crate::patch::delivery::env::hide_password_in_original;
use crate::redis::DEFAULT_SAVE_OPTIONS;
use crate::rules::maxmemory::size;
use crate::rules::{Derived, OwnedMaxmemory, OwnedValue, OwnedValues};

/// The name of the annotation that stores the mark.
pub const ANNOTATION: &str = "plimsoll.dev/applied";

/// Stands for the whole Pod in a key. No container can have this name, because of the capital.
pub(crate) const WHOLE_POD: &str = "Pod";

/// The value of `Entry::derive` for a memory limit that comes from the default of a LimitRange.
const DERIVED_FROM_LIMIT_RANGE: &str = "limit-range";

/// The entries of a workload's mark, one for each owned or waiting value.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Mark {
    /// The entries, by container name and path within the container.
    pub entries: BTreeMap<Key, Entry>,
}

/// The key of a mark entry. The key names the container, so it stays valid if the containers are reordered.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    /// The name of the container.
    pub container: String,
    /// A field path joined by dots, such as `resources.requests.memory`, or a directive name, such as `maxmemory`.
    pub path: String,
}

impl Key {
    /// Returns the key for the directive `name` of the Redis server in `container`.
    #[must_use]
    pub(crate) fn directive(container: &str, name: &str) -> Self {
        Self { container: container.to_owned(), path: name.to_owned() }
    }

    /// Returns true if the key names Pod-level memory.
    pub(crate) fn is_of_pod(&self) -> bool {
        self.container == WHOLE_POD
            && ["resources.requests.memory", "resources.limits.memory"].contains(&self.path.as_str())
    }

    /// Names what has the value, for a message: `container redis` or `the Pod`.
    pub(crate) fn describe_holder(&self) -> String {
        if self.is_of_pod() { "the Pod".to_owned() } else { format!("container {}", self.container) }
    }

    /// Returns true if the key names a part of a command or a variable, whose value no output may show.
    pub(crate) fn may_hold_password(&self) -> bool {
        self.path.split('.').any(|field| ["command", "args", "env"].contains(&field))
    }

    /// Returns true if the key names an argument of a probe's command, in a container or in an operator's resource.
    pub(crate) fn is_probe_argument(&self) -> bool {
        self.path.contains("Probe.exec.command.")
    }

    /// Returns true if the key names a resource request or limit.
    pub(crate) fn is_request_or_limit(&self) -> bool {
        self.path.starts_with("resources.")
    }
}

/// An entry of the mark: a value that Plimsoll wrote, and the value that it replaced.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Entry {
    /// The delivery path of a directive: `args`, `script`, `env:NAME` or `overlay:<mountPath>:<key>`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub via: Option<String>,
    /// The value that Plimsoll wrote.
    pub set: Value,
    /// The user's value, if Plimsoll replaced one. For delivery by `args`, the image's default command, if Plimsoll
    /// wrote that command too. For delivery by a variable, the user's text in it, unless that may hold a password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) was: Option<Value>,
    /// The memory limit from which the directive's value was computed, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) limit: Option<String>,
    /// The formula that computed the directive's value from the memory limit, such as `ratio:0.75`. A limit that comes
    /// from the default of a LimitRange has `limit-range`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) derive: Option<String>,
}

impl Mark {
    /// Returns the entries in the form that rules read.
    #[must_use]
    pub(crate) fn owned_values(&self) -> OwnedValues {
        self.entries.iter().map(|(key, entry)| entry.to_owned_value(key)).collect()
    }

    pub(crate) fn has_limit_from_limit_range(&self) -> bool {
        self.entries.values().any(Entry::is_limit_from_limit_range)
    }

    /// Finds the entry of another directive that is delivered to the container of `excluded_key` by the delivery path `delivery_path`.
    pub(crate) fn find_other_entry_with_same_delivery(
        &self,
        excluded_key: &Key,
        delivery_path: &str,
    ) -> Option<&Entry> {
        let mut others = self
            .entries
            .iter()
            .filter(|(other, _)| *other != excluded_key && other.container == excluded_key.container);
        others.find(|(_, entry)| entry.via.as_deref() == Some(delivery_path)).map(|(_, entry)| entry)
    }
}

/// Parses the JSON member of a mark whose key is `container/path`; `None` if the member is not an entry.
pub(super) fn parse_mark_entry(key: &str, value: Value) -> Option<(Key, Entry)> {
    let (container, path) = key.split_once('/')?;
    let key = Key { container: container.to_owned(), path: path.to_owned() };
    let mut entry: Entry = serde_json::from_value(value).ok()?;
    if entry.via.as_deref().is_some_and(|via| via.starts_with("env:")) {
        entry.was = entry.was.map(hide_password_in_original);
    }
    Some((key, entry))
}

impl Entry {
    /// Returns the entry for a directive that Plimsoll added by the delivery path `via`.
    pub(crate) fn for_delivered_directive(via: String, value: &str, derived: Option<&Derived>) -> Self {
        let limit = derived.map(|derived| derived.limit.clone());
        let derive = derived.map(|derived| derived.by.clone());
        Self { via: Some(via), set: Value::from(value), was: None, limit, derive }
    }

    /// Returns the entry for a memory limit that comes from the default of a LimitRange. Plimsoll writes such a limit
    /// together with a request.
    pub(crate) fn for_limit_from_limit_range(set: Value) -> Self {
        Self { via: None, set, was: None, limit: None, derive: Some(DERIVED_FROM_LIMIT_RANGE.to_owned()) }
    }

    pub(crate) fn is_limit_from_limit_range(&self) -> bool {
        self.via.is_none() && self.derive.as_deref() == Some(DERIVED_FROM_LIMIT_RANGE)
    }

    /// Returns an entry without a value, for a directive, request or limit that Plimsoll may write at a later rollout
    /// if no other source sets it then.
    #[must_use]
    pub(crate) fn awaited() -> Self {
        Self { via: None, set: Value::Null, was: None, limit: None, derive: None }
    }

    /// Returns true for the save points that went with an old Redis's first argument. No rule asks for them.
    pub(crate) fn is_default_save_points(&self) -> bool {
        self.set == DEFAULT_SAVE_OPTIONS
    }

    /// Returns true if the entry is a delivered directive or is awaited, and false for a field that Plimsoll set.
    #[must_use]
    pub(crate) fn is_directive(&self) -> bool {
        self.via.is_some() || self.set.is_null()
    }

    pub(crate) fn to_owned_value(&self, key: &Key) -> OwnedValue {
        let sizes = self.maxmemory_bytes().zip(self.limit_bytes()).filter(|_| key.path == size::MAXMEMORY);
        let maxmemory = sizes.map(|(bytes, limit_bytes)| OwnedMaxmemory { bytes, limit_bytes });
        OwnedValue {
            container: key.container.clone(),
            path: key.path.clone(),
            maxmemory,
            is_waiting: false,
            formula: self.derive.clone(),
            is_from_limit_range: self.is_limit_from_limit_range(),
        }
    }

    /// Returns the directive's value in bytes; `None` if the entry is not a directive with a memory size.
    #[must_use]
    pub fn maxmemory_bytes(&self) -> Option<u64> {
        let set = self.set.as_str().filter(|_| self.via.is_some())?;
        size::parse_redis_size(set)
    }

    /// Returns the value of a memory request or limit in bytes.
    pub(crate) fn amount_bytes(&self) -> Option<u64> {
        parse_quantity(&self.set)?.bytes()
    }

    /// Returns the memory limit from which the directive's value was computed, in bytes.
    #[must_use]
    pub fn limit_bytes(&self) -> Option<u64> {
        Quantity::parse(self.limit.as_deref()?).ok()?.bytes()
    }
}

/// Returns true if two JSON values are equal, or are equal as Kubernetes quantities, such as `1Gi` and `1024Mi`.
#[must_use]
pub(crate) fn are_equal_values_or_quantities(first: &Value, second: &Value) -> bool {
    first == second
        || parse_quantity(first).is_some_and(|first| parse_quantity(second).is_some_and(|second| first == second))
}

/// Parses a Kubernetes quantity from a JSON string or number.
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
    fn quantities_are_compared_by_value() {
        assert!(are_equal_values_or_quantities(&json!("1024Mi"), &json!("1Gi")));
        assert!(are_equal_values_or_quantities(&json!(5), &json!(5)));
        assert!(!are_equal_values_or_quantities(&json!("a"), &json!("b")));
    }
}
