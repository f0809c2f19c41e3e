//! The Valkey project's valkey-operator (c33988f): `ValkeyCluster`.

mod read;

pub(super) use self::read::Valkey;
