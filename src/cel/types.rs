//! The types of CEL expressions. String and list types carry a maximum size, from which the evaluation cost is
//! computed.

use std::fmt;

use super::schema::{Field, FieldType, NAME, WORD};

/// The type of a CEL expression.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Type {
    Bool,
    Int,
    Double,
    /// A string of at most this many bytes.
    Text(u64),
    Null,
    /// An integer or a string, which expressions may only compare for equality.
    Either,
    /// A list with this element type and at most this many elements.
    List(Box<Type>, u64),
    Object(&'static [Field]),
    /// A map whose values are strings of at most this many bytes.
    Map(u64),
    /// A value of the inner type, or null.
    Nullable(Box<Type>),
    /// The element type of an empty list.
    Nothing,
}

impl Type {
    pub(crate) fn of_field(field: &Field) -> Self {
        if field.nullable { Self::Nullable(Box::new(Self::of_kind(field.kind))) } else { Self::of_kind(field.kind) }
    }

    fn of_kind(kind: FieldType) -> Self {
        match kind {
            FieldType::Bool => Self::Bool,
            FieldType::Int => Self::Int,
            FieldType::Text(max_size) => Self::Text(max_size),
            FieldType::Word => Self::Text(WORD),
            FieldType::Either => Self::Either,
            FieldType::List(element, max_size) => Self::List(Box::new(Self::of_kind(*element)), max_size),
            FieldType::Object(fields) => Self::Object(fields),
            FieldType::Map(max_size) => Self::Map(max_size),
        }
    }

    /// Returns the non-nullable form of this type.
    pub(crate) fn known(self) -> Self {
        match self {
            Self::Nullable(inner) => *inner,
            inner => inner,
        }
    }

    /// Returns the nullable form of this type.
    pub(crate) fn or_null(self) -> Self {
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
    pub(crate) fn join(self, other: Self) -> Option<Self> {
        Some(match (self, other) {
            (Self::Nothing, ty) | (ty, Self::Nothing) => ty,
            (Self::Null, ty) | (ty, Self::Null) => ty.or_null(),
            (Self::Nullable(left), right) | (right, Self::Nullable(left)) => left.join(right.known())?.or_null(),
            (Self::Text(left), Self::Text(right)) => Self::Text(left.max(right)),
            (Self::List(left, left_length), Self::List(right, right_length)) => {
                Self::List(Box::new(left.join(*right)?), left_length.max(right_length))
            }
            (Self::Either, Self::Int | Self::Text(_) | Self::Either) | (Self::Int | Self::Text(_), Self::Either) => {
                Self::Either
            }
            (Self::Int, Self::Text(_)) | (Self::Text(_), Self::Int) => Self::Either,
            (left, right) if left == right => left,
            _ => return None,
        })
    }

    /// Returns true if `==` between values of these two types can ever be true.
    pub(crate) fn is_comparable(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Nullable(left), right) | (right, Self::Nullable(left)) => {
                matches!(right, Self::Null) || left.is_comparable(&right.clone().known())
            }
            (Self::Null | Self::Nothing, _) | (_, Self::Null | Self::Nothing) => true,
            (Self::Object(_) | Self::Map(_), _) | (_, Self::Object(_) | Self::Map(_)) => false,
            (Self::Either, ty) | (ty, Self::Either) => matches!(ty, Self::Either | Self::Int | Self::Text(_)),
            (left, right) if left.is_number() && right.is_number() => true,
            (Self::List(left, _), Self::List(right, _)) => left.is_comparable(right),
            (left, right) => std::mem::discriminant(left) == std::mem::discriminant(right),
        }
    }

    /// Returns the cost of copying or comparing a value, in interpreter steps. Objects are shared, so they cost one
    /// step.
    pub(crate) fn weight(&self) -> u64 {
        match self {
            Self::Text(max_size) => 1 + max_size / 64,
            Self::Either => Self::Text(NAME).weight(),
            Self::List(inner, max_size) => max_size.saturating_mul(inner.weight()).saturating_add(1),
            Self::Nullable(inner) => inner.weight(),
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
            Self::Either => formatter.write_str("int or string"),
            Self::List(inner, _) if **inner == Self::Nothing => formatter.write_str("empty list"),
            Self::List(inner, _) => write!(formatter, "list of {inner}"),
            Self::Object(_) => formatter.write_str("object"),
            Self::Map(_) => formatter.write_str("map"),
            Self::Nullable(inner) => write!(formatter, "{inner} or null"),
            Self::Nothing => formatter.write_str("nothing"),
        }
    }
}
