//! The mark: which values of a workload are owned, as an annotation on the workload (not on its Pod template, where it
//! would roll out).
//!
//! `{"v":1,"redis/maxmemory":{"via":"args","set":"768mb","limit":"1Gi","derive":"ratio:0.75"},
//! "redis/resources.requests.memory":{"set":"1Gi","was":"256Mi"}}`. The key is the container and the JSON path in it,
//! or the directive of its server; no `was` means that we added the value. A directive that is absent waits: once
//! nobody else says anything, we may add it again. `{"set":null}` is one that could not be given yet.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::kubernetes::{Pointer, Quantity, json, parse_object, tree_bytes};
use crate::patch::edit;
use crate::rules::maxmemory::size;
use crate::rules::{Derived, OwnedMaxmemory, OwnedValue, OwnedValues};

/// The annotation on the workload.
pub const ANNOTATION: &str = "plimsoll.dev/applied";

const VERSION: u64 = 1;
/// The memory of a mark that is read: some 200 values. Anybody can write one, and a review's budget counts it as a mere text.
const MAX_TREE_BYTES: usize = 256 << 10;
/// Directives of a mark that is read, and of one container in it. An update compares each with all others of its container.
const MAX_DIRECTIVES: usize = 64;
const MAX_OF_CONTAINER: usize = 8;

/// The member that holds no owned value, but what held at the last rollouts.
const RECORD: &str = "revisions";
/// The member that proves that an update was mutated.
const RECEIPT: &str = "receipt";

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
    /// Reads the mark of an object. Anything unreadable counts as no mark: then nothing is owned.
    #[must_use]
    pub fn of(object: &Value) -> Self {
        let members = read_members(object).unwrap_or_default();
        let mark = Self { entries: members.into_iter().filter_map(|(key, value)| parse_entry(&key, value)).collect() };
        if mark.has_too_many_directives() { Self::default() } else { mark }
    }

    fn has_too_many_directives(&self) -> bool {
        let directives = self.entries.iter().filter(|(key, entry)| entry.is_directive() && !key.is_amount());
        let containers: Vec<&String> = directives.map(|(key, _)| &key.container).collect();
        containers.len() > MAX_DIRECTIVES
            || containers.chunk_by(PartialEq::eq).any(|of_one| of_one.len() > MAX_OF_CONTAINER)
    }

    /// Writes the mark into an object, or takes it out where nothing is owned. The record and the receipt stay.
    pub fn write(&self, object: &mut Value) {
        let mut members = Map::new();
        for (key, entry) in &self.entries {
            members.insert(format!("{}/{}", key.container, key.path), json!(entry));
        }
        let mut before = read_members(object).unwrap_or_default();
        members.extend(before.remove_entry(RECORD));
        members.extend(before.remove_entry(RECEIPT));
        write_members(object, members);
    }

    /// Takes the mark out of an object, with what was written down there of its last rollout.
    pub fn remove(object: &mut Value) {
        write_members(object, Map::new());
    }

    /// Gives an object the whole mark of another.
    pub(crate) fn copy(from: &Value, object: &mut Value) {
        write_members(object, read_members(from).unwrap_or_default());
    }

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

/// The record of revisions in an object's mark.
pub(crate) fn read_record(object: &Value) -> Option<Value> {
    read_members(object)?.remove(RECORD)
}

/// Writes a record of revisions into an object's mark, or takes it out.
pub(crate) fn write_record(object: &mut Value, record: Option<Value>) {
    let mut members = read_members(object).unwrap_or_default();
    let receipt = members.shift_remove_entry(RECEIPT);
    members.shift_remove(RECORD);
    members.extend(record.map(|record| (RECORD.to_owned(), record)));
    members.extend(receipt);
    write_members(object, members);
}

pub(super) fn read_receipt(object: &Value) -> Option<Value> {
    read_members(object)?.remove(RECEIPT)
}

/// Writes a receipt into an object's mark, or takes it out.
pub(super) fn write_receipt(object: &mut Value, receipt: Option<Value>) {
    let mut members = read_members(object).unwrap_or_default();
    if members.shift_remove(RECEIPT) != receipt {
        members.extend(receipt.map(|receipt| (RECEIPT.to_owned(), receipt)));
        write_members(object, members);
    }
}

/// What an object's mark says, without its version.
fn read_members(object: &Value) -> Option<Map<String, Value>> {
    let text = json::at(object, "/metadata/annotations")?.get(ANNOTATION)?.as_str()?;
    if text.len() > MAX_TREE_BYTES / 4 || tree_bytes(text) > MAX_TREE_BYTES {
        return None;
    }
    let Value::Object(mut members) = parse_object(text).ok()? else { return None };
    (members.shift_remove("v")?.as_u64() == Some(VERSION)).then_some(members)
}

/// Writes what a mark says into an object, or takes the mark out where it says nothing.
fn write_members(object: &mut Value, members: Map<String, Value>) {
    let at = Pointer::new("/metadata/annotations").key(ANNOTATION);
    if members.is_empty() {
        edit::remove(object, &at);
        return;
    }
    let mut mark = Map::from_iter([("v".to_owned(), Value::from(VERSION))]);
    mark.extend(members);
    // An object whose metadata is not an object can't be stored anyway.
    let _ = edit::set(object, &at, Value::from(Value::Object(mark).to_string()));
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
    use super::*;

    #[test]
    fn reads_what_it_wrote() {
        let mut mark = Mark::default();
        let key = Key::directive("redis", "maxmemory");
        let entry = Entry {
            via: Some("args".into()),
            set: json!("768mb"),
            was: None,
            limit: Some("1Gi".into()),
            derive: Some("ratio:0.75".into()),
        };
        mark.entries.insert(key, entry);
        let mut object = json!({"metadata": {"name": "x"}});
        mark.write(&mut object);
        assert_eq!(
            object["metadata"]["annotations"][ANNOTATION],
            r#"{"v":1,"redis/maxmemory":{"via":"args","set":"768mb","limit":"1Gi","derive":"ratio:0.75"}}"#
        );
        assert_eq!(Mark::of(&object), mark);
        assert_eq!(
            mark.owned_values().maxmemory("redis"),
            Some(OwnedMaxmemory { bytes: 768 << 20, limit_bytes: 1 << 30 })
        );
        Mark::default().write(&mut object);
        assert_eq!(Mark::of(&object), Mark::default());
    }

    #[test]
    fn an_unreadable_mark_is_none() {
        for text in ["", "{", "[]", r#"{"v":2,"a/b":{"set":1}}"#, r#"{"v":1,"a":{"set":1},"b/c":3}"#] {
            let object = json!({"metadata": {"annotations": {ANNOTATION: text}}});
            assert_eq!(Mark::of(&object), Mark::default(), "{text}");
        }
    }

    #[test]
    fn amounts_are_the_same_by_value() {
        assert!(same(&json!("1024Mi"), &json!("1Gi")));
        assert!(same(&json!(5), &json!(5)));
        assert!(!same(&json!("a"), &json!("b")));
    }
}
