//! Arguments that several commands share.

pub(crate) mod cluster;
pub(crate) mod cluster_settings;
pub(crate) mod defaults;
pub(crate) mod diagnostics;
pub(super) mod file_names;
pub(crate) mod fix_arguments;
pub(crate) mod formats;
pub(crate) mod gate;
pub(super) mod links;
pub(crate) mod live;
pub(crate) mod log;
pub(crate) mod managed_certificate;
pub(crate) mod manifests;
pub(super) mod merged_notes;
pub(crate) mod outputs;
pub(crate) mod policies;
pub(crate) mod project;
pub(crate) mod running;
pub(crate) mod settings;
pub(crate) mod settings_file;
pub(crate) mod text_file;
pub(crate) mod threshold;
pub(crate) mod workload;
