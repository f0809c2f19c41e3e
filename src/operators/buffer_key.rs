//! The limit of one output buffer in a `ValkeyCluster`'s `spec.config`.
//!
//! The CRD allows no space in a key, so all classes of clients share the value of `client-output-buffer-limit`. A stored
//! resource may still have a key with the class in it. That is read too, and moves when it is written.

use serde_json::{Map, Value, json};

use crate::kubernetes::{json, scalar_to_string};
use crate::redis::{list_replica_and_pubsub_limit_names_and_values, strip_client_class_from_buffer_limit_name};

pub(super) const MAP: &str = "/spec/config";
/// The class, two sizes and the seconds.
const WORDS_PER_CLASS: usize = 4;

pub(super) struct BufferKey<'a> {
    /// The directive with its class, such as `client-output-buffer-limit replica`.
    name: &'a str,
    shared_key: &'a str,
}

impl<'a> BufferKey<'a> {
    /// Returns `None` for any other directive.
    pub(super) fn new(name: &'a str) -> Option<Self> {
        let shared_key = strip_client_class_from_buffer_limit_name(name);
        (shared_key != name).then_some(Self { name, shared_key })
    }

    /// Lists the values for this class, in the order in which the server reads them.
    pub(super) fn read(&self, resource: &Value) -> Vec<Value> {
        let Some(map) = json::at(resource, MAP).and_then(Value::as_object) else { return Vec::new() };
        let mut values = Vec::new();
        for limits in self.list_shared_limits(map) {
            values.extend(self.find_own_value(&limits).map(Value::from));
        }
        values.extend(map.get(self.name).filter(|value| !value.is_null()).cloned());
        values
    }

    /// Returns false, and changes nothing, if the resource has no place for the value.
    pub(super) fn write(&self, resource: &mut Value, value: &str) -> bool {
        let Some(spec) = resource.get_mut("spec").and_then(Value::as_object_mut) else { return false };
        let config = spec.entry("config").or_insert(Value::Null);
        if config.is_null() {
            *config = json!({});
        }
        let Some(map) = config.as_object_mut() else { return false };
        let mut all = self.list_shared_limits(map);
        if all.iter().any(|limits| limits.len() != WORDS_PER_CLASS) {
            return false;
        }
        let class = self.name.rsplit(' ').take(1);
        let own = class.chain(value.split(' ')).map(str::to_owned).collect();
        match all.iter_mut().rfind(|limits| self.find_own_value(limits).is_some()) {
            Some(limits) => *limits = own,
            None => all.push(own),
        }
        map.shift_remove(self.name);
        map.insert(self.shared_key.to_owned(), all.concat().join(" ").into());
        true
    }

    /// Removes `value`, and a key or map that is then empty.
    pub(super) fn remove(&self, resource: &mut Value, value: &str) {
        let Some(spec) = resource.get_mut("spec").and_then(Value::as_object_mut) else { return };
        let Some(map) = spec.get_mut("config").and_then(Value::as_object_mut) else { return };
        let mut all = self.list_shared_limits(map);
        if map.get(self.name).is_some_and(|written| written == value) {
            map.shift_remove(self.name);
        } else if let Some(index) = all.iter().rposition(|limits| self.find_own_value(limits).as_deref() == Some(value))
        {
            all.remove(index);
            if all.is_empty() {
                map.shift_remove(self.shared_key);
            } else {
                map.insert(self.shared_key.to_owned(), all.concat().join(" ").into());
            }
        }
        if map.is_empty() {
            spec.shift_remove("config");
        }
    }

    fn list_shared_limits(&self, map: &Map<String, Value>) -> Vec<Vec<String>> {
        let text = map.get(self.shared_key).map(scalar_to_string).unwrap_or_default();
        let words: Vec<String> = text.split_whitespace().map(str::to_owned).collect();
        words.chunks(WORDS_PER_CLASS).map(<[String]>::to_vec).collect()
    }

    fn find_own_value(&self, limits: &[String]) -> Option<String> {
        let (name, value) = list_replica_and_pubsub_limit_names_and_values(self.shared_key, limits).pop()?;
        (name == self.name).then_some(value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::redis::REPLICA_BUFFER;

    const KEY: &str = "client-output-buffer-limit";

    #[test]
    fn a_class_joins_the_owners_value_and_leaves_it_again() {
        let key = BufferKey::new(REPLICA_BUFFER).unwrap();
        for (spec, written) in [
            (json!({}), "replica 8mb 0 0"),
            (json!({"config": {KEY: "pubsub 1mb 0 0"}}), "pubsub 1mb 0 0 replica 8mb 0 0"),
        ] {
            let mut resource = json!({"spec": spec});
            assert!(key.write(&mut resource, "4mb 0 0") && key.write(&mut resource, "8mb 0 0"));
            assert_eq!(resource["spec"]["config"], json!({KEY: written}));
            assert_eq!(key.read(&resource), ["8mb 0 0"]);
            key.remove(&mut resource, "8mb 0 0");
            assert_eq!(resource["spec"], spec);
        }
    }

    #[test]
    fn a_key_with_the_class_is_read_and_moves_when_it_is_written() {
        let key = BufferKey::new(REPLICA_BUFFER).unwrap();
        let mut resource = json!({"spec": {"config": {REPLICA_BUFFER: "8mb 0 0"}}});
        assert_eq!(key.read(&resource), ["8mb 0 0"]);
        assert!(key.write(&mut resource, "8mb 0 0"));
        assert_eq!(resource["spec"]["config"], json!({KEY: "replica 8mb 0 0"}));
    }

    #[test]
    fn a_malformed_value_is_left_alone() {
        let mut resource = json!({"spec": {"config": {KEY: "${LIMITS}"}}});
        assert!(!BufferKey::new(REPLICA_BUFFER).unwrap().write(&mut resource, "8mb 0 0"));
        assert_eq!(resource["spec"]["config"][KEY], "${LIMITS}");
    }
}
