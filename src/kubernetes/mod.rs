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
pub mod json;
mod keys;
mod kinds;
mod layered;
mod logins;
mod lookup;
mod lookup_rounds;
mod lookups;
mod names;
mod object;
mod owner;
mod parse;
mod printable;
mod proxied_clients;
mod proxy;
mod quantity;
mod recorder;
mod redis_words;
mod secret;
mod selector;
mod snapshot;
mod tree_size;

pub(crate) use self::clients::{
    Client, ClientIndex, ClientRole, Mention, NamedClient, command_line, find_client_role, index_clients, service_key,
};
pub(crate) use self::custom_workloads::{is_updated_in_place, referenced_deployment, referencing_rollout};
pub(crate) use self::defaults::without_defaults;
pub(crate) use self::differences::list_differences;
pub(crate) use self::fields::{field, is_being_deleted, is_external, list, member, plain, said, text, words};
pub(crate) use self::hosts::find_hosts;
pub(crate) use self::immutable::{CLAIM_SIZE, RefusalCause, RefusedChange, list_refused_changes};
pub(crate) use self::invalid::Contradiction;
pub use self::inventory::{Inventory, Seen};
pub(crate) use self::keys::Keys;
pub use self::kinds::{Kind, KindRole};
pub use self::layered::Layered;
pub use self::lookup::Lookup;
pub(crate) use self::lookup_rounds::LookupRounds;
pub use self::lookups::{LookupFuture, Lookups, MemoryLookups};
pub(crate) use self::names::{LABEL, is_label, is_rule_name, is_same_namespace, is_subdomain, strip_hash};
pub use self::object::{ObjectRef, Place, Pointer};
pub(crate) use self::owner::{controller, is_custom, is_made_from_another, is_named_after, owning_workloads};
pub(crate) use self::parse::{deserialize_object, parse_object};
pub(crate) use self::printable::{is_unprintable, printable, printable_lines, shell_word};
pub(crate) use self::proxied_clients::{ProxiedClient, find_proxied_clients};
pub use self::quantity::Quantity;
pub(crate) use self::recorder::{Recorder, Recording};
pub(crate) use self::redis_words::{may_be_external, may_concern_redis, may_concern_server};
pub(crate) use self::secret::{ChangedKey, list_changed_keys};
pub(crate) use self::selector::{Operator, selects, service_selects};
pub use self::snapshot::Snapshot;
pub(crate) use self::tree_size::tree_bytes;
