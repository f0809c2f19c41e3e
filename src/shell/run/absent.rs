//! Commands that may be missing: builtins of bash if `sh` is another shell, and programs that the image lacks.

use super::call::ExpandedCommand;
use super::interpreter::{FilesReadAndWritten, Interpreter};
use super::state::{ExitStatus, ShellState};
use super::world::PathEntry;
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::syntax::{Redirect, RedirectKind, ShellCommand};
use crate::shell::text::PartialText;

/// Builtins of bash that dash lacks. busybox has some of them.
const BASH_ONLY_BUILTINS: [&str; 17] = [
    "builtin",
    "caller",
    "compgen",
    "complete",
    "declare",
    "dirs",
    "disown",
    "enable",
    "history",
    "let",
    "mapfile",
    "popd",
    "pushd",
    "readarray",
    "shopt",
    "source",
    "typeset",
];

/// Programs that the interpreter models and that small images lack.
const OFTEN_MISSING_PROGRAMS: [&str; 4] = ["bash", "envsubst", "gawk", "sudo"];

impl Interpreter<'_> {
    /// Returns true if `name` is a builtin of bash and the script may run in a shell that lacks that builtin.
    pub(super) fn is_bash_builtin_in_posix_shell(&self, name: &str) -> bool {
        self.dialect == Dialect::Posix && BASH_ONLY_BUILTINS.contains(&name)
    }

    /// Returns true if the command has an option that starts with `--` and the image lacks bash. The program is then
    /// assumed to be busybox's, which may reject such an option.
    pub(super) fn has_long_option_and_image_lacks_bash(&self, call: &ExpandedCommand, state: &ShellState) -> bool {
        call.arguments().iter().any(is_long_option) && self.is_optional_program_known_to_be_missing("bash", state)
    }

    /// Returns true if `name` is `bash`, `envsubst`, `gawk` or `sudo`, the image is known to lack that program, and no
    /// command has installed it.
    pub(super) fn is_optional_program_known_to_be_missing(&self, name: &str, state: &ShellState) -> bool {
        OFTEN_MISSING_PROGRAMS.contains(&name)
            && matches!(state.files.look_up_path(&format!("/usr/bin/{name}"), self.world), PathEntry::Missing)
    }

    /// Runs a command that may be missing, and joins the result with the state in which the command fails and the
    /// script continues.
    pub(super) fn run_and_join_with_command_not_found_state(
        &mut self,
        state: ShellState,
        run: impl FnOnce(&mut Self, ShellState) -> Option<ShellState>,
    ) -> Option<ShellState> {
        let failed = ShellState { status: ExitStatus::Failure, ..self.clone_state_and_charge_budget(&state) };
        let end = run(self, state);
        self.join_states(end, Some(failed))
    }

    /// Runs a script that a shell other than bash would abort at an unknown line. The files that the script writes
    /// become unknown.
    pub(super) fn run_and_join_with_aborted_script_state(
        &mut self,
        state: ShellState,
        run: impl FnOnce(&mut Self, ShellState) -> Option<ShellState>,
    ) -> Option<ShellState> {
        let needs = Needs::thing("a start script that `sh` reads to its end")
            .with_custom_reason_for_unknown_fact("`sh` does not read the start script to its end");
        let mut failed = ShellState { status: ExitStatus::Failure, ..self.clone_state_and_charge_budget(&state) };
        let (end, touched) = self.run_and_collect_read_and_written_files(state, run);
        if touched.may_write_any {
            failed.files.mark_writable_files_unknown(&needs);
        }
        for path in &touched.written {
            failed.files.mark_file_unknown(path, &needs, self.world);
        }
        self.print_unknown_output(&needs, &mut failed);
        self.join_states(end, Some(failed))
    }

    /// Runs a command that may have an `&> FILE` redirection. dash reads `COMMAND &> FILE` as `COMMAND & > FILE`: a
    /// background job that writes to the shell's output, and a separate truncation of `FILE`.
    pub(super) fn run_and_join_dash_meaning_of_ampersand_redirect(
        &mut self,
        command: &ShellCommand,
        state: ShellState,
        run: impl FnOnce(&mut Self, ShellState) -> Option<ShellState>,
    ) -> Option<ShellState> {
        if self.dialect == Dialect::Bash || !command.redirects.iter().any(redirects_stdout_and_stderr) {
            return run(self, state);
        }
        let needs = Needs::thing("a command that runs beside another");
        // The exit status in dash is unknown, because a `!` or a surrounding list may determine it.
        let mut dash_state = ShellState { status: ExitStatus::Unknown, ..self.clone_state_and_charge_budget(&state) };
        let (end, touched) = self.run_and_collect_read_and_written_files(state, run);
        if touched.may_write_any {
            dash_state.files.mark_writable_files_unknown_despite_later_writes(&needs);
        }
        for path in &touched.written {
            dash_state.files.mark_file_unknown_despite_later_writes(path, &needs, self.world);
        }
        self.print_unknown_output(&needs, &mut dash_state);
        self.join_states(end, Some(dash_state))
    }

    /// Calls `run`, and returns the final state and the files that `run` read or wrote.
    fn run_and_collect_read_and_written_files(
        &mut self,
        state: ShellState,
        run: impl FnOnce(&mut Self, ShellState) -> Option<ShellState>,
    ) -> (Option<ShellState>, FilesReadAndWritten) {
        let before = std::mem::take(&mut self.touched);
        let end = run(self, state);
        let touched = std::mem::replace(&mut self.touched, before);
        self.touched.may_write_any |= touched.may_write_any;
        self.touched.read.extend(touched.read.iter().cloned());
        self.touched.written.extend(touched.written.iter().cloned());
        (end, touched)
    }
}

fn is_long_option(word: &PartialText) -> bool {
    word.known_prefix().starts_with("--") && word.as_known_str() != Some("--")
}

fn redirects_stdout_and_stderr(redirect: &Redirect) -> bool {
    matches!(redirect.kind, RedirectKind::WriteBoth(_) | RedirectKind::AppendBoth(_))
}
