//! Runs `plimsoll` on a real pseudo-terminal.

use std::time::Duration;

use super::repository::Repository;

const SPAWN: &str = "import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))";

/// The exit code, and all that the terminal showed.
pub(crate) struct Screen {
    pub(crate) code: i32,
    pub(crate) text: String,
}

/// Runs a command whose arguments are separated by spaces. The keys are typed ahead; `\x04` is Ctrl-D.
pub(crate) fn at_terminal(repository: &Repository, arguments: &str, keys: &[u8]) -> Screen {
    let mut python = repository.command("python3");
    python.env("PATH", format!("{}:{}", repository.path, std::env::var("PATH").unwrap())).env("NO_COLOR", "1");
    python.args(["-c", SPAWN, env!("CARGO_BIN_EXE_plimsoll")]).args(arguments.split_whitespace());
    let mut python = assert_cmd::Command::from_std(python);
    let output = python.write_stdin(keys).timeout(Duration::from_mins(1)).output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout).replace("\r\n", "\n");
    let code = output.status.code().unwrap_or_else(|| panic!("`{arguments}` still waits for input: {text}"));
    Screen { code, text }
}
