//! Builds the model of a Redis workload: its containers and their roles, its topology, its memory, and its effective
//! configuration with the origin of each value.
//!
//! [`Workload::read`] is the entry point. It accepts JSON of any shape and never fails: an invalid value counts as
//! unset, and a value that can't be read is unknown and names its missing input. This module contains no rules.

mod assumed_facts;
mod assumption;
mod cached_model;
mod charts;
mod component;
mod config;
mod delivery;
mod detect;
mod disguises;
mod disruption;
mod dragonfly_flags;
mod external_settings;
mod fact;
mod fallback;
mod fields;
mod flags;
mod flavours;
mod image;
mod image_alias;
mod inline_script;
mod live;
mod live_workload;
mod long_names;
mod mesh;
mod missing;
mod model;
mod model_cache;
mod model_diff;
mod network;
mod operators;
mod overlay;
mod placeholder;
mod pod_memory;
mod probe_script;
mod probe_timeout;
mod probes;
mod read;
mod read_requests;
mod reading;
mod refresh;
mod rendering;
mod resources;
mod role;
mod start;
mod storage;
mod surroundings;
mod topology;
mod unknown;
mod unknown_fact;
mod view;

pub(crate) use self::assumption::describe_assumptions;
pub(crate) use self::charts::{
    Chart, ChartRelease, DirectiveEdit, DirectiveForm, Directives, ForeignValue, Intent, Mode, ParentChart,
    ReleaseValues, Section, ValueEdit, ValueSetting, find_preset,
};
pub(crate) use self::config::LastWord;
pub(crate) use self::config::load::LoadedWay;
pub use self::config::{Config, ConfigProblem, Persistence};
pub(crate) use self::dragonfly_flags::DragonflyFlags;
pub use self::external_settings::ExternalSetting;
pub use self::fact::{Fact, Setting};
pub use self::fields::WorkloadView;
pub use self::flavours::Flavour;
pub(crate) use self::flavours::{
    changes_user_blindly, is_known_image, is_path_of_image, keeps_capability, starts_as_root,
};
pub(crate) use self::image::{split_image, tag_numbers};
pub(crate) use self::image_alias::{ImageAliases, guess_original};
pub(crate) use self::inline_script::InlineScript;
pub use self::live::{Answers, Fields, LiveServer, SLOTS};
pub(crate) use self::live_workload::LONE_SERVER;
pub(crate) use self::missing::{Absence, MissingFile, NeededBy, find_missing_files, is_busybox};
pub use self::model::*;
pub use self::model_cache::ModelCache;
pub use self::network::{GoverningService, Service};
pub use self::operators::is_operators;
pub(crate) use self::operators::{CustomOwner, is_enterprise_server};
pub use self::overlay::{OVERLAY_ANNOTATION, OVERLAY_FOLDER, is_overlay_volume, overlay_volume_name};
pub(crate) use self::placeholder::is_to_be_filled_in;
pub use self::pod_memory::declared_limit;
pub use self::probe_timeout::InnerTimeout;
pub use self::probes::{Probe, Probes};
pub use self::reading::Reading;
pub(crate) use self::rendering::{HELM_VALUES, RenderingFacts, SecretKey, UndefinedVariable};
pub use self::resources::{Amount, Malformed, Memory, PodLimit, PodMemory, Wrong};
pub use self::role::Role;
pub use self::storage::{Claim, Obstacle, Storage, Volume, VolumeSource};
pub use self::surroundings::Surroundings;
pub use self::topology::{Peer, Sentinels, Strategy, Ties, Topology, WatchedMaster, find_ties};
pub use self::unknown_fact::{FactName, UnknownFact};
pub use crate::needs::{Name, Needs};
