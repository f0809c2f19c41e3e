//! Supports the `Dragonfly` resource of Dragonfly's operator (dragonflydb/dragonfly-operator b28637d).

mod operator;
mod read;

pub(super) use self::operator::DragonflyOperator;
