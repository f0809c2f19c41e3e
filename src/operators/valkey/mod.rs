//! The Valkey project's valkey-operator (c33988f): `ValkeyCluster`.

mod operator;
mod read;

pub(super) use self::operator::Valkey;
