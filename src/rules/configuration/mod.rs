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

use super::registry::Entry;

/// The rules of this group, in the order of every table that we print.
pub(crate) const RULES: &[Entry] = &[
    Entry::with_scene::<server_leaves_container::ServerLeavesContainer>(),
    Entry::with_scene::<sentinel_config_read_only::SentinelConfigReadOnly>(),
    Entry::with_scene::<root_cannot_start::RootCannotStart>(),
    Entry::with_scene::<pod_cannot_start::PodCannotStart>(),
    Entry::with_scene::<file_missing::FileMissing>(),
    Entry::with_scene::<stop_signal_lost::StopSignalLost>(),
    Entry::with_scene::<modules_not_loaded::ModulesNotLoaded>(),
    Entry::with_scene::<config_file_not_read::ConfigFileNotRead>(),
    Entry::with_scene::<image_cannot_read_data::ImageCannotReadData>(),
    Entry::with_scene::<rename_hides_aof_command::RenameHidesAofCommand>(),
    Entry::with_scene::<purpose_not_readable::PurposeNotReadable>(),
];
