//! Defines the basic Kubernetes types: object names, places in objects, quantities and kinds. A read-only snapshot
//! stores the objects that a workload refers to, and reports each as found, absent or unknown.
//!
//! This module does no I/O: `workload` lists the look-ups that it needs, and a door fetches them into a [`Snapshot`]
//! and evaluates again. An object that was never fetched is unknown, not absent.

pub(crate) mod capacity;
mod clients;
mod custom_workloads;
mod defaults;
mod differences;
mod fields;
mod hosts;
mod immutable;
mod invalid;
mod inventory;
#[doc(hidden)]
pub mod json;
mod keys;
mod kinds;
mod layered;
mod list_index;
mod logins;
mod lookup;
mod lookup_rounds;
mod lookups;
pub(crate) mod managers;
mod names;
mod object;
mod owner;
mod parse;
mod part_names;
mod pod_facts;
mod printable;
mod proxied_clients;
mod proxy;
mod quantity;
mod recorder;
mod redis_words;
mod role_labels;
mod search;
mod secret;
mod selected_workloads;
mod selector;
mod shared_list;
mod snapshot;
mod tree_size;
mod webhook_token;
mod with_masters;

pub(crate) use self::clients::{
    ClientFacts, ClientIndex, ClientRole, HostMention, NamedClient, format_namespace_slash_service_key,
    guess_client_role, index_clients_by_service, join_command_and_args_in_lowercase,
};
pub(crate) use self::custom_workloads::{
    find_argo_rollout_of_deployment_scaled_to_zero, find_deployment_of_argo_rollout, is_kruise_in_place_update,
};
pub(crate) use self::defaults::strip_defaults_and_normalize_for_comparison;
pub(crate) use self::differences::list_differing_fields;
pub(crate) use self::fields::{
    RESTARTED_AT_ANNOTATION, array_at, is_being_deleted, is_exposed_outside_cluster, iter_strings_at, json_member,
    scalar_to_string, string_in_map, strings_at, text_at,
};
pub(crate) use self::hosts::find_possible_service_hosts_in_config_line;
pub(crate) use self::immutable::{CLAIM_SIZE, RefusalCause, RefusedChange, list_changes_api_server_would_reject};
pub(crate) use self::invalid::FieldConflict;
#[doc(hidden)]
pub use self::inventory::{Inventory, Seen};
pub(crate) use self::keys::ConfigMapOrSecretKeys;
#[doc(hidden)]
pub use self::kinds::{Kind, KindRole};
pub(crate) use self::layered::Layered;
pub(crate) use self::list_index::ListIndex;
#[doc(hidden)]
pub use self::lookup::Lookup;
pub(crate) use self::lookup_rounds::LookupRounds;
#[doc(hidden)]
pub use self::lookups::{FailedLookup, LookupFuture, LookupResult, Lookups, MemoryLookups, TryLookupFuture};
pub(crate) use self::names::{
    MAX_LABEL_BYTES, is_dns_label, is_dns_subdomain, is_valid_custom_rule_name, may_be_same_namespace,
    strip_kustomize_hash_suffix,
};
pub(crate) use self::object::Pointer;
#[doc(hidden)]
pub use self::object::{ObjectRef, Place};
pub(crate) use self::owner::{
    find_controller_owner, has_name_generated_by_workload, is_api_version_of_custom_resource,
    is_controlled_by_deployment_or_custom_resource, list_possible_owning_workloads,
};
pub(crate) use self::parse::{deserialize_object_without_managed_fields, parse_json_without_managed_fields};
pub(crate) use self::part_names::{is_named_like_part, looks_like_shard_index, strip_role_suffix};
pub(crate) use self::printable::{
    is_control_or_line_break_or_bidi_char, quote_for_shell, to_printable_line, to_printable_text_keeping_line_feeds,
};
pub(crate) use self::proxied_clients::{ProxiedClient, find_queue_and_store_clients_behind_proxies};
#[doc(hidden)]
pub use self::quantity::Quantity;
pub(crate) use self::recorder::{LookupRecorder, RecordedLookups};
pub(crate) use self::redis_words::{
    has_cluster_bus_port, has_container_named_after_redis, has_redis_keyword, has_redis_or_dragonfly_keyword,
    may_be_exposed_outside_cluster,
};
#[doc(hidden)]
pub(crate) use self::role_labels::{ROLE_WORDS, is_fixed_label, may_controller_set_label};
pub use self::search::Search;
pub(crate) use self::search::{POD_INDEX, POD_NAME};
pub(crate) use self::secret::{ChangedKey, list_changed_secret_keys, list_secret_texts};
pub(crate) use self::selected_workloads::{LabelledWorkload, WorkloadsByLabel};
pub(crate) use self::selector::{SelectorOperator, hash_each_label, selector_matches_labels, service_selects_labels};
#[doc(hidden)]
pub use self::shared_list::SharedList;
pub use self::snapshot::Snapshot;
pub(crate) use self::tree_size::estimate_parsed_json_bytes;
pub(crate) use self::webhook_token::{WEBHOOK_TOKEN_DIGITS, hide_webhook_tokens, is_webhook_token};
pub(crate) use self::with_masters::{WithMasters, list_other_redis_workloads};
