//! Redis Stack's images. They have no entrypoint: their start script is the default command.
//!
//! Source: redis-stack/redis-stack, `etc/scripts/entrypoint.sh` and `etc/scripts/redis-stack-server`.

use super::variable::read_variable;
use crate::workload::image::image_name;
use crate::workload::start::Startup;
use crate::workload::start::way::{WayFiles, shown};

/// The script that the package installs. It takes a file, adds its own options, then the rest of its arguments.
pub(super) const WRAPPER: &str = "redis-stack-server";

/// The start script gives this file to the server, where it is there.
const FILE: &str = "/redis-stack.conf";

/// The wrapper's `--dir`, where it can write there.
const WRAPPER_DIRECTORY: &str = "/var/lib/redis-stack";

pub(super) fn is_image(image: &str) -> bool {
    matches!(image_name(image), "redis-stack" | "redis-stack-server")
}

/// The arguments that the start script gives the server.
pub(super) fn words_of_start_script(start: &Startup, files: &WayFiles) -> Vec<String> {
    let mut words: Vec<String> = files.has_file(FILE).then(|| FILE.to_owned()).into_iter().collect();
    let directory = read_variable(start, files, "REDIS_DATA_DIR", None).filter(|value| !value.is_empty());
    words.push("--dir".to_owned());
    words.push(directory.map_or_else(|| "/data".to_owned(), |directory| shown(&directory)));
    words
}

/// The options that the wrapper adds. They win over the file; without write access `dir` is the working directory.
pub(super) fn words_of_wrapper(start: &Startup) -> Vec<String> {
    let is_writable = start.may_write(&format!("{WRAPPER_DIRECTORY}/.testfile")) == Some(true);
    let directory = if is_writable { WRAPPER_DIRECTORY } else { "${unknown}" };
    vec!["--dir".to_owned(), directory.to_owned()]
}
