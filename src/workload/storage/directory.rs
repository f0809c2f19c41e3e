//! Finds the directory of the RDB and AOF files: the `dir` directive, else a known image's working directory or
//! configured default. For any other image, the directory is unknown.

use crate::kubernetes::text_at;
use crate::needs::Needs;
use crate::redis::has_placeholder;
use crate::shell::normalise_path;
use crate::workload::config::load::missing_input_when_execution_paths_differ;
use crate::workload::config::read::ServerConfigWithExecutionPaths;
use crate::workload::fact::Fact;
use crate::workload::flavours;
use crate::workload::image::image_name;
use crate::workload::start::Startup;

/// Reads the data directory of one server. `server_config` is the configuration that the server loads.
pub(super) fn read_data_directory(startup: &Startup, server_config: &ServerConfigWithExecutionPaths) -> Fact<String> {
    if let Some(needs) = &server_config.config.unseen {
        return Fact::Unknown(needs.clone());
    }
    if !server_config.is_same_on_all_execution_paths(|loaded| loaded.directory.clone()) {
        return Fact::Unknown(missing_input_when_execution_paths_differ(&server_config.path_configs));
    }
    let Some(loaded) = server_config.config_of_first_execution_path() else { return Fact::Unset };
    let written = loaded.last("dir").and_then(|dir| dir.words.first()?.text());
    let directory = match (written, &loaded.directory) {
        (Some(written), Some(_)) if has_placeholder(written.as_bytes()) => {
            return Fact::Unknown(Needs::directive("dir"));
        }
        (Some(written), Some(directory)) => {
            let is_seen = written.starts_with('/') || working_directory_shared_by_all_start_commands(startup).is_some();
            is_seen.then(|| directory.clone())
        }
        _ => working_directory_shared_by_all_start_commands(startup)
            .or_else(|| flavours::find_default_data_directory(startup).filter(|_| loaded.files.is_empty())),
    };
    if let Some(directory) = directory {
        return Fact::Set(normalise_path(&directory).into_owned());
    }
    let image = image_name(text_at(startup.container, "/image"));
    Fact::Unknown(Needs::thing("the directory in which image {} starts its server").with(image))
}

/// Returns the server's working directory at startup; `None` if it is unknown or differs between the possible start
/// commands.
fn working_directory_shared_by_all_start_commands(startup: &Startup) -> Option<String> {
    let mut directories = startup.process.start_commands.iter().map(|command| &command.directory);
    let first = directories.next()?.clone()?;
    directories.all(|other| other.as_deref() == Some(first.as_str())).then_some(first)
}
