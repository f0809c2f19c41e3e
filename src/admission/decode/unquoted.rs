//! Structs and booleans that are read without an error that quotes the input. Where serde finds a string instead, its error holds
//! all of it, escaped: one body of 16 MB took the process to 279 MiB.

use std::fmt;
use std::marker::PhantomData;

use serde::de::value::{BoolDeserializer, MapAccessDeserializer};
use serde::de::{Error, MapAccess, Unexpected, Visitor};
use serde::{Deserialize, Deserializer};

/// Reads a whole JSON text as a struct.
pub(crate) fn from_str<'de, T: Deserialize<'de> + Default>(text: &'de str) -> serde_json::Result<T> {
    let mut deserializer = serde_json::Deserializer::from_str(text);
    let read = or_default(&mut deserializer)?;
    deserializer.end().map(|()| read)
}

/// Reads a field; `null` is its default.
pub(crate) fn or_default<'de, T: Deserialize<'de> + Default, D: Deserializer<'de>>(field: D) -> Result<T, D::Error> {
    optional(field).map(Option::unwrap_or_default)
}

/// Reads a field that may be `null`.
pub(crate) fn optional<'de, T: Deserialize<'de>, D: Deserializer<'de>>(field: D) -> Result<Option<T>, D::Error> {
    field.deserialize_any(NoString(PhantomData))
}

struct NoString<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for NoString<T> {
    type Value = Option<T>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("the type that an API server sends")
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(None)
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<Self::Value, E> {
        T::deserialize(BoolDeserializer::new(value)).map(Some)
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
        T::deserialize(MapAccessDeserializer::new(map)).map(Some)
    }

    fn visit_str<E: Error>(self, _: &str) -> Result<Self::Value, E> {
        Err(E::invalid_type(Unexpected::Other("string"), &self))
    }
}
