//! Runs real shells.

use std::process::{Output, Stdio};

use crate::left_out::left_out;
use crate::shell::testing::command_for_installed_program;

const PATH: &str = "/usr/bin:/bin";
pub(super) const BASH: &[&str] = &["bash"];

/// Lists the installed shells that `sh` may stand for.
pub(super) fn list_installed_shells() -> Vec<&'static [&'static str]> {
    let path = std::env::split_paths(PATH).collect::<Vec<_>>();
    let mut installed = Vec::new();
    for shell in [BASH, &["bash", "--posix"], &["dash"], &["busybox", "ash"]] {
        if path.iter().any(|folder| folder.join(shell[0]).is_file()) {
            installed.push(shell);
        } else {
            left_out("the comparison with real shells", &format!("{} is not installed", shell[0]));
        }
    }
    installed
}

/// Runs a script in an empty folder and environment.
fn run_script_in_shell(shell: &[&str], options: &[&str], script: &str) -> Output {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("script");
    std::fs::write(&file, script).unwrap();
    let mut command = command_for_installed_program(shell[0]);
    command.args(&shell[1..]).args(options).arg("script").current_dir(&folder);
    command.env_clear().env("PATH", PATH).env("LC_ALL", "C.UTF-8").stdin(Stdio::null());
    command.output().unwrap()
}

/// Returns true if the shell accepts the script's syntax. Standard error is checked too, because bash exits with 0 for
/// some syntax errors.
pub(super) fn shell_accepts_syntax(shell: &[&str], script: &str) -> bool {
    let output = run_script_in_shell(shell, &["-n"], script);
    let errors = String::from_utf8_lossy(&output.stderr);
    let has_error = ["syntax error", "conditional", "unexpected"].iter().any(|error| errors.contains(error));
    output.status.success() && !has_error
}

/// Runs a script and returns its standard output and whether it succeeded. The script must be quick and have no side
/// effects.
pub(super) fn run_for_stdout_and_success(shell: &[&str], script: &str) -> (String, bool) {
    let output = run_script_in_shell(shell, &[], script);
    (String::from_utf8_lossy(&output.stdout).into_owned(), output.status.success())
}
