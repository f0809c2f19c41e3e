//! The snippets that a user copies into a manifest, for the most common manual fixes. The tests in
//! `tests/it/node/rehearsals` apply each snippet as it is printed.
//!
//! A snippet is omitted if it would depend on a guess, such as an unknown port or a login with a TLS certificate.

mod access;
mod append_only;
mod block;
mod exporter;
mod login;
mod parts;
mod replication;

pub(in crate::rules) use self::access::{
    build_client_password_snippet, build_network_policy_snippets, build_password_snippets, password_variable_reference,
};
pub(in crate::rules) use self::append_only::{build_aof_snippets, format_aof_confirmation};
pub(crate) use self::block::AdviceSnippet;
pub(in crate::rules) use self::block::replace_manifest_snippets_with_helm_values;
pub(in crate::rules) use self::exporter::{
    build_exporter_password_snippets, build_exporter_snippets, derive_exporter_resources_and_security_context,
};
pub(in crate::rules) use self::login::{choose_password_secret_name, password_value_from_or_placeholder};
pub(crate) use self::parts::{
    PASSWORD_KEY, build_exporter_container, build_ingress_rules, build_password_secret_key_ref,
    format_create_password_secret_command,
};
pub(in crate::rules) use self::replication::{
    build_pre_stop_failover_snippets, build_replica_readiness_probe_snippets, build_stable_sentinel_id_snippets,
};
