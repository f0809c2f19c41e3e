//! The three states of a field of the model: set, certainly unset, or unknown.

use crate::kubernetes::Place;
use crate::needs::Needs;

/// A field of the model that may be unknown. Every rule has to handle all three states.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fact<T> {
    /// The field is known to have this value.
    Set(T),
    /// The field is known to have no value.
    Unset,
    /// The field could not be determined without this missing input.
    Unknown(Needs),
}

impl<T> Fact<T> {
    /// Returns the value; `None` if the fact is unset or unknown.
    pub fn value(&self) -> Option<&T> {
        match self {
            Self::Set(value) => Some(value),
            Self::Unset | Self::Unknown(_) => None,
        }
    }

    /// Returns the missing input of an unknown fact; `None` if the fact is known.
    pub(crate) fn needs(&self) -> Option<&Needs> {
        match self {
            Self::Set(_) | Self::Unset => None,
            Self::Unknown(needs) => Some(needs),
        }
    }

    /// Returns true if the fact is known to be set or known to be unset.
    pub fn is_known(&self) -> bool {
        !self.is_unknown()
    }

    /// Returns true if the fact could not be determined.
    pub fn is_unknown(&self) -> bool {
        matches!(self, Self::Unknown(_))
    }

    /// Returns true if the fact is certainly unset.
    pub fn is_unset(&self) -> bool {
        matches!(self, Self::Unset)
    }
}

impl<T> From<Option<T>> for Fact<T> {
    /// Converts `Some` into `Fact::Set`, and `None` into `Fact::Unset`.
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Unset, Self::Set)
    }
}

/// A value with the place that it comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Setting<T> {
    /// The configured value, such as the bytes of maxmemory or the text `allkeys-lru`.
    pub value: T,
    /// The place that sets the value: the object, the JSON pointer into it, and the line within that field.
    pub(crate) origin: Place,
}
