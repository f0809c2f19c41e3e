//! The types of CEL expressions. String and list types carry a maximum size, from which the evaluation cost is
//! computed.

use std::fmt;

use super::schema::{FieldType, MAX_KEYWORD_BYTES, MAX_NAME_BYTES, SchemaField};

/// The type of a CEL expression.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Type {
    Bool,
    Int,
    Double,
    /// A string of at most this many bytes.
    Text(u64),
    Null,
    /// A value that is either an integer or a string, such as a probe's port. Expressions may only compare it for
    /// equality.
    IntOrString,
    /// A list with this element type and at most this many elements.
    List(Box<Type>, u64),
    Object(&'static [SchemaField]),
    /// A map whose values are strings of at most this many bytes.
    Map(u64),
    /// A value of the inner type, or null.
    Nullable(Box<Type>),
    /// The element type of an empty list.
    Nothing,
}

impl Type {
    pub(crate) fn from_field(field: &SchemaField) -> Self {
        if field.nullable {
            Self::Nullable(Box::new(Self::from_field_type(field.kind)))
        } else {
            Self::from_field_type(field.kind)
        }
    }

    fn from_field_type(kind: FieldType) -> Self {
        match kind {
            FieldType::Bool => Self::Bool,
            FieldType::Int => Self::Int,
            FieldType::Text(max_size) => Self::Text(max_size),
            FieldType::Keyword => Self::Text(MAX_KEYWORD_BYTES),
            FieldType::IntOrString => Self::IntOrString,
            FieldType::List(element, max_size) => Self::List(Box::new(Self::from_field_type(*element)), max_size),
            FieldType::Object(fields) => Self::Object(fields),
            FieldType::Map(max_size) => Self::Map(max_size),
        }
    }

    /// Returns the non-nullable form of this type.
    pub(crate) fn without_null(self) -> Self {
        match self {
            Self::Nullable(inner) => *inner,
            inner => inner,
        }
    }

    /// Returns the nullable form of this type.
    pub(crate) fn into_nullable(self) -> Self {
        match self {
            Self::Null | Self::Nullable(_) => self,
            Self::Nothing => Self::Null,
            inner => Self::Nullable(Box::new(inner)),
        }
    }

    pub(crate) fn is_number(&self) -> bool {
        matches!(self, Self::Int | Self::Double)
    }

    /// Returns the type that covers the values of both types; `None` if they are incompatible.
    pub(crate) fn find_common_type(self, other: Self) -> Option<Self> {
        Some(match (self, other) {
            (Self::Nothing, ty) | (ty, Self::Nothing) => ty,
            (Self::Null, ty) | (ty, Self::Null) => ty.into_nullable(),
            (Self::Nullable(left), right) | (right, Self::Nullable(left)) => {
                left.find_common_type(right.without_null())?.into_nullable()
            }
            (Self::Text(left), Self::Text(right)) => Self::Text(left.max(right)),
            (Self::List(left, left_length), Self::List(right, right_length)) => {
                Self::List(Box::new(left.find_common_type(*right)?), left_length.max(right_length))
            }
            (Self::IntOrString, Self::Int | Self::Text(_) | Self::IntOrString)
            | (Self::Int, Self::Text(_) | Self::IntOrString)
            | (Self::Text(_), Self::Int | Self::IntOrString) => Self::IntOrString,
            (left, right) if left == right => left,
            _ => return None,
        })
    }

    /// Returns true if `==` between values of these two types can ever be true.
    pub(crate) fn can_ever_equal(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Nullable(left), right) | (right, Self::Nullable(left)) => {
                matches!(right, Self::Null) || left.can_ever_equal(&right.clone().without_null())
            }
            (Self::Null | Self::Nothing, _) | (_, Self::Null | Self::Nothing) => true,
            (Self::Object(_) | Self::Map(_), _) | (_, Self::Object(_) | Self::Map(_)) => false,
            (Self::IntOrString, ty) | (ty, Self::IntOrString) => {
                matches!(ty, Self::IntOrString | Self::Int | Self::Text(_))
            }
            (left, right) if left.is_number() && right.is_number() => true,
            (Self::List(left, _), Self::List(right, _)) => left.can_ever_equal(right),
            (left, right) => std::mem::discriminant(left) == std::mem::discriminant(right),
        }
    }

    /// Returns the cost of copying or comparing a value, in interpreter steps. Objects are shared, so they cost one
    /// step.
    pub(crate) fn interpreter_steps_to_copy_or_compare(&self) -> u64 {
        match self {
            Self::Text(max_size) => 1 + max_size / 64,
            Self::IntOrString => Self::Text(MAX_NAME_BYTES).interpreter_steps_to_copy_or_compare(),
            Self::List(inner, max_size) => {
                max_size.saturating_mul(inner.interpreter_steps_to_copy_or_compare()).saturating_add(1)
            }
            Self::Nullable(inner) => inner.interpreter_steps_to_copy_or_compare(),
            _ => 1,
        }
    }
}

impl fmt::Display for Type {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bool => formatter.write_str("bool"),
            Self::Int => formatter.write_str("int"),
            Self::Double => formatter.write_str("double"),
            Self::Text(_) => formatter.write_str("string"),
            Self::Null => formatter.write_str("null"),
            Self::IntOrString => formatter.write_str("int or string"),
            Self::List(inner, _) if **inner == Self::Nothing => formatter.write_str("empty list"),
            Self::List(inner, _) => write!(formatter, "list of {inner}"),
            Self::Object(_) => formatter.write_str("object"),
            Self::Map(_) => formatter.write_str("map"),
            Self::Nullable(inner) => write!(formatter, "{inner} or null"),
            Self::Nothing => formatter.write_str("nothing"),
        }
    }
}
