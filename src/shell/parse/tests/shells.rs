//! Runs real shells.

use std::process::{Output, Stdio};

use crate::left_out::left_out;
use crate::shell::testing::real_program;

const PATH: &str = "/usr/bin:/bin";
pub(super) const BASH: &[&str] = &["bash"];

/// Lists the installed shells that a `sh` may be.
pub(super) fn shells() -> Vec<&'static [&'static str]> {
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
fn run(shell: &[&str], options: &[&str], script: &str) -> Output {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("script");
    std::fs::write(&file, script).unwrap();
    let mut command = real_program(shell[0]);
    command.args(&shell[1..]).args(options).arg("script").current_dir(&folder);
    command.env_clear().env("PATH", PATH).env("LC_ALL", "C.UTF-8").stdin(Stdio::null());
    command.output().unwrap()
}

/// Whether the shell takes every line of the script. Bash says of some errors that it does.
pub(super) fn accepts(shell: &[&str], script: &str) -> bool {
    let output = run(shell, &["-n"], script);
    let errors = String::from_utf8_lossy(&output.stderr);
    let has_error = ["syntax error", "conditional", "unexpected"].iter().any(|error| errors.contains(error));
    output.status.success() && !has_error
}

/// What the script writes, and whether it succeeds. No script may run for long or touch anything.
pub(super) fn output(shell: &[&str], script: &str) -> (String, bool) {
    let output = run(shell, &[], script);
    (String::from_utf8_lossy(&output.stdout).into_owned(), output.status.success())
}
