//! The snippets that a user copies into a manifest, for the most common manual fixes. The tests in
//! `tests/it/node/rehearsals` apply each snippet as it is printed.
//!
//! A snippet is omitted if it would depend on a guess, such as an unknown port or a login with a TLS certificate.

mod access;
mod block;
mod exporter;
mod login;
mod parts;
mod replication;

pub(super) use self::access::{add_network_policy, add_password, give_client_password, word_password};
pub(crate) use self::block::Lines;
pub(super) use self::block::replace_by_values;
pub(super) use self::exporter::{add_exporter, fit_exporter, give_exporter_password};
pub(super) use self::login::{name_password_source, name_secret};
pub(crate) use self::parts::{PASSWORD_KEY, list_ingress_rules, make_exporter, make_secret_command, refer_to_password};
pub(super) use self::replication::{add_handover, keep_sentinel_identity, wait_for_sync};
