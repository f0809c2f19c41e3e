//! What Redis a workload really is: containers and their roles, topology, memory, the effective configuration with origins.
//!
//! [`Workload::read`] is the entry. It reads JSON trees, trusts no shape and never fails: what is absurd counts as unset,
//! what can't be seen is unknown and says what it needs. No rule lives here.

mod cached_model;
mod charts;
mod config;
mod delivery;
mod detect;
mod disruption;
mod external_settings;
mod fact;
mod fields;
mod flags;
mod flavours;
mod image;
mod live;
mod live_workload;
mod long_names;
mod mesh;
mod model;
mod model_cache;
mod model_diff;
mod needs;
mod network;
mod operators;
mod overlay;
mod placeholder;
mod pod_memory;
mod probe_timeout;
mod probes;
mod read;
mod read_requests;
mod reading;
mod refresh;
mod resources;
mod role;
mod start;
mod storage;
mod surroundings;
mod topology;
mod unknown;
mod unknown_fact;
mod view;

pub(crate) use self::charts::{ChartRelease, Directives, Section};
pub use self::config::{Config, ConfigProblem, Persistence};
pub use self::external_settings::ExternalSetting;
pub use self::fact::{Fact, Setting};
pub use self::fields::WorkloadView;
pub use self::flavours::Flavour;
pub use self::live::{Answers, Fields, LiveServer, SLOTS};
pub use self::model::*;
pub use self::model_cache::ModelCache;
pub use self::needs::{Name, Needs};
pub use self::network::{GoverningService, Service};
pub use self::operators::is_operators;
pub use self::overlay::{OVERLAY_ANNOTATION, OVERLAY_FOLDER, is_overlay_volume, overlay_volume_name};
pub use self::pod_memory::declared_limit;
pub use self::probe_timeout::InnerTimeout;
pub use self::probes::{Probe, Probes};
pub use self::reading::Reading;
pub use self::resources::{Amount, Malformed, Memory, PodLimit, PodMemory, Wrong};
pub use self::role::Role;
pub use self::storage::{Claim, Obstacle, Storage, Volume, VolumeSource};
pub use self::surroundings::Surroundings;
pub use self::topology::{Peer, Sentinels, Strategy, Ties, Topology, WatchedMaster, find_ties};
pub use self::unknown_fact::{FactName, UnknownFact};
