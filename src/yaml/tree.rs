//! Deserializes JSON as an API server would: a whole float such as `1000.0` becomes an integer.

use std::fmt;

use serde::de::{self, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Number, Value};

/// A JSON value whose whole floats are deserialized as integers. With `LENIENT`, the last value of a duplicate key
/// wins; without it, a duplicate key is an error.
pub(crate) struct NormalizedJson<const LENIENT: bool>(pub(crate) Value);

/// The nesting limit, which prevents a stack overflow. No real object is nested deeper.
pub(crate) const MAX_DEPTH: usize = 100;

/// The end of the error message for a duplicate key.
pub(crate) const DUPLICATE_KEY_MESSAGE: &str = "is duplicated in this mapping";

/// An `f64` represents every integer up to this value (2^53) exactly.
const MAX_EXACT_INTEGER: f64 = 9_007_199_254_740_992.0;

/// Converts a float to a JSON number, which is an integer if the float is whole.
#[expect(clippy::cast_possible_truncation, reason = "it is whole and below 2^53")]
pub(super) fn float_to_json_integer_if_whole(value: f64) -> Value {
    if value.fract() == 0.0 && value.abs() <= MAX_EXACT_INTEGER {
        return (value as i64).into();
    }
    Number::from_f64(value).map_or(Value::Null, Value::Number)
}

impl<'de, const LENIENT: bool> Deserialize<'de> for NormalizedJson<LENIENT> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NormalizedJsonVisitor::<LENIENT>).map(Self)
    }
}

struct NormalizedJsonVisitor<const LENIENT: bool>;

impl<'de, const LENIENT: bool> Visitor<'de> for NormalizedJsonVisitor<LENIENT> {
    type Value = Value;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a Kubernetes object")
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(Value::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    /// Converts a 128-bit integer to a JSON number, which loses precision beyond 64 bits.
    fn visit_i128<E>(self, value: i128) -> Result<Value, E> {
        Ok(value.to_string().parse().map_or(Value::Null, Value::Number))
    }

    fn visit_u128<E>(self, value: u128) -> Result<Value, E> {
        Ok(value.to_string().parse::<Number>().map_or(Value::Null, Value::Number))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(float_to_json_integer_if_whole(value))
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(Value::String(value.to_owned()))
    }

    fn visit_string<E>(self, value: String) -> Result<Value, E> {
        Ok(Value::String(value))
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_none<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let mut list = Vec::new();
        while let Some(NormalizedJson::<LENIENT>(item)) = items.next_element()? {
            list.push(item);
        }
        list.shrink_to_fit();
        Ok(Value::Array(list))
    }

    /// Allocates each map at its exact size, because thousands of objects are kept in memory.
    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let mut fields: Vec<(String, Value)> = Vec::new();
        while let Some(key) = entries.next_key::<String>()? {
            let NormalizedJson::<LENIENT>(value) = entries.next_value()?;
            fields.push((key, value));
        }
        let mut map = Map::with_capacity(fields.len());
        for (key, value) in fields {
            if !LENIENT && map.contains_key(&key) {
                return Err(de::Error::custom(format_args!("key `{key}` {DUPLICATE_KEY_MESSAGE}")));
            }
            map.insert(key, value);
        }
        Ok(Value::Object(map))
    }
}
