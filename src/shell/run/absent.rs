//! Commands that may be missing: builtins of bash if `sh` is another shell, and programs that the image lacks.

use super::call::Call;
use super::interpreter::{Interpreter, Touched};
use super::state::{State, Status};
use super::world::AtPath;
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::syntax::{Command, Redirect, RedirectKind};
use crate::shell::text::Text;

/// Builtins of bash that dash lacks. busybox has some of them.
const OF_BASH: [&str; 17] = [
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
const OFTEN_MISSING: [&str; 4] = ["bash", "envsubst", "gawk", "sudo"];

impl Interpreter<'_> {
    /// Returns true if `name` is a builtin of bash and the script may run in a shell that lacks that builtin.
    pub(super) fn may_lack_builtin(&self, name: &str) -> bool {
        self.dialect == Dialect::Posix && OF_BASH.contains(&name)
    }

    /// Returns true if the command has a long option and the image lacks bash. The program is then assumed to be
    /// busybox, which accepts few long options.
    pub(super) fn may_refuse_options(&self, call: &Call, state: &State) -> bool {
        call.arguments().iter().any(is_long_option) && self.image_lacks_program("bash", state)
    }

    /// Returns true if the image is known to lack a program, and no command has installed the program.
    pub(super) fn image_lacks_program(&self, name: &str, state: &State) -> bool {
        OFTEN_MISSING.contains(&name)
            && matches!(state.files.look_up_path(&format!("/usr/bin/{name}"), self.world), AtPath::Missing)
    }

    /// Runs a command that may be missing, and joins the result with the state in which the command fails and the
    /// script continues.
    pub(super) fn run_or_fail(
        &mut self,
        state: State,
        run: impl FnOnce(&mut Self, State) -> Option<State>,
    ) -> Option<State> {
        let failed = State { status: Status::Failure, ..self.fork(&state) };
        let end = run(self, state);
        self.join(end, Some(failed))
    }

    /// Runs a script that a shell other than bash would abort at an unknown line. The files that the script writes
    /// become unknown.
    pub(super) fn run_or_end_midway(
        &mut self,
        state: State,
        run: impl FnOnce(&mut Self, State) -> Option<State>,
    ) -> Option<State> {
        let needs = Needs::thing("a start script that `sh` reads to its end")
            .because("`sh` does not read the start script to its end");
        let mut failed = State { status: Status::Failure, ..self.fork(&state) };
        let (end, touched) = self.run_noting_files(state, run);
        if touched.any {
            failed.files.forget_all(&needs);
        }
        for path in &touched.written {
            failed.files.forget(path, &needs, self.world);
        }
        self.print_unknown(&needs, &mut failed);
        self.join(end, Some(failed))
    }

    /// Runs a command that may have an `&> FILE` redirection. dash reads `COMMAND &> FILE` as `COMMAND & > FILE`: a
    /// background job that writes to the shell's output, and a separate truncation of `FILE`.
    pub(super) fn run_both_redirected(
        &mut self,
        command: &Command,
        state: State,
        run: impl FnOnce(&mut Self, State) -> Option<State>,
    ) -> Option<State> {
        if self.dialect == Dialect::Bash || !command.redirects.iter().any(takes_both) {
            return run(self, state);
        }
        let needs = Needs::thing("a command that runs beside another");
        // The exit status in dash is unknown, because a `!` or a surrounding list may determine it.
        let mut dash_state = State { status: Status::Unknown, ..self.fork(&state) };
        let (end, touched) = self.run_noting_files(state, run);
        if touched.any {
            dash_state.files.spoil_all(&needs);
        }
        for path in &touched.written {
            dash_state.files.spoil(path, &needs, self.world);
        }
        self.print_unknown(&needs, &mut dash_state);
        self.join(end, Some(dash_state))
    }

    /// Calls `run`, and returns the final state and the files that `run` read or wrote.
    fn run_noting_files(
        &mut self,
        state: State,
        run: impl FnOnce(&mut Self, State) -> Option<State>,
    ) -> (Option<State>, Touched) {
        let before = std::mem::take(&mut self.touched);
        let end = run(self, state);
        let touched = std::mem::replace(&mut self.touched, before);
        self.touched.any |= touched.any;
        self.touched.read.extend(touched.read.iter().cloned());
        self.touched.written.extend(touched.written.iter().cloned());
        (end, touched)
    }
}

fn is_long_option(word: &Text) -> bool {
    word.known_start().starts_with("--") && word.known() != Some("--")
}

fn takes_both(redirect: &Redirect) -> bool {
    matches!(redirect.kind, RedirectKind::WriteBoth(_) | RedirectKind::AppendBoth(_))
}
