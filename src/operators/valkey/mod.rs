//! Supports the `ValkeyCluster` resource of the Valkey project's valkey-operator (c33988f).

mod operator;
mod read;

pub(super) use self::operator::Valkey;
