//! Rules on configurations that a server misreads or cannot start with.

mod config_file_not_read;
mod file_missing;
mod image_cannot_read_data;
mod modules_not_loaded;
mod pod_cannot_start;
mod purpose_not_readable;
mod rename_hides_aof_command;
mod root_cannot_start;
mod sentinel_config_read_only;
mod server_leaves_container;
mod stop_signal_lost;

use super::define::registry::Entry;

/// The rules of this group, in the order of every table that we print.
pub(crate) const RULES: &[Entry] = &[
    Entry::for_scene_rule::<server_leaves_container::ServerLeavesContainer>(),
    Entry::for_scene_rule::<sentinel_config_read_only::SentinelConfigReadOnly>(),
    Entry::for_scene_rule::<root_cannot_start::RootCannotStart>(),
    Entry::for_scene_rule::<pod_cannot_start::PodCannotStart>(),
    Entry::for_scene_rule::<file_missing::FileMissing>(),
    Entry::for_scene_rule::<stop_signal_lost::StopSignalLost>(),
    Entry::for_scene_rule::<modules_not_loaded::ModulesNotLoaded>(),
    Entry::for_scene_rule::<config_file_not_read::ConfigFileNotRead>(),
    Entry::for_scene_rule::<image_cannot_read_data::ImageCannotReadData>(),
    Entry::for_scene_rule::<rename_hides_aof_command::RenameHidesAofCommand>(),
    Entry::for_scene_rule::<purpose_not_readable::PurposeNotReadable>(),
];
