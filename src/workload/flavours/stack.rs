//! Redis Stack's images. They have no entrypoint: their start script is the default command.
//!
//! Source: redis-stack/redis-stack, `etc/scripts/entrypoint.sh` and `etc/scripts/redis-stack-server`.

use super::variable::read_file_or_env_value_within_budget;
use crate::workload::image::image_name;
use crate::workload::start::Startup;
use crate::workload::start::way::{FilesAtStart, format_with_placeholders};

/// The wrapper script that the Redis Stack package installs. It passes the server a configuration file, its own
/// options, and then its remaining arguments.
pub(super) const WRAPPER: &str = "redis-stack-server";

/// The configuration file that Redis Stack's start script passes to the server, if the file exists.
const CONFIG_FILE: &str = "/redis-stack.conf";

/// The `--dir` that Redis Stack's wrapper script passes, if that directory is writable.
const WRAPPER_DIRECTORY: &str = "/var/lib/redis-stack";

pub(super) fn is_redis_stack_image(image: &str) -> bool {
    matches!(image_name(image), "redis-stack" | "redis-stack-server")
}

/// Returns the arguments that Redis Stack's start script passes to the server.
pub(super) fn list_server_arguments_added_by_start_script(start: &Startup, files: &FilesAtStart) -> Vec<String> {
    let mut words: Vec<String> = files.may_have_file(CONFIG_FILE).then(|| CONFIG_FILE.to_owned()).into_iter().collect();
    let directory =
        read_file_or_env_value_within_budget(start, files, "REDIS_DATA_DIR", None).filter(|value| !value.is_empty());
    words.push("--dir".to_owned());
    words.push(directory.map_or_else(|| "/data".to_owned(), |directory| format_with_placeholders(&directory)));
    words
}

/// Returns the `--dir` option that Redis Stack's wrapper script adds, which overrides the configuration file. Its value
/// is unknown unless `WRAPPER_DIRECTORY` is known to be writable.
pub(super) fn list_dir_arguments_added_by_wrapper_script(start: &Startup) -> Vec<String> {
    let is_writable = start.can_write_to_path_if_known(&format!("{WRAPPER_DIRECTORY}/.testfile")) == Some(true);
    let directory = if is_writable { WRAPPER_DIRECTORY } else { "${unknown}" };
    vec!["--dir".to_owned(), directory.to_owned()]
}
