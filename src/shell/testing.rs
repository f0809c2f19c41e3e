//! Starts the real shells and tools that tests compare the interpreter with.

use std::os::unix::process::CommandExt as _;
use std::process::Command;

/// Returns a command that runs the program `name` from `PATH` by its full path. With a bare name and a changed
/// environment, the standard library would fork the large test process for each run.
pub(super) fn command_for_installed_program(name: &str) -> Command {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let full_path = std::env::split_paths(&path).map(|folder| folder.join(name)).find(|file| file.is_file());
    let mut command = Command::new(full_path.unwrap_or_else(|| name.into()));
    command.arg0(name);
    command
}
