//! Dragonfly's operator (dragonflydb/dragonfly-operator b28637d): `Dragonfly`.

mod operator;
mod read;

pub(super) use self::operator::Dragonfly;
