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
mod delivery_kinds;
mod detect;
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
mod memory_use;
mod mesh;
mod missing;
mod model;
mod model_cache;
mod model_diff;
mod mount_paths;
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
mod required_config_maps;
mod resources;
mod role;
mod start;
mod start_value;
mod storage;
mod surroundings;
mod topology;
mod unknown;
mod unknown_fact;
mod unread_config;
mod view;

pub(crate) use self::assumption::format_assuming_that_phrase;
pub(crate) use self::charts::{
    ChartMode, ChartRelease, ChartSection, DirectiveEdit, DirectiveForm, HelmDirectiveKeys, HelmValueEdit,
    IntendedEffect, KnownChart, MisplacedValue, OpsTreeChart, ParentChart, RequiredHelmValue, SUBCHART_HINT,
    UserReleaseValues, find_name_of_matching_bitnami_resources_preset, find_values_section, is_from_helm_chart,
};
#[doc(hidden)]
pub use self::config::Config;
pub(crate) use self::config::OptionAppendTarget;
pub(crate) use self::config::load::ExecutionPathConfig;
pub(crate) use self::config::{ConfigProblem, Persistence};
pub(crate) use self::delivery_kinds::{Delivery, Overlay};
pub(crate) use self::detect::{has_sign_of_server, is_named_like_server, script_runs_server_or_sentinel};
pub(crate) use self::dragonfly_flags::DragonflyFlags;
pub(crate) use self::external_settings::ExternalSetting;
#[doc(hidden)]
pub use self::fact::Fact;
pub(crate) use self::fact::Setting;
pub(crate) use self::fields::WorkloadView;
pub(crate) use self::flavours::Flavour;
pub(crate) use self::flavours::{
    WrongStart, entrypoint_drops_root_without_capability_check, image_starts_as_root,
    is_default_data_or_config_path_of_known_image, is_known_server_or_sentinel_image, keeps_default_capability,
};
pub(crate) use self::image::{parse_tag_version_numbers, split_repository_and_tag};
pub(crate) use self::image_alias::{
    ImageAliases, depends_on_unknown_image, guess_public_image_behind_private_copy, may_have_outdated_alias,
};
pub(crate) use self::inline_script::InlineScript;
pub(crate) use self::live::{Answers, Fields, LiveServer, SLOTS};
pub(crate) use self::live_workload::ADDRESS_ONLY_KIND;
pub(crate) use self::memory_use::MemoryContent;
pub(crate) use self::missing::{
    AbsenceReason, MissingFile, NeededBy, find_first_missing_file_per_container, is_busybox_or_alpine_image,
};
pub use self::model::*;
#[doc(hidden)]
pub use self::model_cache::ModelCache;
pub(crate) use self::mount_paths::{
    clean_absolute_path, clean_path_in_volume, item_path, mount_path, path_below, sub_path,
};
pub(crate) use self::network::{GoverningService, Service};
pub(crate) use self::operators::is_operators;
pub(crate) use self::operators::{CustomResourceOwner, is_redis_enterprise_cluster_or_database};
pub(crate) use self::overlay::{OVERLAY_ANNOTATION, OVERLAY_FOLDER, is_overlay_volume, overlay_volume_name};
pub(crate) use self::placeholder::is_template_placeholder;
pub(crate) use self::pod_memory::{declared_limit, declared_pod_request};
pub(crate) use self::probe_timeout::InnerTimeout;
pub(crate) use self::probes::Probe;
#[doc(hidden)]
pub use self::reading::Reading;
pub(crate) use self::rendering::{HELM_VALUES, RandomSecretKey, RenderingFacts, UndefinedVariable};
pub(crate) use self::resources::{Amount, Malformed, Memory, Wrong};
#[doc(hidden)]
pub use self::role::Role;
pub(crate) use self::start_value::{START_ANNOTATION, read_start_maxmemory};
pub(crate) use self::storage::{Claim, Obstacle, Storage, Volume, VolumeSource};
#[doc(hidden)]
pub use self::surroundings::Surroundings;
pub(crate) use self::topology::{Peer, Sentinels, Strategy, Ties, Topology, find_ties};
pub(crate) use self::unknown_fact::{FactName, UnknownFact};
pub(crate) use crate::needs::Needs;
