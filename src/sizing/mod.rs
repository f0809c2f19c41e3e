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

pub(crate) use self::charts::build_chart_values;
pub(crate) use self::explain::{format_sizes_as_json, format_sizes_as_text};
pub(crate) use self::info::{estimate_load_from_info, parse_info_output, reject_info_output_of_several_servers};
pub(crate) use self::load::{Load, LoadInput, PersistenceKind, SizingProfile, TopologyKind, parse_data_size};
pub(crate) use self::manifest::{CommentedDocument, build_stateful_set_fragment};
pub(crate) use self::sizes::RecommendedSizes;
pub(crate) use self::whole_manifest::build_all_manifests_if_standalone;
