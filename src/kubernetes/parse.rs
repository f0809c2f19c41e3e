//! Parses JSON with little time and memory: each map and list is allocated once, at its final size.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::Value;

/// `serde_json` parses the string under this key as JSON, which may fail and would defeat the estimate of a tree's
/// size. The parser drops the key, since no field that Plimsoll reads has this name.
const RAW_VALUE_KEY: &str = "$serde_json::private::RawValue";

/// Parses a Kubernetes object and drops `metadata.managedFields`, which is half of an object's size and is neither read
/// nor patched.
///
/// # Errors
/// Fails if the text is not JSON, or is nested deeper than 128 levels.
pub(crate) fn parse_json_without_managed_fields(text: &str) -> serde_json::Result<Value> {
    let mut deserializer = serde_json::Deserializer::from_str(text);
    let tree = deserialize_object_without_managed_fields(&mut deserializer)?;
    deserializer.end()?;
    Ok(tree)
}

/// Deserializes a Kubernetes object inside a larger document, and drops its `metadata.managedFields`. Use it in place
/// of `Value::deserialize` for input from tenants.
pub(crate) fn deserialize_object_without_managed_fields<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Value, D::Error> {
    let mut pending = OpenCollections { members: Vec::with_capacity(64), items: Vec::with_capacity(16) };
    TreeSeed { pending: &mut pending, depth: ObjectPosition::Root }.deserialize(deserializer)
}

/// The entries of the maps and lists that the parser has not closed yet, with the innermost last.
struct OpenCollections {
    members: Vec<(String, Value)>,
    items: Vec<Value>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ObjectPosition {
    Root,
    Metadata,
    Other,
}

/// The serde visitor that reads one JSON value.
struct TreeSeed<'a> {
    pending: &'a mut OpenCollections,
    depth: ObjectPosition,
}

impl<'de> DeserializeSeed<'de> for TreeSeed<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for TreeSeed<'_> {
    type Value = Value;

    fn expecting(&self, formatter: &mut fmt::Formatter) -> fmt::Result {
        formatter.write_str("a JSON value")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Value, A::Error> {
        let start = self.pending.members.len();
        while let Some(key) = map.next_key::<String>()? {
            if key == RAW_VALUE_KEY || (self.depth == ObjectPosition::Metadata && key == "managedFields") {
                map.next_value::<IgnoredAny>()?;
                continue;
            }
            let depth = if self.depth == ObjectPosition::Root && key == "metadata" {
                ObjectPosition::Metadata
            } else {
                ObjectPosition::Other
            };
            let value = map.next_value_seed(TreeSeed { pending: self.pending, depth })?;
            self.pending.members.push((key, value));
        }
        Ok(Value::Object(self.pending.members.drain(start..).collect()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Value, A::Error> {
        let start = self.pending.items.len();
        while let Some(item) =
            list.next_element_seed(TreeSeed { pending: self.pending, depth: ObjectPosition::Other })?
        {
            self.pending.items.push(item);
        }
        Ok(Value::Array(self.pending.items.split_off(start)))
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn accepts_and_rejects_the_same_texts_as_serde_json() {
        let deep = "[".repeat(200) + &"]".repeat(200);
        let mixed = r#"{"b":[1,-2,0.5,[null,{}],true],"a":{"x":"\u00e9\n","y":[],"x":2},"c":18446744073709551615}"#;
        for text in [mixed, "[]", "7", "", "{} {}", r#"{"a":}"#, r#""\ud800""#, "1e999", &deep] {
            assert_eq!(
                format!("{:?}", parse_json_without_managed_fields(text)),
                format!("{:?}", serde_json::from_str::<Value>(text))
            );
        }
    }

    #[test]
    fn drops_only_the_top_level_managed_fields() {
        let inner = json!({"managedFields": 1, "metadata": {"managedFields": 2}});
        let mut object = json!({"metadata": {"labels": inner}, "data": inner, "managedFields": [inner]});
        let expected = object.clone();
        object["metadata"]["managedFields"] = json!([{"manager": "helm"}]);
        assert_eq!(parse_json_without_managed_fields(&object.to_string()).unwrap(), expected);
    }

    #[test]
    fn does_not_parse_the_raw_value_key() {
        let text = json!({"data": {RAW_VALUE_KEY: "[0,0]"}}).to_string();
        assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), json!({"data": [0, 0]}));
        assert_eq!(parse_json_without_managed_fields(&text).unwrap(), json!({"data": {}}));
    }
}
