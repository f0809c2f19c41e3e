//! Computes the memory limit, maxmemory, PersistentVolumeClaim and CPU of a Redis from its data size and write rate.
//!
//! The memory calculation is [`Demand`](crate::rules::Demand), which the rules and the HTML page use too.

mod charts;
mod explain;
mod info;
mod load;
mod manifest;
mod sizes;
mod whole_manifest;

pub(crate) use self::charts::chart_values;
pub(crate) use self::explain::{to_json, to_text};
pub(crate) use self::info::{check_one_server, parse_info, read_server};
pub(crate) use self::load::{Given, Load, PersistenceKind, Profile, TopologyKind, parse_data_size};
pub(crate) use self::manifest::{Document, manifest_fragment};
pub(crate) use self::sizes::Sizes;
pub(crate) use self::whole_manifest::whole_manifest;
