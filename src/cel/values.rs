//! Converts the model's JSON to CEL values, following the schema's fields. An unknown field is left out instead of
//! being null, which would mean unset. Reading it gives an error, which `&&` and `||` ignore if their other operand
//! decides the result.
//!
//! The values borrow the JSON. Nested values are converted only when they are read, because most rules read one field.

use std::collections::HashMap;
use std::sync::Arc;

use cel::ExecutionError;
use cel::common::traits::Indexer;
use cel::common::types::{CelBool, CelInt, CelList, CelMap, CelMapKey, CelNull, CelString, MAP_TYPE, Type};
use cel::common::value::{CowVal, Val};
use serde_json::Value;

use super::schema::{FieldType, MAX_KEYWORD_BYTES, MAX_NAME_BYTES, SchemaField};

static NULL: Value = Value::Null;

/// Converts the model to the value of the CEL variable, without the fields that depend on one of the `unknown_facts`.
pub(crate) fn convert_model_to_cel_value<'v>(
    fields: &'static [SchemaField],
    model: &'v Value,
    unknown_facts: &[&str],
) -> Box<dyn Val + 'v> {
    let seen = fields.iter().filter(|field| !unknown_facts.contains(&field.underlying_fact_name()));
    let fields = seen.filter_map(|field| {
        Some((CelMapKey::String(field.name.into()), convert_field_to_cel_unless_unknown_or_oversized(field, model)?))
    });
    let fields: HashMap<CelMapKey<'v>, Box<dyn Val + 'v>> = fields.collect();
    Box::new(Root(Arc::new(CelMap::from(fields))))
}

/// Converts one field of a JSON object to a CEL value; `None` if the field is unknown or exceeds its maximum size.
fn convert_field_to_cel_unless_unknown_or_oversized<'v>(
    field: &SchemaField,
    object: &'v Value,
) -> Option<Box<dyn Val + 'v>> {
    let json = object.get(field.name).unwrap_or(&NULL);
    if field.unknown_marker.is_some_and(|marker| json == marker) {
        return None;
    }
    if field.nullable && matches!(field.kind, FieldType::Object(_)) && !json.is_object() {
        return Some(Box::new(CelNull));
    }
    convert_json_to_cel_unless_oversized(field.kind, json).filter(|value| field.nullable || !is_null(value.as_ref()))
}

fn convert_json_to_cel_unless_oversized(kind: FieldType, json: &Value) -> Option<Box<dyn Val + '_>> {
    Some(match kind {
        FieldType::Object(fields) => Box::new(Object { members: Members::Fields(fields), json }),
        FieldType::Map(max_size) => Box::new(Object { members: Members::Texts(max_size), json }),
        FieldType::List(element_type, max_size) => match json.as_array() {
            Some(entries) if exceeds_max_size(entries.len(), max_size) => return None,
            Some(entries) => {
                let entries: Option<Vec<Box<dyn Val + '_>>> =
                    entries.iter().map(|entry| convert_json_to_cel_unless_oversized(*element_type, entry)).collect();
                // An element of the wrong type has been converted to null, and is dropped from the list.
                let entries = entries?.into_iter().filter(|entry| !is_null(entry.as_ref())).collect::<Vec<_>>();
                Box::new(CelList::from(entries))
            }
            None => Box::new(CelNull),
        },
        FieldType::Text(max_size) => match json.as_str() {
            Some(text) if exceeds_max_size(text.len(), max_size) => return None,
            Some(text) => Box::new(CelString::from(text)),
            None => Box::new(CelNull),
        },
        FieldType::Keyword => match json.as_str().filter(|text| is_short_lowercase_keyword(text)) {
            Some(text) => Box::new(CelString::from(text)),
            None => Box::new(CelNull),
        },
        FieldType::IntOrString if json.is_string() => {
            return convert_json_to_cel_unless_oversized(FieldType::Text(MAX_NAME_BYTES), json);
        }
        FieldType::Int | FieldType::IntOrString => match json.as_i64().or_else(|| json.as_u64().map(|_| i64::MAX)) {
            Some(number) => Box::new(CelInt::from(number)),
            None => Box::new(CelNull),
        },
        FieldType::Bool => match json.as_bool() {
            Some(bool) => Box::new(CelBool::from(bool)),
            None => Box::new(CelNull),
        },
    })
}

fn is_null(value: &dyn Val) -> bool {
    value.downcast_ref::<CelNull>().is_some()
}

fn exceeds_max_size(length: usize, max_size: u64) -> bool {
    u64::try_from(length).is_ok_and(|length| length > max_size)
}

fn is_short_lowercase_keyword(text: &str) -> bool {
    !exceeds_max_size(text.len(), MAX_KEYWORD_BYTES)
        && text.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-')
}

/// The value of the top-level CEL variable, such as `workload`. It is behind an `Arc`, so that the interpreter's copies
/// in loops are cheap.
#[derive(Debug, Clone)]
struct Root<'v>(Arc<CelMap<'v>>);

impl Indexer for Root<'_> {
    fn get<'b, 'w>(&'b self, key: &dyn Val) -> Result<CowVal<'b, 'w>, ExecutionError>
    where
        Self: 'w,
    {
        self.0.get(key)
    }

    fn steal<'w>(self: Box<Self>, key: &dyn Val) -> Result<Box<dyn Val + 'w>, ExecutionError>
    where
        Self: 'w,
    {
        self.0.get(key).map(CowVal::into_owned)
    }
}

/// An object or a map in the model's JSON, whose members are converted to CEL values when they are read.
#[derive(Debug, Clone, Copy)]
struct Object<'v> {
    members: Members,
    json: &'v Value,
}

#[derive(Debug, Clone, Copy)]
enum Members {
    Fields(&'static [SchemaField]),
    /// A map with arbitrary keys, whose values are strings of at most this many bytes.
    Texts(u64),
}

impl<'v> Object<'v> {
    fn convert_member_to_cel_value(self, key: &dyn Val) -> Result<Box<dyn Val + 'v>, ExecutionError> {
        let name = key.downcast_ref::<CelString>().map(CelString::inner).unwrap_or_default();
        let value = match self.members {
            Members::Fields(fields) => fields
                .iter()
                .find(|field| field.name == name)
                .and_then(|field| convert_field_to_cel_unless_unknown_or_oversized(field, self.json)),
            Members::Texts(max_bytes) => match self.json.get(name).unwrap_or(&NULL) {
                text @ (Value::String(_) | Value::Null) => {
                    convert_json_to_cel_unless_oversized(FieldType::Text(max_bytes), text)
                }
                _ => None,
            },
        };
        value.ok_or_else(|| ExecutionError::no_such_key(name))
    }
}

impl Indexer for Object<'_> {
    fn get<'b, 'w>(&'b self, key: &dyn Val) -> Result<CowVal<'b, 'w>, ExecutionError>
    where
        Self: 'w,
    {
        self.convert_member_to_cel_value(key).map(CowVal::Owned)
    }

    fn steal<'w>(self: Box<Self>, key: &dyn Val) -> Result<Box<dyn Val + 'w>, ExecutionError>
    where
        Self: 'w,
    {
        self.convert_member_to_cel_value(key).map(|value| value as Box<dyn Val + 'w>)
    }
}

macro_rules! indexed {
    ($type:ident) => {
        impl Val for $type<'_> {
            fn get_type(&self) -> &Type {
                &MAP_TYPE
            }

            fn cel_type() -> &'static Type {
                &MAP_TYPE
            }

            fn as_indexer<'b, 'w>(&'b self) -> Option<&'b (dyn Indexer + 'w)>
            where
                Self: 'w,
            {
                Some(self)
            }

            fn clone_as_boxed<'w>(&self) -> Box<dyn Val + 'w>
            where
                Self: 'w,
            {
                Box::new(self.clone())
            }
        }
    };
}
indexed!(Root);
indexed!(Object);
